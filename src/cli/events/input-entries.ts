// Turns the input of `write` into batches of entries, and reads ahead while a batch is being added.

import { Readable } from 'node:stream'
import { crc32 } from 'node:zlib'
import { batches } from '../../base/batches.js'
import { UsageError } from '../../base/errors.js'
import { parseJsonLine } from '../../base/json-lines.js'
import { BadLine, linesOf } from './input-lines.js'

export interface InputEntry {
  readonly line: number
  /** Its place among the entries of the input, from 1. */
  readonly number: number
  /** Of the lines up to this one, without blank lines, line ends and byte order marks. */
  readonly checksum: number
  /** For XADD. */
  readonly id: string
  readonly bytes: Buffer
  /** The start and the end of each name and value in `bytes`. */
  readonly spans: readonly number[]
}

/** One batch blocks the server's other clients. */
const BATCH = { items: 1000, bytes: 512 << 10, bytesOf: (entry: InputEntry): number => entry.bytes.length }
const CHUNKS_AHEAD = 4
/** Lua passes at most 8,000 arguments to a command. */
const FIELDS_MAX = 3990

/** A batch never waits for more input. Ends `input`. @throws BadLine after the entries before it */
export async function* batchesOf(input: Readable, keepsIds: boolean): AsyncGenerator<InputEntry[]> {
  const ahead = Readable.from(entriesOf(input, keepsIds), { highWaterMark: CHUNKS_AHEAD })
  try {
    for await (const first of ahead as AsyncIterable<InputEntry[] | Error>) {
      const parts = [first, ...Array.from({ length: ahead.readableLength }, () => ahead.read() as typeof first)]
      yield* batches(
        parts.flatMap(part => (part instanceof Error ? [] : part)),
        BATCH,
      )
      if (parts.at(-1) instanceof Error) throw parts.at(-1)
    }
  } finally {
    input.destroy()
  }
}

/** A failure is the last item, because a stream that fails drops the items that it has read ahead. */
async function* entriesOf(input: Readable, keepsIds: boolean): AsyncGenerator<InputEntry[] | Error> {
  let [number, checksum] = [0, 0]
  let entries: InputEntry[] = []
  try {
    for await (const { first, lines } of linesOf(input)) {
      for (let i = 0; i < lines.length; i++) {
        const bytes = lines[i]
        if (bytes.length === 0) continue
        checksum = crc32(bytes, checksum)
        const { id, spans } = parse(bytes, first + i, keepsIds)
        entries.push({ line: first + i, number: ++number, checksum, id, bytes, spans })
      }
      yield entries
      entries = []
    }
  } catch (error) {
    yield entries
    yield error as Error
  }
}

function parse(bytes: Buffer, line: number, keepsIds: boolean): Pick<InputEntry, 'id' | 'spans'> {
  try {
    const { id, spans } = parseJsonLine(bytes)
    if (spans.length > 4 * FIELDS_MAX) throw new UsageError(`it has more than ${FIELDS_MAX} fields`)
    if (!keepsIds) return { id: '*', spans }
    if (id === undefined) throw new UsageError('--keep-ids needs "id" and "fields", as millrace read prints them')
    return { id, spans }
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    throw new BadLine(
      line,
      bytes.subarray(0, 2).includes(0) ? 'it has NUL bytes. Save the file as UTF-8' : error.message,
    )
  }
}

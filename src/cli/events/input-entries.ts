// Turns the input of `write` into batches of entries.

import { PassThrough, pipeline } from 'node:stream'
import type { Readable } from 'node:stream'
import { crc32 } from 'node:zlib'
import { UsageError } from '../../base/errors.js'
import { joinedChunks } from '../../base/joined-chunks.js'
import { parseJsonLine } from '../../base/json-lines.js'
import type { ParsedLine } from '../../base/json-lines.js'
import { BadLine, linesOf } from './input-lines.js'
import { PackedBatch } from './packed-batch.js'

/** One batch blocks the server's other clients. */
const BATCH_ENTRIES = 1000
export const BATCH_BYTES = 512 << 10
/** Lua passes at most 8,000 arguments to a command. */
const FIELDS_MAX = 3990

/**
 * A batch never waits for more input. Ends `input`.
 * @param onOtherStream gets the first line that names another stream than those before it
 * @throws BadLine after the entries before it
 */
export async function* batchesOf(
  input: Readable,
  keepsIds: boolean,
  onOtherStream?: (line: number) => void,
): AsyncGenerator<PackedBatch> {
  let batch = new PackedBatch(0)
  let checksum = 0
  let firstStream: Buffer | undefined
  let tell = onOtherStream
  function* flush(): Generator<PackedBatch> {
    const full = batch
    batch = new PackedBatch(full.before + full.length)
    if (full.length > 0) yield full
  }
  try {
    for await (const { first, lines } of linesOf(chunksOf(input))) {
      for (let i = 0; i < lines.length; i++) {
        const bytes = lines[i]
        if (bytes.length === 0) continue
        checksum = crc32(bytes, checksum)
        const { id, stream, spans } = parse(bytes, first + i, keepsIds)
        if (stream !== undefined && tell !== undefined) {
          firstStream ??= Buffer.from(bytes.subarray(stream[0], stream[1]))
          if (firstStream.compare(bytes, stream[0], stream[1]) !== 0) {
            tell(first + i)
            tell = undefined
          }
        }
        batch.add(first + i, checksum, keepsIds ? id! : '*', bytes, spans)
        if (batch.length === BATCH_ENTRIES || batch.byteLength >= BATCH_BYTES) yield* flush()
      }
      yield* flush()
    }
  } catch (error) {
    if (error instanceof BadLine) yield* flush()
    throw error
  } finally {
    input.destroy()
  }
}

/** All that has arrived, since the small chunks of a pipe would each cost a round trip. */
function chunksOf(input: Readable): AsyncGenerator<Buffer> {
  const ahead = pipeline(input, new PassThrough({ readableHighWaterMark: BATCH_BYTES }), () => undefined)
  return joinedChunks(ahead, BATCH_BYTES)
}

function parse(bytes: Buffer, line: number, keepsIds: boolean): ParsedLine {
  try {
    const parsed = parseJsonLine(bytes)
    if (parsed.spans.length > 4 * FIELDS_MAX) throw new UsageError(`it has more than ${FIELDS_MAX} fields`)
    if (!keepsIds || parsed.id !== undefined) return parsed
    throw new UsageError('--keep-ids needs "id" and "fields", as millrace read prints them')
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    throw new BadLine(
      line,
      bytes.subarray(0, 2).includes(0) ? 'it has NUL bytes. Save the file as UTF-8' : error.message,
    )
  }
}

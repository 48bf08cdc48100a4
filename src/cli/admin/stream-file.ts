// The file of one stream with its groups: sections with checksums, written and read one at a time, so that a stream of
// any size passes through little memory. docs/format/stream-file.md draws it.

import { closeSync, fstatSync, fsyncSync, openSync, readSync } from 'node:fs'
import { FILE_MODE, writeAll } from '../../base/durable-file.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import { orExplain } from '../../base/failures.js'
import { crc32c } from '../../native/crc32c.js'
import { ByteReader } from '../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../storage/pages/byte-writer.js'

export const STREAM_FILE_MAGIC = 'MILLSTRM'
export const STREAM_FILE_VERSION = 3
/** Kinds of sections, frozen. */
export const SECTION = {
  stream: 'S',
  idempotence: 'I',
  deleted: 'D',
  entries: 'E',
  group: 'G',
  consumer: 'C',
  pending: 'P',
  policyState: 'R',
  streamOptions: 'O',
  groupOptions: 'Q',
  end: 'Z',
} as const
export type SectionKind = (typeof SECTION)[keyof typeof SECTION]

const FILE_HEAD_BYTES = 12
const SECTION_HEAD_BYTES = 5
const CRC_BYTES = 4
const KINDS: ReadonlySet<string> = new Set(Object.values(SECTION))

export class StreamFileWriter {
  readonly #fd: number
  bytes = 0

  /** @param path must not exist @param version the oldest that holds the stream @throws UsageError */
  constructor(path: string, version = 1) {
    this.#fd = openFile(path, 'wx', 'made')
    const head = Buffer.alloc(FILE_HEAD_BYTES)
    head.latin1Write(STREAM_FILE_MAGIC)
    head.writeUInt32BE(version, STREAM_FILE_MAGIC.length)
    this.#write(head)
  }

  section(kind: SectionKind, fill: (writer: ByteWriter) => void): void {
    const writer = new ByteWriter(256)
    fill(writer)
    const body = writer.done()
    const bytes = Buffer.allocUnsafe(SECTION_HEAD_BYTES + body.length + CRC_BYTES)
    bytes.latin1Write(kind)
    bytes.writeUInt32BE(body.length, 1)
    body.copy(bytes, SECTION_HEAD_BYTES)
    const end = bytes.length - CRC_BYTES
    bytes.writeUInt32BE(crc32c(bytes, 0, end), end)
    this.#write(bytes)
  }

  /** A section that consists of texts. Strings are latin1. */
  texts(kind: SectionKind, values: readonly (string | number | bigint)[]): void {
    this.section(kind, writer => values.forEach(value => writer.sizedText(String(value))))
  }

  /** A section that consists of a count and that many items. */
  list<T>(kind: SectionKind, items: readonly T[], write: (writer: ByteWriter, item: T) => void): void {
    this.section(kind, writer => {
      writer.varint(items.length)
      for (const item of items) write(writer, item)
    })
  }

  #write(bytes: Buffer): void {
    writeAll(this.#fd, bytes)
    this.bytes += bytes.length
  }

  /** Syncs it first. */
  close(): void {
    fsyncSync(this.#fd)
    closeSync(this.#fd)
  }

  /** Closes it without a sync. */
  abandon(): void {
    closeSync(this.#fd)
  }
}

export interface Section {
  readonly kind: SectionKind
  readonly body: ByteReader
}

/** The sections of a file in order, the end included. @throws UsageError, CorruptionError: one sentence */
export function* readStreamFile(path: string): Generator<Section> {
  using cleanup = new DisposableStack()
  const fd = cleanup.adopt(openFile(path, 'r', 'read'), closeSync)
  checkHead(fd, path)
  const size = fstatSync(fd).size
  for (let at = FILE_HEAD_BYTES; ;) {
    const section = readSection(fd, at, size, path)
    at += section.bytes
    yield section
    if (section.kind === SECTION.end) return
  }
}

function openFile(path: string, flags: string, verb: string): number {
  return orExplain(
    () => openSync(path, flags, FILE_MODE),
    why => `The file ${path} cannot be ${verb}: ${why}.`,
  )
}

function checkHead(fd: number, path: string): void {
  const head = readAt(fd, 0, FILE_HEAD_BYTES)
  if (head.latin1Slice(0, STREAM_FILE_MAGIC.length) !== STREAM_FILE_MAGIC || head.length < FILE_HEAD_BYTES) {
    throw new UsageError(`The file ${path} is not one that millrace dump-stream wrote.`)
  }
  const version = head.readUInt32BE(STREAM_FILE_MAGIC.length)
  if (version >= 1 && version <= STREAM_FILE_VERSION) return
  throw new UsageError(
    `The file ${path} has version ${version}; this program reads versions 1 to ${STREAM_FILE_VERSION}.`,
  )
}

function readSection(fd: number, at: number, size: number, path: string): Section & { bytes: number } {
  const corrupt = (why: string): CorruptionError =>
    new CorruptionError(`The file ${path} is damaged at byte ${at}: ${why}.`)
  const head = readAt(fd, at, SECTION_HEAD_BYTES)
  if (head.length < SECTION_HEAD_BYTES) throw corrupt('it ends before its end section')
  const kind = head.latin1Slice(0, 1)
  const length = head.readUInt32BE(1)
  const bytes = SECTION_HEAD_BYTES + length + CRC_BYTES
  if (!KINDS.has(kind) || at + bytes > size) throw corrupt('there is no whole section')
  const whole = readAt(fd, at, bytes)
  const end = bytes - CRC_BYTES
  if (whole.readUInt32BE(end) !== crc32c(whole, 0, end)) throw corrupt('the checksum of the section does not hold')
  const body = new ByteReader(whole.subarray(SECTION_HEAD_BYTES, end), `section ${kind} at byte ${at} of ${path}`)
  return { kind: kind as SectionKind, body, bytes }
}

function readAt(fd: number, at: number, bytes: number): Buffer {
  const buffer = Buffer.allocUnsafe(bytes)
  let done = 0
  while (done < bytes) {
    const read = readSync(fd, buffer, done, bytes - done, at + done)
    if (read === 0) break
    done += read
  }
  return buffer.subarray(0, done)
}

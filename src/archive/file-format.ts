// The bytes of an archive's files: a header that all have, then records or a store in compressed blocks.
// Layout: docs/format/archive.md.

import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { basename } from 'node:path'
import { promisify } from 'node:util'
import { constants, zstdCompress, zstdDecompressSync } from 'node:zlib'
import { assert } from '../base/assert.js'
import { CorruptionError, UsageError } from '../base/errors.js'
import type { ShardEvidence } from '../cluster/evidence/shard-evidence.js'
import { crc32c } from '../native/crc32c.js'
import { RECORD } from '../native/journal-write.js'
import { DATA_FORMAT_VERSION } from '../storage/data-directory.js'
import type { Epoch } from '../storage/wal/history.js'
import { recordBytesAt, sequenceAt } from '../storage/wal/journal-record.js'

export const ARCHIVE_VERSION = 2
/** Its records and blocks are not compressed. */
const PLAIN_VERSION = 1
export const ARCHIVE_MAGIC = 'MILLARCH'
/** Offsets in a file's header. On disk, so frozen. Numbers are little-endian. */
export const HEADER = { MAGIC: 0, CRC: 8, VERSION: 12, LENGTH: 16, JSON: 20 } as const
/** The most that one block holds before compression. */
export const BLOCK_BYTES = 1 << 20
/** Offsets in a compressed block. */
const BLOCK = { CRC: 0, LENGTH: 4, FRAME: 8 } as const
const CRC_BYTES = 4
/** A base holds the store's pages until it is written, so speed counts most. */
const ZSTD_OPTIONS = { chunkSize: BLOCK_BYTES / 4, params: { [constants.ZSTD_c_compressionLevel]: 1 } }
const compress = promisify(zstdCompress)

export interface ShardNote {
  readonly atMs: number
  readonly evidence: ShardEvidence
}

interface Header {
  /** The file's own, so that the checksum covers it. */
  readonly name: string
  /** The data directory version of the writer. */
  readonly format: number
}

export interface BaseHeader extends Header {
  /** Of the store's file; 0 for a new data directory. */
  readonly bytes: number
}

export interface SegmentHeader extends Header {
  /** Of the record before `end`; absent if the history has none. */
  readonly epoch?: Epoch
  readonly address: string
  /** What a cluster node knew of its shard when the file's period began, and each change since. */
  readonly shards: readonly ShardNote[]
}

export function encodeHeader(header: Omit<BaseHeader, 'format'> | Omit<SegmentHeader, 'format'>): Buffer {
  const json = Buffer.from(JSON.stringify({ ...header, format: DATA_FORMAT_VERSION }))
  const bytes = Buffer.concat([Buffer.alloc(HEADER.JSON), json])
  bytes.write(ARCHIVE_MAGIC, HEADER.MAGIC, 'latin1')
  bytes.writeUInt32LE(ARCHIVE_VERSION, HEADER.VERSION)
  bytes.writeUInt32LE(json.length, HEADER.LENGTH)
  bytes.writeUInt32LE(crc32c(bytes, HEADER.VERSION, bytes.length), HEADER.CRC)
  return bytes
}

/** @param frame what zstd has made of the block's contents */
export function encodeBlock(frame: Buffer): Buffer {
  const block = Buffer.concat([Buffer.alloc(BLOCK.FRAME), frame])
  block.writeUInt32LE(frame.length, BLOCK.LENGTH)
  block.writeUInt32LE(crc32c(block, BLOCK.LENGTH, block.length), BLOCK.CRC)
  return block
}

/** The bytes of a whole file. @param contents in pieces of up to BLOCK_BYTES, each valid until the next */
export async function* encodeFile(
  header: Buffer,
  contents: Iterable<Buffer> | AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, undefined> {
  yield header
  for await (const piece of contents) {
    assert(piece.length <= BLOCK_BYTES, 'a piece fits one block')
    yield encodeBlock(await compress(piece, ZSTD_OPTIONS))
  }
}

/** Reads one file from its start. Methods throw CorruptionError, also for what the system cannot read. */
export class ArchiveFile<H extends Header> {
  readonly header: H
  readonly #path: string
  readonly #fd: number
  readonly #size: number
  #buffer = Buffer.alloc(0)
  /** The file offset of the buffer's start. */
  #offset = 0
  #isPlain = false
  /** What has been decompressed and not read yet. */
  #contents: Buffer = Buffer.alloc(0)

  /** @throws UsageError for the file of a later release */
  constructor(path: string) {
    this.#path = path
    this.#fd = this.#io(() => openSync(path, 'r'))
    try {
      this.#size = this.#io(() => fstatSync(this.#fd).size)
      this.header = this.#readHeader()
    } catch (error) {
      closeSync(this.#fd)
      throw error
    }
  }

  *records(first: number, end: number): Generator<Buffer, void, undefined> {
    for (let sequence = first; sequence < end; sequence++) {
      const record = this.#peekContents(this.#peekContents(RECORD.BODY).readUInt32LE(RECORD.LENGTH))
      if (recordBytesAt(record, 0) === 0 || sequenceAt(record, 0) !== sequence) throw this.#corrupt()
      if (this.#isPlain) this.#skip(record.length)
      else this.#contents = this.#contents.subarray(record.length)
      yield record
    }
  }

  *blocks(bytes: number): Generator<Buffer, void, undefined> {
    for (let at = 0; at < bytes; at += BLOCK_BYTES) {
      const length = Math.min(BLOCK_BYTES, bytes - at)
      const block = this.#isPlain ? this.#takePlainBlock(length) : this.#takeBlock()
      if (block.length !== length) throw this.#corrupt()
      yield block
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd)
  }

  #readHeader(): H {
    if (this.#peek(HEADER.JSON).latin1Slice(0, HEADER.CRC) !== ARCHIVE_MAGIC) throw this.#corrupt()
    const bytes = this.#peek(HEADER.JSON + this.#peek(HEADER.JSON).readUInt32LE(HEADER.LENGTH))
    if (bytes.readUInt32LE(HEADER.CRC) !== crc32c(bytes, HEADER.VERSION, bytes.length)) throw this.#corrupt()
    const newer = (what: string, version: number, known: number): UsageError =>
      new UsageError(`The file ${this.#path} has ${what} version ${version}; this program reads up to ${known}.`)
    const version = bytes.readUInt32LE(HEADER.VERSION)
    this.#isPlain = version === PLAIN_VERSION
    if (version !== ARCHIVE_VERSION && !this.#isPlain) throw newer('archive', version, ARCHIVE_VERSION)
    const header = JSON.parse(bytes.toString('utf8', HEADER.JSON)) as H
    if (header.format > DATA_FORMAT_VERSION) throw newer('data directory', header.format, DATA_FORMAT_VERSION)
    if (header.name !== basename(this.#path)) {
      throw new CorruptionError(`The file ${this.#path} has the contents of ${header.name}.`)
    }
    this.#skip(bytes.length)
    return header
  }

  #takePlainBlock(length: number): Buffer {
    const block = this.#peek(length + CRC_BYTES)
    if (block.readUInt32LE(length) !== crc32c(block, 0, length)) throw this.#corrupt()
    this.#skip(block.length)
    return block.subarray(0, length)
  }

  #takeBlock(): Buffer {
    const length = this.#peek(BLOCK.FRAME).readUInt32LE(BLOCK.LENGTH)
    // A corrupt length must not bring a whole base into memory.
    if (length > 2 * BLOCK_BYTES) throw this.#corrupt()
    const block = this.#peek(BLOCK.FRAME + length)
    if (block.readUInt32LE(BLOCK.CRC) !== crc32c(block, BLOCK.LENGTH, block.length)) throw this.#corrupt()
    const options = { chunkSize: ZSTD_OPTIONS.chunkSize, maxOutputLength: BLOCK_BYTES }
    const contents = this.#io(() => zstdDecompressSync(block.subarray(BLOCK.FRAME), options))
    this.#skip(block.length)
    return contents
  }

  /** As #peek(), of the bytes before compression. A record may span blocks. */
  #peekContents(length: number): Buffer {
    if (this.#isPlain) return this.#peek(length)
    if (length > this.#contents.length) {
      const pieces = [this.#contents]
      for (let bytes = pieces[0].length; bytes < length; bytes += pieces.at(-1)!.length) pieces.push(this.#takeBlock())
      this.#contents = Buffer.concat(pieces)
    }
    return this.#contents.subarray(0, length)
  }

  /** The result stays valid: a buffer is never written twice. */
  #peek(length: number): Buffer {
    if (length > this.#size - this.#offset) throw this.#corrupt('corrupt or cut short')
    if (length > this.#buffer.length) {
      const ahead = this.#offset === 0 ? 4096 : BLOCK_BYTES
      const larger = Buffer.allocUnsafe(Math.min(Math.max(length, ahead), this.#size - this.#offset))
      for (let at = this.#buffer.copy(larger); at < larger.length;) {
        const wanted = Math.min(larger.length - at, 1 << 30)
        const read = this.#io(() => readSync(this.#fd, larger, at, wanted, this.#offset + at))
        if (read === 0) throw this.#corrupt('cut short')
        at += read
      }
      this.#buffer = larger
    }
    return this.#buffer.subarray(0, length)
  }

  #skip(length: number): void {
    this.#buffer = this.#buffer.subarray(length)
    this.#offset += length
  }

  #io<T>(work: () => T): T {
    try {
      return work()
    } catch (error) {
      throw new CorruptionError(`The file ${this.#path} cannot be read (${(error as NodeJS.ErrnoException).code}).`)
    }
  }

  #corrupt(how = 'corrupt'): CorruptionError {
    return new CorruptionError(`The file ${this.#path} is ${how} after byte ${this.#offset}.`)
  }
}

/** @throws as ArchiveFile */
export function readSegmentHeader(path: string): SegmentHeader {
  using file = new ArchiveFile<SegmentHeader>(path)
  return file.header
}

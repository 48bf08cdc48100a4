// Turns a base and the segments after it into the store and journal of a data directory.

import { closeSync, fsyncSync, ftruncateSync, mkdirSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { assert } from '../base/assert.js'
import { DIRECTORY_MODE, FILE_MODE, syncPath, withFile, writeAll } from '../base/durable-file.js'
import { CorruptionError } from '../base/errors.js'
import type { ShardEvidence } from '../cluster/evidence/shard-evidence.js'
import { chooseCopyOnWrite } from '../storage/disk/copy-on-write.js'
import { writeSparseSync } from '../storage/disk/sparse-copy.js'
import { DATA_FILE } from '../storage/lmdb/store-files.js'
import type { Epoch } from '../storage/wal/history.js'
import { nowMsAt, sequenceAt } from '../storage/wal/journal-record.js'
import { encodeSegmentHeader, segmentName } from '../storage/wal/journal-segment.js'
import type { Base, Segment } from './catalog.js'
import { ArchiveFile, readSegmentHeader } from './file-format.js'
import type { BaseHeader, SegmentHeader } from './file-format.js'
import { SKEW_MS } from './readings.js'

const SEGMENT_BYTES = 64 << 20
const WRITE_BYTES = 1 << 20

/** A file of the archive is corrupt or missing. */
export class ArchiveFault extends CorruptionError {
  /** @param path absent for a missing file @param goodMs up to when its records can be used */
  constructor(
    message: string,
    readonly path?: string,
    readonly goodMs = 0,
  ) {
    super(message)
  }
}

export function missingRecords(first: number, { first: end, path }: Segment): string {
  return `The archive lacks the records ${first} to ${end - 1}: a file is missing before ${path}.`
}

/** Each is valid for good. @throws ArchiveFault */
export function* recordsOf(segment: Segment): Generator<{ record: Buffer; epoch: Epoch }, void, undefined> {
  let maxMs = 1
  try {
    using file = new ArchiveFile<SegmentHeader>(segment.path)
    for (const record of file.records(segment.first, segment.end)) {
      maxMs = Math.max(maxMs, nowMsAt(record, 0))
      yield { record, epoch: file.header.epoch! }
    }
  } catch (error) {
    throw error instanceof CorruptionError ? new ArchiveFault(error.message, segment.path, maxMs - 1) : error
  }
}

/** Writes the records from the base up to `end`. Returns the last one's time, or the base's. @throws ArchiveFault */
export function extractJournal(
  dir: string,
  base: Base,
  segments: readonly Segment[],
  end: number,
  onRecord: () => void,
): number {
  mkdirSync(dir, DIRECTORY_MODE)
  const writer = new SegmentWriter(dir)
  let { sequence: next, atMs: lastMs } = base
  try {
    for (const segment of segments) {
      if (next === end) break
      if (segment.first > next) throw new ArchiveFault(missingRecords(next, segment))
      if (segment.end <= next) continue
      for (const { record, epoch } of recordsOf(segment)) {
        if (sequenceAt(record, 0) < next) continue
        writer.add(record, next, epoch)
        lastMs = nowMsAt(record, 0)
        onRecord()
        if (++next === end) break
      }
    }
    if (next < end) throw new ArchiveFault(`The archive lacks the records ${next} to ${end - 1}, after ${base.path}.`)
    return lastMs
  } finally {
    writer.close()
    syncPath(dir)
  }
}

/** @throws ArchiveFault */
export function extractStore(dir: string, { path }: Base, onProgress: (bytes: number, of: number) => void): void {
  mkdirSync(dir, DIRECTORY_MODE)
  chooseCopyOnWrite(dir)
  try {
    using file = new ArchiveFile<BaseHeader>(path)
    const { bytes } = file.header
    const blocks = file.blocks(bytes)
    if (bytes === 0) return
    withFile(join(dir, DATA_FILE), 'wx', fd => {
      let done = 0
      for (const block of blocks) {
        writeSparseSync(fd, block, done)
        onProgress((done += block.length), bytes)
      }
      ftruncateSync(fd, bytes)
      fsyncSync(fd)
    })
    syncPath(dir)
  } catch (error) {
    throw error instanceof CorruptionError ? new ArchiveFault(error.message, path) : error
  }
}

/** What a cluster node knew of its shard at a time that the last of `segments` covers. @throws ArchiveFault */
export function evidenceAt(segments: readonly Segment[], ms: number): ShardEvidence | undefined {
  let earliest: ShardEvidence | undefined
  for (const { path, kind, throughMs, maxMs, primaryMs } of segments.toReversed()) {
    try {
      const { shards } = readSegmentHeader(path)
      const known = shards.findLast(({ atMs }) => atMs <= ms)
      if (known !== undefined || shards.length === 0) return known?.evidence ?? earliest
      // A note from before this file that is later than the file itself was made while the clock was ahead.
      const isMisdated =
        throughMs > 0 && shards[0].atMs > throughMs + (primaryMs > 0 && maxMs <= throughMs ? 1 : SKEW_MS)
      if (isMisdated) return shards[0].evidence
      // A replica covers a time seconds later, when its header may have only newer notes.
      earliest = shards[0].evidence
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      if (kind !== 'idle') throw new ArchiveFault(error.message, path)
    }
  }
  return earliest
}

class SegmentWriter {
  readonly #dir: string
  #open: { readonly fd: number; readonly epochId: string; bytes: number } | undefined
  #waiting: Buffer[] = []
  #waitingBytes = 0

  constructor(dir: string) {
    this.#dir = dir
  }

  add(record: Buffer, sequence: number, epoch: Epoch): void {
    assert(sequenceAt(record, 0) === sequence, 'a restored journal has no gaps')
    if (this.#open?.epochId !== epoch.id || this.#open.bytes + record.length > SEGMENT_BYTES) {
      this.close()
      const fd = openSync(join(this.#dir, segmentName(sequence)), 'wx', FILE_MODE)
      this.#open = { fd, epochId: epoch.id, bytes: 0 }
      writeAll(fd, encodeSegmentHeader(sequence, epoch))
    }
    if (this.#waitingBytes + record.length > WRITE_BYTES) this.#flush(this.#open.fd)
    this.#open.bytes += record.length
    this.#waiting.push(record)
    this.#waitingBytes += record.length
  }

  close(): void {
    if (this.#open === undefined) return
    const { fd } = this.#open
    this.#open = undefined
    try {
      this.#flush(fd)
      fsyncSync(fd)
    } finally {
      closeSync(fd)
    }
  }

  #flush(fd: number): void {
    const waiting = this.#waiting
    this.#waiting = []
    this.#waitingBytes = 0
    writeAll(fd, waiting.length === 1 ? waiting[0] : Buffer.concat(waiting))
  }
}

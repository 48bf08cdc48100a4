// Copies a stream from one form to the other, exactly: with its macro nodes, counters, consumer numbers and the order
// of released entries.

import { assert } from '../../../base/assert.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { ChunkPage } from '../../../storage/btree/ordered-pages.js'
import { deleteChunk, isUnstored } from '../../../storage/chunks.js'
import { filledOrDropped, packedBytesMax } from '../../key-value.js'
import type { EncodedEntries } from '../entries/entry-run.js'
import { extensionType } from '../extension-type.js'
import type { DroppedReferences } from '../groups/dropped-references.js'
import type { IdempotenceWindow } from '../idempotence-window.js'
import { PEL_RECORD_BYTES } from '../pel/pel-record.js'
import { IDEMPOTENT_ENTRY } from '../known-ids.js'
import { addPart } from '../stream-builder.js'
import type { OpenNode } from '../stream-metadata.js'
import type { StoredEntries, StreamGroup, StreamValue } from '../stream-value.js'
import { partsOf } from '../stream-parts.js'
import { CONSUMER, GROUP, HEADER, INDEX, NODE, PACKED_PRODUCER, WINDOW } from './layout.js'
import { runOf } from './packed-entries.js'
import { sealNodes } from './packed-nodes.js'
import { PACKED_LIMITS } from './packed-stream.js'
import type { PackedStream } from './packed-stream.js'
import { appendSealed, chunkSpans } from './sealed-entries.js'
import { sealedCount } from './sealed-section.js'
import { entryBytesMax, TAIL_ENTRIES_MAX } from './sealing.js'

interface PagedStream extends StreamValue {
  readonly dropped: DroppedReferences
  readonly openNode: OpenNode | undefined
  addRun(run: EncodedEntries): void
  adoptChunk(chunk: ChunkPage<StreamId>): void
}

const REPACKED_PRODUCERS_MAX = 32
/** What a sealed entry may take in the record, with a chunk of its own and room to become pending. */
const SEALED_ENTRY_BYTES = 48

/** The target takes over the chunks, so `source` has no entries to read afterwards. @param target new and empty */
export function copyToPages<S extends PagedStream>(source: PackedStream, target: S): S {
  assert(target.length === 0 && target.groupCount === 0, 'a stream is promoted into an empty one')
  for (const part of partsOf(source)) {
    if (part.kind === 'entries') moveEntries(source, part.entries, target)
    else addPart(target, part)
  }
  if (source.isExtended) extensionType().copy(source, target)
  return target
}

/**
 * Each chunk becomes a page without being read. Only a stream that has no stored chunk yet is copied: it grows fast,
 * and its readers gain from full pages that are all in memory.
 */
function moveEntries(source: PackedStream, entries: StoredEntries, target: PagedStream): void {
  const { rows, record, length } = source
  const spans = chunkSpans(record)
  const isCopied = spans.every(({ id }) => isUnstored(rows, id))
  for (const { id, from, to, liveBytes } of spans) {
    if (isCopied) {
      target.addRun(runOf(source, from, to))
      deleteChunk(rows, id)
    } else target.adoptChunk({ id, firstKey: source.idAtRank(from), count: to - from, bodyBytes: liveBytes })
  }
  const sealed = sealedCount(record)
  target.restoreEntries({ ...entries, runs: () => (sealed < length ? [runOf(source, sealed, length)] : []) })
}

/** Whether the entries are too many or too long for the tail of a record. */
function needsChunks({ rows, length, entryBytes, nodeCount }: PagedStream): boolean {
  const bytes = HEADER.BYTES + entryBytes + length * INDEX.BYTES + nodeCount * NODE.BYTES
  return length >= TAIL_ENTRIES_MAX || bytes > packedBytesMax(rows)
}

/** Whether a stream in pages would be packed, with room to grow. @throws PageMiss, CorruptionError */
export function isSmall(stream: PagedStream): boolean {
  const bytesMax = packedBytesMax(stream.rows)
  if (stream.dropped.size > 0) return false
  if (stream.entryBytes > entryBytesMax(bytesMax) / 2 || stream.groupCount >= PACKED_LIMITS.groups) return false
  let bytes = HEADER.BYTES + stream.nodeCount * NODE.BYTES
  bytes += needsChunks(stream) ? stream.length * SEALED_ENTRY_BYTES : stream.entryBytes + stream.length * INDEX.BYTES
  if (bytes <= bytesMax && stream.usesIdempotence) bytes += windowBytes(stream.idempotence)
  if (bytes > bytesMax) return false
  const groups = stream.groups()
  const sum = (of: (group: StreamGroup) => number): number => groups.reduce((all, group) => all + of(group), 0)
  const pending = sum(group => group.pendingCount)
  if (pending >= PACKED_LIMITS.pending || sum(group => group.consumerCount) >= PACKED_LIMITS.consumers) return false
  if (stream.length >= TAIL_ENTRIES_MAX && groups.some(group => group.isIndexed)) return false
  bytes += (stream.openNode?.masterFields.length ?? 0) + pending * PEL_RECORD_BYTES
  for (const group of groups) {
    bytes += GROUP.NAME + group.name.length
    for (const { name } of group.consumers()) bytes += CONSUMER.NAME + name.length
  }
  return bytes <= bytesMax && (!stream.isExtended || extensionType().isSmall(stream))
}

/** Each producer is a record to read, so a stream with many stays in pages. */
function windowBytes(window: IdempotenceWindow): number {
  if (window.producerCount > REPACKED_PRODUCERS_MAX) return Infinity
  let bytes: number = WINDOW.PRODUCERS
  for (const { name, sizeAtMost } of window.producersToCopy()) {
    bytes += PACKED_PRODUCER.NAME + name.length + sizeAtMost * IDEMPOTENT_ENTRY.BYTES
  }
  return bytes
}

/**
 * Undefined if its entries or extensions do not fit after all.
 * @param source isSmall() @param target new and empty @throws PageMiss, CorruptionError
 */
export function copyToRecord(source: PagedStream, target: PackedStream): PackedStream | undefined {
  assert(target.record.length === HEADER.BYTES, 'a stream is packed into an empty record')
  if (!needsChunks(source)) return copyParts(source, target, false)
  const runs = [...source.entriesToCopy().runs()]
  const bytesMax = packedBytesMax(source.rows)
  if (
    runs.some(run => Array.from({ length: run.count }).some((_, i) => run.startOf(i + 1) - run.startOf(i) > bytesMax))
  ) {
    return undefined
  }
  let packed: PackedStream | undefined
  const fill = (): void => {
    for (const run of runs) {
      for (let i = 0; i < run.count; i++)
        appendSealed(target, run.idAt(i), run.bytes, run.startOf(i), run.startOf(i + 1))
    }
    packed = copyParts(source, target, true)
    if (packed === undefined) target.drop()
    else if (packed.hasChunks) sealNodes(packed.record)
  }
  source.rows.misses.blocking(() => filledOrDropped(source.rows, () => target, fill))
  return packed
}

function copyParts(source: PagedStream, target: PackedStream, hasEntries: boolean): PackedStream | undefined {
  for (const part of partsOf(source)) {
    if (part.kind === 'entries' && hasEntries) target.restoreEntries({ ...part.entries, runs: () => [] })
    else addPart(target, part)
  }
  if (!source.isExtended) return target
  // A new cursor, since the open extension does not expect to be filled.
  return extensionType().copy(source, target) ? target.detached() : undefined
}

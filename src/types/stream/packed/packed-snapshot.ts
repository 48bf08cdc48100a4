// Some entries of a packed stream as they were at one moment, a chunk at a time. It copies those that no checkpoint has
// stored, and reads the others from a view when their turn comes.

import type { ReadCost } from '../../../base/read-cost.js'
import type { PageSpan } from '../../../storage/btree/tree-snapshot.js'
import type { EntrySnapshot } from '../../../storage/btree/window-snapshot.js'
import { ALL_CHUNKS, isUnstored } from '../../../storage/chunks.js'
import { chunkRow, NO_CHUNK, readChunk } from '../../../storage/deltas/stored-chunk.js'
import { WirePage } from '../../../storage/pages/wire-page.js'
import type { Rows, RowsView } from '../../../storage/rows.js'
import { sliceOf } from './packed-entries.js'
import { chunkAtRank, chunkSpans } from './sealed-entries.js'
import type { EntryHolder } from './sealed-entries.js'
import { sealedCount } from './sealed-section.js'

/** The objects for one chunk, about. */
const PART_BYTES = 100
const FETCHED_AT_ONCE = 16

/** Entries [from, to) of the `count` that are the last `bodyBytes` of a chunk, or of `copy`. */
interface Part {
  readonly chunkId: number
  readonly count: number
  readonly bodyBytes: number
  readonly from: number
  readonly to: number
  copy: Buffer | undefined
}

export class PackedSnapshot implements EntrySnapshot {
  readonly #rows: Rows
  /** The next one comes last. */
  readonly #parts: Part[] = []
  #view: RowsView
  /** How many of the next parts have been fetched. */
  #fetched = 0
  #ready: Promise<void> | undefined = undefined

  /** The entries of ranks [from, to). */
  constructor(holder: EntryHolder, from: number, to: number, isBackwards: boolean) {
    const { rows, record } = holder
    const sealedTo = Math.min(to, sealedCount(record))
    const chunks =
      from < sealedTo ? chunkSpans(record, chunkAtRank(record, from), chunkAtRank(record, sealedTo - 1) + 1) : []
    for (const { id, from: first, to: end, liveBytes } of chunks) {
      const copy = isUnstored(rows, id) ? Buffer.from(holder.chunks.read(id).subarray(-liveBytes)) : undefined
      const [count, skipped, taken] = [end - first, Math.max(from - first, 0), Math.min(to, end) - first]
      this.#parts.push({ chunkId: id, count, bodyBytes: liveBytes, from: skipped, to: taken, copy })
    }
    const tailFrom = Math.max(from, sealedTo)
    if (tailFrom < to) {
      const tail = sliceOf(holder, tailFrom, to)
      const [count, copy] = [tail.entries, Buffer.from(tail.bytes.subarray(tail.from, tail.to))]
      this.#parts.push({ chunkId: NO_CHUNK, count, bodyBytes: copy.length, from: 0, to: count, copy })
    }
    if (!isBackwards) this.#parts.reverse()
    this.#rows = rows
    this.#view = rows.view(ALL_CHUNKS)
  }

  get cost(): ReadCost {
    const ownBytes = this.#parts.reduce((sum, { copy }) => sum + PART_BYTES + (copy?.length ?? 0), 0)
    return { ownBytes, pinnedBytes: 0, diskBytes: this.#view.keptBytes }
  }

  get nextBytes(): number {
    return this.#parts.at(-1)?.bodyBytes ?? 0
  }

  fetch(): Promise<void> | undefined {
    if (this.#fetched > 0) return this.#ready
    this.#fetched = FETCHED_AT_ONCE
    const cold = this.#parts.slice(-FETCHED_AT_ONCE).filter(({ copy, chunkId }) => !copy && !this.#isCached(chunkId))
    if (cold.length === 0) return undefined
    const fetched = this.#view.fetch(cold.map(({ chunkId }) => chunkRow(chunkId)))
    return (this.#ready = fetched.then(() => void (this.#ready = undefined)))
  }

  next(): PageSpan<WirePage> | undefined {
    const part = this.#parts.at(-1)
    if (part === undefined) return undefined
    const page = new WirePage(part.copy ?? this.#read(part), part.count)
    this.#parts.pop()
    this.#fetched--
    return { page, from: part.from, to: part.to }
  }

  release(): void {}

  renew(bytesMax: number): void {
    const { isOutdated, changes } = this.#view
    if (!isOutdated) return
    const lost = this.#parts.filter(({ copy, chunkId }) => copy === undefined && changes.has(chunkId))
    if (lost.reduce((sum, { bodyBytes }) => sum + bodyBytes, 0) > bytesMax) return
    for (const part of lost) part.copy = this.#read(part)
    const view = this.#rows.view(ALL_CHUNKS)
    this.#view.close()
    this.#view = view
    this.#fetched = 0
  }

  close(): void {
    this.#parts.length = 0
    this.#view.close()
  }

  #isCached(chunkId: number): boolean {
    return this.#rows.packed?.chunks.has(chunkId) === true
  }

  #read({ chunkId, bodyBytes }: Part): Buffer {
    const rows = this.#rows
    const chunk = this.#isCached(chunkId) ? rows.packed!.chunks.read(rows, chunkId) : readChunk(this.#view, chunkId)
    return Buffer.from(chunk.subarray(-bodyBytes))
  }
}

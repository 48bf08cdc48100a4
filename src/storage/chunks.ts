// Creates, reads and deletes the chunks of stream entries, on the rows of a server or of a tool.
//
// Invariant: a chunk belongs to one packed stream or one tree, which deletes it in the epoch in which it lets it go.

import type { RowRef } from './cache/page-misses.js'
import { WindowPage } from './cache/window.js'
import { NO_TREE } from './cache/windows.js'
import { chunkKey, NO_CHUNK, readChunk } from './deltas/stored-chunk.js'
import type { BlockSource } from './deltas/stored-delta.js'
import { RemovedRow, Table } from './row.js'
import type { Rows, RowsView } from './rows.js'

/** When a queue's reader needs fewer chunks, they are usually being fetched one by one already. */
const QUEUE_CHUNKS_MIN = 4

/** The rows of a server or of a tool, or a view. */
export type ChunkSource = BlockSource & Pick<Rows, 'packed'>

export interface ChunkReader {
  /** Valid until the next chunk is read or changed. @throws PageMiss, CorruptionError */
  read(id: number): Buffer
  /** Has one job read those that are cold, where that pays. Returns what must be waited for. */
  request?(chunks: readonly ChunkSpan[], isQueue: boolean): RowRef[]
  /**
   * The live entries of a chunk that request() has read, and perhaps some before them. Valid as with read().
   * @param isFinished the reader takes the last of them, and will not come back
   */
  peek?(id: number, isFinished: boolean): Buffer | undefined
}

/** A chunk, whose live entries are those of ranks [from, to) and take its last `liveBytes`. */
export interface ChunkSpan {
  readonly id: number
  readonly from: number
  readonly to: number
  readonly liveBytes: number
}

/** Returns the id of a new chunk that has a copy of bytes[from, to). */
export function createChunk(rows: Rows, bytes: Buffer, from = 0, to = bytes.length): number {
  const id = rows.newId()
  rows.packed!.chunks.create(id, bytes, from, to)
  return id
}

/** The Row.partOf of all chunks. They never change once they are stored, so a view learns only of deletions. */
export const ALL_CHUNKS = -1

class RemovedChunk extends RemovedRow {
  constructor(id: number) {
    super(Table.Deltas, chunkKey, id, 0)
  }

  override get partOf(): number {
    return ALL_CHUNKS
  }

  override get partNumber(): number {
    return this.id
  }
}

/** Reads nothing. @param bytes the chunk's size if known, which affects how soon disk space is returned */
export function deleteChunk(rows: Rows, id: number, bytes = 0): void {
  const isUnwritten = rows.packed?.chunks.isOpen(id) === true
  rows.packed?.chunks.forget(id)
  if (isUnwritten) return
  // The checkpoint thread then lists the chunk's record as dead.
  rows.markDirty(new RemovedChunk(id))
  rows.noteFreed?.(bytes)
}

export function chunkReaderOf(rows: Rows): ChunkReader {
  return rows.packed === undefined ? new StoredChunks(rows) : new LiveChunks(rows)
}

/** A first read of chunks goes through windows, and a repeated one through the cache. */
class LiveChunks implements ChunkReader {
  readonly #rows: Rows

  constructor(rows: Rows) {
    this.#rows = rows
  }

  read(id: number): Buffer {
    return this.#rows.packed!.chunks.read(this.#rows, id)
  }

  request(chunks: readonly ChunkSpan[], isQueue: boolean): RowRef[] {
    const { windows, packed, attempt, cache } = this.#rows
    const cold = chunks.filter(({ id }) => !packed!.chunks.has(id))
    if (cold.length < (isQueue ? QUEUE_CHUNKS_MIN : 1) || windows?.mayHoldMore !== true) return []
    const bytes = cold.reduce((sum, { liveBytes }) => sum + liveBytes, 0)
    const isNew = windows.find(NO_TREE, cold[0].id) === undefined
    if (isNew && attempt.reads.recent.isRepeated(NO_TREE, cold[0].id, bytes, cache.bytesMax)) return []
    const pages = cold.map(
      ({ id, from, to, liveBytes }) =>
        windows.usable(NO_TREE, id) ?? new WindowPage({ pageNo: id, count: to - from, bodyBytes: liveBytes }, id),
    )
    return windows.request(NO_TREE, pages)
  }

  peek(id: number, isFinished: boolean): Buffer | undefined {
    const { windows } = this.#rows
    const page = windows?.find(NO_TREE, id)
    if (page?.isReady !== true) return undefined
    const window = page.window!
    windows!.hold(window)
    page.noteTaken(isFinished, isFinished)
    window.stays = window.untakenEnds > 0
    return window.buffer.bytes.subarray(window.bodiesAt + page.bodyEnd - page.bodyBytes, window.bodiesAt + page.bodyEnd)
  }
}

/** Keeps the chunk that was read last, since its entries are often read one by one. */
class StoredChunks implements ChunkReader {
  readonly #source: BlockSource
  #id = NO_CHUNK
  #bytes: Buffer | undefined

  constructor(source: BlockSource) {
    this.#source = source
  }

  read(id: number): Buffer {
    if (id !== this.#id) this.#bytes = Buffer.from(readChunk(this.#source, id))
    this.#id = id
    return this.#bytes!
  }
}

/** As ChunkReader.read(), but keeps no stored chunk in memory. */
export function peekChunk(source: ChunkSource, id: number): Buffer {
  return isUnstored(source, id) ? source.packed!.chunks.read(source, id) : readChunk(source, id)
}

/** Whether the chunk is only in memory, where a view of the store does not find it. */
export function isUnstored({ packed }: ChunkSource, id: number): boolean {
  return packed?.chunks.isStored(id) === false
}

/** Keeps some chunks readable as they are now, until close(). */
export class ChunkSnapshot implements ChunkReader {
  readonly #unstored = new Map<number, Buffer>()
  readonly #view: RowsView
  readonly #stored: StoredChunks

  constructor(rows: Rows, ids: readonly number[]) {
    const { chunks } = rows.packed!
    for (const id of ids) if (!chunks.isStored(id)) this.#unstored.set(id, Buffer.from(chunks.read(rows, id)))
    this.#view = rows.view(ALL_CHUNKS)
    this.#stored = new StoredChunks(this.#view)
  }

  read(id: number): Buffer {
    return this.#unstored.get(id) ?? this.#stored.read(id)
  }

  close(): void {
    this.#view.close()
  }
}

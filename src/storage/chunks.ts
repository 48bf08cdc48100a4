// Creates, reads and deletes the chunks of stream entries, on the rows of a server or of a tool.
//
// Invariant: a chunk belongs to one packed stream or one tree, which deletes it in the epoch in which it lets it go.

import { NO_CHUNK, readChunk, RemovedChunk } from './deltas/stored-chunk.js'
import type { BlockSource } from './deltas/stored-delta.js'
import type { Rows, RowsView } from './rows.js'

/** The rows of a server or of a tool, or a view. */
export type ChunkSource = BlockSource & Pick<Rows, 'packed'>

export interface ChunkReader {
  /** Valid until the next chunk is read or changed. @throws PageMiss, CorruptionError */
  read(id: number): Buffer
}

/** Returns the id of a new chunk that has a copy of bytes[from, to). */
export function createChunk(rows: Rows, bytes: Buffer, from = 0, to = bytes.length): number {
  const id = rows.newId()
  rows.packed!.chunks.create(id, bytes, from, to)
  return id
}

/** Reads nothing. @param bytes the chunk's size if known, which affects how soon disk space is returned */
export function deleteChunk(rows: Rows, id: number, bytes = 0): void {
  const isUnwritten = rows.packed?.chunks.isOpen(id) === true
  rows.packed?.chunks.forget(id)
  if (isUnwritten) return
  rows.markDirty(new RemovedChunk(id))
  rows.noteFreed?.(bytes)
}

export function chunkReaderOf(rows: Rows): ChunkReader {
  const chunks = rows.packed?.chunks
  return chunks === undefined ? new StoredChunks(rows) : { read: id => chunks.read(rows, id) }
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
    this.#view = rows.view()
    this.#stored = new StoredChunks(this.#view)
  }

  read(id: number): Buffer {
    return this.#unstored.get(id) ?? this.#stored.read(id)
  }

  close(): void {
    this.#view.close()
  }
}

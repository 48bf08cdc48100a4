// Remembers which letters of a dead-letter stream belong to which stream and group, so that XREDRIVE need not read
// those of all others again. It is a cache: searches fill it, and it goes when the stream is unloaded.

import { equalIds, ID_MIN, idKey, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { idIn } from '../../../types/queue/scheduler/keys.js'
import type { Stream } from '../../../types/stream/stream-api.js'

/** About 20 MB of heap, so only the latest stream keeps its index. */
const LETTERS_MAX = 250_000
const FNV_PRIME = 16_777_619

const indexes = new WeakMap<Stream, LetterIndex>()
let latest: WeakRef<Stream> | undefined

/** A small integer. Letters of different origins may share one. */
export function originHash(stream: Buffer, group: Buffer): number {
  const step = (hash: number, byte: number): number => Math.imul(hash ^ byte, FNV_PRIME)
  return group.reduce(step, stream.reduce(step, stream.length)) >>> 2
}

export class LetterIndex {
  /** It has every entry up to this one. */
  lastId = ID_MIN
  /** By originHash(): the IDs, ascending and joined, as latin1. */
  readonly #ids = new Map<number, string>()
  #letters = 0
  /** The entries that were ever added up to `lastId`. It tells of an XSETID that has made room below that. */
  #position: number

  private constructor(source: Stream) {
    this.#position = Number(source.entriesAdded) - source.length
  }

  static of(source: Stream): LetterIndex {
    let index = indexes.get(source)
    if (index !== undefined && index.#describes(source)) return index
    const previous = latest?.deref()
    if (previous !== undefined) indexes.delete(previous)
    latest = new WeakRef(source)
    indexes.set(source, (index = new LetterIndex(source)))
    return index
  }

  #describes(source: Stream): boolean {
    const isMostlyGone = this.#letters > 2 * source.length
    return !isMostlyGone && Number(source.entriesAdded) - source.countAfter(this.lastId) === this.#position
  }

  /** Does nothing unless it ends at `previousId`. @param origin undefined for an entry that is no letter */
  append(previousId: StreamId, id: StreamId, origin: number | undefined): void {
    if (!equalIds(previousId, this.lastId) || this.#letters === LETTERS_MAX) return
    this.lastId = id
    this.#position++
    if (origin === undefined) return
    this.#ids.set(origin, (this.#ids.get(origin) ?? '') + idKey(id))
    this.#letters++
  }

  /** Ascending, as of now. Some may have been deleted. */
  lettersOf(source: Stream, origin: number): Iterator<StreamId, undefined> {
    let ids = this.#ids.get(origin) ?? ''
    while (ids !== '' && !source.has(idIn(ids, 0))) {
      ids = ids.slice(STREAM_ID_BYTES)
      this.#letters--
    }
    if (ids === '') this.#ids.delete(origin)
    else this.#ids.set(origin, ids)
    return eachId(ids)
  }
}

function* eachId(ids: string): Generator<StreamId, undefined> {
  for (let at = 0; at < ids.length; at += STREAM_ID_BYTES) yield idIn(ids, at)
}

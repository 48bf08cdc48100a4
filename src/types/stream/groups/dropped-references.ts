// References that were dropped from all groups of a stream by one command, where there are very many groups: noted once
// here, and taken out of a group's pending entries before anything else is done with that group, or when its turn comes
// in the rounds over all groups that later commands of the kind bring on. So nobody waits for 100,000 groups, and
// nobody sees what was dropped. Stored in the stream's head while some group may have to catch up.
//
// What is noted may be taken out of a group again and again: an entry with such an ID is not there, and none can come
// while lastId does not go back (XSETID: the stream has all groups catch up first). So a start begins with all groups
// having to catch up.
//
// A section of the head, from version 3 on. On disk, so frozen; docs/format/stream.md repeats the drawing. Each range:
// offset  size  field                          offset  size  field
//      0    16  first ID                           16    16  last ID

import type { Mutable } from 'millrace-shared/mutable'
import { CorruptionError, unlessCorrupt } from '../../../base/errors.js'
import { compareIds, equalIds, getId, ID_MIN, nextId, putId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'

export const DROPPED_RANGE = { FIRST: 0, LAST: 16, BYTES: 2 * STREAM_ID_BYTES } as const

/** IDs that were dropped together with others, or alone. */
export interface DroppedRange {
  readonly first: StreamId
  readonly last: StreamId
  readonly epoch: number
}

/** The groups, as a round sees them. */
export interface RoundOfGroups {
  /** Of those that may have to catch up. */
  numbers(): number[]
  catchUp(number: number): void
}

export class DroppedReferences {
  /** Counts the commands that noted something; a group that has seen so many has nothing to catch up with. */
  epoch = 0
  #inherited = false
  /** In the order in which they were noted. */
  readonly ranges: DroppedRange[] = []
  /** A round over all groups, and what each has seen when it is over. */
  #round: { numbers: number[]; epoch: number } | undefined

  get size(): number {
    return this.ranges.length
  }

  /** Ranges were loaded from the store, and none was noted since. */
  get inherited(): boolean {
    return this.#inherited && this.epoch === 1
  }

  /** Single IDs, which ascend. */
  add(ids: readonly StreamId[]): void {
    this.epoch++
    for (const id of ids) this.ranges.push({ first: id, last: id, epoch: this.epoch })
  }

  /** All of [first, last]. Trims that follow each other make one range, so that catching up stays cheap. */
  addRange(first: StreamId, last: StreamId): void {
    this.epoch++
    const before = this.ranges.at(-1)
    const follows = before !== undefined && equalIds(nextId(before.last) ?? ID_MIN, first)
    if (follows) this.ranges.pop()
    this.ranges.push({ first: follows ? before.first : first, last, epoch: this.epoch })
  }

  /** What a group that has seen `epoch` has to catch up with: ranges, and single IDs, ascending. */
  since(epoch: number): { ranges: readonly DroppedRange[]; ids: readonly StreamId[] } {
    const missed = this.ranges.filter(range => range.epoch > epoch)
    const ids = missed.filter(isSingle).map(range => range.first)
    return { ranges: missed.filter(range => !isSingle(range)), ids: ids.sort(compareIds) }
  }

  /** As since(), from `start` on, and with no ID twice. */
  disjointSince(epoch: number, start: StreamId): ReturnType<DroppedReferences['since']> {
    const missed = this.ranges.filter(range => range.epoch > epoch && compareIds(range.last, start) >= 0)
    const merged: DroppedRange[] = []
    for (const range of missed.sort((a, b) => compareIds(a.first, b.first))) {
      const before = merged.at(-1)
      if (before === undefined || compareIds(range.first, before.last) > 0) merged.push(range)
      else if (compareIds(range.last, before.last) > 0) merged[merged.length - 1] = { ...before, last: range.last }
    }
    return { ranges: merged.filter(range => !isSingle(range)), ids: merged.filter(isSingle).map(({ first }) => first) }
  }

  /**
   * Has `max` more groups catch up, going round all of them; after each round what all have seen is forgotten. A
   * corrupt group is passed over.
   * @param onForget called before
   */
  goRound(this: Mutable<DroppedReferences>, groups: RoundOfGroups, max: number, onForget: () => void): void {
    for (let left = max; left > 0 && this.ranges.length > 0; left--) {
      const round = (this.#round ??= { numbers: groups.numbers().reverse(), epoch: this.epoch })
      const number = round.numbers.pop()
      if (number !== undefined) {
        unlessCorrupt(() => groups.catchUp(number), undefined)
        continue
      }
      onForget()
      this.ranges = this.ranges.filter(range => range.epoch > round.epoch)
      this.#round = undefined
    }
  }

  /** undefined when there is nothing. */
  encode(): Buffer | undefined {
    if (this.ranges.length === 0) return undefined
    const bytes = Buffer.allocUnsafe(this.ranges.length * DROPPED_RANGE.BYTES)
    for (const [i, { first, last }] of this.ranges.entries()) {
      putId(bytes, i * DROPPED_RANGE.BYTES + DROPPED_RANGE.FIRST, first)
      putId(bytes, i * DROPPED_RANGE.BYTES + DROPPED_RANGE.LAST, last)
    }
    return bytes
  }

  /** @param what names the head in errors @throws CorruptionError */
  static decode(bytes: Buffer, what: string): DroppedReferences {
    const dropped = new DroppedReferences()
    if (bytes.length % DROPPED_RANGE.BYTES !== 0) throw new CorruptionError(`${what} has half a range of references`)
    dropped.#inherited = true
    dropped.epoch = bytes.length === 0 ? 0 : 1
    for (let at = 0; at < bytes.length; at += DROPPED_RANGE.BYTES) {
      const first = getId(bytes, at + DROPPED_RANGE.FIRST)
      const last = getId(bytes, at + DROPPED_RANGE.LAST)
      if (compareIds(first, last) > 0) throw new CorruptionError(`${what} has a range of references backwards`)
      dropped.ranges.push({ first, last, epoch: 1 })
    }
    return dropped
  }
}

function isSingle(range: DroppedRange): boolean {
  return equalIds(range.first, range.last)
}

/** Of a stream that never noted anything. Not to be added to. */
export const NOTHING_DROPPED = new DroppedReferences()

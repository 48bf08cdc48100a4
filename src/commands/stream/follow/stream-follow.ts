// A position in a followed stream, and the rules that find a gap after it.
//
// While a stream is followed, counting is exact: the entries ever added, less those that lie after the position, change
// only by a read unless an unread entry went. When following begins, nothing was counted, so only the IDs can tell.

import { compareIds, equalIds, ID_MAX, ID_MIN, isZeroId, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Database, KeyEntry } from '../../../keyspace/keyspace.js'
import { addCounts, subtractCounts } from '../../../types/stream/count.js'
import type { Count } from '../../../types/stream/count.js'
import { countEntries, lastIdOf } from '../../../types/stream/entries/entry-run.js'
import { preloadRange } from '../../../types/stream/preload.js'
import type { StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { streamOf } from '../lookup.js'
import type { ReadBudget } from '../read/budget.js'
import { positionOf } from '../read/options.js'
import { State } from './follow-set.js'
import type { FollowSet } from './follow-set.js'
import { Source } from './turn.js'
import type { Turn } from './turn.js'

/** A gap is yet to be reported. */
const GAP = 4
/** The client chose a position that the stream has not reached, so it does not want the entries up to there. */
const AHEAD = 8

export class StreamFollow extends Source {
  /** The entries ever added that were not after the position, at the last count; undefined after a full sync. */
  #passed: Count | undefined = 0
  // The position, as signed integers: a StreamId or an unsigned half would be an object of its own.
  #msHi = 0
  #msLo = 0
  #seqHi = 0
  #seqLo = 0

  /** @param id as XREAD takes it @throws PageMiss, CorruptionError */
  static at(set: FollowSet, db: Database, key: string, id: StreamId): StreamFollow {
    const follow = new StreamFollow(set, key)
    const stream = streamOf(db.peek(key))
    const position = positionOf(stream, id)
    const available = stream?.countAfter(position) ?? 0
    follow.#moveTo(position, passedOf(stream, available))
    if (position === id && mayHaveLost(stream, position)) follow.state |= GAP | State.Ready
    if (available > 0) follow.state |= State.Behind | State.Ready
    if (compareIds(position, stream?.lastId ?? ID_MIN) > 0) follow.state |= AHEAD
    return follow
  }

  get position(): StreamId {
    return { msHi: this.#msHi >>> 0, msLo: this.#msLo >>> 0, seqHi: this.#seqHi >>> 0, seqLo: this.#seqLo >>> 0 }
  }

  #moveTo({ msHi, msLo, seqHi, seqLo }: StreamId, passed: Count): void {
    this.#msHi = msHi | 0
    this.#msLo = msLo | 0
    this.#seqHi = seqHi | 0
    this.#seqLo = seqLo | 0
    this.#passed = passed
  }

  override wouldLose(entry: KeyEntry): boolean {
    const stream = entry.openValue as StreamValue | undefined
    return stream === undefined || stream.entriesAdded !== this.#passed
  }

  override onRemoving(isLoss: boolean): void {
    if (isLoss) this.state |= GAP
    if (this.#passed !== undefined) this.#passed = 0
    this.state &= ~State.Behind
  }

  override onResynced(): void {
    // The IDs cannot show that a stream went before its first entry was read.
    if ((this.state & State.Behind) !== 0 && isZeroId(this.position)) this.state |= GAP
    this.#passed = undefined
  }

  override preload(db: Database, count: number): void {
    preloadAfter(db, this.key, this.position, count)
  }

  override turn({ db }: CommandContext): Turn | undefined {
    const stream = streamOf(db.peek(this.key))
    const { position } = this
    const available = stream?.countAfter(position) ?? 0
    // An expired key is hidden on a replica and during a pause. Its removal will make the follow ready again.
    if (stream === undefined && db.info(this.key)?.type === 'stream') return undefined
    const passed = passedOf(stream, available)
    const hasGap = (this.state & GAP) !== 0 || this.#hasLost(stream, position, passed)
    if (available > 0 || hasGap) return new StreamTurn(this, stream, available, hasGap, passed)
    this.#passed = passed
    this.state &= ~State.Behind
    return undefined
  }

  #hasLost(stream: StreamValue | undefined, position: StreamId, passed: Count): boolean {
    if (this.#passed === undefined) return mayHaveLost(stream, position)
    if (passed === this.#passed) return false
    // The count also grows with the entries that arrive at or below the position.
    if ((this.state & AHEAD) === 0) return true
    return compareIds(stream?.lastId ?? ID_MIN, position) > 0 && mayHaveLost(stream, position)
  }

  /** A reply has brought the client to `position`. */
  advance(position: StreamId, passed: Count, hasGapAhead: boolean, isAtEnd: boolean): void {
    if (!equalIds(position, this.position)) this.state &= ~AHEAD
    this.#moveTo(position, passed)
    this.state = hasGapAhead ? this.state | GAP : this.state & ~GAP
    this.state = isAtEnd ? this.state & ~State.Behind : this.state | State.Behind
  }
}

class StreamTurn implements Turn {
  slices: readonly WireSlice[] = []

  constructor(
    readonly follow: StreamFollow,
    readonly stream: StreamValue | undefined,
    readonly available: number,
    readonly hasGap: boolean,
    readonly passed: Count,
  ) {}

  read(count: number, budget: ReadBudget): void {
    const { stream, follow } = this
    if (this.available === 0) return void budget.takes(0)
    this.slices = budget.read(stream!, nextId(follow.position)!, Math.min(count, this.available))
  }

  commit(): boolean {
    const { follow, stream } = this
    const taken = countEntries(this.slices)
    const passed = addCounts(this.passed, taken)
    if (taken < this.available) {
      const position = lastIdOf(this.slices.at(-1)!)
      follow.advance(position, passed, this.hasGap && compareIds(stream!.maxDeletedId, position) > 0, false)
      return true
    }
    // The position passes the entries that went from the end, whose gap this reply has reported.
    const { position } = follow
    const lastId = stream?.lastId ?? ID_MIN
    follow.advance(compareIds(lastId, position) > 0 ? lastId : position, passed, false, true)
    return false
  }
}

function passedOf(stream: StreamValue | undefined, available: number): Count {
  return stream === undefined ? 0 : subtractCounts(stream.entriesAdded, available)
}

/** Whether entries after `position` may be gone, judged by the stream as it is now. */
function mayHaveLost(stream: StreamValue | undefined, position: StreamId): boolean {
  const toLast = compareIds(position, stream?.lastId ?? ID_MIN)
  // A stream that ends before the position is not the one in which the client has read it.
  if (toLast >= 0) return toLast > 0
  const { maxDeletedId, entriesAdded, length } = stream!
  if (compareIds(maxDeletedId, position) > 0) return true
  if (isZeroId(position)) return entriesAdded > length
  return length === 0 || compareIds(nextId(position)!, stream!.firstId) < 0
}

/** Reads what following the key from `id` needs, and `count` entries. @throws PageMiss, CorruptionError */
export function preloadAfter(db: Database, key: string, id: StreamId, count: number): void {
  const stream = streamOf(db.findEvenExpired(key))
  if (stream === undefined) return
  const position = positionOf(stream, id)
  if (stream.countAfter(position) === 0) return
  if (count === 0) void stream.firstId
  else preloadRange(stream, nextId(position)!, ID_MAX, count)
}

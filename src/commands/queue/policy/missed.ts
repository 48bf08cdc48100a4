// What a removal by retention does to the groups with HOLD NO: it takes the entries off their pending lists, and counts
// those that each had not finished. That follows the removal, in the same step or, for many such groups, in the next
// ones. A crash between those leaves counts too low, and pending entries that are deleted, as XDEL does.

import { unlessCorrupt } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { compareIds, equalIds, formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { GROUPS_AT_ONCE } from '../../../types/stream/groups/many-groups.js'
import { eachAmong, hasManyGroups } from '../../../types/stream/stream-api.js'
import type { Stream, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { HeldEntries } from '../delivery/deleted-entries.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'
import { staysPending } from './dropping.js'
import { EFFECT_FRAMING_BYTES, ID_ARGUMENT_BYTES, ifPossible } from './policies.js'

/** In pending entries, of which a visit of a group counts as several. */
const EFFORT = { STEP: 8192, VISIT: 64 } as const

interface Removal {
  /** So many entries go from the front. */
  readonly prefix: number
  /** Ascending. */
  readonly holes: readonly StreamId[]
}

/** Takes a step of what is left from an earlier removal, which comes before the next. False if nothing is. */
export function countMissed(ctx: CommandContext, key: string, stream: StreamValue): boolean {
  if (!Missed.isLeft(ctx, key, stream)) return false
  ctx.server.timers!.longWork.advance(stream.object!)
  return true
}

export class Missed {
  /** The groups that are counted in the step of the removal, with their lag before it. */
  readonly #lags = new Map<StreamGroup, number>()
  /** The numbers of the others, with the removed entries after their last delivered IDs. */
  readonly #rest: [number: number, unread: number][] = []
  readonly #first: StreamId
  /** Of the prefix. */
  readonly #last: StreamId | undefined
  #held: HeldEntries | undefined = undefined

  private constructor(
    private readonly ctx: CommandContext,
    private readonly key: string,
    private readonly stream: StreamValue,
    private readonly removal: Removal,
  ) {
    this.#first = stream.firstId
    this.#last = removal.prefix === 0 ? undefined : stream.idAtRank(removal.prefix - 1)
  }

  /** Call before the removal. Undefined if every group holds retention back. @throws PageMiss */
  static of(ctx: CommandContext, key: string, stream: StreamValue, removal: Removal): Missed | undefined {
    const few = hasManyGroups(stream) ? undefined : stream.groups().filter(group => !group.holdsBack)
    if ((few ?? (stream as Stream).groupTable.numbersWhere(({ holdsBack }) => !holdsBack)).length === 0)
      return undefined
    const missed = new Missed(ctx, key, stream, removal)
    for (const group of few ?? missed.#chooseAmongMany(stream as Stream)) missed.#lags.set(group, group.lag())
    missed.#held = HeldEntries.of(ctx, key, stream)
    return missed
  }

  /** Returns the groups to count at once. Only there does the count leave out what an index has finished. */
  #chooseAmongMany(stream: Stream): StreamGroup[] {
    const end = this.removal.holes.at(-1) ?? this.#last!
    const [indexed, plain]: [number, StreamId][][] = [[], []]
    stream.groupTable.eachFigures(figures => {
      if (figures.holdsBack || !(figures.isBefore(end) || figures.mayHavePending(this.#first, end))) return
      ;(figures.isScheduling ? indexed : plain).push([figures.number, figures.lastDeliveredId])
    })
    const all = indexed.concat(plain)
    let [lastId, unread]: [StreamId | undefined, number] = [undefined, 0]
    for (const [number, id] of all.slice(GROUPS_AT_ONCE)) {
      if (lastId === undefined || !equalIds(id, lastId)) [lastId, unread] = [id, this.#removedAfter(id)]
      this.#rest.push([number, unread])
    }
    return stream.groupTable.withNumbers(all.slice(0, GROUPS_AT_ONCE).map(([number]) => number))
  }

  #removedAfter(id: StreamId): number {
    const { stream, removal } = this
    const holes = removal.holes.length - 1 - removal.holes.findLastIndex(hole => compareIds(hole, id) <= 0)
    if (this.#last === undefined || compareIds(id, this.#last) >= 0) return holes
    return holes + removal.prefix - (compareIds(id, this.#first) < 0 ? 0 : stream.length - stream.countAfter(id))
  }

  /** Whether groups have yet to count an earlier removal. */
  static isLeft(ctx: CommandContext, key: string, { object }: StreamValue): boolean {
    return object !== undefined && ctx.server.timers!.longWork.has(object, [key])
  }

  /** Call right after the removal is journaled. It may leave work to countMissed(). */
  count(): void {
    const pending = new Map(this.#lags.keys().map(group => [group, this.#unpend(group)]))
    if (this.removal.holes.length > 0) this.#held?.onDeleted(this.removal.holes)
    for (const [group, lag] of this.#lags) this.#add(group, pending.get(group)! + Math.max(lag - group.lag(), 0))
    this.#held?.releaseSkipped()
    const { object } = this.stream as Stream
    if (this.#rest.length > 0) this.ctx.server.timers!.longWork.begin(object, [this.key], object, this.#countRest())
  }

  *#countRest(): Steps<number> {
    while (this.#rest.length > 0) yield* step(() => this.#countSome())
    return 0
  }

  #countSome(): void {
    const { groupTable, rows } = this.stream as Stream
    rows.misses.disarm()
    for (let left: number = EFFORT.STEP; left > 0 && this.#rest.length > 0; left -= EFFORT.VISIT) {
      const [number, unread] = this.#rest.pop()!
      const visit = (group: StreamGroup): void => {
        const pending = group.holdsBack ? 0 : this.#unpend(group)
        this.#add(group, pending + unread)
        left -= pending
      }
      unlessCorrupt(() => groupTable.visit(number, visit), false)
    }
  }

  /** Acknowledges the removed entries that the group has pending, and returns their number. */
  #unpend(group: StreamGroup): number {
    const { ctx, key, removal } = this
    if (group.pendingCount === 0) return 0
    const rows = this.#last === undefined ? [] : group.pendingRange(this.#first, this.#last)
    const isPending = removal.holes.length === 0 ? [] : eachAmong(removal.holes, group.pendingAmong(removal.holes))
    const pending = [...Array.from(rows, ({ id }) => id), ...removal.holes.filter((_, i) => isPending[i])]
    const ids = pending.filter(id => !staysPending(group, id))
    if (ids.length === 0) return 0
    ifPossible(() => {
      ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + group.name.length + ids.length * ID_ARGUMENT_BYTES)
      ctx.db.fenced(key, () => group.ackAll(group.pendingAmong(ids)))
      ctx.effect('XACK', key, group.name, ids.map(formatId))
    })
    // After a rewind, the lag has those too.
    return ids.filter(id => group.isIndexed || compareIds(id, group.lastDeliveredId) <= 0).length
  }

  #add(group: StreamGroup, count: number): void {
    const { ctx, key, stream } = this
    if (count > 0) PolicyOutcome.record(ctx, { key, stream, group }, outcome => outcome.count('missed', count))
  }
}

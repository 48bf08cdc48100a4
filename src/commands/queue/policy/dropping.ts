// What DROP ANY does to the groups: it acknowledges the entries that it removes, wherever they are pending.
// Few groups acknowledge in the step that removes the entries. Many do so in the steps before, so that a pass which is
// cut off leaves no pending entry behind that a later pass would miss. Groups with HOLD NO are left to missed.ts.

import { equalIds, formatId, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, jobsOf } from '../../../types/queue/accessors.js'
import { readCount } from '../../../types/queue/policy/retention.js'
import type { GroupFigures } from '../../../types/stream/groups/group-figures.js'
import { GroupRound } from '../../../types/stream/groups/group-round.js'
import type { GroupVisitor } from '../../../types/stream/groups/group-round.js'
import { CHOSEN_MAX } from '../../../types/stream/groups/many-groups.js'
import { isUnread } from '../../../types/stream/groups/unread.js'
import { eachAmong } from '../../../types/stream/stream-api.js'
import type { ConsumerGroup, Stream, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { EFFECT_FRAMING_BYTES, ID_ARGUMENT_BYTES } from './policies.js'

/** See GroupVisitor.visit(). */
const EFFORT = { ACKNOWLEDGEMENT: 20, PER_ID: 0.5, PER_SEARCHED: 0.02 } as const

interface Acknowledgement {
  readonly group: StreamGroup
  readonly ids: StreamId[]
}

export class Dropping implements GroupVisitor, Disposable {
  /** Objects of `ids`: those that some group has not finished. */
  readonly #unfinished = new Set<StreamId>()
  #round: GroupRound | undefined = undefined
  /** The numbers of the scheduling groups that the round has left to the last step. */
  readonly #postponed = new Set<number>()

  /** @param ids the first entries of the stream */
  constructor(
    private readonly ctx: CommandContext,
    private readonly key: string,
    private readonly stream: StreamValue,
    private readonly ids: readonly StreamId[],
  ) {}

  /** One step among many groups. True if planLastStep() may follow in the same step. */
  acknowledgeSome(): boolean {
    if (this.#round === undefined) {
      const round = new GroupRound(this.stream as Stream, this)
      round.begin()
      round.keep()
      this.#round = round
    }
    this.stream.rows.misses.disarm()
    this.#round.refill()
    return this.#round.run()
  }

  readonly matters = (figures: GroupFigures): boolean =>
    figures.holdsBack &&
    (figures.mayHavePending(this.ids[0], this.ids.at(-1)!) ||
      (figures.isScheduling && figures.isBefore(this.ids.at(-1)!)))

  visit(group: ConsumerGroup): number {
    if (!group.holdsBack) return 0
    // Its jobs must find the entries gone.
    if (group.name === jobsOf(this.stream)?.group) return 0
    // Between two steps, a scheduling group may deliver what an acknowledgement has released, only to lose it.
    if (group.isScheduling && this.#postponed.size < CHOSEN_MAX) this.#postponed.add(group.number)
    if (this.#postponed.has(group.number)) return 0
    const acknowledgement = this.#find(group)
    const { isIndexed } = group
    for (const id of isIndexed ? this.ids : []) if (isUnread(group, id)) this.#unfinished.add(id)
    const searchEffort = this.ids.length * (isIndexed ? EFFORT.PER_ID : EFFORT.PER_SEARCHED)
    if (acknowledgement.ids.length === 0) return searchEffort
    this.ctx.reserveEffects(this.bytesOf(acknowledgement))
    this.acknowledge(acknowledgement)
    return searchEffort + EFFORT.ACKNOWLEDGEMENT + acknowledgement.ids.length * EFFORT.PER_ID
  }

  /** How many of the entries are still there, how many of those are unfinished, and who has yet to acknowledge. */
  planLastStep(): { count: number; unfinished: number; acknowledgements: Acknowledgement[] } {
    const { stream } = this
    const postponed = [...this.#postponed].flatMap(number => (stream as Stream).groupTable.withId(number) ?? [])
    const groups = new Set((this.#round === undefined ? stream.groups() : postponed).filter(group => group.holdsBack))
    const jobs = jobsOf(stream)
    const jobGroup = jobs && stream.group(jobs.group)
    if (jobGroup !== undefined) groups.add(jobGroup)
    const acknowledgements = [...groups].map(group => this.#find(group)).filter(({ ids }) => ids.length > 0)
    const indexed = [...groups].filter(group => group.isIndexed)
    const read = readCount(stream)
    const isUnfinished = (id: StreamId, rank: number): boolean =>
      rank >= read || this.#unfinished.has(id) || indexed.some(group => isUnread(group, id))
    const ids = this.#round === undefined ? this.ids : this.#stillAtFront()
    return { count: ids.length, unfinished: ids.filter(isUnfinished).length, acknowledgements }
  }

  #stillAtFront(): StreamId[] {
    const front = this.stream.idsIn(ID_MIN, ID_MAX, this.ids.length)
    const ids: StreamId[] = []
    for (const id of this.ids) if (ids.length < front.length && equalIds(id, front[ids.length])) ids.push(id)
    return ids
  }

  #find(group: StreamGroup): Acknowledgement {
    const isPending = group.pendingCount === 0 ? [] : eachAmong(this.ids, group.pendingAmong(this.ids))
    const pending = this.ids.filter((_, i) => isPending[i])
    for (const id of pending) this.#unfinished.add(id)
    return { group, ids: pending.filter(id => !staysPending(group, id)) }
  }

  bytesOf({ group, ids }: Acknowledgement): number {
    return EFFECT_FRAMING_BYTES + this.key.length + group.name.length + ids.length * ID_ARGUMENT_BYTES
  }

  acknowledge({ group, ids }: Acknowledgement): void {
    group.ackAll(group.pendingAmong(ids))
    this.ctx.effect('XACK', this.key, group.name, ids.map(formatId))
  }

  [Symbol.dispose](): void {
    this.#round?.[Symbol.dispose]()
  }
}

/** A redriven entry has its own copy, and one in flight holds its ORDERBY value until its delivery ends. */
export function staysPending(group: StreamGroup, id: StreamId): boolean {
  const delivery = deliveryOf(group)
  if (delivery === undefined) return false
  const { scheduler } = delivery
  return scheduler.payloadOf(id) !== undefined || (scheduler.isOrdered(id) && scheduler.holdOf(id) === undefined)
}

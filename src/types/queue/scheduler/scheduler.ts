// Where the entries of a group wait until they may be delivered. Layout: docs/format/delivery.md.
//
// An entry waits if it is held, which is pending without an owner, or in the backlog of an indexed group. The entries
// with one ORDERBY value form a lane: those in flight, then the waiting ones by ID. A waiting entry is *eligible* when
// it has no lane or is the first of its lane.
//
// Invariants: (1) a held entry is in the queue of its hold exactly when it is eligible; (2) an entry whose route names
// a sub-queue is in it exactly when it is eligible and needs only its turn. So queues, lanes and sub-queues depend on
// the holds and routes alone, whatever the order of changes. Whoever changes entries calls tenants.flush() afterwards.

import { compareIds, equalIds, getId, ID_MAX, idKey, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { Backlog } from './backlog.js'
import type { Reader } from './backlog.js'
import { BufferedMap } from './buffered-map.js'
import type { ValueCodec } from './buffered-map.js'
import { BufferedQueues, LONG_FRONT } from './buffered-queues.js'
import { decodeHold, encodeHold, Queue } from './hold.js'
import type { Hold } from './hold.js'
import { idIn, keyOf, NUMBER_BYTES, numberIn, numberKey, TREE } from './keys.js'
import { Marks } from './marks.js'
import { PlainRun } from './plain-run.js'
import { Purges } from './purges.js'
import { laneOf, NO_VALUE, PLAIN_SUB_QUEUE, subQueueOf, tenantOf } from './route.js'
import type { Route } from './route.js'
import { Routes } from './routes.js'
import type { KeptParts } from './routes.js'
import { Skips } from './skips.js'
import { Starts } from './starts.js'
import { SubQueues } from './sub-queues.js'
import { TenantLimits } from './tenant-limits.js'
import { Tenants } from './tenants.js'
import { Weights } from './weights.js'

/** The sections of a lane, and of a tenant's sub-queue. Stored. */
const LaneSection = { InFlight: 0, Waiting: 1 } as const
export const Section = { Retry: 0, Held: 1, Unread: 2 } as const

/** An entry that is neither held nor unread is in flight, or unknown if it has no route either. */
export interface EntryState {
  readonly hold: Hold | undefined
  readonly isUnread: boolean
  readonly route: Route
}

const UNKNOWN: EntryState = { hold: undefined, isUnread: false, route: '' }
const HOLD_BYTES = 128
const HOLDS: ValueCodec<Hold> = {
  encode: encodeHold,
  decode: decodeHold,
  memoryBytes: ({ consumer, error = '' }) => HOLD_BYTES + consumer.length + error.length,
}

export class Scheduler {
  readonly backlog: Backlog
  readonly plainRun: PlainRun
  readonly tenants: Tenants
  readonly weights: Weights
  readonly limits: TenantLimits
  readonly purges: Purges
  readonly marks: Marks
  readonly skips: Skips
  readonly starts: Starts
  readonly subQueues: SubQueues
  readonly lanes: SubQueues
  readonly #record: PolicyRecord
  readonly #holds: BufferedMap<Hold>
  readonly #queues: BufferedQueues[] = []
  readonly #routes: Routes
  readonly #payloads: ItemTree

  constructor(record: PolicyRecord, reader: Reader) {
    this.#record = record
    this.#holds = new BufferedMap(record.tree(TREE.HOLDS), HOLDS)
    this.#routes = new Routes(record)
    this.#payloads = record.tree(TREE.PAYLOADS)
    this.lanes = new SubQueues(record.tree(TREE.LANES))
    this.subQueues = new SubQueues(record.tree(TREE.SUB_QUEUES))
    this.backlog = new Backlog(record, reader)
    this.plainRun = new PlainRun(record, reader, this.backlog)
    this.weights = new Weights(record)
    this.limits = new TenantLimits(record)
    this.purges = new Purges(record)
    this.marks = new Marks(record)
    this.starts = new Starts(record)
    this.skips = new Skips(record, reader, this.backlog)
    this.tenants = new Tenants(record, this.weights, this.limits)
  }

  get heldCount(): number {
    return this.#holds.count
  }

  /** Held entries that are not the first of their lane. */
  get blockedCount(): number {
    return this.heldCount - this.retryCount - this.length(Queue.New) - this.length(Queue.Dead)
  }

  get retryCount(): number {
    return this.length(Queue.Retry) + this.length(Queue.Due)
  }

  /** Whether some pending entry has a route. */
  get hasRoutes(): boolean {
    return this.#routes.count > 0
  }

  /** Whether no pending entry has a route, and all that the index has would precede a further plain entry. */
  get hasOnlyPlain(): boolean {
    const { count, gap } = this.backlog
    if (this.hasRoutes || gap !== undefined) return false
    return (
      count === 0 ||
      this.tenants.get(NO_VALUE).levels.some(one => one.level === PLAIN_SUB_QUEUE[0] && one.count === count)
    )
  }

  get hasPayloads(): boolean {
    return this.#payloads.count > 0
  }

  length(queue: Queue): number {
    return (this.#queues[queue] ?? this.#record.tree(queue)).count
  }

  #queue(queue: Queue): BufferedQueues {
    return (this.#queues[queue] ??= new BufferedQueues(this.#record.tree(queue), LONG_FRONT))
  }

  /** Infinity when the queue is empty. */
  firstDueMs(queue: Queue): number {
    return this.length(queue) === 0 ? Infinity : numberIn(this.#queue(queue).open('').item!.key)
  }

  hasDueRetry(nowMs: number): boolean {
    return this.length(Queue.Due) > 0 || this.firstDueMs(Queue.Retry) <= nowMs
  }

  /** By due time, then by ID. Nothing may change during the iteration. */
  *due(queue: Queue, nowMs: number): Generator<StreamId, undefined> {
    for (const items = this.#queue(queue).open(''); items.item !== undefined; items.next()) {
      if (queue !== Queue.Due && numberIn(items.item.key) > nowMs) return
      yield idIn(items.item.key, NUMBER_BYTES)
    }
  }

  /** Ascending. Nothing may change during the iteration. */
  *heldFrom(id: StreamId): Generator<StreamId, undefined> {
    for (const key of this.#holds.keysFrom(idKey(id))) yield idIn(key, 0)
  }

  holdOf(id: StreamId): Hold | undefined {
    return this.heldCount === 0 ? undefined : this.#holds.get(idKey(id))
  }

  isQueued(id: StreamId, { queue, dueMs }: Hold): boolean {
    return this.#queue(queue).has('', numberKey(dueMs) + idKey(id))
  }

  /** Of a pending entry. */
  routeOf(id: StreamId): Route {
    return this.#routes.get(id)
  }

  /** As routeOf(); while that is outdated, the parts of it that are still true. */
  survivingRouteOf(id: StreamId): Route {
    return this.#routes.surviving(id)
  }

  /** Whether a pending entry has an ORDERBY value. */
  isOrdered(id: StreamId): boolean {
    return laneOf(this.survivingRouteOf(id)) !== ''
  }

  /** Whether ORDERBY has made the entry pending before its first delivery. */
  isSetAside(id: StreamId): boolean {
    return this.holdOf(id)?.queue === Queue.New && this.payloadOf(id) === undefined
  }

  /** Whether a purge covers a held entry. */
  isPurged(id: StreamId): boolean {
    if (this.purges.from === undefined) return false
    return this.purges.covers(tenantOf(subQueueOf(this.routeOf(id))), id) && this.isSetAside(id)
  }

  /** The tenant's unread entries below it are stale or purged. @param floor that of the backlog */
  floorOf(key: string, floor = this.backlog.floor): StreamId {
    const purgedId = this.purges.lastOf(key)
    return purgedId === undefined || compareIds(purgedId, floor) < 0 ? floor : (nextId(purgedId) ?? ID_MAX)
  }

  isBusy(lane: string): boolean {
    return this.lanes.open(lane).id !== undefined
  }

  payloadOf(id: StreamId): Buffer | undefined {
    return this.hasPayloads ? this.#payloads.get(keyOf('', id)) : undefined
  }

  /** The first ID from `id` on that has a payload. */
  payloadIdFrom(id: StreamId): StreamId | undefined {
    const [item] = this.#payloads.from(keyOf('', id))
    return item && getId(item.key, 0)
  }

  setPayload(id: StreamId, entry: Buffer): void {
    this.#payloads.set(keyOf('', id), entry)
  }

  deletePayload(id: StreamId): void {
    if (this.hasPayloads) this.#payloads.delete(keyOf('', id))
  }

  /** Reads what addUnread() will need. */
  preload(id: StreamId, route: Route): void {
    const subQueue = subQueueOf(route)
    this.subQueues.preload(subQueue, Section.Unread, id)
    this.tenants.get(tenantOf(subQueue))
    if (laneOf(route) !== '') this.lanes.preload(laneOf(route), LaneSection.Waiting, id)
  }

  /** Reads most of what remove() or a skip will need. */
  preloadRemoval(id: StreamId): void {
    const state = this.#stateOf(id)
    const [lane, subQueue, section] = [laneOf(state.route), subQueueOf(state.route), sectionOf(state)]
    if (state.hold !== undefined) this.isQueued(id, state.hold)
    if (lane !== '') this.lanes.preload(lane, laneSectionOf(state), id)
    if (subQueue !== '') this.tenants.get(tenantOf(subQueue))
    if (subQueue !== '' && section !== undefined) this.subQueues.preload(subQueue, section, id)
    this.skips.preload(id)
  }

  /** The entry is pending from now on, with this hold and route. */
  set(id: StreamId, hold: Hold | undefined, route: Route): void {
    // #change() expects an entry that stops being unread to have left the backlog.
    this.#change(id, this.#stateWith(id, this.backlog.take(id)), { hold, isUnread: false, route })
  }

  /** The entry is neither pending nor unread any more. */
  remove(id: StreamId): void {
    this.set(id, undefined, '')
    this.deletePayload(id)
    this.marks.set(id, undefined)
    this.starts.delete(id)
  }

  /** For an entry that is new to the backlog, or unrouted in it. */
  addUnread(id: StreamId, route: Route): void {
    this.#change(id, UNKNOWN, { hold: undefined, isUnread: true, route })
  }

  /**
   * The entry is delivered, which uses its tenant's turn and a token.
   * @param inFlight what stays of its route
   * @param known the route of an unread entry, if its turn has told it
   */
  serve(id: StreamId, inFlight: (route: Route) => Route, nowMs: number, known: Route = ''): void {
    const before = known === '' ? this.#stateOf(id) : this.#stateWith(id, known)
    if (before.isUnread) this.backlog.removeRouted(id, before.route)
    this.#change(id, before, { hold: undefined, isUnread: false, route: inFlight(before.route) })
    const subQueue = subQueueOf(before.route)
    if (subQueue === '') return
    const tenant = this.tenants.change(tenantOf(subQueue))
    if (sectionOf(before) !== undefined) this.tenants.served(tenant, subQueue[0])
    this.tenants.charge(tenant, 1, nowMs)
  }

  /** Outdates all routes. Until they are set again, held entries that were not eligible are in no queue. */
  outdateRoutes(kept: KeptParts): void {
    this.#routes.outdate(kept)
    this.plainRun.clear()
    this.lanes.clear()
    this.subQueues.clear()
    this.tenants.clear(kept.tenants)
  }

  /**
   * Forgets what can be rebuilt from the PEL and the stream. Keeps payloads, marks, skips, weights, limits and purges.
   */
  clear(): void {
    this.outdateRoutes({ lanes: false, tenants: false })
    this.backlog.clear()
    this.#holds.clear()
    for (const queue of Object.values(Queue)) this.#queue(queue).clear()
  }

  #stateOf(id: StreamId): EntryState {
    return this.#stateWith(id, this.backlog.routeOf(id))
  }

  /** @param unread its route in the backlog */
  #stateWith(id: StreamId, unread: Route | undefined): EntryState {
    if (unread !== undefined) return { hold: undefined, isUnread: true, route: unread }
    return { hold: this.holdOf(id), isUnread: false, route: this.routeOf(id) }
  }

  #change(id: StreamId, before: EntryState, after: EntryState): void {
    const [oldLane, lane] = [laneOf(before.route), laneOf(after.route)]
    if (oldLane === '') this.#setEligible(id, before, false)
    else if (oldLane !== lane) this.#changeLane(oldLane, id, before, undefined)
    if (after.isUnread) this.backlog.set(id, after.route)
    if (after.hold !== undefined) this.#holds.set(idKey(id), after.hold)
    else if (before.hold !== undefined) this.#holds.delete(idKey(id))
    const [oldRoute, route] = [before.isUnread ? '' : before.route, after.isUnread ? '' : after.route]
    if (route !== oldRoute || (route === '' && !after.isUnread && this.#routes.mayBeOutdated))
      this.#routes.set(id, route)
    this.#countFor(before, -1)
    this.#countFor(after, 1)
    if (lane === '') this.#setEligible(id, after, true)
    else this.#changeLane(lane, id, oldLane === lane ? before : undefined, after)
  }

  /** @param before, after undefined while the entry is not in this lane */
  #changeLane(lane: string, id: StreamId, before: EntryState | undefined, after: EntryState | undefined): void {
    const oldFirst = this.eligibleIn(lane)
    if (before !== undefined) this.lanes.set(lane, laneSectionOf(before), id, false)
    if (after !== undefined) this.lanes.set(lane, laneSectionOf(after), id, true)
    const first = this.eligibleIn(lane)
    if (oldFirst !== undefined && first !== undefined && equalIds(oldFirst, first) && !equalIds(first, id)) return
    if (oldFirst !== undefined) {
      this.#setEligible(oldFirst, equalIds(oldFirst, id) ? before! : this.#stateOf(oldFirst), false)
    }
    if (first !== undefined) this.#setEligible(first, equalIds(first, id) ? after! : this.#stateOf(first), true)
  }

  eligibleIn(lane: string): StreamId | undefined {
    const { section, id } = this.lanes.open(lane)
    return section === LaneSection.Waiting ? id : undefined
  }

  #setEligible(id: StreamId, state: EntryState, isEligible: boolean): void {
    const { hold, route } = state
    if (hold !== undefined) {
      const key = numberKey(hold.dueMs) + idKey(id)
      if (isEligible) this.#queue(hold.queue).add('', key)
      else this.#queue(hold.queue).delete('', key)
      if (isEligible && hold.queue === Queue.Retry && subQueueOf(route) !== '') this.#record.wakeAt(hold.dueMs)
    }
    const section = sectionOf(state)
    const subQueue = section === undefined ? '' : subQueueOf(route)
    if (subQueue === '') return
    this.subQueues.set(subQueue, section!, id, isEligible)
    this.tenants.change(tenantOf(subQueue)).level(subQueue[0]).count += isEligible ? 1 : -1
  }

  #countFor({ hold, isUnread, route }: EntryState, delta: number): void {
    const subQueue = subQueueOf(route)
    if (subQueue === '') return
    const tenant = this.tenants.change(tenantOf(subQueue))
    if (isUnread || hold !== undefined) tenant.waiting += delta
    else tenant.inFlight += delta
  }
}

export function laneSectionOf({ hold, isUnread }: EntryState): number {
  return isUnread || hold !== undefined ? LaneSection.Waiting : LaneSection.InFlight
}

/** Undefined for an entry that needs more than its turn. */
export function sectionOf({ hold, isUnread }: EntryState): number | undefined {
  if (isUnread) return Section.Unread
  return hold?.queue === Queue.Due ? Section.Retry : hold?.queue === Queue.New ? Section.Held : undefined
}

// A consumer group under a delivery policy. It observes the PEL, so every command that changes a pending entry keeps
// the scheduler and the timer right. Decisions are made in commands/queue/delivery.

import type { GroupLimit } from 'millrace-shared/policy-options'
import { unlessCorrupt } from '../../../base/errors.js'
import { formatId, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { oneMore } from '../../stream/count.js'
import type { Count } from '../../stream/count.js'
import type { WireSlice } from '../../stream/entries/entry-run.js'
import type { GroupExtension } from '../../stream/extension.js'
import { entryLocation } from '../jobs/job-record.js'
import type { JobRecord } from '../jobs/job-record.js'
import type { JobRecords } from '../jobs/job-records.js'
import type { Pending } from '../../stream/pel/pending.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { HAS_INDEXED_GROUPS } from '../policy/stream-policy.js'
import type { StreamPolicy } from '../policy/stream-policy.js'
import { differ } from '../prefix/catalog.js'
import { INDEXED_TO, UNROUTED_FROM } from '../scheduler/backlog.js'
import type { Reader } from '../scheduler/backlog.js'
import { Queue } from '../scheduler/hold.js'
import { PLAIN_TO } from '../scheduler/plain-run.js'
import { laneOf, PLAIN_ROUTE, Router, tenantKey } from '../scheduler/route.js'
import type { Route } from '../scheduler/route.js'
import type { KeptParts } from '../scheduler/routes.js'
import { Scheduler } from '../scheduler/scheduler.js'
import { Tail } from '../scheduler/tail.js'
import { Limit } from '../scheduler/tenant.js'
import type { OwnLimits } from '../scheduler/tenant-limits.js'
import { refilledAtMs, tokensLeft, usedAt } from '../scheduler/token-bucket.js'
import type { Usage } from '../scheduler/token-bucket.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { sliceOfEntry } from './entry-fields.js'
import { groupRate, needsIndex, ROUTING_SETTINGS, TENANT_SETTINGS } from './group-policy.js'
import type { GroupPolicy } from './group-policy.js'

// Names in the policy's state.
export const REINDEX_FROM = 'reindex-from'
export const REWOUND_TO = 'rewound-to'
export const TRIMMED_FROM = 'trimmed-from'
export const REFRESH_FROM = 'refresh-from'
export const PAUSED_UNTIL = 'paused-until'
export const PAUSED_FOR = 'paused-for'
export const RATE_USED = 'rate-used'
export const RATE_USED_AT = 'rate-used-at'

/** tail() counts up to so many entries. */
const TAIL_MAX = 512

/** The group, as far as its policy looks at it. */
export interface PolicyGroup extends Reader {
  readonly pendingCount: number
}

/** A search for idle consumers that takes several steps. Unloading the group starts it over. */
interface ConsumerScan {
  readonly numbers: Float64Array
  at: number
  /** Of the consumers that stay, in Unix ms. */
  oldestSeenMs: number
  /** The disk has no room for the entries of the next one. */
  waitsForRoom?: boolean
}

export class GroupDelivery implements GroupExtension {
  readonly scheduler: Scheduler
  // Unix ms, in memory only: lower bounds of when each kind of background work is due. Read `policy` first.
  timeoutsDueMs = 0
  consumersDueMs = 0
  deadLettersDueMs = 0
  consumerScan: ConsumerScan | undefined
  /** Unix ms until which the group delivers nothing, because its deadlines are not yet corrected for a clock step. */
  heldUntilMs = 0
  readonly #group: PolicyGroup
  /** The settings that those times were found under. */
  #policy: GroupPolicy | undefined
  #router: Router | undefined
  #tail: Tail | undefined

  constructor(
    readonly record: PolicyRecord,
    group: PolicyGroup,
  ) {
    this.#group = group
    this.scheduler = new Scheduler(record, group)
  }

  get policy(): GroupPolicy {
    const { settings } = this.record
    if (settings === this.#policy) return settings
    this.forgetDueTimes()
    this.scheduler.plainRun.forgetUnstored()
    return (this.#policy = settings)
  }

  forgetDueTimes(): void {
    this.timeoutsDueMs = this.consumersDueMs = this.deadLettersDueMs = this.heldUntilMs = 0
    this.consumerScan = undefined
  }

  /** False when only counters and entries that are still held remain. HOLD has no say in deliveries. */
  get hasPolicy(): boolean {
    const { policy } = this
    return Object.keys(policy).length > Number(policy.hold !== undefined)
  }

  /** The group of a job queue always does. */
  get holdsBack(): boolean {
    return this.policy.hold !== 'no' || this.jobs !== undefined
  }

  /** Whether it delivers from its scheduler's sub-queues. It does so until they are empty, whatever the policy. */
  get isIndexed(): boolean {
    return needsIndex(this.policy) || (this.record.value(INDEXED_TO) ?? this.scheduler.purges.field) !== undefined
  }

  get isScheduling(): boolean {
    return this.hasOwnLag || this.scheduler.heldCount > 0 || this.hasPayloads || this.limitsTenants
  }

  /** Whether entries in flight keep their sub-queue, so that their tenant is known. */
  get limitsTenants(): boolean {
    const { maxPendingPer, ratePer, maxBacklogPer } = this.policy
    return (maxPendingPer ?? ratePer ?? maxBacklogPer) !== undefined || this.scheduler.limits.count > 0
  }

  /** Undefined unless the stream's job records follow this group. */
  get jobs(): JobRecords | undefined {
    const { stream, name } = this.#group as StreamGroup
    const jobs = this.record.isPacked
      ? undefined
      : ((stream as StreamValue).extension as StreamPolicy | undefined)?.jobs
    return jobs?.group === name ? jobs : undefined
  }

  /** Whether plain entries may stay out of the index. */
  get sparesPlain(): boolean {
    const { policy } = this
    if (!needsIndex(policy) || this.jobs === undefined || policy.filter !== undefined) return false
    return !this.limitsTenants && this.scheduler.purges.from === undefined
  }

  /** Whether the entries beyond the index are all plain, and no other entry has to take turns with them. */
  get hasPlainTail(): boolean {
    return this.sparesPlain && this.scheduler.hasOnlyPlain && this.scheduler.plainRun.extend(this.router) === 'nothing'
  }

  /** Whether an indexed group now delivers as one without routing options does. @throws PageMiss */
  get isAllPlain(): boolean {
    return (this.record.value(INDEXED_TO) ?? this.record.value(REINDEX_FROM)) === undefined && this.hasPlainTail
  }

  /** The plain entries that no tenant counts. Retries are known only while no pending entry has a route. */
  unindexedPlain(): { unread: number; retries: number; firstId: StreamId | undefined } {
    const { backlog, plainRun, hasRoutes, retryCount } = this.scheduler
    if (!this.sparesPlain || backlog.unroutedFrom !== undefined) return { unread: 0, retries: 0, firstId: undefined }
    plainRun.extend(this.router)
    const unread = backlog.gapCount + plainRun.count
    const [first] =
      unread === 0 ? [] : this.#group.stream.range(nextId(backlog.gap?.afterId ?? backlog.reach)!, ID_MAX, 1)
    return { unread, retries: hasRoutes ? 0 : retryCount, firstId: first?.firstId }
  }

  get router(): Router {
    if (this.#router?.policy !== this.policy) this.#router = new Router(this.policy)
    return this.#router
  }

  configure(policy: GroupPolicy, nowMs: number): void {
    const { policy: before, limitsTenants: limitedTenants } = this
    const differsIn = (names: readonly (keyof GroupPolicy)[]): boolean => names.some(at => policy[at] !== before[at])
    this.record.configure(policy)
    this.scheduler.weights.reconfigured(before)
    if (differsIn(['hold']) && !this.record.isPacked)
      ((this.#group as StreamGroup).stream.extension as StreamPolicy).onReferencesAdded()
    const { purges } = this.scheduler
    // A journal from before format version 17 does not name the field, and relies on this.
    if (purges.field === undefined && before.fairBy !== undefined && differsIn(['fairBy'])) purges.clear()
    if (differsIn(ROUTING_SETTINGS)) {
      this.#reroute({ lanes: !differsIn(['orderBy']), tenants: !differsIn(['fairBy']) })
    } else if (differsIn(TENANT_SETTINGS)) {
      if (!limitedTenants) this.#reindexPending()
      this.refreshTenants()
    }
    this.record.wakeAt(nowMs)
  }

  /** As configure(), with what the group's prefixes and its own policy come to. */
  bind(policy: GroupPolicy, stream: { readonly policy: StreamPolicy }, nowMs: number): void {
    if (!differ(this.policy, policy)) return
    this.configure(policy, nowMs)
    this.scheduler.tenants.flush()
    if (this.isIndexed && !stream.policy.hasIndexedGroups) stream.policy.setValue(HAS_INDEXED_GROUPS, '1')
  }

  /** Whether configure() would change more than the settings, if only their values differ from the present ones. */
  dependsOnChangeTo(policy: GroupPolicy): boolean {
    const { policy: before, scheduler, record } = this
    if (policy.hold !== before.hold) return true
    if (policy.weights !== before.weights && scheduler.weights.mayHaveCopies) return true
    if (ROUTING_SETTINGS.every(name => policy[name] === before[name])) return false
    const hasIndex = (record.value(INDEXED_TO) ?? record.value(PLAIN_TO) ?? scheduler.purges.from) !== undefined
    return hasIndex || this.#group.pendingCount > 0 || scheduler.tenants.count > 0
  }

  setLimits(own: OwnLimits, nowMs: number): void {
    const { limitsTenants: limitedTenants, scheduler } = this
    scheduler.limits.set(own)
    if (this.policy.fairBy === undefined) return
    if (!limitedTenants && this.limitsTenants) this.#reindexPending()
    scheduler.tenants.refresh(tenantKey(own.value), nowMs)
    this.record.wakeAt(nowMs)
  }

  /** Call after XGROUP SETID. Entries after the new ID become unread, except cancelled entries not yet reached. */
  rewind(): void {
    this.scheduler.purges.clear()
    this.scheduler.plainRun.clear()
    const hasIndex = this.record.value(INDEXED_TO) !== undefined
    if (hasIndex) this.scheduler.backlog.clear()
    this.scheduler.skips.dropStale()
    if (!hasIndex) return
    this.#reroute({ lanes: true, tenants: true })
    this.record.wakeAt(0)
  }

  /** After a repair, when the scheduler and the PEL may have lost different parts. */
  rebuild(): void {
    this.scheduler.clear()
    this.record.setValue(REINDEX_FROM, formatId(ID_MIN))
  }

  #reroute(kept: KeptParts): void {
    this.scheduler.outdateRoutes(kept)
    this.refreshTenants()
    this.#reindexPending()
    const { count, gap } = this.scheduler.backlog
    if (count > 0 || gap !== undefined) this.record.setValue(UNROUTED_FROM, formatId(ID_MIN))
  }

  /** Has the timer apply the present limits to all tenants. False if there is none. */
  refreshTenants(): boolean {
    if (this.scheduler.tenants.count === 0) return false
    this.record.setValue(REFRESH_FROM, '')
    return true
  }

  #reindexPending(): void {
    if (this.#group.pendingCount > 0) this.record.setValue(REINDEX_FROM, formatId(ID_MIN))
  }

  /** The first pending entry whose route may be outdated. Deliveries pause while there is one. */
  get reindexFrom(): StreamId | undefined {
    return this.record.id(REINDEX_FROM)
  }

  /** No entry above it was pending at a rewind. */
  get rewoundTo(): StreamId | undefined {
    return this.record.id(REWOUND_TO)
  }

  /** Whether a pending entry starts over when its delivery ends, or is about to be marked so. */
  isRewound(id: StreamId): boolean {
    const { marks, backlog } = this.scheduler
    return marks.isRewound(id) || (this.reindexFrom !== undefined && backlog.isAhead(id))
  }

  /** The first held entry that a trim may have removed, while the timer is releasing them. */
  get trimmedFrom(): StreamId | undefined {
    return this.record.id(TRIMMED_FROM)
  }

  /** @param isHeld false for an entry in flight */
  routeFor(entry: WireSlice | undefined, isHeld: boolean): Route {
    return entry === undefined ? '' : this.router.route(entry, isHeld ? this.isIndexed : this.limitsTenants)
  }

  /** A plain retry gets its route only if it becomes due while the group takes turns. */
  routeOfRetry(entry: WireSlice): Route {
    const route = this.routeFor(entry, true)
    return route === PLAIN_ROUTE && this.sparesPlain ? '' : route
  }

  /** What an entry keeps of its route when it is delivered. */
  readonly routeInFlight = (route: Route): Route => (this.limitsTenants ? route : laneOf(route))

  /** The number of entries that are yet to be delivered for the first time. */
  lag(): number {
    const { backlog, skips } = this.scheduler
    const { tailCount } = backlog
    const accepted = this.policy.filter === undefined || tailCount === 0 ? undefined : this.tail()?.accepted
    return (
      backlog.count - backlog.staleCount + Math.max((accepted ?? tailCount) + backlog.gapCount - skips.aheadCount, 0)
    )
  }

  /** Whether lag() may differ from the number of entries after the last delivered ID. */
  get hasOwnLag(): boolean {
    return this.isIndexed || this.scheduler.skips.count > 0
  }

  /** The entries that are not indexed yet; undefined while they are many. @throws PageMiss */
  tail(): Tail | undefined {
    const { stream } = this.#group
    const { reach, tailCount } = this.scheduler.backlog
    if (tailCount > TAIL_MAX) return (this.#tail = undefined)
    if (this.#tail?.isStartOf(stream, this.router, reach, tailCount) !== true) this.#tail = new Tail(this.router, reach)
    this.#tail.extend(stream, tailCount)
    return this.#tail
  }

  /** Whether nothing waits but entries that FILTER excludes. The timer passes those in batches. @throws PageMiss */
  get awaitsMatch(): boolean {
    const { heldCount, backlog } = this.scheduler
    return (
      this.policy.filter !== undefined &&
      heldCount + backlog.count + backlog.gapCount === 0 &&
      this.tail()?.accepted === 0
    )
  }

  /** How many first deliveries MAXPENDING allows now. Entries in flight and those waiting for a retry count. */
  get pendingRoom(): number {
    const { policy, scheduler } = this
    if (policy.maxPending === undefined) return Infinity
    return Math.max(policy.maxPending - (this.#group.pendingCount - scheduler.heldCount) - scheduler.retryCount, 0)
  }

  /** @param exceptUntilMs leaves out an inherited pause that ends by then */
  pausedForMs(nowMs: number, exceptUntilMs = 0): number {
    const { pausedUntil = 0 } = this.policy
    const ownMs = Math.max(this.record.counter(PAUSED_UNTIL), this.heldUntilMs)
    return Math.max(ownMs, pausedUntil > exceptUntilMs ? pausedUntil : 0, nowMs) - nowMs
  }

  /** Whether the bucket of RATE or of a tenant has yet to refill. */
  lacksTokens(nowMs: number): boolean {
    const rate = groupRate(this.policy)
    if (rate !== undefined && usedAt(this.#usage, rate, nowMs) > 0) return true
    return this.policy.fairBy !== undefined && this.scheduler.tenants.firstRefillMs < Infinity
  }

  /** How many deliveries PAUSE and RATE allow now. */
  tokensLeft(nowMs: number): number {
    if (this.pausedForMs(nowMs) > 0) return 0
    const rate = groupRate(this.policy)
    return rate === undefined ? Infinity : tokensLeft(this.#usage, rate, nowMs)
  }

  /** Milliseconds until they allow one. @param exceptUntilMs see pausedForMs() */
  nextTokenMs(nowMs: number, exceptUntilMs = 0): number {
    const rate = groupRate(this.policy)
    const lacksToken = rate !== undefined && tokensLeft(this.#usage, rate, nowMs) < 1
    return Math.max(
      this.pausedForMs(nowMs, exceptUntilMs),
      lacksToken ? Math.max(refilledAtMs(this.#usage, rate, 1) - nowMs, 1) : 0,
    )
  }

  charge(deliveries: number, nowMs: number): void {
    const rate = groupRate(this.policy)
    if (rate === undefined) return
    this.record.setCounter(RATE_USED, Math.max(usedAt(this.#usage, rate, nowMs) + deliveries, 0))
    this.record.setCounter(RATE_USED_AT, nowMs)
  }

  get #usage(): Usage {
    return { used: this.record.counter(RATE_USED), usedAtMs: this.record.counter(RATE_USED_AT) }
  }

  /** The limit that keeps waiting entries from a reader. */
  limitedBy(nowMs: number): GroupLimit | undefined {
    if (this.pausedForMs(nowMs) > 0) return 'pause'
    const { scheduler } = this
    const { tenants, backlog } = scheduler
    const hasNew = backlog.count + backlog.gapCount + backlog.tailCount + scheduler.length(Queue.New) > 0
    if (this.tokensLeft(nowMs) < 1 && (hasNew || scheduler.hasDueRetry(nowMs))) return 'rate'
    if (hasNew && this.pendingRoom === 0) return 'maxpending'
    const [atCap, atRate] = [tenants.limitedCount(Limit.InFlight), tenants.limitedCount(Limit.Rate)]
    if (atCap + atRate > 0) return atCap >= atRate ? 'maxpendingper' : 'rateper'
    return tenants.limitedCount(Limit.Pause) > 0 ? 'tenant-pause' : undefined
  }

  /** The group's own copy of a redriven entry. */
  payloadOf(id: StreamId): WireSlice | undefined {
    const bytes = this.scheduler.payloadOf(id)
    return bytes && sliceOfEntry(bytes)
  }

  get hasPayloads(): boolean {
    return this.scheduler.hasPayloads
  }

  get reach(): StreamId {
    return this.scheduler.backlog.reach
  }

  get needsAllAfter(): StreamId {
    return this.policy.filter === undefined ? this.reach : ID_MAX
  }

  isUnread(id: StreamId): boolean {
    const { backlog } = this.scheduler
    if (!backlog.isAhead(id)) return backlog.has(id)
    const entry = (this.#group as StreamGroup).entry(id)
    return entry === undefined || this.router.accepts(entry)
  }

  /** A recreated stream may reuse the ID of a redriven entry. The new entry waits until that one has ended. */
  isShadowed(id: StreamId, { bytes, from, to }: WireSlice): boolean {
    return this.scheduler.payloadOf(id)?.equals(bytes.subarray(from, to)) === false
  }

  /** A corrupt record must not keep its entry from being delivered. */
  jobOf(id: StreamId): JobRecord | undefined {
    return unlessCorrupt(() => this.jobs?.openAt(entryLocation(id)), undefined)
  }

  /** The MAXDELIVER of the entry's job, or else of the group; Infinity for none. */
  attemptsOf(id: StreamId): number {
    return (this.jobs?.hasOwnLimits === true && this.jobOf(id)?.maxDeliver) || (this.policy.maxDeliver ?? Infinity)
  }

  /** Whether a first delivery can be a last attempt. */
  get mayAllowOnlyOne(): boolean {
    return this.policy.maxDeliver === 1 || this.jobs?.hasOwnLimits === true
  }

  /** Whether an entry that was delivered so often may not be delivered again. */
  isExhausted({ id, deliveries }: Pick<Pending, 'id' | 'deliveries'>): boolean {
    return deliveries >= this.attemptsOf(id)
  }

  /** Whether the pending entry may not be delivered again as it stands. */
  isSpent(row: Pending): boolean {
    return this.isExhausted(row) || this.scheduler.marks.isCancelled(row.id) || this.isRewound(row.id)
  }

  /** Whether the entry's next delivery is its last. */
  isLastAttempt(id: StreamId, deliveries: Count = 0): boolean {
    return oneMore(deliveries) >= this.attemptsOf(id)
  }

  /** Claims do not get around a delay or the order. */
  mayClaim({ id, owner }: Pending, nowMs: number): boolean {
    const hold = owner === undefined ? this.scheduler.holdOf(id) : undefined
    if (hold === undefined) return true
    if (hold.queue !== Queue.Retry && hold.queue !== Queue.Due) return !this.hasPolicy
    return hold.dueMs <= nowMs && this.scheduler.isQueued(id, hold)
  }

  get tracksOwned(): boolean {
    const { scheduler } = this
    return scheduler.hasRoutes || scheduler.hasPayloads || scheduler.marks.count + scheduler.starts.count > 0
  }

  onDelivered(deliveredMs: number): void {
    const { ackWait } = this.policy
    if (ackWait === undefined) return
    this.timeoutsDueMs = Math.min(this.timeoutsDueMs, deliveredMs + ackWait)
    this.record.wakeAt(deliveredMs + ackWait)
  }

  onUnheld(id: StreamId): void {
    const { scheduler } = this
    scheduler.starts.delete(id)
    if (scheduler.holdOf(id) === undefined) return
    scheduler.set(id, undefined, this.routeInFlight(scheduler.routeOf(id)))
    scheduler.tenants.flush()
  }

  onRemoved(id: StreamId): void {
    this.scheduler.remove(id)
    this.scheduler.tenants.flush()
  }

  onConsumerCreated(nowMs: number): void {
    const { consumerTtl } = this.policy
    if (consumerTtl === undefined) return
    const dueMs = nowMs + Math.ceil(consumerTtl / 2)
    this.consumersDueMs = Math.min(this.consumersDueMs, dueMs)
    this.record.wakeAt(dueMs)
  }
}

// XGROUPSTATE, a journal-only command: the list of changes that a delivery policy made to a group.

import { Packr } from 'msgpackr'
import type { BulkValue } from '../../../base/bulk.js'
import { ReplyError, replyErrors } from '../../../base/errors.js'
import { formatId, getId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Request } from '../../../resp/request.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { encodeHold } from '../../../types/queue/scheduler/hold.js'
import type { Hold } from '../../../types/queue/scheduler/hold.js'
import type { Mark } from '../../../types/queue/scheduler/marks.js'
import { PURGE_BY } from '../../../types/queue/scheduler/purges.js'
import type { Purge } from '../../../types/queue/scheduler/purges.js'
import type { Route, RoutedEntry } from '../../../types/queue/scheduler/route.js'
import { encodeLimits } from '../../../types/queue/scheduler/tenant-limits.js'
import type { OwnLimits } from '../../../types/queue/scheduler/tenant-limits.js'
import { KEEPS_TURNS } from '../../../types/queue/scheduler/tenants.js'
import type { Count } from '../../../types/stream/stream-api.js'
import { pagedGroup } from '../../stream/forms.js'
import type { KeyedGroup } from '../../stream/target.js'
import { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { applyJobEvent, CANCEL } from '../jobs/job-events.js'
import type { JobEvent } from '../jobs/job-events.js'
import { inJobBatch, jobsToChange, journalJobs } from '../jobs/job-store.js'
import type { JobStream } from '../jobs/job-store.js'
import { policyGroup } from '../policy/policies.js'
import { applyChange, encodeIds, encodeRouted, fitsPacked } from './group-changes.js'
import type { Change } from './group-changes.js'

/** Whether the group has or had a policy. */
export function hasDelivery(target: KeyedGroup): boolean {
  return deliveryOf(target.group) !== undefined
}

export const COUNTERS = [
  'timed-out',
  'nacked',
  'redelivered',
  'dead-lettered',
  'dead-letter-failures',
  'discarded',
  'deleted',
  'redriven',
  'consumers-expired',
  'filtered',
  'missed',
] as const
export type Counter = (typeof COUNTERS)[number]

const packr = new Packr({ useRecords: false })
/** Upper bounds, without names and payloads. */
const CHANGE_BYTES = 176
const FRAMING_BYTES = 1024
const CHANGES_PER_EFFECT = 1024
/** The refusal of a larger effect must leave the command its room for smaller ones. */
const BESIDE_BYTES_MAX = 16 << 10

/** Applies changes to a group and journals them. Other effects on that group must not come in between. */
export class PolicyOutcome {
  #changes: Change[] = []
  readonly #counts = new Map<Counter, number>()
  readonly #jobs: JobStream | undefined
  #unwrittenBytes = 0
  #reservedBytes = 0

  private constructor(
    readonly ctx: CommandContext,
    readonly target: KeyedGroup,
  ) {
    this.#jobs = jobsToChange(ctx, target.key, target.stream, target.group)
  }

  /** Whatever `work` has changed is journaled, even if it throws; if that is impossible, the key is quarantined. */
  static record<T>(ctx: CommandContext, target: KeyedGroup, work: (outcome: PolicyOutcome) => T): T {
    const outcome = new PolicyOutcome(ctx, target)
    try {
      return inJobBatch(ctx, outcome.#jobs, () => ctx.db.fenced(target.key, () => work(outcome)))
    } finally {
      outcome.#flush()
    }
  }

  get delivery(): GroupDelivery {
    return deliveryOf(this.target.group)!
  }

  /** Makes room in the journal for one more change and `bytes` of other effects. @throws ReplyError */
  reserve(bytes: number): void {
    this.#flush()
    if (this.#jobs !== undefined) journalJobs(this.ctx, this.#jobs)
    this.#reserveChanges(bytes + CHANGE_BYTES)
    this.#reservedBytes = CHANGE_BYTES
  }

  /** As reserve(), for an effect on another key. That may precede the changes so far, which thus stay in one effect. */
  reserveBeside(bytes: number): void {
    if (bytes > BESIDE_BYTES_MAX) return this.reserve(bytes)
    this.#makeRoom(0)
    if (this.ctx.reserveSideEffect(FRAMING_BYTES + (this.#jobs?.jobs.batch.bytes ?? 0) + bytes)) return
    throw new ReplyError('OOM the journal has no room for the effect')
  }

  /** For one more change. Returns the unwritten bytes with that change. */
  #makeRoom(bytes: number): number {
    if (this.#changes.length === CHANGES_PER_EFFECT) this.#flush()
    const neededBytes = this.#unwrittenBytes + CHANGE_BYTES + bytes
    // The context adds up all reservations, so they grow geometrically.
    if (neededBytes > this.#reservedBytes) this.#reserveChanges(neededBytes + this.#unwrittenBytes)
    return neededBytes
  }

  #reserveChanges(bytes: number): void {
    const { key, group } = this.target
    this.ctx.reserveEffects(
      FRAMING_BYTES + key.length + group.name.length + (this.#jobs?.jobs.batch.bytes ?? 0) + bytes,
    )
    this.#reservedBytes = bytes
  }

  configure(policy: GroupPolicy): void {
    this.#add(['policy', policy], packr.pack(policy).length)
  }

  /** Takes the entry from its owner, or makes it pending. */
  hold(id: StreamId, deliveries: Count, hold: Hold, route: Route): void {
    const bytes = encodeHold(hold)
    this.#add(['hold', encodeIds([id]), deliveries, bytes, routeBytes(route)], bytes.length)
  }

  setRoute(id: StreamId, route: Route): void {
    this.#add(['lane', encodeIds([id]), routeBytes(route)], 0)
  }

  setPayload(id: StreamId, entry: Buffer): void {
    this.#add(['payload', encodeIds([id]), entry], entry.length)
  }

  /** Deletes the copy of a redriven entry that stays pending. */
  erasePayload(id: StreamId): void {
    this.#add(['erase', encodeIds([id])], 0)
  }

  /** Sets or clears the mark of a pending entry. */
  mark(id: StreamId, mark: Mark | undefined): void {
    this.#add(['mark', encodeIds([id]), mark ?? null], 0)
  }

  /** Makes the group skip an entry that it has not reached yet. */
  skip(id: StreamId): void {
    this.#add(['skip', encodeIds([id])], 0)
  }

  /** Forgets the skip of an entry that was deleted. */
  unskip(id: StreamId): void {
    if (this.delivery.scheduler.skips.has(id)) this.#add(['unskip', encodeIds([id])], 0)
  }

  /** Forgets the skips of entries that the group has passed, or that were trimmed. */
  dropStaleSkips(): void {
    if (this.delivery.scheduler.skips.staleCount > 0) this.#add(['skipped'], 0)
  }

  /** Makes the changes of `work` together with what `event` does to the entry's job. */
  withJob(id: StreamId, event: JobEvent, work: () => void): void {
    if (this.#jobs === undefined) work()
    else applyJobEvent(this.ctx, this.target, [id], event, work)
  }

  ack(id: StreamId, counter?: Counter, event = CANCEL): void {
    this.withJob(id, event, () => this.unpend(id))
    if (counter !== undefined) this.count(counter)
  }

  /** Takes the entry out of the PEL, and leaves its job as it is. */
  unpend(id: StreamId): void {
    this.#add(['ack', encodeIds([id])], 0)
  }

  setValue(name: string, text: string | undefined): void {
    this.#add(['value', name, text ?? null], 2 * (text?.length ?? 0))
  }

  /** @param waitMs the duration of the pause; 0 if unknown */
  pauseUntil(unixMs: number, waitMs: number): void {
    this.#add(['pause', unixMs, waitMs], 0)
  }

  /** Remembers when a delivery in flight began. */
  keepStart(id: StreamId, startedMs: number): void {
    this.#add(['start', encodeIds([id]), startedMs], 0)
  }

  /** Gives an entry in flight another delivery time. */
  restart(id: StreamId, deliveredMs: number): void {
    this.#add(['restart', encodeIds([id]), deliveredMs], 0)
  }

  /** @param value null for all tenants @param weight null for the default */
  setWeight(value: string | null, weight: number | null): void {
    this.#add(['weight', value, weight], 2 * (value?.length ?? 0))
  }

  /** @param own null clears those of all tenants */
  setLimits(own: OwnLimits | null): void {
    this.#add(['limits', own && encodeLimits(own)], own?.value.length ?? 0)
  }

  /** @param firstId none of the purged entries precedes it */
  purge({ key, lastId }: Purge, firstId: StreamId, field?: string): void {
    this.#add(['purge', key, encodeIds([firstId, lastId])], 0)
    if (field !== undefined) this.setValue(PURGE_BY, field)
  }

  endPurges(): void {
    this.#add(['purged'], 0)
  }

  /** Puts entries into the backlog of an indexed group. */
  addUnread(entries: readonly RoutedEntry[]): void {
    const bytes = encodeRouted(entries)
    if (entries.length > 0) this.#add(['unread', bytes], bytes.length)
  }

  /** Takes entries out of the backlog that will never be delivered. */
  drop(ids: readonly StreamId[]): void {
    if (ids.length === 0) return
    applyJobEvent(this.ctx, this.target, ids, CANCEL, () =>
      this.#add(['drop', encodeIds(ids)], ids.length * STREAM_ID_BYTES),
    )
  }

  /** As drop(), of the first entries of the backlog, without reading them. They must be unrouted. */
  cut(entries: number): void {
    this.#add(['cut', entries], 0)
  }

  /** Lets retries wait for their tenant's turn. */
  makeDue(ids: readonly StreamId[]): void {
    if (ids.length > 0) this.#add(['due', encodeIds(ids)], ids.length * STREAM_ID_BYTES)
  }

  /** Counts deliveries against their tenants, and takes the entries out of their sub-queues. */
  serve(turns: readonly RoutedEntry[], noAck: boolean): void {
    if (turns.length === 0) return
    const { limitsTenants, policy, scheduler } = this.delivery
    if ((limitsTenants || policy.orderBy !== undefined) && !scheduler.tenants.keepsTurns)
      this.setValue(KEEPS_TURNS, '1')
    this.#add(['serve', encodeIds(turns.map(({ id }) => id)), noAck], turns.length * STREAM_ID_BYTES, turns)
  }

  /** Counts deliveries against RATE. */
  charge(deliveries: number): void {
    if (deliveries > 0 && this.delivery.policy.rate !== undefined) this.#add(['charge', deliveries], 0)
  }

  /** Puts the token of one delivery back into the bucket of RATE, and into the bucket of the entry's tenant. */
  returnToken(tenant: string | undefined): void {
    const { policy, scheduler } = this.delivery
    if (policy.rate !== undefined) this.#add(['charge', -1], 0)
    if (tenant === undefined || scheduler.limits.of(tenant).rate === undefined) return
    this.#add(['refresh', [tenant], 1], CHANGE_BYTES)
  }

  /** Brings the token bucket of RATE up to the current time. */
  refreshRate(): void {
    if (this.delivery.policy.rate !== undefined) this.#add(['charge', 0], 0)
  }

  /** Applies the time and the present limits to tenants. */
  refresh(keys: readonly string[]): void {
    if (keys.length > 0) this.#add(['refresh', keys], keys.length * CHANGE_BYTES)
  }

  /** Raises the last delivered ID of an indexed group. */
  pass(id: StreamId, entriesRead: Count | undefined): void {
    this.#add(['pass', encodeIds([id]), entriesRead ?? null], 0)
  }

  /** To be called after the change that it counts, since a command may be retried until its first change. */
  count(counter: Counter, delta = 1): void {
    if (delta > 0) this.#counts.set(counter, (this.#counts.get(counter) ?? 0) + delta)
  }

  #add(change: Change, bytes: number, turns?: readonly RoutedEntry[]): void {
    const neededBytes = this.#makeRoom(bytes)
    const { attempt, misses } = this.ctx.keyspace.rows
    const { hasUnjournaled } = attempt.changes
    misses.disarm()
    applyChange(this.ctx, this.target, change, turns)
    // A change that is complete will be journaled, whatever follows.
    attempt.changes.hasUnjournaled = hasUnjournaled
    this.#changes.push(change)
    this.#unwrittenBytes = neededBytes
  }

  #flush(): void {
    const { ctx, target } = this
    for (const [name, delta] of this.#counts) {
      const change = ['count', name, delta] as const
      applyChange(ctx, target, change)
      ctx.server.timers?.count(name, delta)
      this.#changes.push(change)
    }
    if (this.#changes.length === 0) return
    target.group.settlePending()
    ctx.effect('XGROUPSTATE', target.key, target.group.name, packr.pack(this.#changes))
    ctx.wake(target.key)
    this.#changes = []
    this.#counts.clear()
    this.#unwrittenBytes = this.#reservedBytes = 0
  }
}

function routeBytes(route: Route): Buffer | null {
  return route === '' ? null : Buffer.from(route, 'latin1')
}

interface GroupState {
  readonly key: string
  readonly group: string
  readonly changes: readonly Change[]
}

function parseGroupState(a: Args): GroupState {
  try {
    return { key: a.text(), group: a.text(), changes: Array.from(packr.unpack(a.bytes()) as Change[]) }
  } catch {
    throw new ReplyError(replyErrors.syntax)
  }
}

export const xgroupstate = defineQueueCommand({
  name: 'xgroupstate',
  arity: 4,
  flags: Flag.Write | Flag.Internal,
  keys: UPDATES_KEY,
  summary: 'Applies what a delivery policy did to a group.',
  parse: parseGroupState,
  run(ctx, { key, group, changes }) {
    const target = { key, ...(changes.every(fitsPacked) ? policyGroup : pagedGroup)(ctx, key, group) }
    for (const change of changes) applyChange(ctx, target, change)
    target.group.settlePending()
  },
})

/** The changes to the PEL and the last delivered ID, as commands that Redis 8.8 accepts. */
export function groupStateAsCommands(request: Request): BulkValue[][] {
  const { key, group, changes } = parseGroupState(new Args(request, 1))
  return changes.flatMap(change => {
    if (change[0] === 'ack') return [['XACK', key, group, formatId(getId(change[1], 0))]]
    if (change[0] === 'pass') {
      const read = change[2] === null || change[2] < 0 ? -1 : change[2]
      return [['XGROUP', 'SETID', key, group, formatId(getId(change[1], 0)), 'ENTRIESREAD', read]]
    }
    if (change[0] !== 'hold') return []
    return [['XNACK', key, group, 'FAIL', 'IDS', 1, formatId(getId(change[1], 0)), 'RETRYCOUNT', change[2], 'FORCE']]
  })
}

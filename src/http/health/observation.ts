// Takes the figures of one consumer group, at a cost that does not grow with its backlog.

import type { GroupLimit } from 'millrace-shared/policy-options'
import { unlessCorrupt } from '../../base/errors.js'
import { compareIds, formatId, ID_MAX, ID_MIN, previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { waitingLetters } from '../../commands/queue/delivery/letter-count.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { PACKED } from '../../keyspace/key-entry.js'
import { deliveryOf, jobsOfGroup, policiesOf } from '../../types/queue/accessors.js'
import { Queue } from '../../types/queue/scheduler/hold.js'
import type { Starts } from '../../types/queue/scheduler/starts.js'
import { ConsumerGroup, PackedStream } from '../../types/stream/stream-api.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { GroupDelivery } from '../../types/queue/delivery/group-delivery.js'
import type { GroupPolicy } from '../../types/queue/delivery/group-policy.js'
import { countsOf } from '../../types/queue/jobs/job-counts.js'
import { entryIdOf } from '../../types/queue/jobs/job-record.js'
import type { JobRecords } from '../../types/queue/jobs/job-records.js'
import { timeOf } from '../../types/queue/policy/aging.js'
import { heldBytesOf } from '../../types/queue/policy/held-bytes.js'
import { isPlain } from '../../types/queue/prefix/readiness.js'
import { letterTargetOf } from '../../types/queue/prefix/resolve.js'
import type { GroupFigures } from '../api.js'
import type { QueueCounts } from '../queue-api.js'
import { arrivalMsOf, sight } from './arrival.js'
import type { Sighting } from './arrival.js'
import { outcomesOfGroup, outcomesOfQueue } from './outcomes.js'
import type { Outcomes } from './outcomes.js'
import { stepwise } from './stream-reader.js'
import type { StreamReader, Task } from './stream-reader.js'

/** Of consumers or pending entries. */
export const VISITS_MAX = 1000

export interface OpenStream {
  readonly db: number
  readonly key: string
  readonly stream: StreamValue
}

interface Activity extends Outcomes {
  /** As in GroupDetail. */
  readonly completed: number
  /** The time since a job last succeeded, and since one reported new progress. Null if that is not known. */
  readonly sinceSuccessMs: number | null
  readonly sinceProgressMs: number | null
  /** Only for the group that the stream's job records follow. */
  readonly jobs?: QueueCounts
  /** As in QueueHealth; null without job records. */
  readonly oldestOpenMs: number | null
}

interface Ages extends Pick<GroupFigures, 'oldestUnreadMs' | 'oldestPendingMs' | 'oldestUnfinishedMs'> {
  /** Changes whenever the first unread entry may have, unless its ID gives its age. */
  readonly position: string
  /** Of the oldest unfinished entry, unless its ID gives its age. */
  readonly sighting: Sighting | undefined
}

/** Names are latin1, and ages are as of `atMs`. */
export interface Observation extends GroupFigures, Activity, Ages {
  readonly db: number
  readonly key: string
  readonly group: string
  readonly streamId: number
  readonly atMs: number
  readonly unowned: number
  /** Unowned entries that `>` will not deliver. */
  readonly unclaimed: number
  readonly trimmedPending: number
  /**
   * If the first unread ID gives no age, and the consumers last read before the server's start: the time from that
   * start to when the entry was first seen.
   */
  readonly unreadAfterStartMs: number | null
  readonly firstPendingDeliveries: number
  readonly firstPendingId: StreamId | undefined
  /** The entry of `oldestPendingMs`. */
  readonly oldestDeliveryId: StreamId | undefined
  readonly ackWaitMs: number
  readonly refusedLetters: number
  /** Entries that wait for another delivery. */
  readonly retrying: number
}

/** The group with its consumers indexed. It is valid until the caller yields. */
export function* openGroup(stream: StreamValue, name: string): Task<StreamGroup | undefined> {
  return yield* stepwise(stream, () => {
    const group = stream.group(name)
    // This may change the group, so it must not be interrupted.
    stream.rows.misses.blocking(() => group?.catchUp())
    group?.consumer('')
    return group
  })
}

/** What the group itself cannot tell. */
export interface Background {
  readonly previous: Observation | undefined
  /** Of a stream that is unchanged since then, when its oldest unfinished entry began to wait; else Infinity. */
  readonly waitingSinceMs: number
  /** When the workers of its prefix last read; 0 for never. */
  readonly poolReadMs: number
}

export function observe(reader: StreamReader, at: OpenStream, group: StreamGroup, background: Background): Observation {
  const { previous, poolReadMs } = background
  const { db, key, stream } = at
  const atMs = reader.nowMs()
  const plain = plainPolicyOf(stream, group)
  const delivery = plain === undefined ? deliveryOf(group) : undefined
  const { policy = plain ?? {}, record, scheduler } = delivery ?? {}
  const lag = group.lag()
  const first = group.pendingCount === 0 ? undefined : group.pending(group.firstPendingId()!)
  const oldest = oldestStart(group, scheduler?.starts)
  const ages = agesOf(stream, group, { atMs, lag, deliveredMs: oldest?.ms }, background)
  const { startedAtMs } = reader.executor.server
  const readMs = lastReadMs(reader, at, group, atMs)
  const deadLettered = record?.counter('dead-lettered') ?? 0
  const letters = waitingLetters(delivery)
  return {
    db,
    key,
    group: group.name,
    streamId: stream.object?.id ?? PACKED,
    atMs,
    lag,
    pending: group.pendingCount,
    unowned: group.releasedCount,
    unclaimed: group.releasedCount === 0 ? 0 : countUnclaimed(group),
    trimmedPending: countTrimmed(stream, group, delivery),
    consumers: group.consumerCount,
    ...ages,
    unreadAfterStartMs:
      ages.position !== '' && (readMs ?? Infinity) < startedAtMs ? atMs - ages.oldestUnreadMs! - startedAtMs : null,
    idleMs: ageAt(atMs, poolReadMs > 0 ? Math.max(poolReadMs, readMs ?? 0) : readMs),
    firstPendingDeliveries: Number(first?.deliveries ?? 0),
    firstPendingId: first?.id,
    oldestDeliveryId: oldest?.id,
    ackWaitMs: policy.ackWait ?? 0,
    limitedBy:
      lag > 0 && group.pendingCount >= (plain?.maxPending ?? Infinity) ? 'maxpending' : limitOf(delivery, atMs),
    redelivered: record?.counter('redelivered') ?? 0,
    deadLettered,
    deadLetters: letters > 0 ? Math.min(letters, storedLetters(reader, at, group, policy)) : 0,
    retentionHeldBytes: unlessCorrupt(() => heldBytesOf(stream, group, atMs), 0),
    retrying: scheduler?.retryCount ?? 0,
    refusedLetters: scheduler?.length(Queue.Dead) ?? 0,
    ...activityOf(stream, group, { atMs, lag, delivery }, previous),
  }
}

function ageAt(nowMs: number, sinceMs: number | undefined): number | null {
  return sinceMs === undefined ? null : Math.max(nowMs - sinceMs, 0)
}

/** `deliveredMs` is when the oldest delivery in flight began. */
function agesOf(
  stream: StreamValue,
  group: StreamGroup,
  { atMs, lag, deliveredMs }: { atMs: number; lag: number; deliveredMs: number | undefined },
  { previous, waitingSinceMs }: Background,
): Ages {
  const [unreadId, pendingId] = [lag === 0 ? undefined : (group.firstUndeliveredId() ?? ID_MIN), group.firstPendingId()]
  const [unreadMs, pendingMs] = [unreadId && arrivalMsOf(unreadId, atMs), pendingId && arrivalMsOf(pendingId, atMs)]
  const position =
    unreadId === undefined || unreadMs !== undefined
      ? ''
      : [formatId(group.lastDeliveredId), Number(stream.entriesAdded) - lag, identityOf(group)].join()
  // An earlier wait than the pending entries can explain is that of the unread ones.
  const explainedMs = Math.min(deliveredMs ?? atMs, pendingMs ?? atMs)
  const firstSeenMs = timeOf(unreadId ?? ID_MIN) <= atMs && waitingSinceMs < explainedMs ? waitingSinceMs : atMs
  const unreadSinceMs = unreadId && (unreadMs ?? observedSinceMs(previous, position, firstSeenMs))
  const isPendingFirst = pendingId !== undefined && (unreadId === undefined || compareIds(pendingId, unreadId) <= 0)
  const [firstId, firstMs] = isPendingFirst ? [pendingId, pendingMs] : [unreadId, unreadMs]
  const sighting =
    firstId && firstMs === undefined ? sight(stream, firstId, atMs, waitingSinceMs, previous?.sighting) : undefined
  const sinceMs = firstMs ?? sighting?.sinceMs
  return {
    position,
    sighting,
    oldestUnreadMs: ageAt(atMs, unreadSinceMs),
    oldestPendingMs: ageAt(atMs, deliveredMs),
    oldestUnfinishedMs: ageAt(atMs, sinceMs && Math.min(sinceMs, unreadSinceMs ?? atMs, deliveredMs ?? atMs)),
  }
}

function givenUpBy(delivery: GroupDelivery | undefined): number {
  if (delivery === undefined) return 0
  const counters = ['dead-lettered', 'discarded', 'deleted', 'filtered']
  return counters.reduce((sum, name) => sum + delivery.record.counter(name), -delivery.record.counter('redriven'))
}

/** Without job records, a success shows only as a difference between two observations. */
function activityOf(
  stream: StreamValue,
  group: StreamGroup,
  { atMs, lag, delivery }: { atMs: number; lag: number; delivery: GroupDelivery | undefined },
  previous: Observation | undefined,
): Activity {
  // The records forget their times when the stream is unloaded. A time in the future is from before a clock step.
  const since = (knownMs: number, previousAgeMs?: number | null): number | null => {
    const ms = knownMs || (previous?.atMs ?? 0) - (previousAgeMs ?? Infinity)
    return ms > 0 && ms <= atMs ? atMs - ms : null
  }
  const completed = Number(stream.entriesAdded) - lag - group.pendingCount - givenUpBy(delivery)
  const records = jobsOfGroup(stream, group)
  // A trim of unread entries raises `completed` too, but it leaves only unread entries in the stream.
  const hasRisen = completed > (previous?.completed ?? Infinity) && lag < stream.length
  const jobs = records && countsOf(stream, records, atMs)
  const isOpen = records !== undefined && records.enteredCount > 0
  return {
    completed,
    sinceSuccessMs: since(records?.succeededMs ?? (hasRisen ? atMs : 0), previous?.sinceSuccessMs),
    sinceProgressMs: since(records?.progressMs ?? 0, previous?.sinceProgressMs),
    jobs,
    oldestOpenMs: isOpen ? oldestOpenMs(records, atMs) : null,
    ...(records ? outcomesOfQueue(records, jobs!, atMs, previous) : outcomesOfGroup(delivery, completed, previous)),
  }
}

/** A delayed job gets its entry when it is due, and a retry keeps its entry. */
function oldestOpenMs(records: JobRecords, nowMs: number): number | null {
  const [job] = records.openFrom('')
  const id = job && entryIdOf(job)
  if (id === undefined) return null
  // An ID is ahead of the clock if that was set back, or if a client chose an earlier ID.
  const enteredMs = timeOf(id) <= nowMs ? timeOf(id) : 0
  return Math.max(nowMs - Math.max(enteredMs, job.addedMs), 0)
}

/** The policy of a packed group that has no state under it. Its scheduler is then not worth building. */
function plainPolicyOf(stream: StreamValue, group: StreamGroup): GroupPolicy | undefined {
  const policies = stream instanceof PackedStream ? policiesOf(stream) : undefined
  const policy = policies?.isEmpty === true ? policies.profile?.groups.get(group.name) : undefined
  return policy !== undefined && isPlain(stream, group, policy) ? policy : undefined
}

/** The limit of some tenants does not explain why others wait, and must not hide that workers are missing. */
function limitOf(delivery: GroupDelivery | undefined, nowMs: number): GroupLimit | null {
  const limit = delivery?.limitedBy(nowMs) ?? null
  if (limit !== 'maxpendingper' && limit !== 'rateper' && limit !== 'tenant-pause') return limit
  const { tenants, backlog } = delivery!.scheduler
  return tenants.readyCount + backlog.tailCount > 0 ? null : limit
}

/** Tells a group with unread entries from an earlier one of its name. */
function identityOf(group: StreamGroup): string {
  return group instanceof ConsumerGroup
    ? `${group.stream.object.id},${group.number}`
    : formatId(group.firstUndeliveredId()!)
}

/** An entry whose ID is no past time ages from when it was first observed. */
function observedSinceMs(previous: Observation | undefined, position: string, firstSeenMs: number): number {
  return previous?.position === position ? previous.atMs - (previous.oldestUnreadMs ?? 0) : firstSeenMs
}

interface Start {
  readonly id: StreamId
  readonly ms: number
}

/** A hung job is extended like any other, so its start counts. It soon has one of the lowest IDs in flight. */
function oldestStart(group: StreamGroup, starts: Starts | undefined): Start | undefined {
  let oldest = oldestDelivery(group)
  let visits = 0
  for (const id of starts?.ids() ?? []) {
    const row = group.pending(id)
    const startedMs = row && starts!.of(row)
    if (startedMs !== undefined && startedMs < (oldest?.ms ?? Infinity)) oldest = { id, ms: startedMs }
    if (++visits === VISITS_MAX) break
  }
  return oldest
}

function oldestDelivery(group: StreamGroup): Start | undefined {
  if (group.pendingCount === group.releasedCount) return undefined
  let visits = 0
  for (const { id, owner, deliveredMs } of group.oldestUnheld(Number.MAX_SAFE_INTEGER)) {
    if (owner !== undefined) return { id, ms: deliveredMs }
    if (++visits > VISITS_MAX) break
  }
  return undefined
}

function lastReadMs({ executor }: StreamReader, at: OpenStream, group: StreamGroup, nowMs: number): number | undefined {
  const { blocked } = executor.runner
  const waits = blocked.countOn(at.db, at.key) > 0 ? blocked.waitsOn(at.db, at.key) : undefined
  if (waits?.some(wait => wait.reader?.group === group.name)) return nowMs
  if (group.consumerCount === 0 || group.consumerCount > VISITS_MAX) return undefined
  let lastMs = 0
  group.inspectConsumers(({ seenMs }) => (lastMs = Math.max(lastMs, seenMs)))
  return lastMs
}

function countUnclaimed(group: StreamGroup): number {
  const [delivery, { releasedCount }] = [deliveryOf(group), group]
  if (delivery === undefined) return releasedCount
  if (delivery.hasPolicy) return 0
  return Object.values(Queue).reduce<number>((count, queue) => count - delivery.scheduler.length(queue), releasedCount)
}

function countTrimmed(stream: StreamValue, group: StreamGroup, delivery: GroupDelivery | undefined): number {
  if (group.pendingCount === 0 || stream.entriesAdded === stream.length) return 0
  const end = stream.length === 0 ? ID_MAX : (previousId(stream.firstId) ?? ID_MIN)
  if (delivery?.scheduler.hasPayloads !== true) return group.countPending(ID_MIN, end)
  // Redriven entries have their own copies, which must be read to tell. The result is then a lower bound.
  let [count, cost] = [0, 0]
  for (const { id } of group.pendingRange(ID_MIN, end)) {
    const copy = delivery.payloadOf(id)
    if (copy === undefined) count++
    if ((cost += 1 + (copy?.bytesOf(1) ?? 0) / 1024) > VISITS_MAX) break
  }
  return count
}

/** The entries of the group's dead-letter stream. A queue also finds its letters in its former ones. */
function storedLetters(reader: StreamReader, at: OpenStream, group: StreamGroup, policy: GroupPolicy): number {
  const target = letterTargetOf(queuesOf(reader.keyspace.database(at.db)), at.key, policy)
  const keys = new Set([
    ...(target === undefined ? [] : [target]),
    ...(jobsOfGroup(at.stream, group)?.letterStreams ?? []),
  ])
  const lengthOf = (key: string): number => reader.peek(at.db, key, 'stream', ({ length }: StreamValue) => length) ?? 0
  return keys.values().reduce((sum, key) => sum + lengthOf(key), 0)
}

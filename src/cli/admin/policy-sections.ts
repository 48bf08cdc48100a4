// Policies in a stream file. Each section holds the arguments of XCFGSET or XCFGRESTORE commands, so that the server
// validates and authorizes whatever `load-stream` sends.

import { GROUP_OPTIONS, policyArguments } from 'millrace-shared/policy-options'
import { batches } from '../../base/batches.js'
import { formatId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { originsOf } from '../../commands/queue/delivery/dead-letters.js'
import { COUNTERS } from '../../commands/queue/delivery/policy-outcome.js'
import { choicesOf } from '../../commands/queue/jobs/open-defaults.js'
import { renamedQueuesOf } from '../../commands/queue/jobs/queue-letters.js'
import { QUEUE_NAMES } from '../../commands/queue/policy/config-restore.js'
import { receiptArguments } from '../../commands/queue/schedule/receipts.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'
import type { ByteReader } from '../../storage/pages/byte-reader.js'
import { deliveryOf, policyOf } from '../../types/queue/accessors.js'
import { wordsOf } from '../../types/queue/delivery/entry-fields.js'
import { PAUSED_FOR, PAUSED_UNTIL } from '../../types/queue/delivery/group-delivery.js'
import type { GroupDelivery } from '../../types/queue/delivery/group-delivery.js'
import { optionsOf } from '../../types/queue/delivery/group-policy.js'
import { PendingLists } from '../../types/stream/groups/pending-lists.js'
import { JOB_STATE } from '../../types/queue/jobs/job-records.js'
import type { JobRecords } from '../../types/queue/jobs/job-records.js'
import { rowsOf } from '../../types/queue/jobs/job-rows.js'
import { STALE_IDS } from '../../types/queue/jobs/stale-ids.js'
import { AGE_MARKS, ageMarkArguments, ageMarksOf } from '../../types/queue/policy/aging.js'
import { IDLE_ACTIVITY, IDLE_SINCE } from '../../types/queue/policy/idle.js'
import { decodeScheduled, restoreArguments } from '../../types/queue/policy/schedule.js'
import { scheduledFields } from '../../types/queue/policy/schedule-data.js'
import { HAS_INDEXED_GROUPS } from '../../types/queue/policy/stream-policy.js'
import { ScheduleReceipts } from '../../types/queue/policy/schedule-receipts.js'
import type { StreamPolicy } from '../../types/queue/policy/stream-policy.js'
import { LETTERS_EXPECTED_FROM, LETTERS_FROM, RENAMED_QUEUES } from '../../types/queue/prefix/letter-origins.js'
import { INHERITED } from '../../types/queue/prefix/resolve.js'
import { CANCELLED, REWOUND } from '../../types/queue/scheduler/marks.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import { SECTION } from './stream-file.js'
import type { SectionKind, StreamFileWriter } from './stream-file.js'

const SECTION_BYTES = 1 << 16
const IDS_PER_COMMAND = 1000
/** The server that loads the stream finds these out by itself. */
const DERIVED_STATE = [HAS_INDEXED_GROUPS, LETTERS_FROM, LETTERS_EXPECTED_FROM, IDLE_SINCE, IDLE_ACTIVITY]

const NOT_COUNTERS: readonly string[] = [
  ...DERIVED_STATE,
  AGE_MARKS,
  JOB_STATE.GROUP,
  JOB_STATE.FIELD,
  JOB_STATE.KEEP,
  JOB_STATE.OWN_LIMITS,
  JOB_STATE.LETTER_STREAMS,
  ...Object.values(STALE_IDS),
  RENAMED_QUEUES,
]

/** What follows the key. Strings are latin1. */
type Arguments = readonly (Buffer | string | number)[]

/** The order is that of loading: no timer has work before the state that it acts on is complete. */
export function writePolicies(file: StreamFileWriter, stream: StreamValue, onSection: () => void): void {
  const policy = policyOf(stream)
  if (policy === undefined) return
  const write = (kind: SectionKind, commands: Iterable<Arguments>): void => {
    for (const batch of batches(encoded(commands), { bytes: SECTION_BYTES, bytesOf })) {
      file.list(kind, batch, (writer, args) => {
        writer.varint(args.length)
        for (const arg of args) writer.sized(arg)
      })
      onSection()
    }
  }
  const lists = new PendingLists(stream)
  for (const group of stream.groupsToCopy()) {
    const delivery = deliveryOf(group)
    if (delivery !== undefined) write(SECTION.policyState, groupState(group, delivery, lists))
  }
  const state = Object.entries(policy.state).filter(([name]) => !NOT_COUNTERS.includes(name))
  write(
    SECTION.policyState,
    state.map(pair => ['COUNTER', ...pair]),
  )
  write(
    SECTION.policyState,
    renamedQueuesOf(stream).map(name => ['RENAMED', name]),
  )
  const marks = ageMarksOf(policy)
  if (marks.length > 0) write(SECTION.policyState, [ageMarkArguments(marks)])
  const options = Object.entries(policy.settings)
    .filter(([name]) => name !== INHERITED)
    .flat()
  if (options.length > 0) write(SECTION.streamOptions, [options])
  if (policy.jobs !== undefined) write(SECTION.policyState, jobRecords(policy.jobs))
  if (policy.jobs !== undefined) write(SECTION.streamOptions, choicesOf(stream))
  write(SECTION.policyState, scheduledEntries(policy))
  write(SECTION.groupOptions, groupOptions(stream))
}

export function readPolicySection(body: ByteReader): Buffer[][] {
  const commands: Buffer[][] = []
  for (let left = body.varint(); left > 0; left--) {
    const args: Buffer[] = []
    for (let count = body.varint(); count > 0; count--) args.push(body.sized())
    commands.push(args)
  }
  return commands
}

/** The index of the DEADLETTER target in the arguments of a section of group options. */
export function deadLetterAt(args: readonly Buffer[]): number | undefined {
  for (let at = 2; at + 1 < args.length;) {
    const option = Object.values(GROUP_OPTIONS).find(({ keyword }) => keyword === args[at].latin1Slice())
    if (option === undefined) return undefined
    if (option === GROUP_OPTIONS.deadLetter) return at + 1
    if (option.kind === 'filter') at += 3 + Number(args[at + 2])
    else at += ['range', 'rate', 'weights'].includes(option.kind) ? 3 : 2
  }
  return undefined
}

function* encoded(commands: Iterable<Arguments>): Generator<Buffer[]> {
  for (const args of commands) yield args.map(arg => (Buffer.isBuffer(arg) ? arg : Buffer.from(String(arg), 'latin1')))
}

function bytesOf(args: readonly Buffer[]): number {
  return args.reduce((bytes, arg) => bytes + arg.length, 0)
}

function optional<T>(value: T | undefined): T[] {
  return value === undefined ? [] : [value]
}

function* jobRecords(jobs: JobRecords): Generator<Arguments> {
  yield ['JOBSETTINGS', jobs.group, jobs.field, jobs.keepMs]
  if (jobs.letterStreams.length > 0) yield ['LETTERSTREAMS', ...jobs.letterStreams]
  for (const items of batches(rowsOf(jobs), { bytes: SECTION_BYTES, bytesOf: ({ value }) => value.length })) {
    yield ['JOBS', ...items.flatMap(({ key, value }) => [key, value])]
  }
}

function* scheduledEntries(policy: StreamPolicy): Generator<Arguments> {
  const words = new Request()
  for (const item of policy.schedule.from()) {
    parseOne(scheduledFields(policy, item), 0, words)
    const start = restoreArguments(item.key, decodeScheduled(item.value))
    yield [...start, ...Array.from({ length: words.argc }, (_, i) => words.bytes(i))]
  }
  for (const receipt of new ScheduleReceipts(policy).all()) yield receiptArguments(receipt)
}

function* groupState(group: StreamGroup, delivery: GroupDelivery, lists: PendingLists): Generator<Arguments> {
  const prefix = ['GROUP', group.name]
  const { record } = delivery
  for (const name of COUNTERS) if (record.counter(name) > 0) yield [...prefix, 'COUNTER', name, record.counter(name)]
  const untilMs = Math.max(record.counter(PAUSED_UNTIL), delivery.policy.pausedUntil ?? 0)
  const pauseMs = record.counter(PAUSED_FOR)
  if (untilMs > 0) yield [...prefix, 'PAUSED-UNTIL', untilMs, ...optional(pauseMs || undefined)]
  for (const origin of originsOf(delivery)) yield [...prefix, 'ORIGIN', origin]
  for (const row of lists.all(group).entries()) {
    const { id } = row
    const about = (what: string, ...words: Arguments): Arguments => [...prefix, what, formatId(id), ...words]
    const startedMs = delivery.scheduler.starts.of(row)
    if (startedMs !== undefined) yield about('STARTED', startedMs)
    const payload = delivery.payloadOf(id)
    if (payload !== undefined) yield [...about('REDRIVEN'), ...wordsOf(payload)]
    const mark = delivery.scheduler.marks.of(id)
    if (mark === CANCELLED) yield about('CANCELLED')
    else if (mark === REWOUND) yield about('REWOUND')
    else if (mark !== undefined) yield about('UNANSWERED', mark)
    const hold = delivery.scheduler.holdOf(id)
    if (hold === undefined) continue
    const { queue, dueMs, consumer, reason, waitMs, error } = hold
    yield about('HELD', QUEUE_NAMES[queue], dueMs, consumer, reason, ...optional(waitMs), ...optional(error))
  }
  const { backlog, limits, purges, skips } = delivery.scheduler
  for (const { value, pausedUntil = 0, pausedFor, rate, maxPending = 0, maxBacklog = 0 } of limits.all()) {
    const numbers = [pausedUntil, rate?.count ?? 0, rate?.periodMs ?? 0, maxPending, maxBacklog]
    yield [...prefix, 'LIMITS', value, ...numbers, ...optional(pausedFor)]
  }
  for (const id of skips.ahead()) yield [...prefix, 'SKIPPED', formatId(id)]
  if (backlog.indexedTo !== undefined) yield* indexState(group, delivery)
  // Last, because a purge with a field starts the indexing.
  const field = optional(purges.isByFormerField ? purges.field : undefined)
  for (const { key, lastId } of purges.all()) yield [...prefix, 'PURGED', key, formatId(lastId), ...field]
}

function* indexState(group: StreamGroup, { scheduler: { backlog, skips } }: GroupDelivery): Generator<Arguments> {
  const prefix = ['GROUP', group.name]
  const ids: StreamId[] = []
  for (const { id } of backlog.withGapFrom(backlog.floor)) {
    if (backlog.isAhead(id) && (skips.has(id) || group.pending(id) !== undefined)) continue
    if (ids.push(id) === IDS_PER_COMMAND) yield [...prefix, 'INDEXED', formatId(id), ...ids.splice(0).map(formatId)]
  }
  yield [...prefix, 'INDEXED', formatId(backlog.reach), ...ids.map(formatId)]
}

function* groupOptions(stream: StreamValue): Generator<Arguments> {
  for (const group of stream.groupsToCopy()) {
    const [{ name }, delivery] = [group, deliveryOf(group)]
    if (delivery === undefined) continue
    const options = Object.entries(optionsOf(delivery.policy)).filter(([, value]) => value !== null)
    // A prefix group may have a policy without options.
    if (options.length === 0) continue
    yield ['GROUP', name, ...policyArguments(GROUP_OPTIONS, Object.fromEntries(options))]
    for (const pair of delivery.scheduler.weights.all()) yield ['GROUP', name, 'WEIGHT', ...pair]
  }
}

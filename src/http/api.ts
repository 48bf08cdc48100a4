// The JSON API that the console uses. Types only, and none of Node.js, so that browser code can use them.
//
// GET takes its input as query parameters and POST as a JSON body. A failure has a 4xx or 5xx status and an ApiFailure.
// `…AtMs` is Unix time by the server's clock; any other `…Ms` is a duration.

import type { JobState } from 'millrace-shared/job-limits'
import type {
  GroupLimit,
  GroupOptions,
  PrefixOptions,
  StreamOptions,
  TenantLimit,
  TenantOptions,
} from 'millrace-shared/policy-options'
import type { JobFailure, JobFilter, JobKey, JobRow, QueueCounts, QueueHistory, Step, TallyStep } from './queue-api.js'

/**
 * A key, group, consumer or field name. Printable UTF-8 stands for itself, a backslash is doubled, and any other byte
 * is `\xNN`. Show it and send it back as it is. It may be empty.
 */
export type Name = string
/** 'ms-seq'. */
export type EntryId = string

export interface ApiFailure {
  readonly code:
    | 'bad-request' // 400, 413, 415
    | 'unauthorized' // 401: log in
    | 'forbidden' // 403: ACL, Host, Origin or protected mode
    | 'not-found' // 404
    | 'refused' // 409: the command's own error
    | 'moved' // 421: another cluster node has the key
    | 'unavailable' // 503: loading or busy; try again
    | 'shard-down' // 503: one shard of a host does not answer; try again
    | 'internal' // 500
  readonly message: string
}

export interface SessionInfo {
  /** Null: a login is required. */
  readonly user: Name | null
  /** False for the default user of a server without a password. */
  readonly loggedIn: boolean
  /** Why the login of the request's cookie has ended. */
  readonly loginEnded?: string
  /** Changes with the user's permissions. */
  readonly rights: string
  readonly version: string
  readonly databases: number
  readonly clusterEnabled: boolean
  /** Only from `millrace cluster host`: the health of each of its shards. */
  readonly hostShards?: readonly Health[]
}

export type ServerState =
  | 'ready'
  | 'recovering'
  | 'syncing'
  | 'joining'
  | 'disk-full'
  | 'write-fault'
  | 'disk-stalled'
  | 'busy'
  | 'stopping'
  | 'down'

export interface Health {
  readonly state: ServerState
  readonly message: string
  /** What needs attention although the server works; absent if nothing does. */
  readonly alerts?: readonly string[]
}

/** Rates are per second, and percentiles cover the time since the previous sample. */
export interface Sample {
  readonly atMs: number
  readonly commands: number
  /** Calls of XADD and XJOBADD, of XREAD and XREADGROUP, and of XACK, XACKDEL, XJOBDONE and XMACK. */
  readonly adds: number
  readonly reads: number
  readonly acks: number
  readonly errors: number
  readonly latencyP50Us: number | null
  readonly latencyP99Us: number | null
  readonly memoryBytes: number
  readonly diskBytes: number
  readonly journalBytes: number
  /** The bytes of the store's file: in use, free but taking disk space, and returned to the file system. */
  readonly storeLiveBytes: number
  readonly storeFreeBytes: number
  readonly storeReturnedBytes: number
  /** Records read from the device a second, those of them that held up the command thread, and their bytes. */
  readonly coldReads: number
  readonly blockingColdReads: number
  readonly coldReadBytes: number
  readonly coldReadP50Us: number | null
  readonly coldReadP99Us: number | null
}

export interface Overview {
  readonly nowMs: number
  readonly health: Health
  readonly role: 'primary' | 'replica'
  /** As in ClusterView. */
  readonly writeRefusal: string | null
  readonly uptimeMs: number
  readonly clients: number
  readonly memoryBudgetBytes: number
  readonly diskQuotaBytes: number | null
  readonly diskAvailableBytes: number
  readonly diskReserveBytes: number
  /** Databases that have keys. */
  readonly databases: readonly { readonly db: number; readonly keys: number }[]
  /** One a second for the last ten minutes, oldest first. */
  readonly samples: readonly Sample[]
}

export interface StreamRef {
  readonly db: number
  readonly stream: Name
}

export interface GroupRef extends StreamRef {
  readonly group: Name
}

/** 'unknown': the server has not seen enough since its start to tell 'ok' from worse. */
export type Severity = 'ok' | 'unknown' | 'warning' | 'stuck'

export interface GroupFigures {
  /** The option that holds entries back at the moment. */
  readonly limitedBy: GroupLimit | null
  readonly lag: number
  readonly pending: number
  readonly consumers: number
  readonly oldestPendingMs: number | null
  readonly oldestUnreadMs: number | null
  /** Since the oldest entry arrived that is unread or pending. No delivery, claim or retry restarts it. */
  readonly oldestUnfinishedMs: number | null
  /** Since any consumer last read or claimed. */
  readonly idleMs: number | null
  /** Totals under a delivery policy. */
  readonly redelivered: number
  readonly deadLettered: number
  /** Letters that were not redriven, at most the length of their stream. */
  readonly deadLetters: number
  /** About the bytes beyond a limit that stay because this group has not finished them. */
  readonly retentionHeldBytes: number
}

export interface GroupHealth extends GroupRef, GroupFigures {
  readonly severity: Severity
  /** Worst first, such as 'no consumer has read for 12 minutes'. Empty when the severity is 'ok'. */
  readonly reasons: readonly string[]
  /** The pending entry that the reasons are about, if there is one. */
  readonly blockingId?: EntryId
  readonly observedAtMs: number
  /** Only for the group that the stream's job records follow. */
  readonly queue?: QueueHealth
}

export interface QueueHealth {
  readonly counts: QueueCounts
  /** How many of the waiting jobs have been delivered before. */
  readonly retrying: number
  /** For how long the oldest waiting or running job has been due, with all its attempts. Null if there is none. */
  readonly oldestOpenMs: number | null
  /** The group's reasons, in the words of JobQueue. */
  readonly reasons: readonly string[]
}

export interface QueueDetail extends GroupRef, QueueHealth {
  readonly nowMs: number
  readonly severity: Severity
  /** As in GroupHealth. */
  readonly blockingId?: EntryId
  /** Up to 200 consumers that are alive. It is null, as is `schedules`, if the user may not see them. */
  readonly workers: readonly ConsumerInfo[] | null
  readonly schedules: number | null
  readonly allowed: readonly Action[]
}

/** How far behind a group is: by its unread entries, or by the age of its oldest unread entry or open delivery. */
export type Distance = 'lag' | 'age'

/** An answer that a host puts together from those of its shards. */
export interface Gathered {
  /** The shards that did not answer, if there are any. What they have is left out. */
  readonly absentShards?: readonly number[]
}

export interface GroupRanking extends Gathered {
  readonly nowMs: number
  /** Worst first, or furthest behind first. */
  readonly groups: readonly GroupHealth[]
  /** There may be healthier groups than those listed. */
  readonly truncated: boolean
  /** The first scan since startup has not ended, so groups in trouble may be missing. */
  readonly scanning: boolean
}

export interface StreamSummary extends StreamRef {
  readonly length: number
  readonly groups: number
  readonly lastId: EntryId
  readonly payloadBytes: number
  /** Null when the stream has too many groups to add up. */
  readonly pending: number | null
  readonly deliveryBytes: number | null
}

export interface SizedStream extends StreamSummary {
  /** An estimate, after compression. */
  readonly diskBytes: number
}

export interface StreamsTotal {
  readonly streams: number
  readonly diskBytes: number
}

export interface StreamSizes extends StreamsTotal, Gathered {
  /** When the scan began. That of a large database is repeated only now and then. */
  readonly measuredAtMs: number
  /** The share of the keys that the first scan has covered so far; null once it has ended. Each request advances it. */
  readonly progress: number | null
  /** Both are the largest, largest first. A prefix ends at the next `:`, `/` or `.`. */
  readonly prefixes: readonly (StreamsTotal & { readonly prefix: Name })[]
  readonly largest: readonly SizedStream[]
}

/** Pass `next` as `cursor` to continue. A search may return a short or empty page before its end. */
export interface Page<T> extends Gathered {
  readonly items: readonly T[]
  readonly next: string | null
}

/** Sorted by name. With `scan`, it covers only some keys: repeat the request with that, and merge by mergeByName(). */
export interface StreamList extends Page<StreamSummary> {
  readonly scan?: string
}

export interface Paging {
  readonly cursor?: string
  /** 1 to 200; the default is 50. */
  readonly count?: number
}

export type Action =
  | 'add'
  | 'ack'
  | 'release'
  | 'hand-over'
  | 'redrive'
  | 'rewind'
  | 'trim'
  | 'policy'
  | 'limit-tenant'
  | 'purge-tenant'
  | 'delete-letter'
  | JobChange
  | 'cancel'
  | PrefixAction
  | 'prefix-policy'

export type JobChange = 'retry' | 'promote' | 'remove'

export type PrefixAction = 'redrive-prefix' | 'prefix-group-policy' | 'move-prefix' | 'destroy-prefix'

export type StreamPolicy = Readonly<StreamOptions>
/** Its strings, and the keys of `weights`, are Names. */
export type GroupPolicy = Readonly<GroupOptions>

/** The counters of XCFGGET under their own names, such as 'in-flight' and 'scheduled'. */
export type Counters = Readonly<Record<string, number | string | null>>

export interface StreamDetail extends SizedStream {
  readonly nowMs: number
  readonly firstId: EntryId | null
  readonly entriesAdded: number
  /** Its IDs are Unix ms, so that a time can name a place in it. */
  readonly hasTimeIds: boolean
  /** Worst first; may be fewer than `groups`. */
  readonly groupHealth: readonly GroupHealth[]
  /** Null if the user may not run XCFGGET. */
  readonly policy: StreamPolicy | null
  readonly counters: Counters
  /** What the user's ACL permits here. Empty on a read-only replica. */
  readonly allowed: readonly Action[]
}

export interface ConsumerInfo {
  readonly name: Name
  readonly pending: number
  /** Since its last attempt to read, and since its last delivery. */
  readonly idleMs: number
  readonly inactiveMs: number | null
}

export interface GroupDetail extends GroupHealth {
  readonly nowMs: number
  readonly lastDeliveredId: EntryId
  /** As in StreamDetail. */
  readonly hasTimeIds: boolean
  readonly deliveryBytes: number
  /** The entries that the group is done with, apart from those that it gave up. Only its growth has a meaning. */
  readonly completed: number
  /** Pending entries older than the stream's first entry. */
  readonly trimmedPending: number
  /** May be fewer than `consumers`. */
  readonly consumerList: readonly ConsumerInfo[]
  readonly policy: GroupPolicy | null
  readonly counters: Counters
  readonly allowed: readonly Action[]
}

export interface PrefixRef {
  readonly db: number
  readonly prefix: Name
}

export interface PrefixGroupRef extends PrefixRef {
  readonly group: Name
}

/** A prefix group as one queue, on this node. Figures that come from single streams may be a few seconds old. */
export interface PrefixQueue extends PrefixGroupRef {
  readonly severity: Severity
  readonly reasons: readonly string[]
  readonly streams: number
  /** `lag` plus `pending`. */
  readonly backlog: number
  readonly lag: number
  readonly pending: number
  /** Those that a reader would get entries from, and those that wait for a backoff, a rate or the end of a pause. */
  readonly readyStreams: number
  readonly waitingStreams: number
  readonly warningStreams: number
  readonly stuckStreams: number
  /** The letters in the group's dead-letter streams, including letters whose original stream is gone. */
  readonly deadLetters: number
  /** Of the oldest unread entry or open delivery in any stream. */
  readonly oldestMs: number | null
  /** How long the next stream has waited for a reader. */
  readonly oldestReadyMs: number | null
  /** Since the last XREADPREFIX; null if there was none since startup. */
  readonly idleMs: number | null
  readonly blockedReaders: number
}

export interface PrefixList extends Gathered {
  readonly nowMs: number
  /** Worst first. */
  readonly queues: readonly PrefixQueue[]
  /** Prefixes without a group. */
  readonly plain: readonly PrefixRef[]
  readonly truncated: boolean
  /** As in GroupRanking. */
  readonly scanning: boolean
}

export interface MailboxShard {
  readonly db: number
  /** In front of the shard's keys. */
  readonly prefix: Name
  readonly shard: number
  /** 0 until the first owner opens the shard. */
  readonly epoch: number
  /** Empty while the epoch waits for an owner. */
  readonly owner: Name
  /** That of the lowest lane: -1 if the lane is empty, and null if the watermarks cannot be read. */
  readonly watermark: number | null
  /** The log's records above the watermark. Null without a watermark, or unless shard and log share a prefix. */
  readonly lag: number | null
  /** All records of a log whose shard no owner has opened here. Null for other shards. */
  readonly unopenedRecords: number | null
  /** For how long the watermark has been seen to stand still while records wait. */
  readonly stalledMs: number
  /** Since when. Until the server has seen the owner work, it is the time of the first record that waits. */
  readonly waitingSinceAtMs: number | null
  readonly isStalled: boolean
  /** The steps backwards that this server has seen, and those that clients have reported. */
  readonly regressions: number
  readonly severity: Severity
  readonly reasons: readonly string[]
}

export interface MailboxList extends Gathered {
  /** Worst first. */
  readonly shards: readonly MailboxShard[]
  readonly truncated: boolean
  /** The first search for shards has not ended. */
  readonly scanning: boolean
}

export interface PrefixQueueDetail extends PrefixQueue {
  readonly policy: GroupPolicy
  /** Up to 50 streams with unfinished work. */
  readonly worst: readonly GroupHealth[]
  /** The actions that the user may take on the prefix group and on each of its streams. */
  readonly allowed: readonly Action[]
}

export interface PrefixDetail extends PrefixRef, Gathered {
  readonly nowMs: number
  readonly groups: readonly Name[]
  readonly streams: number
  /** Some present streams of the database do not follow the latest definitions yet. */
  readonly adopting: boolean
  readonly scanning: boolean
  readonly policy: Readonly<PrefixOptions>
  /** What MAXTOTALBYTES limits, on this node. Null without that limit. */
  readonly totalBytes: number | null
  /** Groups under the prefix that hold retention back, the most bytes first. */
  readonly holders: readonly GroupHealth[]
  readonly allowed: readonly Action[]
  /** Null for a prefix without a group. */
  readonly queue: PrefixQueueDetail | null
}

export interface Tenant {
  /** Cut at 256 bytes. Null for the entries without the field. */
  readonly value: Name | null
  readonly waiting: number
  /** Null unless MAXPENDINGPER or RATEPER is set. */
  readonly inFlight: number | null
  readonly weight: number
  readonly oldestId: EntryId | null
  readonly limitedBy: TenantLimit | null
}

export interface TenantRef extends GroupRef {
  readonly tenant: Name
}

/** A tenant that has no entries and no limits is all zeros and nulls. */
export interface TenantDetail {
  /** Its unfinished entries, and those of them that have an owner. */
  readonly backlog: number
  readonly inFlight: number
  readonly oldestMs: number | null
  readonly limitedBy: GroupLimit | null
  /** Its own. `pauseMs` is the time that remains. */
  readonly limits: Readonly<TenantOptions>
}

export interface Payload {
  readonly encoding: 'utf8' | 'base64'
  readonly data: string
  /** The full size. */
  readonly bytes: number
  /** `data` is only the beginning. */
  readonly truncated: boolean
}

export interface Fields {
  readonly fields: readonly { readonly name: Name; readonly value: Payload }[]
  readonly fieldsOmitted: number
}

export interface Entry extends Fields {
  readonly id: EntryId
}

export interface PendingEntry {
  readonly id: EntryId
  /** Null while it waits for a retry. */
  readonly consumer: Name | null
  readonly idleMs: number | null
  readonly deliveries: number
  /** Its payload was trimmed or deleted. */
  readonly trimmed: boolean
  /** Since this delivery began, whatever has extended it. Null without a consumer. */
  readonly runningMs: number | null
  /** Of a retry. */
  readonly dueAtMs: number | null
  /** Why the last attempt failed. As `payload`, it is null if the user may not run XRANGE. */
  readonly error: string | null
  readonly payload: Fields | null
  /** Its ID, if it has an open job record. */
  readonly job: Name | null
}

export interface PendingFilter {
  readonly consumer?: Name
  /** Leaves out the entries that have no consumer. */
  readonly minIdleMs?: number
  /** The first ID. */
  readonly from?: EntryId
  readonly trimmedOnly?: boolean
}

export interface JobSummary extends GroupRef {
  readonly job: Name
  readonly state: JobState
  readonly attempt: number
  readonly addedAtMs: number
}

export interface JobDetail extends JobSummary {
  readonly nowMs: number
  /** The field of an entry that holds its job's ID. */
  readonly idField: Name
  readonly entry: EntryId | null
  readonly consumer: Name | null
  readonly dueAtMs: number | null
  readonly startedAtMs: number | null
  readonly endedAtMs: number | null
  readonly progress: Payload | null
  readonly error: Payload | null
  readonly result: Payload | null
  readonly resultLost: boolean
  /** Null once the entry is deleted, and if the user may not run XJOBFIELDS. */
  readonly payload: Fields | null
  /** These four need XJOBDETAILS. */
  readonly name?: Name | null
  readonly tenant?: Name | null
  readonly letter?: EntryId | null
  readonly failures?: readonly JobFailure[]
  readonly allowed: readonly Action[]
}

/**
 * The conditions of XSCAN, which all must hold. `value` and `contains` are text as the console shows a value, so they
 * have none of the escapes of a Name.
 */
export interface FieldSearch {
  /** The field whose whole value is `value`, or which holds the JSON that `pointer` leads into. */
  readonly field?: Name
  /** RFC 6901. With it, `value` may have the quotes and escapes of a JSON string. */
  readonly pointer?: string
  readonly value?: string
  /** A part of any value. */
  readonly contains?: string
}

/** One step of a search also tells its progress, in entries. */
export interface SearchPage<T> extends Page<T> {
  readonly searched?: number
  /** Absent if it is not known. */
  readonly remaining?: number
}

export interface ScheduledEntry extends Fields {
  readonly token: string
  readonly dueAtMs: number
  readonly name: Name | null
  /** A named one may repeat: by a period, or by an expression in a zone. */
  readonly everyMs: number | null
  readonly cron: Name | null
  readonly timeZone: Name | null
}

/** `id` is the letter's own, and `fields` are those of the original entry. */
export interface DeadLetter extends Entry {
  /** `storedIn` is the dead-letter stream, and `stream` gets the entry back in a redrive. */
  readonly storedIn: Name
  readonly stream: Name
  readonly originalId: EntryId
  readonly consumer: Name
  readonly deliveries: number
  readonly reason: string
  /** The reason that the worker gave, from `dead.error`. */
  readonly error: string | null
  /** Null without FAIRBY, and if the entry lacks that field or its value is too long for a name. */
  readonly tenant: Name | null
}

export interface ClusterNode {
  readonly id: string
  readonly address: string
  readonly role: 'primary' | 'replica'
  readonly self: boolean
  /** Null where this node cannot tell. */
  readonly online: boolean | null
  readonly inSync: boolean | null
  /** Journal records behind the primary; bytes for a Redis replica. */
  readonly lag: number | null
  /** Its replication link to this node is down, which shows sooner than that it is offline. */
  readonly isUnlinked?: boolean
  /** Only from `millrace cluster host`, for its own servers: the number of the shard, and its state. */
  readonly onHost?: { readonly shard: number; readonly state: ServerState }
}

export interface ClusterShard {
  readonly id: string
  readonly epoch: number | null
  /** Inclusive ranges. */
  readonly slots: readonly (readonly [number, number])[]
  readonly nodes: readonly ClusterNode[]
}

/** Without cluster mode there is one shard without slots: this server, its primary and its replicas. */
export interface ClusterView {
  readonly enabled: boolean
  readonly ok: boolean
  readonly etcdConnected: boolean | null
  /** False while etcd answers but takes no writes, so that no failover is possible. */
  readonly etcdWritable?: boolean
  /** What a node knows contradicts etcd: why, and what to run. */
  readonly conflict?: string
  readonly keysOutsideSlots?: number
  /** The error with which this primary refuses writes, for lack of replicas or of a confirmed role. */
  readonly writeRefusal: string | null
  readonly shards: readonly ClusterShard[]
}

/** The ends are IDs or Unix ms, and are included. If both are given, it does not matter which is the earlier. */
export interface EntryRange {
  /** The default is 'desc'. */
  readonly order?: 'asc' | 'desc'
  /** Where a list in this order starts. */
  readonly from?: string
  /** Where it ends. */
  readonly to?: string
}

/** The input of GET /api/download, which needs XSCAN, and answers with the entries as JSON lines, oldest first. */
export interface EntrySelection extends StreamRef, EntryRange, FieldSearch {}

/** `cursor` is an ID, exclusive. To tail a stream, poll with 'asc' and the last ID seen as `cursor`. */
export interface EntryQuery extends EntrySelection, Paging {}

export interface NewField {
  readonly name: Name
  readonly value: string
  readonly encoding?: Payload['encoding']
}

/** A group, and the entries of a range that it has not finished. */
export interface Holder {
  readonly group: Name
  readonly unread: number
  readonly pending: number
  /** Those entries are open jobs. */
  readonly isQueue: boolean
}

export interface Holders {
  /** Their unfinished entries stay. Otherwise they lose them. */
  readonly areSpared: boolean
  /** Those with the most, and the number of the others. */
  readonly groups: readonly Holder[]
  readonly others: number
  /** The search stopped early, so the figures may be too low. */
  readonly isPartial: boolean
}

/** What an action would take. The IDs are null if that is nothing. */
export interface Affected {
  readonly count: number
  readonly firstId: string | null
  readonly lastId: string | null
  readonly note?: string
  /** Only of a deletion of entries that some group has not finished. */
  readonly holders?: Holders
  /** Only of a deletion from a dead-letter stream. `origins` are some of the streams that the letters come from. */
  readonly letters?: { readonly origins: readonly Name[]; readonly areSpared: boolean }
}

/** Neighbouring entries. Both ends are included. */
export type IdRun = readonly [first: EntryId, last: EntryId]

export interface TrimPreview extends Affected {
  readonly runs: readonly IdRun[]
}

/** What the preview of a tenant's purge has counted. */
export interface PurgeBound {
  /** No later entry goes, unless it belongs to a job that was delayed at `atMs`. */
  readonly lastId: EntryId
  readonly atMs: number
  readonly retries: readonly EntryId[]
  /** The group has job records, and the user may remove jobs. The caller counts and removes the delayed ones. */
  readonly withDelayed: boolean
}

/** Needs a limit. Of several, the one that deletes most applies. A mailbox's log keeps its uncopied records. */
export interface TrimRequest extends StreamRef {
  readonly maxLen?: number
  /** An ID, or Unix ms if the stream's IDs are times. */
  readonly minId?: string
  /** No other entry goes. Pass those of the preview. A run behind a spared entry needs XDELEX. */
  readonly runs?: readonly IdRun[]
  /** Spares dead letters and what a group has not finished, in addition to the entries within the limit. */
  readonly ackedOnly?: boolean
}

/** The options as they will be. One that is left out is inherited from a prefix, if that sets it. */
export interface RetentionRequest extends StreamRef {
  readonly maxLen?: number
  readonly maxBytes?: number
  readonly maxAgeMs?: number
  readonly drop?: 'acked' | 'any'
}

/** The group next reads from `from`, an ID or Unix ms. Refused for a move forward, and for a job queue. */
export type RewindRequest = GroupRef & { readonly from: string }

/** An action skips the entry if it has been delivered or claimed since. */
export type SeenDelivery = Pick<PendingEntry, 'id' | 'consumer' | 'deliveries'>

interface Route<Input, Output> {
  readonly input: Input
  readonly output: Output
}

type Empty = Record<never, never>

export interface GetRoutes {
  '/api/session': Route<Empty, SessionInfo>
  /** Needs INFO. `sinceMs` leaves out the samples up to that time. `shard` chooses one of a host's shards. */
  '/api/overview': Route<{ sinceMs?: number; shard?: number }, Overview>
  '/api/cluster': Route<Empty, ClusterView>
  /** Covers all databases. `queues` keeps only the groups of job queues, or only the others. */
  '/api/groups': Route<{ count?: number; queues?: boolean; by?: Distance }, GroupRanking>
  /** Covers all databases. Needs XINFO GROUPS, and leaves out the shards whose keys the user may not read. */
  '/api/mailboxes': Route<{ count?: number }, MailboxList>
  /** Covers all databases. Needs XPREFIXGET, and leaves out the prefixes of which the user may not read every key. */
  '/api/prefixes': Route<{ count?: number }, PrefixList>
  /** The default is its first group. */
  '/api/prefix': Route<PrefixRef & { group?: Name }, PrefixDetail>
  /** `search` is a substring, or a glob if it has `*`, `?` or `[`. An exact match comes first. */
  '/api/streams': Route<{ db: number; search?: Name; scan?: string } & Paging, StreamList>
  /** Covers the streams that begin with `prefix`, and that the user may see. */
  '/api/sizes': Route<{ db: number; prefix?: Name }, StreamSizes>
  '/api/stream': Route<StreamRef, StreamDetail>
  /** Lists cut values at 4 KiB. A search, also of dead letters, needs XSCAN too. */
  '/api/entries': Route<EntryQuery, SearchPage<Entry>>
  /** Cuts values at 256 KiB. */
  '/api/entry': Route<StreamRef & { id: EntryId }, Entry>
  /** The streams of all databases that have a record of this job ID. */
  '/api/jobs': Route<{ job: Name } & Paging, Page<JobSummary>>
  '/api/job': Route<StreamRef & { job: Name }, JobDetail>
  '/api/queue': Route<StreamRef, QueueDetail>
  '/api/queue-history': Route<StreamRef, QueueHistory>
  /** A list, a count and a change that start at this cursor all leave out what arrives, ends or fails later. */
  '/api/queue-cursor': Route<StreamRef & { state: JobState }, { cursor: string; nowMs: number }>
  '/api/queue-jobs': Route<StreamRef & JobFilter & Paging, Page<JobRow>>
  '/api/queue-tally': Route<StreamRef & JobFilter & { cursor?: string }, TallyStep>
  /** Counts the jobs that `change` would take, with the first and the last ID. It would leave `left` matching ones. */
  '/api/queue-span': Route<
    StreamRef & JobFilter & { cursor?: string; change?: JobChange },
    Step & Affected & { left: number }
  >
  '/api/trim-preview': Route<Omit<TrimRequest, 'runs'>, TrimPreview>
  '/api/retention-preview': Route<RetentionRequest, Affected>
  '/api/rewind-preview': Route<RewindRequest, Affected>
  '/api/tenant-purge-preview': Route<TenantRef & { retries?: boolean }, Affected & { bound: PurgeBound }>
  '/api/scheduled': Route<StreamRef & Paging, Page<ScheduledEntry>>
  /** The named ones in the order of their names, from the name `from` on. */
  '/api/schedules': Route<StreamRef & Paging & { from?: Name }, Page<ScheduledEntry>>
  '/api/group': Route<GroupRef, GroupDetail>
  /** The largest by default, or the oldest: 10, or `count` up to 100. Empty without FAIRBY. */
  '/api/tenants': Route<GroupRef & { by?: 'size' | 'age'; count?: number }, { tenants: readonly Tenant[] }>
  /** Needs FAIRBY. */
  '/api/tenant': Route<TenantRef, TenantDetail>
  '/api/pending': Route<GroupRef & Paging & PendingFilter, Page<PendingEntry>>
  /** Oldest first. Empty without a DEADLETTER policy. */
  '/api/dead-letters': Route<GroupRef & Paging & FieldSearch, SearchPage<DeadLetter>>
  /** Ordered by dead-letter stream, and oldest first within each stream. */
  '/api/prefix-letters': Route<PrefixGroupRef & Paging & FieldSearch, SearchPage<DeadLetter>>
}

/** A body has at most 1 MiB, and a list at most 1,000 items. */
export interface PostRoutes {
  /** Sets an HttpOnly cookie. An empty `user` means 'default'. */
  '/api/login': Route<{ user: string; password: string }, SessionInfo>
  '/api/logout': Route<Empty, SessionInfo>
  /** Creates the stream if needed. One whose last ID is no time needs an `id`. */
  '/api/add': Route<StreamRef & { id?: string; fields: readonly NewField[] }, { id: EntryId }>
  '/api/ack': Route<GroupRef & { ids: readonly EntryId[] }, { count: number }>
  /** XNACK SILENT: the entries lose their owner, and the attempt is refunded. */
  '/api/release': Route<GroupRef & { entries: readonly SeenDelivery[] }, { count: number }>
  /** XCLAIM for a consumer that exists. Skips its own entries and those without a payload. Refused for a job queue. */
  '/api/hand-over': Route<GroupRef & { to: Name; entries: readonly SeenDelivery[] }, { count: number }>
  /** One XREDRIVE, which moves up to 16 MiB. `letters` are the letters' own IDs. */
  '/api/redrive': Route<GroupRef & { count?: number; tenant?: Name; letters?: readonly EntryId[] }, { count: number }>
  '/api/delete-letters': Route<GroupRef & { letters: readonly EntryId[] }, { count: number }>
  '/api/change-matching': Route<StreamRef & JobFilter & { change: JobChange; cursor: string }, Step>
  /** Skips the jobs that no longer have this state and their time. Takes up to 200. */
  '/api/change-jobs': Route<
    StreamRef & { change: JobChange; state: JobState; jobs: readonly JobKey[] },
    { count: number }
  >
  '/api/cancel-job': Route<StreamRef & { job: Name }, { count: number }>
  /** One XREDRIVEPREFIX, on this node. */
  '/api/prefix-redrive': Route<PrefixGroupRef & { count?: number; tenant?: Name }, { count: number }>
  /** In a cluster, these four apply to all shards. `from` is the first entry ID to read, or '$' for only new ones. */
  '/api/prefix-add-group': Route<PrefixGroupRef & { from: string }, Empty>
  '/api/prefix-group-policy': Route<PrefixGroupRef & { policy: Partial<GroupPolicy> }, Empty>
  '/api/prefix-move': Route<PrefixGroupRef & { from: string }, Empty>
  '/api/prefix-destroy': Route<PrefixGroupRef, Empty>
  '/api/rewind': Route<RewindRequest, { lastDeliveredId: EntryId }>
  /** Pass `rest` as `runs` to continue. */
  '/api/trim': Route<TrimRequest, { count: number; rest?: readonly IdRun[] }>
  /** Options that are left out stay as they are, and null clears one. */
  '/api/stream-policy': Route<StreamRef & { policy: Partial<StreamPolicy> }, Empty>
  '/api/prefix-policy': Route<PrefixRef & { policy: Partial<PrefixOptions> }, Empty>
  '/api/group-policy': Route<GroupRef & { policy: Partial<GroupPolicy> }, Empty>
  '/api/tenant-limits': Route<TenantRef & { limits: Partial<TenantOptions> }, Empty>
  /** The group drops the tenant's undelivered entries and retries, as far as the preview has counted them. */
  '/api/tenant-purge': Route<TenantRef & { bound: PurgeBound }, { count: number }>
}

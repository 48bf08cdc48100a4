// The routes that search and measure streams, and describe one stream or group.

import { GROUP_OPTIONS, STREAM_OPTIONS, TENANT_OPTIONS } from 'millrace-shared/policy-options'
import { globMatch } from '../../base/glob.js'
import { formatId, ID_MAX, ID_MIN } from '../../base/stream-id.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import type { GroupConsumer, StreamGroup } from '../../types/stream/stream-api.js'
import type {
  ConsumerInfo,
  GroupHealth,
  SizedStream,
  StreamList,
  StreamSizes,
  StreamSummary,
  TenantDetail,
} from '../api.js'
import type { Diagnosis } from '../health/diagnosis.js'
import { describeGroup, worstFirst } from '../health/diagnosis.js'
import { VISITS_MAX } from '../health/observation.js'
import type { OpenStream } from '../health/observation.js'
import { diskBytesAt } from '../health/size-scans.js'
import type { SizeScan } from '../health/size-scans.js'
import { stepwise } from '../health/stream-reader.js'
import type { Task } from '../health/stream-reader.js'
import { sharedClockMs } from '../messages.js'
import type { Input } from '../messages.js'
import { placeOf } from '../name-order.js'
import { fromName, toName } from '../names.js'
import { allowedActions } from './actions.js'
import { notFound, PAGE_ITEMS, readStream, stuckMsOf } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import { readOptions, readPolicy, tenantOf } from './policies.js'
import { hasTimeIds } from './positions.js'
import { describeWorst } from './rankings.js'

/** One request of a search looks at this many keys, and at more while it has time. */
const SEARCH_KEYS_MIN = 20_000
const SEARCH_MS = 500
const KEYS_PER_STEP = 256
/** Of groups or consumers. */
const LISTED_MAX = 200
/** More than a page shows, so that a host can add up those of its shards. */
const PREFIXES_MAX = 500

function* summarize({ db, key, stream }: OpenStream, groupsMax: number): Task<StreamSummary> {
  const groups = stream.groupCount <= groupsMax ? yield* stepwise(stream, () => stream.groups()) : undefined
  const capacity = groups && stream.capacity()
  return {
    db,
    stream: toName(key),
    length: stream.length,
    groups: stream.groupCount,
    lastId: formatId(stream.lastId),
    payloadBytes: stream.entryBytes,
    pending: capacity?.pending ?? null,
    deliveryBytes: capacity?.deliveryBytes ?? null,
  }
}

function* search({ client, reader }: RequestContext, input: Input<'/api/streams'>): Task<StreamList> {
  const { db, cursor = '', count = PAGE_ITEMS } = input
  const text = fromName(input.search ?? '')
  const isGlob = /[*?[]/.test(text)
  /** The first keys after the cursor, by their places. One more than the page tells that another page follows. */
  let first = new Map<string, string>()
  let end: string | undefined
  const settle = (): void => {
    const places = [...first.keys()].sort().slice(0, count + 1)
    first = new Map(places.map(place => [place, first.get(place)!]))
    end = places.at(count)
  }
  const offer = (key: string): void => {
    if (!key.includes(text) && !(isGlob && globMatch(text, key))) return
    const place = placeOf(toName(key), input.search)
    if (place <= cursor || (end !== undefined && place >= end)) return
    if (reader.find(db, key) === undefined || !client.may(['XINFO', 'STREAM', key])) return
    if (first.set(place, key).size > 2 * count) settle()
  }
  offer(text)
  const untilMs = sharedClockMs() + SEARCH_MS
  let [scan, visits] = [Number.parseInt(input.scan ?? '0'), 0]
  do {
    const { generation } = reader.keyspace.database(db)
    const refs: RecordRef[] = []
    scan = generation.directory.scan(scan, KEYS_PER_STEP, refs)
    for (const ref of refs) if (generation.isStream(ref)) offer(generation.directory.records.name(ref))
    visits += refs.length
    yield
  } while (scan !== 0 && (visits < SEARCH_KEYS_MIN || sharedClockMs() < untilMs))
  settle()
  const page = [...first].slice(0, count)
  const items: StreamSummary[] = []
  for (const [, key] of page) {
    const summary = yield* reader.openIfIntact(db, key, stream => summarize({ db, key, stream }, LISTED_MAX))
    if (summary !== undefined) items.push(summary)
    yield
  }
  return { items, next: end === undefined ? null : page.at(-1)![0], ...(scan !== 0 && { scan: String(scan) }) }
}

/** The worst that the index knows, and others up to the limit. */
function* groupsOf(ctx: RequestContext, at: OpenStream): Task<GroupHealth[]> {
  const { tracker } = ctx.monitor
  const indexed = Array.from(tracker.indexed(at.db, at.key)?.values() ?? []).sort(worstFirst)
  const names = new Set(indexed.slice(0, LISTED_MAX).map(({ observation }) => observation.group))
  const groups = yield* stepwise(at.stream, () => at.stream.eachGroupLazily())
  for (let next = groups.next(); next.done !== true && names.size < LISTED_MAX; next = groups.next())
    names.add(next.value.name)
  const found: Diagnosis[] = []
  for (const name of names) {
    const diagnosis = yield* tracker.visitor.update(at, name)
    if (diagnosis !== undefined) found.push(diagnosis)
    yield
  }
  return yield* describeWorst(ctx, found)
}

/** Those with the most pending entries. Of very many consumers, only owners of the first pending entries. */
export function consumersOf(group: StreamGroup, nowMs: number): ConsumerInfo[] {
  const consumers = new Set<GroupConsumer>(group.consumerCount <= VISITS_MAX ? group.consumers() : [])
  let visits = 0
  for (const { owner } of consumers.size === 0 ? group.pendingRange(ID_MIN, ID_MAX) : []) {
    if (owner !== undefined) consumers.add(owner)
    if (++visits === VISITS_MAX) break
  }
  // Consumers that have gone must not crowd out the others.
  const all = consumers.size > LISTED_MAX ? [...consumers].sort((a, b) => b.seenMs - a.seenMs) : [...consumers]
  const listed = all.sort((a, b) => b.pendingCount - a.pendingCount).slice(0, LISTED_MAX)
  return listed.map(({ name, pendingCount, seenMs, activeMs }) => ({
    name: toName(name),
    pending: pendingCount,
    idleMs: Math.max(nowMs - seenMs, 0),
    inactiveMs: activeMs === undefined ? null : Math.max(nowMs - activeMs, 0),
  }))
}

function* describeSizes({ reader }: RequestContext, db: number, { tally, ...scan }: SizeScan): Task<StreamSizes> {
  const largest: SizedStream[] = []
  for (const { key, diskBytes } of tally.largest()) {
    const summary = yield* reader.inspect(db, key, stream => summarize({ db, key, stream }, LISTED_MAX))
    if (summary !== undefined) largest.push({ ...summary, diskBytes })
    yield
  }
  return {
    ...tally.total,
    measuredAtMs: scan.startedAtMs,
    progress: scan.cursor === undefined ? null : Math.min(scan.keysSeen / (scan.generation.directory.size || 1), 1),
    prefixes: tally.prefixes(PREFIXES_MAX).map(sum => ({ ...sum, prefix: toName(sum.prefix) })),
    largest,
  }
}

export const streamHandlers = {
  async '/api/sizes'(ctx, { db, prefix = '' }) {
    const { client, reader, sizes } = ctx
    client.require(db, ['SCAN', 0])
    const isVisible = (key: string): boolean => client.may(['XINFO', 'STREAM', key])
    const scan = await sizes.advance({ db, under: fromName(prefix), access: client.user.line(), isVisible })
    return reader.run(describeSizes(ctx, db, scan))
  },

  '/api/streams'(ctx, input) {
    ctx.client.require(input.db, ['SCAN', 0])
    return ctx.reader.run(search(ctx, input))
  },

  async '/api/stream'(ctx, input) {
    const { client, reader } = ctx
    const [db, key] = [input.db, fromName(input.stream)]
    client.require(db, ['XINFO', 'STREAM', key])
    const detail = await readStream(ctx, db, key, function* (stream) {
      const at = { db, key, stream }
      return {
        groupHealth: client.may(['XINFO', 'GROUPS', key]) ? yield* groupsOf(ctx, at) : [],
        ...(yield* summarize(at, VISITS_MAX)),
        diskBytes: yield* diskBytesAt(reader, db, key, stream),
        firstId: stream.length === 0 ? null : formatId(stream.firstId),
        entriesAdded: Number(stream.entriesAdded),
        hasTimeIds: hasTimeIds(stream),
      }
    })
    const policy = await readPolicy(client, STREAM_OPTIONS, db, key)
    return { ...detail, ...policy, nowMs: reader.nowMs(), allowed: allowedActions(ctx, key) }
  },

  async '/api/group'(ctx, input) {
    const { client, monitor } = ctx
    const [db, key, name] = [input.db, fromName(input.stream), fromName(input.group)]
    client.require(db, ['XINFO', 'GROUPS', key])
    const detail = await readStream(ctx, db, key, function* (stream) {
      const { observation } = (yield* monitor.tracker.visitor.update({ db, key, stream }, name)) ?? notFound('group')
      const group = stream.group(name)!
      return {
        ...describeGroup(observation, stuckMsOf(ctx)),
        nowMs: observation.atMs,
        lastDeliveredId: formatId(group.lastDeliveredId),
        hasTimeIds: hasTimeIds(stream),
        deliveryBytes: group.memoryUsage(),
        completed: observation.completed,
        trimmedPending: observation.trimmedPending,
        consumerList: client.may(['XINFO', 'CONSUMERS', key, name]) ? consumersOf(group, observation.atMs) : [],
      }
    })
    const policy = await readPolicy(client, GROUP_OPTIONS, db, key, name)
    return { ...detail, ...policy, allowed: allowedActions(ctx, key, name) }
  },

  async '/api/tenants'({ client }, { db, stream, group, by = 'size', count }) {
    const limit = count === undefined ? [] : ['COUNT', count]
    const reply = await client.run(db, ['XTENANTS', fromName(stream), fromName(group), 'BY', by, ...limit])
    return { tenants: reply.map(tenantOf) }
  },

  async '/api/tenant'({ client }, { db, stream, group, tenant }) {
    const names = [stream, group, tenant].map(fromName)
    const { policy: limits, counters } = await readOptions(client, TENANT_OPTIONS, db, ['XTENANT', 'GET', ...names])
    const { backlog, 'in-flight': inFlight, 'oldest-ms': oldestMs, 'limited-by': limitedBy } = counters
    return { backlog, inFlight, oldestMs, limitedBy, limits } as TenantDetail
  },
} satisfies Partial<Handlers>

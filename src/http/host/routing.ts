// Routes a request to a host's shards: to the shard that has the stream, to all at once, or to each in turn.

import { hashSlot } from 'millrace-shared/hash-slot'
import type { Gathered, Name, Page } from '../api.js'
import { PAGE_ITEMS } from '../backend/context.js'
import type { MetricsSnapshot } from '../backend/server-routes.js'
import { HttpError } from '../http-error.js'
import { sharedClockMs } from '../messages.js'
import type { Call, Calls, Input, Output } from '../messages.js'
import { mergeByName } from '../name-order.js'
import { fromName } from '../names.js'
import {
  mergeClusterViews,
  mergeMailboxLists,
  mergePrefixDetails,
  mergePrefixLists,
  mergeRankings,
  mergeSizes,
  withAbsent,
} from './merging.js'
import type { Answer } from './merging.js'
import type { Caller, ShardLink } from './shard-link.js'

/** Well within Prometheus' default scrape timeout of 10 s, so that a hung shard does not fail the whole scrape. */
const GATHER_MS = 4000
/** The most prefix groups that a shard lists. */
const PREFIXES_MAX = 1000
/** A host's cursor is a shard's cursor, followed by that shard's number in this many digits. */
const INDEX_DIGITS = 2

/** By shard. A shard that did not answer has no snapshot. */
export type HostMetrics = { readonly snapshot: MetricsSnapshot | undefined; readonly restarts: number }[]

type Shards = readonly ShardLink[]
type Handlers = {
  [Route in keyof Calls]?: (shards: Shards, caller: Caller, input: Input<Route>) => Promise<Output<Route>>
}

/** The same for all shards, or for each its own. */
type Inputs<Route extends keyof Calls> = Input<Route> | ((shard: ShardLink) => Input<Route>)

const isAbsent = (error: unknown): boolean => ['unavailable', 'internal'].includes((error as HttpError).code)

function impatient({ peer, deadlineMs }: Caller): Caller {
  return { peer, deadlineMs: Math.min(deadlineMs, sharedClockMs() + GATHER_MS) }
}

/** Leaves out the shards that are down or busy. Resolves with at least one answer. @throws HttpError */
export async function gather<Route extends keyof Calls>(
  shards: Shards,
  route: Route,
  caller: Caller,
  input: Inputs<Route>,
): Promise<Answer<Output<Route>>[]> {
  const inputOf = (shard: ShardLink): Input<Route> => (typeof input === 'function' ? input(shard) : input)
  const results = await Promise.allSettled(
    shards.map(async shard => ({
      shard: shard.index,
      output: await shard.call(route, impatient(caller), inputOf(shard)),
    })),
  )
  const errors = results.flatMap(result => (result.status === 'rejected' ? [result.reason] : []))
  const failure = errors.find(error => !isAbsent(error)) ?? (errors.length === shards.length ? errors[0] : undefined)
  if (failure !== undefined) throw failure
  return results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
}

/** Asks the shards that own slots, and says which of them the merged answer lacks. */
async function gatherInto<Route extends keyof Calls, Merged>(
  shards: Shards,
  route: Route,
  caller: Caller,
  input: Inputs<Route>,
  merge: (answers: Answer<Output<Route>>[]) => Merged,
): Promise<Merged & Gathered> {
  const asked = serving(shards)
  const answers = await gather(asked, route, caller, input)
  const absent = asked.map(({ index }) => index).filter(index => !answers.some(({ shard }) => shard === index))
  return { ...merge(answers), ...noting(absent) }
}

const noting = (absentShards: readonly number[]): Gathered => (absentShards.length > 0 ? { absentShards } : {})

/** For a report on the shards' states, which must not wait for the one that it is to call busy. */
export function responsive(shards: Shards): Shards {
  const found = shards.filter(({ health }) => health.state === 'ready')
  return found.length > 0 ? shards.filter(({ health }) => health.state !== 'busy') : shards
}

/** Tells the absence of one shard from that of the host. */
async function callOne<Route extends keyof Calls>(
  shard: ShardLink,
  route: Route,
  caller: Caller,
  input: Input<Route>,
): Promise<Output<Route>> {
  return shard.call(route, caller, input).catch((error: unknown) => {
    const { code, message } = error as HttpError
    // A download tries again by itself.
    if (code !== 'unavailable' || route === '/api/download') throw error
    throw new HttpError('shard-down', message.startsWith('Shard') ? message : `Shard ${shard.index}: ${message}`)
  })
}

/** The shards that own slots, or may. If none does, all shards are returned, so that they report their own errors. */
function serving(shards: Shards): Shards {
  const found = shards.filter(({ place, isUp }) => place.ranges.length > 0 || (!isUp && place.nodeId === undefined))
  return found.length > 0 ? found : shards
}

/** If the key is on another host, returns any shard, which then replies with that error. */
function ownerOf(shards: Shards, key: Name): ShardLink {
  const slot = hashSlot(fromName(key))
  const owners = shards.filter(shard => shard.owns(slot))
  return preferred(owners.length > 0 ? owners : shards)
}

function preferred(shards: Shards): ShardLink {
  return shards.find(({ isUp, place }) => isUp && place.isPrimary) ?? shards.find(({ isUp }) => isUp) ?? shards[0]
}

/** One page of a list that runs through `shards` in their order. */
async function pageOf<Route extends '/api/jobs' | '/api/prefix-letters'>(
  shards: Shards,
  route: Route,
  caller: Caller,
  input: Input<Route>,
): Promise<Page<Output<Route>['items'][number]>> {
  const { cursor, count = PAGE_ITEMS } = input
  const cursorAt = ({ index }: ShardLink, inner = ''): string => inner + String(index).padStart(INDEX_DIGITS, '0')
  const first = cursor === undefined ? 0 : shards.findIndex(shard => cursor.endsWith(cursorAt(shard)))
  if (first < 0) throw new HttpError('bad-request', 'The cursor is not valid.')
  const items: Output<Route>['items'][number][] = []
  const absent: number[] = []
  for (const [i, shard] of shards.slice(first).entries()) {
    if (items.length >= count) return { items, next: cursorAt(shard), ...noting(absent) }
    const paging = { cursor: (i === 0 && cursor?.slice(0, -INDEX_DIGITS)) || undefined, count: count - items.length }
    const page = await shard.call(route, impatient(caller), { ...input, ...paging }).catch((error: unknown) => {
      if (!isAbsent(error) || absent.push(shard.index) === shards.length) throw error
      return { items: [], next: null }
    })
    for (const item of page.items) items.push(item)
    if (page.next !== null) return { items, next: cursorAt(shard, page.next), ...noting(absent) }
  }
  return { items, next: null, ...noting(absent) }
}

const HANDLERS: Handlers = {
  async '/metrics'(shards, caller, input): Promise<HostMetrics> {
    const answers = await gather(shards, '/metrics', caller, input)
    const snapshotOf = (index: number): MetricsSnapshot | undefined =>
      answers.find(({ shard }) => shard === index)?.output as MetricsSnapshot | undefined
    return shards.map(({ index, restarts }) => ({ snapshot: snapshotOf(index), restarts }))
  },

  async '/api/overview'(shards, caller, { shard = 0, sinceMs }) {
    if (shard >= shards.length) throw new HttpError('not-found', `There is no shard ${shard}.`)
    return callOne(shards[shard], '/api/overview', caller, { sinceMs })
  },

  '/api/cluster': async (shards, caller, input) =>
    mergeClusterViews(await gather(responsive(shards), '/api/cluster', caller, input), shards),

  '/api/groups': (shards, caller, { count = PAGE_ITEMS, queues, by }) =>
    gatherInto(shards, '/api/groups', caller, { count, queues, by }, answers => mergeRankings(answers, count, by)),

  '/api/mailboxes': (shards, caller, { count = PAGE_ITEMS }) =>
    gatherInto(shards, '/api/mailboxes', caller, { count }, answers => mergeMailboxLists(answers, count)),

  /** Asks for the full lists: a queue's total also needs the shards on which the queue is not among the worst. */
  async '/api/prefixes'(shards, caller, { count = PAGE_ITEMS }) {
    const all = { count: PREFIXES_MAX }
    const list = await gatherInto(shards, '/api/prefixes', caller, all, answers => mergePrefixLists(answers, count))
    return { ...list, queues: list.queues.map(queue => withAbsent(queue, list.absentShards)) }
  },

  async '/api/prefix'(shards, caller, input) {
    const detail = await gatherInto(shards, '/api/prefix', caller, input, mergePrefixDetails)
    return { ...detail, queue: detail.queue && withAbsent(detail.queue, detail.absentShards) }
  },

  '/api/sizes': (shards, caller, input) => gatherInto(shards, '/api/sizes', caller, input, mergeSizes),

  /** A host's `scan` has a position for each shard, which is 0 once that shard is done. */
  '/api/streams'(shards, caller, { scan, ...input }) {
    const positions = scan?.split(',')
    const asked = shards.filter(({ index }) => positions === undefined || Number(positions[index]) > 0)
    if (asked.length === 0) throw new HttpError('bad-request', 'The scan is not valid.')
    const inputOf = ({ index }: ShardLink): Input<'/api/streams'> => ({ ...input, scan: positions?.[index] })
    return gatherInto(asked, '/api/streams', caller, inputOf, answers => {
      const next = shards.map(({ index }) => answers.find(({ shard }) => shard === index)?.output.scan ?? '0')
      const parts = answers.map(({ output }) => output)
      const page = mergeByName(parts, input.count ?? PAGE_ITEMS, input.search)
      return next.every(position => position === '0') ? page : { ...page, scan: next.join() }
    })
  },

  '/api/jobs': (shards, caller, input) => pageOf(serving(shards), '/api/jobs', caller, input),

  '/api/prefix-letters': (shards, caller, input) => pageOf(serving(shards), '/api/prefix-letters', caller, input),

  async '/api/prefix-redrive'(shards, caller, input) {
    const primaries = serving(shards).filter(({ place }) => place.isPrimary)
    let count = 0
    for (const shard of primaries.length > 0 ? primaries : [preferred(shards)]) {
      const left = input.count === undefined ? undefined : input.count - count
      if ((left ?? 1) > 0) count += (await shard.call('/api/prefix-redrive', caller, { ...input, count: left })).count
    }
    return { count }
  },
}

/** Any shard changes the definitions of all. */
const OF_DEFINITIONS: ReadonlySet<string> = new Set([
  '/api/prefix-policy',
  '/api/prefix-add-group',
  '/api/prefix-group-policy',
  '/api/prefix-move',
  '/api/prefix-destroy',
])

/** Every other route without a handler is about one stream. Rejects with HttpError. */
export async function routeToShards(shards: Shards, call: Call): Promise<unknown> {
  const { route, input } = call
  const handler = HANDLERS[route]
  if (handler !== undefined) return handler(shards, call, input as never)
  if (OF_DEFINITIONS.has(route)) return preferred(serving(shards)).call(route, call, input as never)
  return callOne(ownerOf(shards, (input as { stream: Name }).stream), route, call, input as never)
}

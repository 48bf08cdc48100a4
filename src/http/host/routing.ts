// Routes a request to a host's shards: to the shard that has the stream, to all at once, or to each in turn.

import { hashSlot } from 'millrace-client/shared/hash-slot'
import type { Name } from '../api.js'
import { PAGE_ITEMS } from '../backend/context.js'
import type { MetricsSnapshot } from '../backend/server-routes.js'
import { HttpError } from '../http-error.js'
import { sharedClockMs } from '../messages.js'
import type { Call, Calls, Input, Output } from '../messages.js'
import { fromName } from '../names.js'
import {
  mergeClusterViews,
  mergeMailboxLists,
  mergePrefixDetails,
  mergePrefixLists,
  mergeRankings,
  mergeSizes,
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

const isAbsent = (error: unknown): boolean => ['unavailable', 'internal'].includes((error as HttpError).code)

/** Leaves out the shards that are down or busy. Resolves with at least one answer. @throws HttpError */
export async function gather<Route extends keyof Calls>(
  shards: Shards,
  route: Route,
  { peer, deadlineMs }: Caller,
  input: Input<Route>,
): Promise<Answer<Output<Route>>[]> {
  const caller = { peer, deadlineMs: Math.min(deadlineMs, sharedClockMs() + GATHER_MS) }
  const results = await Promise.allSettled(
    shards.map(async shard => ({ shard: shard.index, output: await shard.call(route, caller, input) })),
  )
  const errors = results.flatMap(result => (result.status === 'rejected' ? [result.reason] : []))
  const failure = errors.find(error => !isAbsent(error)) ?? (errors.length === shards.length ? errors[0] : undefined)
  if (failure !== undefined) throw failure
  return results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
}

/** The shards that own slots. If none does, all shards are returned, so that they report their own errors. */
function serving(shards: Shards): Shards {
  const found = shards.filter(({ place }) => place.ranges.length > 0)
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
async function pageOf<Route extends '/api/streams' | '/api/jobs' | '/api/prefix-letters'>(
  shards: Shards,
  route: Route,
  caller: Caller,
  input: Input<Route>,
) {
  const { cursor, count = PAGE_ITEMS } = input
  const cursorAt = ({ index }: ShardLink, inner = ''): string => inner + String(index).padStart(INDEX_DIGITS, '0')
  const first = cursor === undefined ? 0 : shards.findIndex(shard => cursor.endsWith(cursorAt(shard)))
  if (first < 0) throw new HttpError('bad-request', 'The cursor is not valid.')
  const items: Output<Route>['items'][number][] = []
  let absent = 0
  for (const [i, shard] of shards.slice(first).entries()) {
    if (items.length >= count) return { items, next: cursorAt(shard) }
    const paging = { cursor: (i === 0 && cursor?.slice(0, -INDEX_DIGITS)) || undefined, count: count - items.length }
    const page = await shard.call(route, caller, { ...input, ...paging }).catch((error: unknown) => {
      if (!isAbsent(error) || ++absent === shards.length) throw error
      return { items: [], next: null }
    })
    for (const item of page.items) items.push(item)
    if (page.next !== null) return { items, next: cursorAt(shard, page.next) }
  }
  return { items, next: null }
}

const HANDLERS: Handlers = {
  async '/metrics'(shards, caller, input): Promise<HostMetrics> {
    const answers = await gather(shards, '/metrics', caller, input)
    const snapshotOf = (index: number) =>
      answers.find(({ shard }) => shard === index)?.output as MetricsSnapshot | undefined
    return shards.map(({ index, restarts }) => ({ snapshot: snapshotOf(index), restarts }))
  },

  async '/api/overview'(shards, caller, { shard = 0, sinceMs }) {
    if (shard >= shards.length) throw new HttpError('not-found', `There is no shard ${shard}.`)
    return shards[shard].call('/api/overview', caller, { sinceMs })
  },

  '/api/cluster': async (shards, caller, input) =>
    mergeClusterViews(await gather(shards, '/api/cluster', caller, input)),

  '/api/groups': async (shards, caller, { count = PAGE_ITEMS, queues, by }) =>
    mergeRankings(await gather(serving(shards), '/api/groups', caller, { count, queues, by }), count, by),

  '/api/mailboxes': async (shards, caller, { count = PAGE_ITEMS }) =>
    mergeMailboxLists(await gather(serving(shards), '/api/mailboxes', caller, { count }), count),

  /** Asks for the full lists: a queue's total also needs the shards on which the queue is not among the worst. */
  '/api/prefixes': async (shards, caller, { count = PAGE_ITEMS }) =>
    mergePrefixLists(await gather(serving(shards), '/api/prefixes', caller, { count: PREFIXES_MAX }), count),

  '/api/prefix': async (shards, caller, input) =>
    mergePrefixDetails(await gather(serving(shards), '/api/prefix', caller, input)),

  '/api/sizes': async (shards, caller, input) => mergeSizes(await gather(serving(shards), '/api/sizes', caller, input)),

  '/api/streams'(shards, caller, input) {
    // An exact match comes first.
    const first = ownerOf(serving(shards), input.search ?? '')
    return pageOf([first, ...serving(shards).filter(shard => shard !== first)], '/api/streams', caller, input)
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
  return ownerOf(shards, (input as { stream: Name }).stream).call(route, call, input as never)
}

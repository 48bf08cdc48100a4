// Typed calls of the XPREFIX commands. In a cluster any primary changes the definitions of all, but counts only its own
// streams, so figures are summed here.

import { GROUP_OPTIONS, policyArguments, STREAM_OPTIONS } from '../../base/policy-options.js'
import type { FieldValue, GroupOptions, StreamOptions } from '../../base/policy-options.js'
import { Connection } from '../client/connection.js'
import type { Argument } from '../client/connection.js'
import type { RedisClient } from '../client/redis-client.js'
import { pairsOf } from '../client/replies.js'
import { maySelect, selectionArguments } from './letters.js'
import type { PrefixRedriveOptions } from './letters.js'
import { inCamelCase, statusOf } from './policies.js'
import type { GroupPolicy, StreamPolicy } from './policies.js'
import { findPrimaries, refuseClusterNode } from './primaries.js'
import { reviewOptions } from './unknown-options.js'

export interface PrefixListing {
  prefix: string
  groups: string[]
}

interface Adoption {
  streams: number
  /** 1 while streams that are older than the definition are still being found. */
  adopting: 0 | 1
}

export interface PrefixStatus extends StreamOptions, Adoption {
  groups: string[]
}

export interface PrefixGroupStatus extends GroupOptions, Adoption {
  readyStreams: number
  /** For a backoff, a rate or a pause. */
  waitingStreams: number
  /** `lag` and `pending` together. */
  backlog: number
  lag: number
  pending: number
  /** The longest that a ready stream has waited for a reader. */
  oldestReadyMs: number | null
}

const SUMMED = ['streams', 'readyStreams', 'waitingStreams', 'backlog', 'lag', 'pending']
const HIGHEST = ['adopting', 'oldestReadyMs']
const UNDEFINED = /^(NOGROUP |ERR no such prefix)/

/** Defaults for all streams under the prefix. Options that are left out stay as they are; `null` clears one. */
export async function setPrefixPolicy(
  redis: RedisClient,
  prefix: string,
  policy: Partial<StreamPolicy>,
): Promise<void> {
  await change(redis, 'XPREFIXSET', prefix, policyArguments(STREAM_OPTIONS, policy))
}

/** Gives all present and future streams under the prefix this group, or changes its options. */
export async function setPrefixGroup(
  redis: RedisClient,
  prefix: string,
  group: string,
  policy: Partial<GroupPolicy> = {},
): Promise<void> {
  const { deadLetter } = policy
  const { keyPrefix } = Connection.borrow(redis)
  const prefixed = typeof deadLetter === 'string' ? { ...policy, deadLetter: keyPrefix + deadLetter } : policy
  await change(redis, 'XPREFIXSET', prefix, ['GROUP', group, ...policyArguments(GROUP_OPTIONS, prefixed)])
}

/** Deletes the definition of one group, or all of the prefix's. False if there was none. */
export async function deletePrefix(redis: RedisClient, prefix: string, group?: string): Promise<boolean> {
  return (await change(redis, 'XPREFIXDEL', prefix, group === undefined ? [] : ['GROUP', group])) === 1
}

/** Null if the prefix is not defined. */
export async function getPrefixPolicy(redis: RedisClient, prefix: string): Promise<PrefixStatus | null> {
  const replies = await askPrimaries(Connection.borrow(redis), prefix)
  return total(replies.map(reply => statusOf<StreamOptions, PrefixStatus>(reply, STREAM_OPTIONS)))
}

/** Null if the group is not defined. */
export async function getPrefixGroup(
  redis: RedisClient,
  prefix: string,
  group: string,
): Promise<PrefixGroupStatus | null> {
  const connection = Connection.borrow(redis)
  const { keyPrefix } = connection
  const replies = await askPrimaries(connection, prefix, 'GROUP', group)
  const status = total(replies.map(reply => statusOf<GroupOptions, PrefixGroupStatus>(reply, GROUP_OPTIONS)))
  if (status?.deadLetter?.startsWith(keyPrefix)) status.deadLetter = status.deadLetter.slice(keyPrefix.length)
  return status
}

/** Those under the client's `keyPrefix`, in order. */
export async function listPrefixes(redis: RedisClient): Promise<PrefixListing[]> {
  const connection = Connection.borrow(redis)
  const { keyPrefix } = connection
  return (await connection.text<FieldValue[][]>('XPREFIXLIST'))
    .map(fields => inCamelCase<PrefixListing>(pairsOf(fields) as [string, FieldValue][]))
    .filter(({ prefix }) => prefix.startsWith(keyPrefix))
    .map(listing => ({ ...listing, prefix: listing.prefix.slice(keyPrefix.length) }))
}

/**
 * Returns dead letters to the streams under the prefix, on every shard, and resolves with their number. One call may
 * leave some, so repeat it until that is 0.
 */
export async function redrivePrefix(
  redis: RedisClient,
  prefix: string,
  group: string,
  options: PrefixRedriveOptions = {},
): Promise<number> {
  reviewOptions('redrivePrefix', options, ['count', 'ids', 'tenant'], maySelect)
  const { count } = options
  const selection = selectionArguments(options)
  if (selection === undefined) return 0
  const connection = Connection.borrow(redis)
  let moved = 0
  for (const node of await primariesOf(connection)) {
    const limit = count === undefined ? [] : ['COUNT', count - moved]
    moved += await node.text<number>('XREDRIVEPREFIX', connection.keyPrefix + prefix, group, limit, selection)
    if (moved === count) break
  }
  return moved
}

async function primariesOf(connection: Connection): Promise<Connection[]> {
  if (connection.isCluster)
    return Array.from((await findPrimaries(connection)).values(), node => Connection.borrow(node))
  await refuseClusterNode(connection)
  return [connection]
}

/** The prefix is routed as a key would be, which finds a primary. */
function change(redis: RedisClient, name: Uppercase<string>, prefix: string, args: Argument[]): Promise<unknown> {
  return Connection.borrow(redis).textWithKey(name, prefix, args)
}

/** The XPREFIXGET replies of the primaries that have the definition. */
async function askPrimaries(connection: Connection, prefix: string, ...args: string[]): Promise<string[][]> {
  const nodes = await primariesOf(connection)
  const ask = (node: Connection): Promise<string[][]> =>
    node.text<string[]>('XPREFIXGET', connection.keyPrefix + prefix, args).then(
      reply => [reply],
      (error: Error) => (UNDEFINED.test(error.message) ? [] : Promise.reject(error)),
    )
  return (await Promise.all(nodes.map(ask))).flat()
}

function total<Status extends object>(ofShards: readonly Status[]): Status | null {
  if (ofShards.length === 0) return null
  const figures = [...SUMMED, ...HIGHEST].flatMap(name => {
    const values = ofShards.map(status => status[name as keyof Status]).filter(value => typeof value === 'number')
    if (values.length === 0) return []
    return [[name, SUMMED.includes(name) ? values.reduce((sum, value) => sum + value, 0) : Math.max(...values)]]
  })
  return { ...ofShards[0], ...Object.fromEntries(figures) }
}

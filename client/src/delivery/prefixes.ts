// Typed calls of the XPREFIX commands. In a cluster any primary changes the definitions of all, but counts only its own
// streams, so figures are summed here.

import type { Duration } from 'millrace-shared/durations'
import { policyArguments, PREFIX_OPTIONS } from 'millrace-shared/policy-options'
import type { FieldValue, GroupOptions, PrefixOptions } from 'millrace-shared/policy-options'
import { checkArity, checkDefined, checkNames, checkStrings } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { pairsOf } from '../common/replies.js'
import { lacksDefinition } from './error-kinds.js'
import { selectionArguments } from './letters.js'
import type { PrefixRedriveOptions } from './letters.js'
import { groupArguments, groupStatusOf, inCamelCase, sendPolicy, statusOf } from './policies.js'
import type { GroupPolicy } from './policies.js'
import { primariesOf } from './primaries.js'

/** `null` means not set. */
export interface PrefixPolicy extends PrefixOptions<Duration> {}

export interface PrefixGroupPolicy extends GroupPolicy {
  /** Where a new group starts in the streams that exist: after an entry ID, or with '$' at their end. */
  start: string
}

export interface PrefixListing {
  prefix: string
  groups: string[]
}

interface Adoption {
  streams: number
  /** 1 while streams that are older than the definition are still being found. */
  adopting: 0 | 1
}

export interface PrefixStatus extends PrefixOptions, Adoption {
  maxBytes: number | null
  maxTotalBytes: number | null
  /** What `maxTotalBytes` limits. Null without that limit. */
  totalBytes: number | null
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

const SUMMED = ['streams', 'totalBytes', 'readyStreams', 'waitingStreams', 'backlog', 'lag', 'pending']
const HIGHEST = ['adopting', 'oldestReadyMs']

/** Defaults for all streams under the prefix. Options that are left out stay as they are; `null` clears one. */
export async function setPrefixPolicy(
  redis: RedisClient,
  prefix: string,
  policy: Partial<PrefixPolicy>,
): Promise<void> {
  checkArity(arguments, 3)
  await sendPolicy(redis, 'XPREFIXSET', prefix, policyArguments<PrefixPolicy>(PREFIX_OPTIONS, policy))
}

/** Gives all present and future streams under the prefix this group, or changes its options. */
export async function setPrefixGroup(
  redis: RedisClient,
  prefix: string,
  group: string,
  policy: Partial<PrefixGroupPolicy> = {},
): Promise<void> {
  checkArity(arguments, 4)
  checkDefined(policy, ['start'])
  const { start, ...options } = policy
  if (start !== undefined) checkStrings({ start })
  const args = [...(start === undefined ? [] : ['START', start]), ...groupArguments(options, Connection.borrow(redis))]
  await sendPolicy(redis, 'XPREFIXSET', prefix, ['GROUP', group, ...args])
}

/** Has the group read on after the entry ID, or with '$' from the end, in every stream under the prefix. */
export async function movePrefixGroup(redis: RedisClient, prefix: string, group: string, id: string): Promise<void> {
  checkArity(arguments, 4)
  checkStrings({ prefix, group, id })
  await sendPolicy(redis, 'XPREFIXSETID', prefix, [group, id])
}

/**
 * Deletes the definition of one group, or all of the prefix's. False if there was none.
 * With `destroy`, every stream loses the group too, with its position and its pending entries.
 */
export async function deletePrefix(
  redis: RedisClient,
  prefix: string,
  group?: string,
  options: { destroy?: boolean } = {},
): Promise<boolean> {
  if (arguments.length > 2) checkStrings({ group })
  checkNames(options, ['destroy'])
  const args = group === undefined ? [] : ['GROUP', group, ...(options.destroy === true ? ['DESTROY'] : [])]
  return (await sendPolicy(redis, 'XPREFIXDEL', prefix, args)) === 1
}

/** Null if the prefix is not defined. */
export async function getPrefixPolicy(redis: RedisClient, prefix: string): Promise<PrefixStatus | null> {
  const replies = await askPrimaries(Connection.borrow(redis), prefix)
  return total(replies.map(reply => statusOf<PrefixOptions, PrefixStatus>(reply, PREFIX_OPTIONS)))
}

/** Null if the group is not defined. */
export async function getPrefixGroup(
  redis: RedisClient,
  prefix: string,
  group: string,
): Promise<PrefixGroupStatus | null> {
  const connection = Connection.borrow(redis)
  const replies = await askPrimaries(connection, prefix, 'GROUP', group)
  return total(replies.map(reply => groupStatusOf<PrefixGroupStatus>(connection, reply)))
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
  checkArity(arguments, 4)
  const selection = selectionArguments(options, ['count', 'ids', 'tenant'])
  const { count } = options
  if (selection === undefined) return 0
  const connection = Connection.borrow(redis)
  let moved = 0
  for (const node of await primariesOf(connection)) {
    const limit = count === undefined ? [] : ['COUNT', count - moved]
    const args = [connection.keyPrefix + prefix, group, limit, selection]
    moved += await node.atMostOnce(() => node.text<number>('XREDRIVEPREFIX', ...args))
    if (moved === count) break
  }
  return moved
}

/** The XPREFIXGET replies of the primaries that have the definition. */
async function askPrimaries(connection: Connection, prefix: string, ...args: string[]): Promise<string[][]> {
  const nodes = await primariesOf(connection)
  const ask = (node: Connection): Promise<string[][]> =>
    node.text<string[]>('XPREFIXGET', connection.keyPrefix + prefix, args).then(
      reply => [reply],
      (error: Error) => (lacksDefinition(error) ? [] : Promise.reject(error)),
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

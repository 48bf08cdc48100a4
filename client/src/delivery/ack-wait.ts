// Finds the ACKWAIT of a worker's group, when the worker starts and while it runs.

import { UsageError } from 'millrace-shared/usage-error'
import { GROUP_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupOptions } from 'millrace-shared/policy-options'
import type { Connection } from '../common/connection.js'
import { objectOf } from '../common/replies.js'
import { requireMillrace } from '../common/server-check.js'
import { doubledMs, pause, waitAtMost } from '../common/waiting.js'
import { isPassing, lacksDefinition } from './error-kinds.js'
import { statusOf } from './policies.js'
import { primariesOf } from './primaries.js'
import { RenewedConnection, WAIT_MAX_MS } from './renewed-connection.js'
import type { SourceOptions } from './worker-options.js'

const RETRY_FIRST_MS = 50
const RETRY_MAX_MS = 1000

/** As findAckWait, on a connection of its own. Retries for up to `timeoutMs` while the server is unavailable. */
export async function awaitAckWait(source: SourceOptions, timeoutMs = 0): Promise<number> {
  const patience = timeoutMs === 0 ? () => WAIT_MAX_MS : undefined
  const connection = new RenewedConnection(source.redis, patience, 0, { key: source.key })
  const ended = new AbortController()
  let failure = new Error(`the server did not answer within ${timeoutMs} ms`)
  const keepTrying = async (): Promise<number> => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await connection.request(current => findAckWait(current, source))
      } catch (error) {
        if (timeoutMs === 0 || ended.signal.aborted || !isPassing(error as Error)) throw error
        failure = error as Error
      }
      await pause(doubledMs(attempt, RETRY_FIRST_MS, RETRY_MAX_MS), ended.signal)
    }
  }
  try {
    const found = keepTrying()
    if (timeoutMs > 0 && !(await waitAtMost(found, timeoutMs))) throw failure
    return await found
  } finally {
    ended.abort()
    connection.close()
  }
}

/** @throws UsageError if the server is not one that a worker runs on, or the group has no ACKWAIT */
export async function findAckWait(connection: Connection, { key, prefix, group }: SourceOptions): Promise<number> {
  const ackWaitMs = await (key === undefined ? ofPrefix(connection, prefix, group) : ofKey(connection, key, group))
  if (ackWaitMs !== null) return ackWaitMs
  throw new UsageError(`the group '${group}' needs ackWaitMs, or the entries of a worker that dies would never return`)
}

async function ofKey(connection: Connection, key: string, group: string): Promise<number | null> {
  await requireMillrace(connection, key, 'Worker')
  return ackWaitIn(await connection.textWithKey<string[]>('XCFGGET', key, 'GROUP', group))
}

/** All primaries have the definitions, so the first answer counts, and a shard that is down does not matter. */
async function ofPrefix(connection: Connection, prefix: string, group: string): Promise<number | null> {
  const nodes = await primariesOf(connection)
  try {
    return await Promise.any(nodes.map(node => ofPrefixAt(node, connection.keyPrefix + prefix, group)))
  } catch (error) {
    const errors = (error as AggregateError).errors as Error[]
    if (!errors.some(lacksDefinition)) throw errors.find(one => !isPassing(one)) ?? errors[0] ?? error
    throw new UsageError(`the prefix '${prefix}' has no group '${group}'; see setPrefixGroup`)
  }
}

/** The prefix's own ACKWAIT, or else the ACKWAIT of the longest enclosing prefix that sets one. */
async function ofPrefixAt(node: Connection, prefix: string, group: string): Promise<number | null> {
  const ask = async (name: string): Promise<number | null> =>
    ackWaitIn(await node.text<string[]>('XPREFIXGET', name, 'GROUP', group))
  await requireMillrace(node, prefix, 'Worker')
  const own = await ask(prefix)
  if (own !== null) return own
  const all = await node.text<unknown[][]>('XPREFIXLIST')
  for (const fields of all.reverse()) {
    const outer = objectOf<{ prefix: string; groups: string[] }>(fields)
    if (outer.prefix === prefix || !prefix.startsWith(outer.prefix) || !outer.groups.includes(group)) continue
    const inherited = await ask(outer.prefix)
    if (inherited !== null) return inherited
  }
  return null
}

function ackWaitIn(reply: readonly string[]): number | null {
  return statusOf<GroupOptions, GroupOptions>(reply, GROUP_OPTIONS).ackWaitMs
}

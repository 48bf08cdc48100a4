// Finds out what server a client is connected to. It asks INFO, which the ready check of ioredis needs as well, so it
// takes no further ACL right.

import { Command } from 'ioredis'
import type { Cluster } from 'ioredis'
import { UsageError } from 'millrace-shared/usage-error'
import type { Connection } from './connection.js'
import { withRemedy } from './denials.js'

/** `redis` stands for Redis, Valkey, and any other server that is not Millrace. */
export type ServerKind = 'millrace' | 'redis'

const OLDEST_VERSION = '1.5.0'

/** The API level of each client's server: 0 for Millrace 1.5.0, and undefined for any server that is not Millrace. */
const levels = new WeakMap<object, Promise<number | undefined>>()

/**
 * Asks once for each client. A failure is not remembered, so the next call asks again. The request waits and fails as
 * any other would. In a cluster it goes to the primary of `key`, so a shard that is down delays only its own users.
 * @throws UsageError when the server is a Millrace that is too old
 */
export async function checkServer(connection: Connection, key: string): Promise<ServerKind> {
  return (await apiLevel(connection, key)) === undefined ? 'redis' : 'millrace'
}

/**
 * As `checkServer`, for a `library` that runs only on Millrace.
 * @param levelMin the `millrace_api_level` that it needs
 * @throws UsageError on any other server too
 */
export async function requireMillrace(
  connection: Connection,
  key: string,
  library: string,
  levelMin = 0,
): Promise<void> {
  const level = await apiLevel(connection, key)
  if (level !== undefined && level >= levelMin) return
  levels.delete(connection.client)
  throw new UsageError(
    level === undefined
      ? `${library} does not run on Redis or Valkey; connect to a Millrace server`
      : `this Millrace server is too old for ${library}; upgrade the servers first`,
  )
}

function apiLevel(connection: Connection, key: string): Promise<number | undefined> {
  return levels.getOrInsertComputed(connection.client, client => {
    const level = askInfo(connection, key).then(info => levelIn(String(info)))
    level.catch(() => levels.delete(client))
    return level
  })
}

function askInfo(connection: Connection, key: string): Promise<unknown> {
  if (!connection.isCluster) return connection.send('INFO', 'server')
  // INFO is never redirected, so `Connection` must not take the node that answers for the owner of the slot.
  const command = new Command('INFO', ['server'])
  command.getSlot = () => new Command('EXISTS', [connection.keyPrefix + key]).getSlot()
  const reply = (connection.client as Cluster).sendCommand(command) as Promise<unknown>
  return reply.catch((error: Error) => Promise.reject(withRemedy(error)))
}

function levelIn(info: string): number | undefined {
  const version = /^millrace_version:(\S+)/m.exec(info)?.[1]
  if (version === undefined) return undefined
  if (version.localeCompare(OLDEST_VERSION, 'en', { numeric: true }) >= 0)
    return Number(/^millrace_api_level:(\d+)/m.exec(info)?.[1] ?? 0)
  throw new UsageError(
    `the server is Millrace ${version}, but this library needs ${OLDEST_VERSION} or later; upgrade the servers first`,
  )
}

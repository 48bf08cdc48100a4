// Finds the primaries of a deployment.

import type { Cluster, Redis } from 'ioredis'
import { UsageError } from 'millrace-shared/usage-error'
import { Connection } from '../common/connection.js'
import { addressOf } from '../common/redis-client.js'
import type { RedisClient } from '../common/redis-client.js'
import { objectOf } from '../common/replies.js'

/**
 * Waits until a cluster client is ready, or fails as a request would. HELLO goes to a random node, so its reply is not
 * awaited once the client is ready.
 */
function connected(connection: Connection): Promise<void> {
  const cluster = connection.client as Cluster
  return new Promise((resolve, reject) => {
    cluster.once('ready', resolve)
    void connection
      .send('HELLO')
      .then(() => resolve(), reject)
      .finally(() => cluster.off('ready', resolve))
  })
}

/** The client of the primary that has `key`, or else of the primary at `address`. Undefined if a cluster lacks it. */
export function clientOfPrimary(
  connection: Connection,
  key: string | undefined,
  address: string,
): RedisClient | undefined {
  if (!connection.isCluster) return connection.client
  if (key !== undefined) return connection.primaryOf(key)?.client
  return (connection.client as Cluster).nodes('master').find(node => addressOf(node) === address)
}

/** Waits until that client is connected, or fails as a request would. */
export async function reachPrimary(connection: Connection, key: string | undefined, address: string): Promise<void> {
  if (clientOfPrimary(connection, key, address) === undefined) await findPrimaries(connection)
  const client = clientOfPrimary(connection, key, address)
  if (client !== undefined) await Connection.borrow(client).send('HELLO')
}

/** Asks a node for the slot map. The result has the primaries that own slots, by address. */
export async function findPrimaries(connection: Connection): Promise<Map<string, Redis>> {
  const cluster = connection.client as Cluster
  if (cluster.status !== 'ready') await connected(connection)
  await new Promise<void>((resolve, reject) => cluster.refreshSlotsCache(error => (error ? reject(error) : resolve())))
  return new Map(cluster.nodes('master').map(node => [addressOf(node), node]))
}

/** One connection for each primary that owns slots, or else for the only server. @throws UsageError */
export async function primariesOf(connection: Connection): Promise<Connection[]> {
  if (connection.isCluster)
    return Array.from((await findPrimaries(connection)).values(), node => Connection.borrow(node))
  // A cluster node knows only its own streams. HELLO needs no permission.
  if (objectOf(await connection.text<unknown[]>('HELLO')).mode !== 'cluster') return [connection]
  throw new UsageError('the server is a node of a cluster; pass an ioredis Cluster, which reaches all shards')
}

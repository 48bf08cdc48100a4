// Finds the primaries of a deployment.

import type { Cluster, Redis } from 'ioredis'
import { UsageError } from '../../base/errors.js'
import type { Connection } from '../client/connection.js'
import { pairsOf } from '../client/replies.js'

/** A cluster node knows only its own streams. HELLO needs no permission. @throws UsageError */
export async function refuseClusterNode(connection: Connection): Promise<void> {
  if (new Map(pairsOf(await connection.text<unknown[]>('HELLO'))).get('mode') !== 'cluster') return
  throw new UsageError('the server is a node of a cluster; pass an ioredis Cluster, which reaches all shards')
}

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

/** Asks a node for the slot map. The result has the primaries that own slots, by address. */
export async function findPrimaries(connection: Connection): Promise<Map<string, Redis>> {
  const cluster = connection.client as Cluster
  if (cluster.status !== 'ready') await connected(connection)
  await new Promise<void>((resolve, reject) => cluster.refreshSlotsCache(error => (error ? reject(error) : resolve())))
  return new Map(cluster.nodes('master').map(node => [`${node.options.host}:${node.options.port}`, node]))
}

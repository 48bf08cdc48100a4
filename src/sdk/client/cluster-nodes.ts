// Keeps requests in order on a Cluster without an offline queue. Such a client connects to a node at its first request
// and retries the requests made meanwhile on random nodes, where they overtake each other.

import type { Cluster, Redis } from 'ioredis'

const connecting = new WeakMap<Redis, Promise<void>>()

/** Resolves when the primary of `slot` has connected or failed to; undefined when there is nothing to wait for. */
export function nodeConnecting(cluster: Cluster, slot: number | null | undefined): Promise<void> | undefined {
  const address = cluster.slots[slot ?? -1]?.[0]
  const node = cluster.nodes('master').find(({ options }) => `${options.host}:${options.port}` === address)
  if (node === undefined) return undefined
  if (!connecting.has(node) && (node.status === 'connecting' || node.status === 'connect')) {
    const attempt = new Promise<void>(resolve => {
      const done = (): void => {
        node.off('ready', done).off('close', done).off('end', done)
        connecting.delete(node)
        resolve()
      }
      node.on('ready', done).on('close', done).on('end', done)
    })
    connecting.set(node, attempt)
  }
  return connecting.get(node)
}

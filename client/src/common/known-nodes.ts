// The nodes at which a duplicate of a Cluster can start. ioredis gives a duplicate only the application's seeds, which
// may all be down although the cluster works.

import { isIP } from 'node:net'
import type { Cluster, ClusterNode, ClusterOptions } from 'ioredis'
import { addressOf } from './redis-client.js'

const known = new WeakMap<Cluster, KnownNodes>()

export class KnownNodes {
  /** A Cluster keeps this array, and reads it again whenever it has lost all its nodes. */
  readonly startupNodes: ClusterNode[]
  readonly #seeds: readonly ClusterNode[]
  readonly #options: ClusterOptions

  private constructor(source: Cluster) {
    this.#seeds = [...(source as unknown as { startupNodes: ClusterNode[] }).startupNodes]
    this.#options = source.options
    this.startupNodes = [...this.#seeds]
  }

  /** All duplicates of one client share what they learn. */
  static of(source: Cluster): KnownNodes {
    const nodes = known.getOrInsertComputed(source, () => new KnownNodes(source))
    if (source.status === 'ready') nodes.#learn(source, nodes.#learnt)
    return nodes
  }

  follow(duplicate: Cluster): void {
    known.set(duplicate, this)
    duplicate.on('refresh', () => this.#learn(duplicate, []))
  }

  /** ioredis gives up on all nodes if one name does not resolve, as the name of a stopped container may not. */
  readonly dnsLookup: NonNullable<ClusterOptions['dnsLookup']> = (host, done) =>
    this.#options.dnsLookup!(host, (error, address) => {
      if (error && this.#learnt.length > 0) done(null, host)
      else done(error, address)
    })

  get #learnt(): ClusterNode[] {
    return this.startupNodes.slice(0, -this.#seeds.length)
  }

  #learn(cluster: Cluster, kept: readonly ClusterNode[]): void {
    const present = cluster.nodes('all').map(({ options: { host = '', port } }) => ({ host, port }))
    const usable = present.filter(({ host }) => !this.#options.useSRVRecords || isIP(host) !== 0)
    const distinct = new Map([...kept, ...usable].map(node => [JSON.stringify(node), node]))
    this.startupNodes.length = 0
    // A seed may have options of its own, and ioredis takes the last mention of an address.
    for (const node of [...distinct.values(), ...this.#seeds]) this.startupNodes.push(node)
  }
}

/**
 * ioredis returns to its startup nodes only when it has lost all others, and it never loses a node that it has not
 * connected to. If only such a node remained and stayed down, ioredis would ask no other node for the slot map.
 */
export function dropFailingNodes(cluster: Cluster): void {
  cluster.on('node error', (_error: Error, address: string) => {
    const node = cluster.nodes('all').find(one => addressOf(one) === address)
    if (cluster.status === 'ready' && node?.status === 'wait') node.disconnect()
  })
}

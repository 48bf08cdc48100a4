// Finds out whether a certificate keeps a Cluster from a slot's primary. ioredis fails the requests without the cause,
// and asks for the slot map over a duplicate of a node's client, whose errors it discards.

import { errorMonitor } from 'node:events'
import type { Cluster, Redis } from 'ioredis'
import type { Mutable } from 'millrace-shared/mutable'
import { isCertificateError } from './error-kinds.js'
import { addressOf } from '../common/redis-client.js'

interface Refusal {
  readonly error: Error
  readonly number: number
}

const watched = new WeakMap<Cluster, ClusterCertificates>()

export class ClusterCertificates {
  /** The number of refusals so far. They say nothing about a later request, since a certificate can be replaced. */
  readonly count: number = 0
  /** The latest refusal at each address. */
  readonly #ofNodes = new Map<string, Refusal>()
  /** Of the latest attempt to connect in which every seed was refused. */
  #ofSeeds: Refusal | undefined
  /** A Cluster makes new clients for each attempt to connect. */
  readonly #refused = new WeakSet<Redis>()

  private constructor(private readonly cluster: Cluster) {
    for (const node of cluster.nodes('all')) this.#watch(node)
    cluster.on('+node', (node: Redis) => this.#watch(node))
  }

  static of(cluster: Cluster): ClusterCertificates {
    return watched.getOrInsertComputed(cluster, () => new ClusterCertificates(cluster))
  }

  /**
   * Undefined if no refusal after the first `count` stands in a request's way. Otherwise resolves with the error,
   * unless a new slot map shows that the slot has moved to another node.
   */
  errorSince(count: number, slot: number | undefined): Promise<Error | undefined> | undefined {
    if (this.#blocking(count, slot) === undefined) return undefined
    return new Promise(resolve => this.cluster.refreshSlotsCache(() => resolve(this.#blocking(count, slot))))
  }

  #blocking(count: number, slot: number | undefined): Error | undefined {
    const { cluster } = this
    const primary = slot === undefined ? undefined : cluster.slots[slot]?.[0]
    // An open connection outlasts its certificate.
    const isOpen = cluster.nodes('all').some(node => node.status === 'ready' && addressOf(node) === primary)
    const refusals = [
      primary === undefined || isOpen ? undefined : this.#ofNodes.get(primary),
      cluster.status === 'ready' ? undefined : this.#ofSeeds,
    ]
    return refusals.find(refusal => refusal !== undefined && refusal.number > count)?.error
  }

  #watch(node: Redis): void {
    if (!node.options.tls) return
    const note = (error: Error): void => this.#note(node, error)
    const duplicate = node.duplicate.bind(node) as (...args: unknown[]) => Redis
    node.on(errorMonitor, note)
    node.duplicate = ((...args: unknown[]) => duplicate(...args).on(errorMonitor, note)) as Redis['duplicate']
  }

  #note(this: Mutable<ClusterCertificates>, node: Redis, error: Error): void {
    if (!isCertificateError(error)) return
    const { cluster } = this
    const refusal = { error, number: ++this.count }
    this.#ofNodes.set(addressOf(node), refusal)
    this.#refused.add(node)
    // A seed that is merely down may yet lead to a healthy primary.
    const seeds = cluster.status === 'connecting' ? cluster.nodes('all') : []
    if (seeds.includes(node) && seeds.every(seed => this.#refused.has(seed))) this.#ofSeeds = refusal
  }
}

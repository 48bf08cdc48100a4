// Connections to one server, or to all primaries of a cluster. It follows no redirections.

import type { Redis } from 'ioredis'
import { hashSlot, SLOT_COUNT } from 'millrace-shared/hash-slot'
import { UsageError } from '../../base/errors.js'
import { connectTool } from './tool-connection.js'
import type { ServerTarget } from './tool-connection.js'

type SlotRange = [from: number, to: number, primary: [host: string | null, port: number]]

export class Endpoint {
  readonly nodes: Redis[] = []
  /** By hash slot; empty for a single server. */
  readonly #owners: Redis[] = []

  private constructor(readonly label: string) {}

  /** @param wholeCluster if the server is a node of one @throws UsageError */
  static async connect(target: ServerTarget, wholeCluster: boolean): Promise<Endpoint> {
    const endpoint = new Endpoint(target.label)
    const first = await connectTool(target)
    try {
      if (wholeCluster && (await first.info('cluster')).includes('cluster_enabled:1')) {
        await endpoint.#connectPrimaries(target, (await first.call('CLUSTER', 'SLOTS')) as SlotRange[])
        first.disconnect()
      } else endpoint.nodes.push(first)
      return endpoint
    } catch (error) {
      first.disconnect()
      endpoint[Symbol.dispose]()
      throw error instanceof UsageError ? error : new UsageError(`${target.label}: ${(error as Error).message}`)
    }
  }

  /** @param key latin1 */
  nodeOf(key: string): Redis {
    return this.#owners.length === 0 ? this.nodes[0] : this.#owners[hashSlot(key)]
  }

  [Symbol.dispose](): void {
    for (const node of this.nodes) node.disconnect()
  }

  async #connectPrimaries(target: ServerTarget, ranges: readonly SlotRange[]): Promise<void> {
    const served = ranges.reduce((sum, [from, to]) => sum + to - from + 1, 0)
    if (served !== SLOT_COUNT) throw new UsageError(`the cluster at ${this.label} serves only ${served} slots`)
    const byAddress = new Map<string, Redis>()
    this.#owners.length = SLOT_COUNT
    for (const [from, to, [announced, port]] of ranges) {
      const host = announced || target.host
      const label = `${host}:${port}`
      if (!byAddress.has(label)) {
        const node = await connectTool({ ...target, label, host, port, path: undefined })
        this.nodes.push(node)
        byAddress.set(label, node)
      }
      this.#owners.fill(byAddress.get(label)!, from, to + 1)
    }
  }
}

// Changes the record of the node's shard: commits what its role proposes, and takes part in elections.

import type { ConfigValues } from '../../config/config.js'
import type { LocalNode } from '../local-node.js'
import { shardKey } from '../records.js'
import type { ElectionReport, ShardRecord } from '../records.js'
import { minInSync, nodeTimeoutMs } from '../settings.js'
import { elect, patience, reportsOf } from './election.js'
import type { Role } from './role.js'

export interface ProposerHost {
  readonly values: ConfigValues
  readonly node: Pick<LocalNode, 'id' | 'store' | 'topology' | 'shard' | 'role'>
  role(): Role
  /** What the node's data is worth in an election. */
  standing(): Omit<ElectionReport, 'epoch' | 'suspects'>
}

export class Proposer {
  /** Why the last commit failed. */
  failure: string | undefined
  readonly #host: ProposerHost
  #isCommitting = false

  constructor(host: ProposerHost) {
    this.#host = host
  }

  /** What the node should publish: nothing unless it, or another member, calls for an election. */
  get report(): ElectionReport | undefined {
    const { id, shard, topology, role } = this.#host.node
    if (shard?.inSync[id] === undefined) return undefined
    const suspects = this.#host.role().suspectedMs >= 0 || this.#seesCrash(shard)
    const isAsked = role === 'replica' && reportsOf(topology, shard).some(report => report.suspects)
    return suspects || isAsked ? { ...this.#host.standing(), epoch: shard.epoch, suspects } : undefined
  }

  propose(): void {
    const { shard } = this.#host.node
    if (this.#isCommitting || shard === undefined) return
    const record = this.#host.role().propose?.() ?? this.#election(shard)
    if (record === undefined) this.failure = undefined
    else void this.commit(record)
  }

  /** The outcome takes effect only through the view, so an unknown outcome needs no handling. */
  async commit(record: ShardRecord): Promise<void> {
    const { store, topology } = this.#host.node
    this.#isCommitting = true
    this.failure = await store.commit(topology, { write: { [shardKey(record.id)]: record } }).then(
      () => undefined,
      (error: Error) => error.message,
    )
    this.#isCommitting = false
  }

  /**
   * A crash leaves the primary's presence behind until its lease expires. A primary that shuts down in order hands over
   * if it can, and deletes its presence, before it closes its links.
   */
  #seesCrash(shard: ShardRecord): boolean {
    return this.#host.role().isRefused === true && this.#host.node.topology.isOnline(shard.primary)
  }

  #election(shard: ShardRecord): ShardRecord | undefined {
    const { values, node } = this.#host
    const { suspectedMs } = this.#host.role()
    if (suspectedMs < 0 && !this.#seesCrash(shard)) return undefined
    // A view that includes this node's report was read after the suspicion arose.
    const reports = reportsOf(node.topology, shard)
    if (!reports.some(({ id, suspects }) => id === node.id && suspects)) return undefined
    const waitMs = nodeTimeoutMs(values) * patience(shard, reports)
    // A refusal that the other members do not share may come from a firewall, so it counts only as silence.
    if (waitMs > 0 && suspectedMs < waitMs) return undefined
    return elect(shard, reports, minInSync(values, shard))
  }
}

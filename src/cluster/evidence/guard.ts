// Keeps a node's own evidence, and checks etcd and the node's replicas against it, so that no history that may have
// been acknowledged is discarded or hidden. See docs/internals/cluster.md.

import { ReplyError } from '../../base/errors.js'
import type { ConfigValues } from '../../config/config.js'
import type { Identity } from '../failover/identity.js'
import { shardKey, SLOTS_KEY } from '../records.js'
import type { ConflictNotice, ShardRecord } from '../records.js'
import type { Topology } from '../topology.js'
import { covers, isWaived } from './claim.js'
import type { Claim } from './claim.js'
import { JournalGuard } from './journal-guard.js'
import type { GuardedData } from './journal-guard.js'
import { contradiction, evidenceFrom, writeEvidence } from './shard-evidence.js'
import type { Contradiction, ShardEvidence } from './shard-evidence.js'

export const RECOVER_ADVICE = "run 'millrace cluster recover'"

/** What nodes hold against the records of this shard, or of any shard. */
export function objectionsIn(topology: Topology, shardId?: string): (ConflictNotice & { readonly node: string })[] {
  return [...topology.presence.values()].flatMap(({ id, conflict }) => {
    if (conflict?.generation !== topology.generation) return []
    const shard = topology.shards.get(conflict.shard)
    const isOfShard = shard !== undefined && shard.id === (shardId ?? shard.id) && !isWaived(conflict, shard)
    return conflict.ofSlots || isOfShard ? { ...conflict, node: id } : []
  })
}

export class EvidenceGuard {
  readonly journal: JournalGuard
  evidence: ShardEvidence | undefined
  /** Set while etcd contradicts the evidence. The node must not act on its records. */
  etcdConflict: ConflictNotice | undefined
  readonly #values: ConfigValues
  readonly #identity: Identity
  readonly #data: GuardedData
  /** A replica has shown this primary a confirmed record that it lacks. */
  #lack: Omit<ConflictNotice, 'generation'> | undefined
  #reviewed: Topology | undefined
  #saved: string | undefined
  #saveFailure: string | undefined

  constructor(values: ConfigValues, identity: Identity, saved: ShardEvidence | undefined, data: GuardedData) {
    this.#values = values
    this.#identity = identity
    this.#data = data
    this.evidence = saved
    this.#saved = JSON.stringify(saved)
    this.journal = new JournalGuard(values, data)
  }

  /** With what to run. */
  get etcdProblem(): string | undefined {
    return this.etcdConflict && `${this.etcdConflict.reason}; ${RECOVER_ADVICE}`
  }

  /** Why the evidence on disk is out of date. */
  get failure(): string | undefined {
    const cause = this.#saveFailure ?? this.journal.failure
    return cause && `cannot save this node's evidence: ${cause}`
  }

  /** About once a second. */
  sync(): void {
    this.journal.mark.sync()
    if (this.#saveFailure !== undefined) this.#save()
  }

  /** Sets `etcdConflict`, or else records the view. Call before acting on it. */
  review(topology: Topology): void {
    if (topology === this.#reviewed) return
    this.#reviewed = topology
    const before = this.evidence
    const found = this.#values.clusterTestEvidence ? this.#contradiction(topology) : undefined
    const { id = '', epoch = 0 } = before?.shard ?? topology.shardOfNode(this.#identity.id) ?? {}
    this.etcdConflict = undefined
    if (found !== undefined) {
      const { reason, ofSlots, isMisplaced } = found
      this.etcdConflict = { shard: isMisplaced ? '' : id, epoch, generation: topology.generation, reason, ofSlots }
      return
    }
    const evidence = (this.evidence = evidenceFrom(topology, this.#identity, before))
    if (evidence?.shard.id !== this.#lack?.shard || evidence?.shard.epoch !== this.#lack?.epoch) this.#lack = undefined
    this.#save()
  }

  /** What the node publishes, so that others do not act on what it knows to be wrong. */
  notice(topology: Topology): ConflictNotice | undefined {
    return this.etcdConflict ?? (this.#lack && { ...this.#lack, generation: topology.generation })
  }

  /** Why the node's shard must not serve, although `topology` agrees with its own evidence. */
  haltReason(topology: Topology, shard: ShardRecord): string | undefined {
    if (this.#lack !== undefined) return `${this.#lack.reason}; ${RECOVER_ADVICE}`
    const objection = objectionsIn(topology, shard.id).find(({ node }) => node !== this.#identity.id)
    return objection && `node ${objection.node} says: ${objection.reason}; ${RECOVER_ADVICE}`
  }

  /** A repair begins another history, from part of a directory that the operator still has. */
  claim(shard: ShardRecord | undefined): Claim | undefined {
    return this.evidence?.copy === 'repair' ? undefined : this.journal.claim(shard)
  }

  /** On a primary: why the replica `id` must keep its data. A confirmed record that is missing halts the shard. */
  objection(id: string, claim: Claim, shard: ShardRecord): string | undefined {
    if (covers(this.#data.journal(), claim) || isWaived(claim, shard)) return undefined
    if (claim.sequence === 0) {
      return `This replica has keys of another data set; ${RECOVER_ADVICE} to use them, or empty its data directory`
    }
    const reason = `the primary lacks record ${claim.sequence}, which node ${id} has and a client may have seen`
    this.#lack = { shard: shard.id, epoch: shard.epoch, reason, ofSlots: false }
    return `${reason}; ${RECOVER_ADVICE}`
  }

  /** After a full sync. */
  dataReplaced(shard: ShardRecord | undefined): void {
    this.journal.restart(shard)
    this.evidence &&= { ...this.evidence, held: undefined, move: undefined, copy: undefined }
    this.#reviewed = undefined
    this.#save()
  }

  /** Gives up the evidence of a spare, or of an empty node that etcd contradicts. @throws ReplyError */
  forget(topology: Topology): void {
    const isSpare = topology.shardOfNode(this.#identity.id) === undefined
    if (!isSpare && this.etcdConflict === undefined) return
    if (!isSpare && this.#data.hasKeys()) {
      throw new ReplyError(`ERR This node has keys that its shard in etcd would replace; ${RECOVER_ADVICE}`)
    }
    this.evidence = this.etcdConflict = this.#reviewed = undefined
    this.journal.forget()
    this.#save()
  }

  #contradiction(topology: Topology): Contradiction | undefined {
    if (this.evidence !== undefined) return contradiction(this.evidence, topology, this.#identity.id)
    // A data directory of an earlier release has only this revision.
    const { id, revision } = this.#identity
    const shard = topology.shardOfNode(id)
    if (revision === 0 || topology.generation > 0 || (shard === undefined && topology.shards.size > 0)) return undefined
    if (shard && Math.max(topology.revisionOf(shardKey(shard.id)), topology.revisionOf(SLOTS_KEY)) >= revision) return
    return { reason: 'etcd has older records than this node has seen', ofSlots: false }
  }

  #save(): void {
    const { syncWatch } = this.#data
    const json = JSON.stringify(this.evidence)
    try {
      if (json !== this.#saved) {
        // This thread would hang in its own sync, and could not send the clients to another node.
        if (syncWatch.isStalled) throw new Error('the disk is stalled')
        syncWatch.blocking(() => writeEvidence(this.#values.dir, this.evidence))
      }
      this.#saved = json
      this.#identity.dropRevision()
      this.#saveFailure = undefined
    } catch (error) {
      this.#saveFailure = (error as Error).message
    }
  }
}

// The cluster's part in replication links: who may follow whom, and what a replica has vouched for.

import { ReplyError } from '../base/errors.js'
import type { JournalSender } from '../replication/journal-sender.js'
import type { Round, ShardHooks } from '../replication/shard-hooks.js'
import { formatClaim, parseClaim } from './evidence/claim.js'
import type { EvidenceGuard } from './evidence/guard.js'
import type { HeldReplies } from './failover/held-replies.js'
import type { Identity } from './failover/identity.js'
import { PrimaryRole } from './failover/primary-role.js'
import { ReplicaRole } from './failover/replica-role.js'
import type { LocalNode } from './local-node.js'

export interface ShardLinkParts {
  readonly node: LocalNode
  readonly identity: Identity
  readonly guard: EvidenceGuard
  readonly gate: HeldReplies
  /** Called when there may be a reason to halt the shard, or to call an election. */
  reassess(): void
  heardFromPrimary(): void
  filesReplaced(): void
}

export class ShardLinks implements ShardHooks {
  readonly #parts: ShardLinkParts

  constructor(parts: ShardLinkParts) {
    this.#parts = parts
  }

  get writable(): boolean {
    return this.#parts.node.writable
  }

  get writeRefusal(): string | undefined {
    return this.#parts.gate.role.writeRefusal
  }

  get membership(): string {
    const { node, identity, guard } = this.#parts
    const claim = guard.claim(node.shard)
    return [node.shard?.id, node.shard?.epoch, node.id, identity.incarnation, claim && formatClaim(claim)].join(':')
  }

  accept(membership: string, open: () => JournalSender): void {
    const { node, guard, gate } = this.#parts
    const { shard } = node
    const { role } = gate
    const [shardId, epoch, id, incarnation, claimed] = membership.split(':')
    if (!(role instanceof PrimaryRole) || shard?.id !== shardId || String(shard.epoch) !== epoch) {
      throw new ReplyError('TRYAGAIN This node is not the primary of that shard and epoch')
    }
    const isKnown = incarnation !== undefined && node.topology.nodes.get(id)?.incarnation === incarnation
    if (!isKnown || id === node.id || !shard.nodes.includes(id)) {
      throw new ReplyError('TRYAGAIN That node is not a replica of this shard')
    }
    const claim = parseClaim(claimed)
    const objection = claim && guard.objection(id, claim, shard)
    if (objection !== undefined) {
      this.#parts.reassess()
      throw new ReplyError(`CONFLICT ${objection}`)
    }
    role.set.connected(id, incarnation, open())
    role.heartbeat()
  }

  answering(sequence: number, { confirmedSequence }: Round): void {
    const { guard, node } = this.#parts
    guard.journal.vouch(sequence, confirmedSequence, node.shard!.epoch)
  }

  confirmedUpTo(sequence: number): void {
    const { gate } = this.#parts
    this.#parts.heardFromPrimary()
    if (gate.role instanceof ReplicaRole) gate.role.confirm(sequence)
    gate.afterCommit()
  }

  refused(): void {
    this.#parts.reassess()
  }

  dataReplaced(): void {
    const { guard, node } = this.#parts
    guard.dataReplaced(node.shard)
    this.#parts.filesReplaced()
  }
}

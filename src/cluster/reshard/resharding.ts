// A node's part in slot moves. It follows the plan in etcd and keeps no state of its own, so whichever node is a
// shard's primary carries on after a crash. See docs/internals/cluster.md#slot-moves.

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { hashSlot } from 'millrace-shared/hash-slot'
import { stopIfInvariantBroken } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import type { SlotMoves } from '../../commands/table/slot-moves.js'
import type { KeyScope } from '../../keyspace/key-scope.js'
import { stampIn } from '../prefixes/record.js'
import { shardKey } from '../records.js'
import { newProgress } from './parts.js'
import type { ReshardParts } from './parts.js'
import { PeerLink } from './peer-link.js'
import { actorOf, cancelled, formatSpans, NO_ROOM, PLAN_KEY, planOf, slotsIn, withoutFirstMove } from './plan.js'
import type { Plan } from './plan.js'
import { SlotSender } from './slot-sender.js'
import { SlotWriter } from './slot-writer.js'

const RETRY_MS_MIN = 100
const RETRY_MS_MAX = 5000

interface Import {
  readonly client: number
  /** Of the plan. */
  readonly revision: number
  readonly writer: SlotWriter
  readonly abort: AbortController
}

export class Resharding implements SlotMoves, KeyScope {
  acquiredAtMs = 0
  isResharding = false
  readonly #parts: ReshardParts
  readonly #closing = new AbortController()
  #task: { readonly name: string; readonly abort: AbortController } | undefined
  /** A task starts when the one before it has ended. */
  #tasks: Promise<void> = Promise.resolve()
  #import: Import | undefined
  #importedRevision = 0
  #progress = newProgress('idle')
  #error = ''
  /** The latest plan, if this node has cancelled it. */
  #stopped: { readonly id: string; readonly reason: string } | undefined

  constructor(parts: ReshardParts) {
    this.#parts = parts
    parts.executor.keyspace.scope = this
    parts.node.onChange(() => this.#follow())
  }

  /** Must precede closing the store. Slots whose owner is in doubt stay held. */
  stop(): void {
    this.#closing.abort()
    this.#follow()
  }

  /** A node outside any shard hides nothing, so that tools can tell whether it is empty. */
  ownsSlot(slot: number): boolean {
    return this.#parts.router.owns(slot) || this.#parts.node.shard === undefined
  }

  mayChange(key: string): boolean {
    const slot = hashSlot(key)
    return this.#parts.router.owns(slot) && !this.#parts.router.isHeld(slot)
  }

  status(): Record<string, string | number> {
    const { state, keys, copiedKeys, sentBytes, backlogBytes } = this.#progress
    return {
      state: this.#import === undefined ? state : 'importing',
      keys,
      'copied-keys': copiedKeys,
      'sent-bytes': sentBytes,
      'backlog-bytes': backlogBytes,
      'last-error': this.#error || (this.#stopped?.reason ?? ''),
    }
  }

  async refresh(): Promise<void> {
    await this.#parts.node.refresh()
    await this.#parts.prefixes.settled()
  }

  async begin(client: number, revision: number): Promise<void> {
    const { node } = this.#parts
    await this.refresh()
    const plan = this.#currentPlan()
    const isCurrent =
      node.topology === node.store.topology &&
      node.topology.revisionOf(PLAN_KEY) === revision &&
      revision !== this.#importedRevision
    if (!isCurrent || plan?.phase !== 'copy' || plan.moves[0].target !== node.shard?.id) {
      throw new Error('this node is not the target of such a move')
    }
    const abort = new AbortController()
    const writer = new SlotWriter(this.#parts, slotsIn(plan.moves[0].slots), abort.signal)
    this.#importedRevision = revision
    this.#import = { client, revision, writer, abort }
    const hasSlots = node.topology.rangesOf(plan.moves[0].target).length > 0
    await this.#importing(client, async () => {
      // Clients send FUNCTION commands only to shards with slots, so any library here may have been deleted elsewhere.
      if (!hasSlots) await writer.deleteLibraries()
      await writer.deleteAll()
    })
  }

  data(client: number, chunk: Buffer): Promise<void> {
    return this.#importing(client, writer => writer.import(chunk))
  }

  sync(client: number): Promise<void> {
    return this.#importing(client, writer => writer.sync())
  }

  async #importing(client: number, step: (writer: SlotWriter) => Promise<void>): Promise<void> {
    const current = this.#import
    if (current?.client !== client) throw new Error('no slot move is in progress on this connection')
    // Effects cannot run inside the command that brought them.
    await nextTurn()
    try {
      current.abort.signal.throwIfAborted()
      await step(current.writer)
    } catch (error) {
      stopIfInvariantBroken(error)
      current.abort.abort(error)
      throw error
    }
  }

  /** Undefined on a node that can take no part. */
  #currentPlan(): Plan | undefined {
    const { node } = this.#parts
    if (node.role !== 'primary' || this.#closing.signal.aborted) return undefined
    try {
      return planOf(node.topology)
    } catch (error) {
      this.#report('Slots cannot be moved', error as Error)
      return undefined
    }
  }

  #follow(): void {
    const { node, clock } = this.#parts
    const plan = this.#currentPlan()
    this.isResharding =
      plan?.moves.some(({ source, target }) => source === node.shard?.id || target === node.shard?.id) === true
    if (plan !== undefined && plan.id !== this.#stopped?.id) this.#stopped = undefined
    if (this.#import && (plan === undefined || node.topology.revisionOf(PLAN_KEY) !== this.#import.revision)) {
      this.#import.abort.abort(new Error('the move was superseded'))
      this.#import = undefined
      this.acquiredAtMs = clock.nowMs()
    }
    const name = plan && actorOf(plan) === node.shard?.id ? this.#taskName(plan) : undefined
    if (name === this.#task?.name) return
    this.#task?.abort.abort(new Error('the move was superseded'))
    this.#task = undefined
    if (plan === undefined || name === undefined) return
    const { abort } = (this.#task = { name, abort: new AbortController() })
    this.#tasks = this.#tasks.then(() => this.#work(plan, abort.signal))
  }

  /** Changes whenever the work has to start over. */
  #taskName({ id, phase, movedSlots, moves: [move] }: Plan): string {
    const { topology } = this.#parts.node
    const epochs = [move.source, move.target].map(shard => topology.shards.get(shard)?.epoch)
    return [id, phase, movedSlots, ...epochs, phase === 'copy' && stampIn(topology)].join()
  }

  /** Success changes the plan, which aborts `signal`. */
  async #work(plan: Plan, signal: AbortSignal): Promise<void> {
    for (let retryMs = RETRY_MS_MIN; !signal.aborted; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
      try {
        await this.#parts.node.confirmed()
        signal.throwIfAborted()
        await (plan.phase === 'copy' ? this.#send(signal) : this.#cleanUp(plan, signal))
      } catch (error) {
        stopIfInvariantBroken(error)
        if (signal.aborted) break
        if (error instanceof CorruptionError) this.#parts.dataset.integrity.report(error.message)
        this.#progress = newProgress('retrying')
        this.#report(`The move of slots ${formatSpans(plan.moves[0].slots)} will be retried`, error as Error)
      }
      await sleep(retryMs, undefined, { signal }).catch(() => undefined)
    }
    this.#progress = newProgress('idle')
    this.#error = ''
  }

  async #send(signal: AbortSignal): Promise<void> {
    const progress = (this.#progress = newProgress('copying'))
    // A copy means the same on both sides only under the same definitions. A change of them aborts `signal`.
    await this.#parts.prefixes.settled()
    await this.#parts.prefixes.adopted(signal)
    // The plan's new revision names this attempt, and voids the switch of any earlier one.
    await this.#changePlan(signal, plan => plan)
    signal.throwIfAborted()
    const start = this.#parts.node.topology
    const sender = new SlotSender(this.#parts, { start, progress, signal, closing: this.#closing.signal })
    await sender.run().catch(async (error: Error) => {
      if (!error.message.includes(NO_ROOM)) throw error
      const { id, moves } = planOf(start)!
      this.#stopped = { id, reason: error.message }
      await this.#changePlan(signal, cancelled)
      this.#parts.log.warning(`The move of slots ${formatSpans(moves[0].slots)} is cancelled: ${error.message}`)
    })
  }

  async #cleanUp({ moves: [move] }: Plan, signal: AbortSignal): Promise<void> {
    const { node } = this.#parts
    this.#progress = newProgress('cleaning')
    // Replicas should redirect their readers before the keys disappear.
    const replicas = node.shard!.nodes.filter(id => id !== node.id && node.topology.isInSync(id))
    await Promise.all(replicas.map(id => new PeerLink(this.#parts, id).refreshAndClose()))
    signal.throwIfAborted()
    const writer = new SlotWriter(this.#parts, slotsIn(move.slots), signal)
    await writer.deleteAll()
    this.#parts.router.rescope()
    await writer.sync()
    await this.#changePlan(signal, withoutFirstMove)
  }

  async #changePlan(signal: AbortSignal, change: (plan: Plan) => Plan | undefined): Promise<void> {
    await this.#parts.node.store.update(topology => {
      signal.throwIfAborted()
      if (topology !== this.#parts.node.topology) throw new Error('the node is not following etcd')
      const plan = planOf(topology)!
      return { write: { [PLAN_KEY]: change(plan) }, unchanged: [shardKey(actorOf(plan))] }
    })
  }

  #report(what: string, { message }: Error): void {
    if (message !== this.#error) this.#parts.log.warning(`${what}: ${message}`)
    this.#error = message
  }
}

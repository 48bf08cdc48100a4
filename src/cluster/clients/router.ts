// Decides whether a client's command runs on this node, waits for a handover, or is redirected. Every retry of a
// command passes admission again, so only clients that are blocked, subscribed or watching need to hear of a change.

import { hashSlot, SLOT_COUNT } from 'millrace-shared/hash-slot'
import { ReplyError, replyErrors } from '../../base/errors.js'
import { endpointOf, portFor } from '../../commands/cluster/endpoints.js'
import { scopeChanged } from '../../commands/queue/prefix/adoption-pass.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { isSetKey } from '../../commands/stream/follow/follow-set.js'
import type { RoutedSession, Routing } from '../../commands/table/cluster.js'
import { ScriptFlag } from '../../commands/table/scripts.js'
import type { Session } from '../../commands/table/session.js'
import { Flag } from '../../commands/table/spec.js'
import type { CommandEntry } from '../../commands/table/table.js'
import { LOADING } from '../../exec/admission.js'
import type { Request } from '../../resp/request.js'
import { isQueueKey } from '../../types/queue/prefix/ready-queue.js'
import type { PeerParts } from '../local-node.js'
import { commonSlot, NO_KEYS, RequestSlots, SEVERAL_SLOTS, slotOfArgument } from './request-slots.js'

const CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot"
const UNASSIGNED = 'CLUSTERDOWN Hash slot not served'
const NO_CLUSTER_SCRIPT = "ERR Can not run script on cluster, 'no-cluster' flag is set."
const SCRIPT_CROSS_SLOT = 'ERR Script attempted to access keys that do not hash to the same slot'
const SCRIPT_NOT_LOCAL = 'ERR Script attempted to access a non local key in a cluster node'
const SCRIPT_UNASSIGNED = 'ERR Script attempted to access a slot not served'
const SCRIPT_HELD = 'TRYAGAIN Script attempted to access an undeclared slot during its handover'
const DEMOTED = 'UNBLOCKED This node is no longer a primary'
const RESCOPE_RETRY_MS = 100
/** The position of the first key in EVAL and FCALL. */
const SCRIPT_KEYS_AT = 3

/** FLUSHALL and scripts can reach any slot without naming a key. Nodes send each other only admin commands. */
function mayReachAnySlot({ flags, spec, runsCommands }: CommandEntry): boolean {
  return runsCommands || (spec.keys.length === 0 && (flags & (Flag.Write | Flag.Admin)) === Flag.Write)
}

export class Router implements Routing {
  readonly #parts: PeerParts
  readonly #slots: RequestSlots
  readonly #execRow: CommandEntry | undefined
  /** By slot: 1 if it belongs to this node's shard. */
  #owned = new Uint8Array(SLOT_COUNT)
  #isPrimary = false
  /** By slot: how many holds cover it. */
  readonly #holds = new Uint16Array(SLOT_COUNT)
  #holdCount = 0
  #isStopped = false
  #releaseHandover: (() => void) | undefined
  readonly #deferredKeys = new Set<string>()
  readonly #script = { slot: NO_KEYS, mayCrossSlots: false, readsFromReplica: false }

  constructor(parts: PeerParts) {
    this.#parts = parts
    this.#slots = new RequestSlots(parts.executor.table)
    this.#execRow = parts.executor.table.byName('exec')
    this.#update()
    parts.node.onChange(() => {
      this.#update()
      this.#followHandover()
    })
  }

  get isHandingOver(): boolean {
    return this.#releaseHandover !== undefined
  }

  stop(): void {
    this.#isStopped = true
  }

  owns(slot: number): boolean {
    return this.#owned[slot] === 1
  }

  isHeld(slot: number): boolean {
    return this.#holds[slot] > 0
  }

  /**
   * Keeps all clients away from these slots until the returned function is called; they are then routed anew. Call
   * between commands. Holds may overlap.
   */
  hold(slots: Iterable<number>): () => void {
    const held = Array.from(slots)
    for (const slot of held) this.#holds[slot]++
    this.#holdCount++
    let released = false
    return () => {
      if (released) return
      released = true
      for (const slot of held) this.#holds[slot]--
      this.#holdCount--
      this.#redirectWaiting()
      this.rescope()
      this.#parts.executor.releasePostponed()
      // The node may be changing its role, during which no reply may show data.
      if (this.#deferredKeys.size > 0) setImmediate(() => this.#wakeDeferred())
    }
  }

  /** Has prefix groups look again at the streams that they passed over because of their slots. */
  rescope(): void {
    const { executor } = this.#parts
    if (queuesOf(executor.keyspace).prefixes.spaces.size === 0 && !executor.held) return
    // Not at once: the node may be changing its role, during which no reply may show data.
    setImmediate(() => {
      const { runner } = executor
      if (this.#isStopped) return
      if (executor.held) setTimeout(() => this.rescope(), RESCOPE_RETRY_MS).unref()
      else runner.background(() => scopeChanged(runner.context))
    })
  }

  holds(session: RoutedSession, command: CommandEntry, request: Request): boolean {
    if (this.#holdCount === 0) return false
    if (command !== this.#execRow) return this.#isHeldFor(command, this.#slots.of(command, request))
    const queued = session.multi?.commands ?? []
    return queued.some(call => this.#isHeldFor(call.command, this.#slots.of(call.command, call.request)))
  }

  refusal(session: RoutedSession, command: CommandEntry, request: Request): string | undefined {
    const slot = command === this.#execRow ? this.#transactionSlot(session) : this.#slots.of(command, request)
    if (slot === NO_KEYS) return undefined
    if (slot < 0) return slot === SEVERAL_SLOTS ? CROSS_SLOT : replyErrors.noMemory
    if (this.owns(slot) && (this.#isPrimary || this.#replicaServes(session, command, request))) return undefined
    return this.#redirection(session, slot)
  }

  keyRefusal(session: Session, key: string): string | undefined {
    const slot = hashSlot(key)
    const isServed = this.owns(slot) && (this.#isPrimary || session.readsFromReplica === true)
    return isServed ? undefined : this.#redirection(session, slot)
  }

  defersWakeup(key: string): boolean {
    if (this.#holdCount === 0) return false
    if (!(isQueueKey(key) || isSetKey(key) ? this.isHandingOver : this.isHeld(hashSlot(key)))) return false
    this.#deferredKeys.add(key)
    return true
  }

  beginScript(caller: Session, request: Request, keyCount: number, flags: number | undefined): void {
    if (((flags ?? 0) & ScriptFlag.NoCluster) !== 0) throw new ReplyError(NO_CLUSTER_SCRIPT)
    const script = this.#script
    script.mayCrossSlots = flags === undefined || (flags & ScriptFlag.AllowCrossSlotKeys) !== 0
    script.slot = keyCount === 0 ? NO_KEYS : slotOfArgument(request, SCRIPT_KEYS_AT)
    script.readsFromReplica = caller.readsFromReplica === true
  }

  scriptRefusal(command: CommandEntry, request: Request): string | undefined {
    const script = this.#script
    const slot = this.#slots.of(command, request)
    if (this.#holdCount > 0 && this.#isHeldFor(command, slot)) return SCRIPT_HELD
    if (slot === NO_KEYS) return undefined
    if (slot < 0)
      return `ERR Command '${command.name}' in script attempted to access keys that don't hash to the same slot`
    if (!this.owns(slot) || !(this.#isPrimary || script.readsFromReplica || (command.flags & Flag.PubSub) !== 0)) {
      return this.#parts.node.topology.shardOfSlot(slot) === undefined ? SCRIPT_UNASSIGNED : SCRIPT_NOT_LOCAL
    }
    if (script.slot === NO_KEYS) script.slot = slot
    return script.mayCrossSlots || script.slot === slot ? undefined : SCRIPT_CROSS_SLOT
  }

  /** While a primary is down, ioredis tries its READONLY connections too, and retries only after a redirection. */
  scriptRedirection(caller: Session, error: string): string | undefined {
    const { slot } = this.#script
    return this.#isPrimary || slot < 0 || !error.startsWith('READONLY ') ? undefined : this.#redirection(caller, slot)
  }

  #isHeldFor(command: CommandEntry, slot: number): boolean {
    if (command.spec.servesOwnSlots === true) return this.isHandingOver
    return slot === NO_KEYS ? mayReachAnySlot(command) : slot >= 0 && this.isHeld(slot)
  }

  #transactionSlot({ multi }: RoutedSession): number {
    let slot = NO_KEYS
    if (multi === undefined || multi.aborted) return slot
    for (const { command, request } of multi.commands) slot = commonSlot(slot, this.#slots.of(command, request))
    return slot
  }

  #replicaServes(session: RoutedSession, command: CommandEntry, request: Request): boolean {
    if ((command.flags & Flag.PubSub) !== 0) return true
    if (session.readsFromReplica !== true) return false
    if (command === this.#execRow) return (session.multi!.flags & Flag.Write) === 0
    const flags = command.runsCommands
      ? this.#parts.executor.server.scripts.commandFlags(command, request)
      : command.flags
    return (flags & Flag.Write) === 0
  }

  #redirection(session: Session, slot: number): string {
    const { node, config, executor } = this.#parts
    const shard = node.topology.shardOfSlot(slot)
    const owner = shard && node.topology.nodes.get(shard.primary)
    if (owner === undefined) return executor.loading ? LOADING : UNASSIGNED
    return `MOVED ${slot} ${endpointOf(config.values, owner.host, owner.hostname)}:${portFor(session, owner)}`
  }

  #update(): void {
    const { node, executor, sessions } = this.#parts
    const { shard, topology } = node
    const [ownedBefore, wasPrimary] = [this.#owned, this.#isPrimary]
    this.#owned = new Uint8Array(SLOT_COUNT)
    this.#isPrimary = shard?.primary === node.id
    if (shard !== undefined) for (const { from, to } of topology.rangesOf(shard.id)) this.#owned.fill(1, from, to + 1)
    if (ownedBefore.some((owned, slot) => owned < this.#owned[slot])) this.rescope()
    const demoted = wasPrimary && !this.#isPrimary
    if (!demoted && ownedBefore.every((owned, slot) => owned <= this.#owned[slot])) return
    // This node may miss further changes to the keys that its clients cache or watch.
    executor.tracking.flush()
    for (const session of sessions) {
      session.watchBroken ||= session.watchedKeys.some(({ key }) => demoted || !this.owns(hashSlot(key)))
    }
    for (const key of executor.runner.followers.keysIn(0)) {
      if (demoted || !this.owns(hashSlot(key))) this.#deferredKeys.add(key)
    }
    if (this.#deferredKeys.size > 0) setImmediate(() => this.#wakeDeferred())
    this.#redirectWaiting()
    executor.releasePostponed()
  }

  /** Unlike the reply gate, a hold also stops commands that have begun: blocked readers and long arguments. */
  #followHandover(): void {
    if (this.#parts.node.isHandingOver) this.#releaseHandover ??= this.hold(this.#holds.keys())
    else {
      this.#releaseHandover?.()
      this.#releaseHandover = undefined
    }
  }

  #redirectWaiting(): void {
    const { executor, sessions } = this.#parts
    for (const session of sessions) {
      if (session.waiter === undefined) continue
      const { command, request } = session.waiter.command
      if (this.holds(session, command, request)) continue
      const isIdle = command.spec.servesOwnSlots === true && (command.flags & Flag.Write) !== 0 && !this.#isPrimary
      const refusal = isIdle ? DEMOTED : this.refusal(session, command, request)
      if (refusal !== undefined) executor.runner.waits.unblock(session, 'error', refusal)
    }
    for (const channel of executor.pubsub.names('shard')) {
      const slot = hashSlot(channel)
      if (!this.owns(slot) && !this.isHeld(slot)) executor.pubsub.closeShardChannel(channel)
    }
  }

  #wakeDeferred(): void {
    const { runner, held } = this.#parts.executor
    for (const key of this.#deferredKeys) {
      runner.blocked.signalModified(0, key)
      runner.followers.signalModified(0, key)
    }
    this.#deferredKeys.clear()
    // Otherwise the end of the running or the next command serves them.
    if (runner.blocked.hasReady && !runner.running && !held) runner.background(() => undefined)
  }
}

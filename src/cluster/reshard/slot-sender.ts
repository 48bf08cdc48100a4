// One attempt at a move, on the source's primary: copy a checkpoint, catch up, hold the slots, switch their owner.

import { setTimeout as sleep } from 'node:timers/promises'
import { assert, stopIfInvariantBroken } from '../../base/assert.js'
import { nextSlice, sliceFromNow } from '../../base/task.js'
import { SLOT_MOVE_VERSION } from '../../commands/table/slot-moves.js'
import { requestOf } from '../../resp/request.js'
import type { StoreSnapshot } from '../../storage/lmdb/store-snapshot.js'
import type { Topology } from '../topology.js'
import { ChangeBacklog } from './change-backlog.js'
import { CHUNK_BYTES, FrameWriter } from './frames.js'
import { switchOwner } from './ownership-switch.js'
import type { MoveProgress, ReshardParts } from './parts.js'
import { PeerLink } from './peer-link.js'
import { formatSpans, PLAN_KEY, planOf, slotsIn } from './plan.js'
import type { Move } from './plan.js'
import { exportSlots } from './snapshot-export.js'

const SLICE_US = 2000
/** A long scan that finds nothing to send must not look like an idle client. */
const SILENCE_US_MAX = 500_000
const HOLD_MS_MAX = 1000
/** Writers are slowed down once the backlog has not reached a new low for this long. */
const PATIENCE_US = 3_000_000
const ETCD_RETRY_MS = 250
const ROUND_US = 50_000

export interface Attempt {
  /** A view in which this node has just rewritten the plan. */
  readonly start: Topology
  readonly progress: MoveProgress
  /** Ends the attempt, unless the switch has begun. */
  readonly signal: AbortSignal
  readonly closing: AbortSignal
}

export class SlotSender {
  readonly #parts: ReshardParts
  readonly #attempt: Attempt
  readonly #move: Move
  readonly #slots: ReadonlySet<number>
  readonly #link: PeerLink
  readonly #sentLibraries = new Map<string, Buffer>()
  #snapshot: StoreSnapshot | undefined
  /** The reply to the last chunk. */
  #sent: Promise<void> = Promise.resolve()
  #failure: Error | undefined

  constructor(parts: ReshardParts, attempt: Attempt) {
    const { start } = attempt
    const move = (this.#move = planOf(start)!.moves[0])
    const slots = slotsIn(move.slots)
    const target = start.shards.get(move.target)
    if (target === undefined || slots.some(slot => start.shardOfSlot(slot)?.id !== move.source)) {
      throw new Error('the plan contradicts the slot map')
    }
    this.#parts = parts
    this.#attempt = attempt
    this.#slots = new Set(slots)
    this.#link = new PeerLink(parts, target.primary)
  }

  /** Resolves when the target owns the slots. */
  async run(): Promise<void> {
    const { start, signal } = this.#attempt
    const abort = (): void => this.#fail(signal.reason as Error)
    signal.addEventListener('abort', abort)
    let backlog: ChangeBacklog | undefined
    try {
      await this.#link.call(['BEGIN', SLOT_MOVE_VERSION, start.revisionOf(PLAN_KEY)])
      this.#check()
      backlog = new ChangeBacklog(this.#parts, this.#slots, error => this.#fail(error))
      await this.#copy(backlog)
      this.#attempt.progress.state = 'catching-up'
      // A slow link or disk gets more time with each try.
      for (let holdMs = HOLD_MS_MAX; ; holdMs += HOLD_MS_MAX) {
        await this.#prepare(backlog)
        if (await this.#handOver(backlog, holdMs)) return
      }
    } catch (error) {
      stopIfInvariantBroken(error)
      throw this.#failure ?? error
    } finally {
      signal.removeEventListener('abort', abort)
      backlog?.close()
      this.#snapshot?.close()
      this.#link.close()
    }
  }

  #fail(error: Error): void {
    if (this.#attempt.progress.state === 'switching') return
    this.#failure ??= error
    this.#snapshot?.close()
    this.#link.close()
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  async #copy(backlog: ChangeBacklog): Promise<void> {
    const { clock, config, dataset, executor } = this.#parts
    const { progress } = this.#attempt
    const db = executor.keyspace.database(0)
    for (const slot of this.#slots) progress.keys += db.scanner.countInHashSlot(slot)
    if (progress.keys === 0) return backlog.startNow()
    const snapshot = (this.#snapshot = await dataset.store.snapshot())
    this.#check()
    backlog.startAfter(snapshot)
    const frames = new FrameWriter()
    let sentUs = clock.monotonicUs()
    let isOver = sliceFromNow(clock, SLICE_US)
    for (const effect of exportSlots(snapshot, this.#slots, config.values, () => progress.copiedKeys++)) {
      if (effect !== undefined) frames.add(clock.nowMs(), requestOf(effect).buffer)
      if (frames.bytes >= CHUNK_BYTES || clock.monotonicUs() - sentUs > SILENCE_US_MAX) {
        await this.#send(frames.take(), backlog)
        sentUs = clock.monotonicUs()
      } else if (!isOver()) continue
      isOver = await nextSlice(clock, SLICE_US)
      this.#check()
    }
    snapshot.close()
    await this.#send(frames.take(), backlog)
  }

  /** Resolves while the target still works on the last chunk. */
  async #send(bytes: Buffer, backlog: ChangeBacklog): Promise<void> {
    const { progress } = this.#attempt
    let rest = bytes
    do {
      const chunk = rest.subarray(0, 2 * CHUNK_BYTES)
      rest = rest.subarray(chunk.length)
      await this.#sent
      this.#sent = this.#link.call(['DATA', chunk])
      this.#sent.catch((error: Error) => this.#fail(error))
      progress.sentBytes += chunk.length
      progress.backlogBytes = backlog.bytes
    } while (rest.length > 0)
  }

  async #sendWhile(backlog: ChangeBacklog, condition: () => boolean): Promise<void> {
    while (backlog.bytes > 0 && condition()) await this.#send(backlog.read(), backlog)
  }

  /** Until little is left. */
  async #catchUp(backlog: ChangeBacklog): Promise<void> {
    const { clock } = this.#parts
    let lowest = { bytes: Infinity, atUs: 0 }
    let throttled = false
    while (backlog.bytes > CHUNK_BYTES) {
      const { bytes } = backlog
      const atUs = clock.monotonicUs()
      if (bytes < lowest.bytes) lowest = { bytes, atUs }
      throttled ||= atUs - lowest.atUs > PATIENCE_US
      await this.#sendWhile(backlog, () => backlog.bytes > CHUNK_BYTES && clock.monotonicUs() - atUs < ROUND_US)
      if (!throttled) continue
      const goal = bytes - Math.max(backlog.bytes - bytes, CHUNK_BYTES)
      const hold = new TimedHold(this.#parts, this.#slots, HOLD_MS_MAX)
      await this.#sendWhile(backlog, () => hold.active && backlog.bytes > goal).finally(() => hold.release())
    }
  }

  /** Gets past the slow part of the target's sync, and past an etcd outage, before clients have to wait. */
  async #prepare(backlog: ChangeBacklog): Promise<void> {
    for (; ; await sleep(ETCD_RETRY_MS)) {
      await this.#catchUp(backlog)
      await this.#sent
      await this.#link.call(['SYNC'])
      if (await this.#parts.node.store.refresh().catch(() => undefined)) return this.#catchUp(backlog)
    }
  }

  /** False when the target did not get everything within `holdMs`. */
  async #handOver(backlog: ChangeBacklog, holdMs: number): Promise<boolean> {
    const { node, clock, log } = this.#parts
    const { start, progress, closing } = this.#attempt
    const startUs = clock.monotonicUs()
    const hold = new TimedHold(this.#parts, this.#slots, holdMs)
    try {
      this.#addFunctions(backlog)
      await this.#sendWhile(backlog, () => hold.active)
      const { changes } = backlog
      await this.#sent
      await Promise.all([this.#link.call(['SYNC']), node.confirmed()])
      this.#check()
      if (!hold.active || backlog.changes !== changes) return false
      hold.keep()
      progress.state = 'switching'
      await switchOwner(node, start, closing)
      assert(hold.active, 'the slots are held until the outcome of the switch is known')
      // Otherwise the target would redirect the waiting clients back here.
      await this.#link.refreshAndClose()
      // If etcd was restored meanwhile, only the target may know that the switch was made.
      if (!this.#isSwitched) await node.refresh()
    } finally {
      if (!closing.aborted) hold.release()
    }
    if (!this.#isSwitched) throw new Error('the cluster changed during the copy')
    const heldMs = Math.round((clock.monotonicUs() - startUs) / 1000)
    const what = `${progress.copiedKeys} keys, ${progress.sentBytes} bytes, held for ${heldMs} ms`
    log.notice(`Moved slots ${formatSpans(this.#move.slots)} to shard ${this.#move.target}: ${what}`)
    return true
  }

  get #isSwitched(): boolean {
    const [slot] = this.#slots
    return this.#parts.node.topology.shardOfSlot(slot)?.id === this.#move.target
  }

  /** A target without slots has deleted its libraries when the attempt began, and gets exactly those of the source. */
  #addFunctions(backlog: ChangeBacklog): void {
    if (this.#attempt.start.rangesOf(this.#move.target).length > 0) return
    const { codes } = this.#parts.executor.keyspace.libraries
    for (const [name, code] of this.#sentLibraries) {
      // Only a new attempt can take back what an earlier handover has sent.
      if (codes.get(name)?.equals(code) !== true) throw new Error('a function library changed during the handover')
    }
    for (const [name, code] of codes) {
      if (this.#sentLibraries.has(name)) continue
      this.#sentLibraries.set(name, code)
      backlog.add(this.#parts.clock.nowMs(), requestOf(['FUNCTION', 'LOAD', 'REPLACE', code]))
    }
  }
}

/** A hold that ends by itself, so that a stalled target cannot stall the source's clients. */
class TimedHold {
  active = true
  readonly #release: () => void
  readonly #timeout: NodeJS.Timeout

  constructor({ router }: ReshardParts, slots: Iterable<number>, ms: number) {
    this.#release = router.hold(slots)
    this.#timeout = setTimeout(() => this.release(), ms).unref()
  }

  /** From now on only release() ends it. */
  keep(): void {
    clearTimeout(this.#timeout)
  }

  release(): void {
    if (!this.active) return
    this.active = false
    clearTimeout(this.#timeout)
    this.#release()
  }
}

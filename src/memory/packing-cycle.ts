// Runs the background work on packed records in short slices: the cleaner, and the conversion of small values that
// have rows of their own. Neither is journaled, and neither changes what a client sees.

import type { Steps } from '../base/steps.js'
import { Task } from '../base/task.js'
import type { IsOver } from '../base/task.js'
import { packDrainedStreams, packSmallValues } from '../keyspace/value-packer.js'
import type { RowRef } from '../storage/cache/page-misses.js'
import { BackgroundRun } from '../storage/cache/step-run.js'
import type { Store } from '../storage/store.js'
import { CleanerPacing } from './cleaner-pacing.js'
import type { DataHost } from './data-host.js'

export interface PackingHost extends DataHost {
  /** The memory that dirty data may take. */
  pinnedBytesMax(): number
  mayRun(): boolean
}

const IDLE_MS = 100
const SLICE_US = 1000
/** The cleaner has to keep up with writers. The conversion is in no hurry. */
const CLEANER_PAUSE_MS = 1
const PACKER_PAUSE_MS = 4
/** Of the room for dirty data, in memory and on the disk. */
const ROUND_SHARE = 1 / 4

export class PackingCycle {
  readonly #host: PackingHost
  readonly #pacing = new CleanerPacing()
  #store: Store | undefined
  #cleaner: BackgroundRun | undefined
  #packer: BackgroundRun | undefined
  #hasPacked = false
  #isFetching = false
  /** What moved in a round counts only after a checkpoint, so the next round waits for one. */
  #cleanedAt = -1
  #isStarted = false
  readonly #task: Task

  constructor(host: PackingHost) {
    this.#host = host
    this.#task = new Task(host.clock, { minUs: SLICE_US }, isOver => this.#runSlice(isOver))
  }

  start(): void {
    this.#isStarted = true
    this.#task.wake(IDLE_MS)
  }

  stop(): void {
    this.#isStarted = false
    this.#task.cancel()
    if (this.#store !== undefined) this.#store.waitsForCleaner = false
  }

  /** Values above a lower bound get rows of their own when they next grow. */
  setBytesMax(bytes: number): void {
    const { packed } = this.#host.store()
    if (bytes > packed.bound.bytes) {
      packed.table.converted = this.#hasPacked = false
      this.#packer = undefined
    }
    packed.bound.bytes = bytes
  }

  #runSlice(isOver: IsOver): number | undefined {
    const steps = this.#host.mayRun() ? this.#dueSteps() : undefined
    if (steps === undefined) return this.#store?.waitsForCleaner === true ? 1 : IDLE_MS
    const pauseMs = steps === this.#cleaner ? CLEANER_PAUSE_MS : PACKER_PAUSE_MS
    let rows = undefined as readonly RowRef[] | undefined
    this.#host.background(() => (rows = steps.runSlice(isOver)))
    if (rows === undefined) return pauseMs
    // A read that fails here fails again in the next step, which deals with it.
    const resume = (): void => {
      this.#isFetching = false
      if (this.#isStarted) this.#task.wake(CLEANER_PAUSE_MS)
    }
    this.#isFetching = true
    this.#host.store().fetch(rows).then(resume, resume)
    return undefined
  }

  #dueSteps(): BackgroundRun | undefined {
    const store = this.#host.store()
    if (store !== this.#store) this.#adopt(store)
    if (store.waitsForCleaner && this.#cleaner === undefined && !store.checkpoints.running) this.#keepGoing(store)
    if (store.closed || !store.checkpoints.lastOk) return undefined
    if (store.cleanedCheckpoints !== this.#cleanedAt)
      this.#cleaner ??= new BackgroundRun(this.#clean(store), store.attempt)
    if (this.#cleaner !== undefined) return this.#cleaner
    const { table, bound } = store.packed
    const bytesMax = bound.bytes
    if (bytesMax === 0) table.converted = false
    const converts = !table.converted && !this.#hasPacked
    const hasWork =
      converts ||
      this.#packer !== undefined ||
      this.#host.keyspace().drained.firstDue(this.#host.clock.nowMs()) !== undefined
    if (bytesMax === 0 || !hasWork || store.congested || store.disk.refusal('growth', 0) !== undefined) return undefined
    return (this.#packer ??= new BackgroundRun(converts ? this.#pack(store) : this.#packDrained(), store.attempt))
  }

  #adopt(store: Store): void {
    this.#store = store
    this.#cleaner = this.#packer = undefined
    this.#hasPacked = false
    this.#cleanedAt = -1
    this.#pacing.reset()
    store.packed.onCommitted = () => {
      this.#pacing.update(store.packed.table, slackOf(store))
      store.waitsForCleaner = this.#pacing.holdsWriters && this.#isStarted
      if (store.waitsForCleaner && !this.#isFetching) this.#task.wake(CLEANER_PAUSE_MS)
    }
  }

  /** Writers wait only while a round or its checkpoint is to come. */
  #keepGoing(store: Store): void {
    const isRoundDue = store.cleanedCheckpoints !== this.#cleanedAt
    const canHelp = store.checkpoints.lastOk && store.disk.fault !== undefined
    if (!canHelp || (!isRoundDue && !store.packed.hasChanges)) store.waitsForCleaner = false
    else if (!isRoundDue) store.wantCheckpoint()
  }

  *#clean(store: Store): Steps {
    const { disk, packed } = store
    const isIdle = packed.dirtyBytes + packed.deltas.dirtyBytes === 0
    // While writers wait, the cleaner has the checkpoint to itself. Short blocks cost several pages of the trees each.
    const diskBytes = disk.checkpointBytes * (store.waitsForCleaner && !packed.singlePages ? 1 : ROUND_SHARE)
    // One block alone would only be written again.
    const bytesMax = Math.max(Math.min(this.#host.pinnedBytesMax() * ROUND_SHARE, diskBytes), packed.blockBytesMax)
    const { cleaner } = this.#host.keyspace()
    const { blocks, isPartial } = cleaner!.choose(this.#pacing.limit, bytesMax)
    const isDone = (yield* cleaner!.clean(blocks, bytesMax)) && !isPartial
    if (blocks.length > 0 && (!isDone || isIdle || disk.fault !== undefined)) store.wantCheckpoint()
    this.#cleanedAt = store.cleanedCheckpoints
    this.#cleaner = undefined
  }

  *#pack(store: Store): Steps {
    store.packed.table.converted = yield* packSmallValues(this.#host.keyspace())
    this.#hasPacked = true
    this.#packer = undefined
  }

  *#packDrained(): Steps {
    yield* packDrainedStreams(this.#host.keyspace(), this.#host.clock)
    this.#packer = undefined
  }
}

/** What the blocks may grow by on a full disk. Long ones need more, to be worth cleaning. */
function slackOf({ disk, packed }: Store): number | undefined {
  if (disk.fault === undefined) return undefined
  const share = packed.singlePages ? 1 / 32 : 1 / 8
  return Math.max(disk.figures().diskReserveBytes * share, 3 * packed.blockBytesMax)
}

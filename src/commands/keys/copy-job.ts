// The state of one COPY of a paged stream between its steps: the half-built copy, and the writers that wait for it.
//
// Invariant: between two steps the copy is an unnamed value of the keyspace, so whatever ends the job or the server
// frees it.

import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import type { Generation } from '../../keyspace/generation.js'
import { Hold } from '../../keyspace/running-copies.js'
import type { RunningCopy } from '../../keyspace/running-copies.js'
import { CopyStep } from '../../types/stream/copy/copy-step.js'
import { StreamCopy } from '../../types/stream/copy/stream-copy.js'
import type { ConsumerGroup } from '../../types/stream/groups/group.js'
import { Stream } from '../../types/stream/stream-api.js'
import { queuesOf } from '../queue/queues-of.js'
import { stepEntries, stepRows } from '../stream/steps.js'
import type { CommandContext } from '../table/context.js'

/** After so many futile passes and new starts, something changes the source without naming it. */
const HOLD_ALL_FROM = 5
const TIMER_DELAY_MS = 100
/** Keeps the timers that are put off to a small share of the thread. */
const TIMER_DELAY_MS_PER_GROUP = 0.1

export class CopyJob implements RunningCopy, Disposable {
  readonly owner: object
  hold = Hold.None
  /** What the last step has added to the store. */
  storedBytes = 0
  readonly #keyspace: Keyspace
  readonly #admit: (group: ConsumerGroup) => void
  #db: Database
  #copy: StreamCopy<Stream> | undefined
  #generation: Generation | undefined
  #timerResets = 0
  /** The first new start holds nobody, since that hold would last for the whole copy. */
  #restarts = -1

  /** @param admit is shown each group before it is copied, and may throw */
  constructor(
    ctx: CommandContext,
    readonly key: string,
    admit: (group: ConsumerGroup) => void = () => undefined,
  ) {
    this.owner = ctx.session
    this.#keyspace = ctx.keyspace
    this.#db = ctx.db
    this.#admit = admit
  }

  get database(): number {
    return this.#db.index
  }

  /** The stream that it has begun to copy, if it can go on with that. */
  get source(): Stream | undefined {
    const copy = this.#copy
    // A timer index that was emptied is rebuilt only from streams with a key.
    const isValid = copy?.isVoid === false && this.#timerResets === queuesOf(this.#keyspace).timers.resets
    return isValid ? copy.source : undefined
  }

  /** Takes a step. True if the copy equals the source now. @throws PageMiss, CorruptionError, and what `admit` does */
  advance(ctx: CommandContext, source: Stream): boolean {
    const { rows } = this.#keyspace
    if (this.source !== source) rows.misses.blocking(() => this.#begin(source))
    const copy = this.#copy!
    const step = new CopyStep(rows, { entries: stepEntries(ctx), rows: stepRows(ctx) })
    let isCurrent = false
    try {
      isCurrent = copy.advance(step)
    } finally {
      if (!isCurrent) this.keep()
    }
    this.storedBytes = step.storedBytes
    const setbacks = Math.max(this.#restarts, 0) + copy.futilePasses
    if (isCurrent) return true
    this.#setHold(setbacks >= HOLD_ALL_FROM ? Hold.All : setbacks > 0 || copy.isFlooded ? Hold.Source : Hold.None)
    return false
  }

  /** Lets the copy outlive the step. */
  keep(): void {
    const keyspace = this.#keyspace
    this.#generation ??= keyspace.rows.misses.blocking(() => keyspace.keepUnnamed(this.#copy!.target))
    keyspace.copies.all.add(this)
  }

  /** Right after advance() has returned true. The caller gives the copy a key. */
  take(): Stream {
    const copy = this.#copy!
    copy.finish()
    if (this.#generation !== undefined) this.#keyspace.takeUnnamed(this.#generation)
    this.#generation = undefined
    this.#release()
    return copy.target
  }

  /** Changes no data. */
  [Symbol.dispose](): void {
    this.#release()
    this.#setHold(Hold.None)
    this.#keyspace.copies.all.delete(this)
  }

  timerDelayMs(streamId: number): number {
    const copy = this.#copy
    if (copy === undefined) return 0
    const waits = streamId === copy.target.object.id || (streamId === copy.source.object.id && this.hold !== Hold.None)
    return waits ? Math.ceil(TIMER_DELAY_MS + copy.source.groupCount * TIMER_DELAY_MS_PER_GROUP) : 0
  }

  dropRemoved(): void {
    const copy = this.#copy
    if (copy === undefined) return
    if (copy.mayHoldRemoved || this.#db.findEvenExpired(this.key)?.openValue !== copy.source) this[Symbol.dispose]()
  }

  #begin(source: Stream): void {
    const keyspace = this.#keyspace
    if (this.#copy !== undefined) this.#restarts++
    this.#release()
    const target = Stream.create(keyspace.rows)
    source.object.pin(false)
    target.object.pin(false)
    this.#timerResets = queuesOf(keyspace).timers.resets
    this.#copy = new StreamCopy(source, target, { admit: this.#admit, freeLazily: rest => keyspace.freeLazily(rest) })
  }

  #release(): void {
    const copy = this.#copy
    if (copy === undefined) return
    copy[Symbol.dispose]()
    copy.source.object.unpin(false)
    copy.target.object.unpin(false)
    if (this.#generation !== undefined) this.#keyspace.freeUnnamed(this.#generation)
    this.#copy = this.#generation = undefined
  }

  #setHold(hold: Hold): void {
    if (hold === this.hold) return
    const { copies, hooks } = this.#keyspace
    this.hold = hold
    if (hold === Hold.None) copies.holding.delete(this)
    else copies.holding.add(this)
    hooks.onHoldsChanged?.()
  }
}

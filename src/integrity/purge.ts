// Brings a store to a checkpoint whose live rows hold no removed data, for VACUUM and before a copy. It only marks rows
// dirty, in slices between commands, so a crash loses nothing. See docs/internals/storage.md#erasure.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Clock } from 'millrace-shared/clock'
import { BackgroundRun } from '../storage/cache/step-run.js'
import { Task } from '../base/task.js'
import type { IsOver, SliceLimits } from '../base/task.js'
import type { RowRef } from '../storage/cache/page-misses.js'
import { BackgroundReads } from '../keyspace/background-reads.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { ValuePurge } from '../keyspace/value-purge.js'
import type { Steps } from '../base/steps.js'
import type { Store } from '../storage/store.js'

export interface PurgeHost {
  readonly clock: Clock
  readonly store: Store
  readonly keyspace: Keyspace
  readonly signal?: AbortSignal | undefined
  /** Runs a slice between commands. */
  background(work: () => void): void
  /** Resolves when all changes until now are committed. */
  checkpoint(): Promise<void>
}

/** A full sync waits for the purge, so busy clients must not starve it. */
const SLICES: SliceLimits = { minUs: 1000, catchUp: { share: 1 / 2, maxUs: 5000 } }
const POLL_MS = 10
const CLOSED_POLL_MS = 200
const WAIT_US_MAX = 30_000_000
/** A checkpoint follows when the purge has made this much dirty, or this share of what the disk allows one. */
const DIRTY_BYTES_MAX = 8 << 20
const DISK_SHARE = 1 / 4
const FREED_PER_STEP = 32
const STOPPING = new Error('the server is stopping')

type Missed = readonly RowRef[] | undefined

export class Purge {
  /** What it is waiting for, as a phrase; empty while it works. */
  waitsFor = ''
  readonly #host: PurgeHost
  readonly #values: ValuePurge
  #dirtyBytes = 0

  constructor(host: PurgeHost) {
    this.#host = host
    this.#values = new ValuePurge(host.keyspace)
  }

  get fraction(): number {
    return this.#values.fraction
  }

  /** Dead records stay in their shared blocks. Rejects with the cause. */
  async run(): Promise<void> {
    const { store, keyspace } = this.#host
    // A checkpoint also ends the deferred replay, which loading a value would otherwise run.
    await this.checkpoint()
    await this.drive(this.#values.steps())
    await this.drive(freeQueued(keyspace))
    if (keyspace.extension !== undefined) await this.drive(keyspace.extension.purge())
    const isDeleted = store.watchDeletions()
    await this.checkpoint()
    while (!isDeleted()) await this.recommit()
    await this.#renewSeparators()
  }

  async #renewSeparators(): Promise<void> {
    const { spaceReturn } = this.#host.store
    for (let from: Uint8Array | undefined = new Uint8Array(); from !== undefined;) {
      const { stale, failure = 'the checkpoint thread has ended' } = await spaceReturn.findSeparators(from)
      this.throwIfEnded()
      if (stale === undefined) throw new Error(failure)
      if (stale.separators.length > 0) await this.recommit(stale.separators)
      from = stale.next
    }
  }

  async checkpoint(): Promise<void> {
    this.#dirtyBytes = 0
    await this.#host.checkpoint()
    this.throwIfEnded()
  }

  /** As Store.recommit(), once no other transaction runs. */
  async recommit(separators?: readonly Uint8Array[]): Promise<void> {
    const { store } = this.#host
    // A checkpoint that is due goes first. It does all that a recommit without separators would.
    await sleep(1)
    this.throwIfEnded()
    if (store.checkpoints.running && separators === undefined) return this.checkpoint()
    const release = store.holdCheckpoints()
    try {
      while (store.checkpoints.running && !store.closed) await sleep(POLL_MS)
      this.throwIfEnded()
      if (await store.recommit(separators)) return this.throwIfEnded()
    } finally {
      release()
    }
    throw new Error(`the store cannot be written: ${store.checkpoints.failure ?? 'it is corrupt'}`)
  }

  /** Runs background work to its end. */
  async drive(steps: Steps<unknown>): Promise<void> {
    const { store } = this.#host
    let wake: (() => void) | undefined
    // A store that is closed drops the fetches in flight.
    using _timer = setInterval(() => store.closed && wake?.(), CLOSED_POLL_MS)
    using run = new BackgroundRun(steps, store.attempt)
    for (;;) {
      const rows = await this.#runSlices(run)
      if (run.isDone) return
      if (rows !== undefined) {
        const fetched = Promise.withResolvers<void>()
        wake = fetched.resolve
        void store.fetch(rows).then(wake)
        await fetched.promise
      }
      if (this.#needsCheckpoint) await this.checkpoint()
    }
  }

  get #dirtyBytesMax(): number {
    return Math.min(DIRTY_BYTES_MAX, this.#host.store.disk.checkpointBytes * DISK_SHARE)
  }

  get #needsCheckpoint(): boolean {
    return this.#dirtyBytes > this.#dirtyBytesMax || this.#host.store.congested
  }

  /** Until the work is done, needs a checkpoint, or has missed the rows that it resolves with. */
  #runSlices(run: BackgroundRun<unknown>): Promise<Missed> {
    const { promise, resolve, reject } = Promise.withResolvers<Missed>()
    new Task(this.#host.clock, SLICES, isOver => {
      try {
        const rows = this.#runSlice(run, isOver)
        if (rows === undefined && !run.isDone && !this.#needsCheckpoint) return 0
        resolve(rows)
      } catch (error) {
        reject(error)
      }
      return undefined
    }).wake()
    return promise
  }

  #runSlice(run: BackgroundRun<unknown>, isOver: IsOver): Missed {
    const { store } = this.#host
    this.throwIfEnded()
    const before = store.dirtyBytes - this.#dirtyBytes
    let rows: Missed
    let failure: { error: unknown } | undefined = { error: STOPPING }
    this.#host.background(() => {
      // An error that left the slice would stop the server.
      try {
        rows = run.runSlice(() => isOver() || store.dirtyBytes - before > this.#dirtyBytesMax)
        failure = undefined
      } catch (error) {
        failure = { error }
      }
    })
    if (failure !== undefined) throw failure.error
    this.#dirtyBytes = store.dirtyBytes - before
    return rows
  }

  /** Waits until `obstacle` names nothing any more, and rejects if that takes too long. */
  async waitOut(obstacle: () => Promise<string | undefined> | string | undefined): Promise<void> {
    const { clock } = this.#host
    const endUs = clock.monotonicUs() + WAIT_US_MAX
    for (let pauseMs = POLL_MS; ; pauseMs = Math.min(2 * pauseMs, 50 * POLL_MS)) {
      this.throwIfEnded()
      this.waitsFor = (await obstacle()) ?? ''
      if (this.waitsFor === '') return
      if (clock.monotonicUs() > endUs) throw new Error(`it has waited ${WAIT_US_MAX / 1e6} s for ${this.waitsFor}`)
      await sleep(pauseMs)
    }
  }

  throwIfEnded(): void {
    this.#host.signal?.throwIfAborted()
    if (this.#host.store.closed) throw new Error('the store was closed')
  }
}

/** Frees the values that wait for it now. The queue is first in, first out. */
function* freeQueued(keyspace: Keyspace): Steps {
  const isFreed = keyspace.watchLazyFree()
  yield* withBackgroundReads(reads => !isFreed() && keyspace.lazyFreeSome(FREED_PER_STEP, reads))
}

/** Repeats a step of the expire cycle while it returns true. A step that has begun a fetch ends the slice. */
export function* withBackgroundReads(step: (reads: BackgroundReads) => boolean): Steps {
  const reads = new BackgroundReads(() => undefined)
  while (step(reads)) yield reads.isFetching ? [] : undefined
}

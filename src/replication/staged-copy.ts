// Long arguments on a replica. Recovery needs their chunks and their command after the same snapshot point, so
// checkpoints are put off while chunks arrive. If one comes between them all the same, the command is journaled whole.

import { assert } from '../base/assert.js'
import type { LargeRequest } from '../resp/large-request.js'
import type { Request } from '../resp/request.js'
import type { Staging } from '../storage/wal/effects.js'
import { secondsSince } from './parts.js'
import type { ReplicationParts } from './parts.js'

/** A primary does not say when it gives up an argument, so these count from the last chunk. */
const HOLD_SECONDS = 1
const KEEP_SECONDS = 60

export class StagedCopy {
  readonly #parts: ReplicationParts
  /** By id. `cuts` is that of the first chunk, as long as all chunks are in the journal. */
  readonly #open = new Map<number, { snapshots: number | undefined; receivedUs: number }>()
  #held: Staging | undefined

  constructor(parts: ReplicationParts) {
    this.#parts = parts
    const receivedUs = parts.clock.monotonicUs()
    for (const id of parts.dataset.applyState.carried.staged.ids)
      this.#open.set(id, { snapshots: undefined, receivedUs })
  }

  /** Takes a STAGE effect; true when it is to be journaled. */
  addChunks(request: Request): boolean {
    const { dataset, clock } = this.#parts
    const staging = dataset.store.sink.usableStaging
    // Earlier chunks are gone after a restart. That matters only if a command refers to them.
    if (request.argc < 4 || !dataset.applyState.carried.staged.take(request)) return false
    const id = Number(request.text(1))
    const isFirst = request.text(2) === '0'
    const snapshots = isFirst || this.#isJournaled(id) ? staging?.snapshots : undefined
    this.#open.set(id, { snapshots, receivedUs: clock.monotonicUs() })
    if (isFirst && staging !== undefined && this.#held === undefined && !dataset.store.checkpointOverdue) {
      this.#held = staging
      staging.holders++
    }
    return snapshots !== undefined
  }

  /** The command of a STAGED effect, and what to journal for it. @throws when its chunks are missing */
  resolve(request: Request): { command: Request; journaled: Request } {
    const command = this.#parts.dataset.applyState.carried.staged.command(request) as LargeRequest | undefined
    if (command === undefined) throw new Error('the start of a long argument is missing')
    const ids = Array.from({ length: command.large.size }, (_, i) => Number(request.text(2 + 2 * i)))
    const journaled = ids.every(id => this.#isJournaled(id)) ? request : command.whole()
    for (const id of ids) this.#open.delete(id)
    this.release()
    return { command, journaled }
  }

  /** Once a second while the link is up. */
  tick(): void {
    let isArriving = false
    for (const [id, { receivedUs }] of this.#open) {
      const seconds = secondsSince(this.#parts.clock, receivedUs)
      isArriving ||= seconds < HOLD_SECONDS
      if (seconds < KEEP_SECONDS) continue
      this.#open.delete(id)
      this.#parts.dataset.applyState.carried.staged.discard(id)
    }
    if (!isArriving) this.release()
  }

  /** Lets checkpoints start. */
  release(): void {
    if (this.#held === undefined) return
    assert(this.#held.holders > 0, 'a hold on checkpoints is released once')
    this.#held.holders--
    this.#held = undefined
    this.#parts.executor.tick.schedule()
  }

  #isJournaled(id: number): boolean {
    const snapshots = this.#open.get(id)?.snapshots
    return snapshots !== undefined && snapshots === this.#parts.dataset.store.sink.usableStaging?.snapshots
  }
}

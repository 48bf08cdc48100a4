// Keeps an import within the memory budget. An import bypasses the journal, whose growth is what normally starts a
// checkpoint, so it reports its own progress here. One checkpoint is written while the next is filled.

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../../base/errors.js'
import type { MemoryBudget } from '../../memory/memory-budget.js'
import type { Store } from '../../storage/store.js'

/** Small batches reuse the same memory, which is faster than touching more of it. */
const BATCH_BYTES = 24 * 1024 * 1024
/** A checkpoint encodes one slice per turn of the event loop, and must get ahead of the input. */
const ENCODING_TURNS = 6

export class ImportPacer {
  readonly #store: Store
  readonly #budget: MemoryBudget
  #batchBytes = 0
  #written: Promise<void> | undefined
  #failure: Error | undefined

  constructor(store: Store, budget: MemoryBudget) {
    this.#store = store
    this.#budget = budget
  }

  /** @param bytes added since the last call @throws UsageError when a checkpoint fails */
  async pause(bytes: number): Promise<void> {
    this.#batchBytes += bytes
    this.#store.cache.advance()
    while (this.#budget.enforce());
    const { pinnedBytes, transactionBytes } = this.#budget.plan
    const limit = Math.min(pinnedBytes / 3, transactionBytes / 2)
    // Wait for the running checkpoint only at the limit.
    const due = this.#store.checkpointRunning ? limit : Math.min(limit / 2, BATCH_BYTES)
    if (this.#batchBytes >= due || this.#store.congested) await this.#startCheckpoint()
    for (let turns = this.#store.snapshotPending ? ENCODING_TURNS : 1; turns > 0; turns--) await nextTurn()
  }

  /** Makes everything durable. @throws UsageError */
  async finish(): Promise<void> {
    // Even an empty import gets a checkpoint.
    this.#store.newId()
    await this.#startCheckpoint()
    await this.#idle()
  }

  async #startCheckpoint(): Promise<void> {
    await this.#idle()
    this.#batchBytes = 0
    this.#written = this.#checkpoint()
  }

  async #idle(): Promise<void> {
    await this.#written
    // The store's own triggers may have started another.
    while (this.#store.checkpointRunning) await sleep(1)
    if (this.#failure !== undefined) throw new UsageError(`The import cannot be written. ${this.#failure.message}.`)
  }

  #checkpoint(): Promise<void> {
    return this.#store.checkpoint().catch((error: Error) => void (this.#failure ??= error))
  }
}

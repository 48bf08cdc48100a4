// Keeps an import within the memory budget. An import bypasses the journal, whose growth is what normally starts a
// checkpoint, so it reports its own progress here. One checkpoint is written while the next is filled and
// earlier ones are synced.

import type { FileHandle } from 'node:fs/promises'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../../base/errors.js'
import type { MemoryBudget } from '../../memory/memory-budget.js'
import type { Store } from '../../storage/store.js'

/** Small batches reuse the same memory, which is faster than touching more of it. */
const BATCH_BYTES = 24 * 1024 * 1024
/** Stream entries gain nothing from a larger batch, since no later one rewrites their pages. */
const APPEND_BATCH_BYTES = 6 * 1024 * 1024
/** A checkpoint encodes one slice per turn of the event loop, and must get ahead of the input. */
const ENCODING_TURNS = 24

export class ImportPacer {
  readonly #store: Store
  readonly #budget: MemoryBudget
  readonly #file: Pick<FileHandle, 'datasync'>
  #batchBytes = 0
  #appendedBytes = 0
  #syncing: Promise<void> | undefined
  #written: Promise<void> | undefined
  #failure: Error | undefined

  /** @param file the store's */
  constructor(store: Store, budget: MemoryBudget, file: Pick<FileHandle, 'datasync'>) {
    this.#file = file
    this.#store = store
    this.#budget = budget
  }

  /** For the arguments, see LoadStep. @throws UsageError when a checkpoint fails */
  async pause(bytes: number, appendedBytes = 0): Promise<void> {
    this.#batchBytes += bytes
    this.#appendedBytes += appendedBytes
    this.#store.cache.advance()
    while (this.#budget.enforce());
    const { pinnedBytes, transactionBytes } = this.#budget.plan
    const limit = Math.min(pinnedBytes / 3, transactionBytes / 2)
    // Wait for the running checkpoint only at the limit.
    const due = this.#store.checkpoints.running ? limit : Math.min(limit / 2, BATCH_BYTES)
    const appendsDue = APPEND_BATCH_BYTES * (this.#store.checkpoints.running ? 2 : 1)
    if (this.#batchBytes >= due || this.#appendedBytes >= appendsDue || this.#store.congested)
      await this.#startCheckpoint()
    await nextTurn()
    for (let turns = 1; turns < ENCODING_TURNS && this.#store.snapshotPending; turns++) await nextTurn()
  }

  /** Makes everything durable. @throws UsageError */
  async finish(): Promise<void> {
    // Even an empty import gets a checkpoint.
    this.#store.newId()
    await this.#startCheckpoint()
    await this.#idle()
    // A running sync may have begun before the last commit.
    await this.#syncing
    await this.#sync()
    this.#throwIfFailed()
  }

  async #startCheckpoint(): Promise<void> {
    await this.#idle()
    this.#syncing ??= this.#sync()
    this.#batchBytes = this.#appendedBytes = 0
    this.#written = this.#store.checkpoint().catch((error: Error) => void (this.#failure ??= error))
  }

  async #idle(): Promise<void> {
    await this.#written
    // The store's own triggers may have started another.
    while (this.#store.checkpoints.running) await sleep(1)
    this.#throwIfFailed()
  }

  async #sync(): Promise<void> {
    await this.#file.datasync().catch((error: Error) => void (this.#failure ??= error))
    this.#syncing = undefined
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw new UsageError(`The import cannot be written. ${this.#failure.message}.`)
  }
}

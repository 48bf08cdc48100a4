// The callbacks that wait for a sync of the journal: ticks, whose replies leave once they are durable, and callers of
// synced().
//
// Invariant: ticks are released in order. They queue only behind other ticks, so that under `everysec` one caller of
// synced() does not delay everybody's replies.

/** Called when a tick is as durable as the policy requires, or with a fault if the store was closed before that. */
export type Done = (fault?: string) => void

export class Acknowledgements {
  /** Ticks that the running sync covers. */
  #covered: Done[] = []
  /** Ticks that need the next sync. */
  #uncovered: Done[] = []
  /** Ticks that wait for a write fault to end. */
  #held: Done[] = []
  /** Callers of synced(). During a write fault they count as uncovered. */
  #waitersCovered: Done[] = []
  #waitersUncovered: Done[] = []

  /** Somebody waits for the next sync. */
  get pending(): boolean {
    return this.#uncovered.length > 0 || this.#waitersUncovered.length > 0
  }

  get anyHeld(): boolean {
    return this.#held.length > 0
  }

  /** A tick that needs the next sync. */
  needsSync(done: Done): void {
    this.#uncovered.push(done)
  }

  /** A tick that needs no sync is released after the earlier ones, or at once if there are none. */
  needsNoSync(done: Done): void {
    if (this.#uncovered.length > 0) this.#uncovered.push(done)
    else if (this.#covered.length > 0) this.#covered.push(done)
    else done()
  }

  /** A tick whose records could not be written. */
  hold(done: Done): void {
    this.#held.push(done)
  }

  addWaiter(done: Done): void {
    this.#waitersUncovered.push(done)
  }

  syncStarted(): void {
    this.#covered = this.#uncovered
    this.#uncovered = []
    this.#waitersCovered = this.#waitersUncovered
    this.#waitersUncovered = []
  }

  syncSucceeded(): void {
    const ticks = this.#covered
    const waiters = this.#waitersCovered
    this.#covered = []
    this.#waitersCovered = []
    call(ticks)
    call(waiters)
  }

  syncFailed(): void {
    this.#held = [...this.#covered, ...this.#uncovered, ...this.#held]
    this.#covered = []
    this.#uncovered = []
    this.#waitersUncovered = [...this.#waitersCovered, ...this.#waitersUncovered]
    this.#waitersCovered = []
  }

  /** The held ticks have been written, and need the next sync. */
  heldWritten(): void {
    this.#uncovered = [...this.#uncovered, ...this.#held]
    this.#held = []
  }

  /** Releases all that the running sync does not cover. @param fault why they are not durable, if they are not */
  releaseAll(fault?: string): void {
    const ticks = [...this.#uncovered, ...this.#held]
    const waiters = this.#waitersUncovered
    this.#uncovered = []
    this.#held = []
    this.#waitersUncovered = []
    call(ticks, fault)
    call(waiters, fault)
  }
}

function call(callbacks: readonly Done[], fault?: string): void {
  for (let i = 0; i < callbacks.length; i++) callbacks[i](fault)
}

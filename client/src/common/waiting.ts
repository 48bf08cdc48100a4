// Waits that end: by time, by a signal, or because somebody woke the sleeper.

/** Node fires a timer with a longer delay at once. */
export const TIMER_MAX_MS = 2 ** 31 - 1

/** Resolves after `ms`, or as soon as `signal` is aborted; never rejects. */
export function pause(ms: number, signal?: AbortSignal): Promise<unknown> {
  return new Bell().wait(ms, signal)
}

/** Whether `work` settles within `ms`; never rejects. */
export function waitAtMost(work: Promise<unknown>, ms: number): Promise<boolean> {
  return new Promise(resolve => {
    const timer = ms > TIMER_MAX_MS ? undefined : setTimeout(resolve, ms, false)
    const settled = (): void => {
      clearTimeout(timer)
      resolve(true)
    }
    work.then(settled, settled)
  })
}

/** Waits for all microtasks, but for no timer or socket. */
export async function afterMicrotasks(): Promise<void> {
  // A nextTick callback runs after all microtasks only if a microtask has queued it.
  await Promise.resolve()
  await new Promise(resolve => process.nextTick(resolve))
}

/** A bell with a memory: a ring nobody waits for lets the next wait return at once. */
export class Bell {
  #rung = false
  readonly #sleepers = new Set<() => void>()

  ring(): void {
    if (this.#sleepers.size === 0) this.#rung = true
    for (const wake of this.#sleepers) wake()
  }

  /** Until the next ring, `ms` or `signal`. @returns whether it rang */
  wait(ms: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#rung || signal?.aborted) {
      const rang = this.#rung
      this.#rung = false
      return Promise.resolve(rang)
    }
    return new Promise(resolve => {
      const finish = (rang: boolean): void => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', late)
        this.#sleepers.delete(wake)
        resolve(rang)
      }
      const late = (): void => finish(false)
      const wake = (): void => finish(true)
      const timer = setTimeout(late, Math.min(ms, TIMER_MAX_MS))
      signal?.addEventListener('abort', late, { once: true })
      this.#sleepers.add(wake)
    })
  }
}

/** Delays that double from `firstMs` up to `maxMs`. `attempt` counts from 1. */
export function doubledMs(attempt: number, firstMs: number, maxMs: number): number {
  return Math.min(maxMs, firstMs * 2 ** Math.min(attempt - 1, 30))
}

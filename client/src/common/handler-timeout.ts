// Bounds the wait for a handler of the application.

import { TIMER_MAX_MS } from './waiting.js'

/** A handler did not end in time. It may still be running: its signal is aborted, and its result is ignored. */
export class HandlerTimeoutError extends Error {
  override readonly name = 'HandlerTimeoutError'
  constructor(readonly timeoutMs: number) {
    super(`the handler did not finish within ${timeoutMs} ms`)
  }
}

/** Settles as `work` does, or rejects with HandlerTimeoutError. `Infinity` waits for ever. */
export function withTimeout<T>(work: T | PromiseLike<T>, timeoutMs: number, keepsAlive = true): Promise<T> {
  if (timeoutMs > TIMER_MAX_MS) return Promise.resolve(work)
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new HandlerTimeoutError(timeoutMs)), timeoutMs)
    if (!keepsAlive) timer.unref()
    void Promise.resolve(work)
      .then(resolve, reject)
      .finally(() => clearTimeout(timer))
  })
}

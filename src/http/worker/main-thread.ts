// The HTTP thread's link to the main thread, which may be too busy to answer.

import type { ApiFailure, Health } from '../api.js'
import { HttpError } from '../http-error.js'
import { CALL_TIMEOUT_MS, sharedClockMs } from '../messages.js'
import type { Calls, FromWorker, Output, Peer, ToWorker } from '../messages.js'

/** Calls on the main thread at a time. Others wait here, where they cost no memory for results. */
const RUNNING_MAX = 8
const WAITING_MAX = 256
/** Lets the main thread report its own timeout first. */
const GRACE_MS = 500
const PROBE_TIMEOUT_MS = 500
const BUSY: Health = { state: 'busy', message: 'The server is busy and does not answer.' }

export class MainThread {
  readonly post: (message: FromWorker) => void
  /** A call stays after its timeout, so that messages cannot pile up for a blocked thread. */
  readonly #running = new Map<number, (result: Extract<ToWorker, { kind: 'result' }>) => void>()
  readonly #waiting = new Set<() => void>()
  #lastId = 0
  #health: Health = BUSY
  #probe: Promise<Health> | undefined
  #endProbe: ((health: Health) => void) | undefined

  constructor(post: (message: FromWorker) => void) {
    this.post = post
  }

  receive(message: ToWorker): void {
    if (message.kind === 'health') {
      this.#health = message.health
      this.#endProbe?.(message.health)
      this.#probe = undefined
    } else if (message.kind === 'result') {
      this.#running.get(message.id)?.(message)
      this.#running.delete(message.id)
      const [next] = this.#waiting
      next?.()
    }
  }

  /** Fails all calls, once the other end is gone. */
  abort(failure: ApiFailure): void {
    for (const start of this.#waiting) start()
    for (const [id, end] of this.#running) end({ kind: 'result', id, failure })
    this.#running.clear()
  }

  health(): Promise<Health> {
    return (this.#probe ??= new Promise(resolve => {
      const timer = setTimeout(() => resolve(this.#health.state === 'ready' ? BUSY : this.#health), PROBE_TIMEOUT_MS)
      this.#endProbe = health => {
        clearTimeout(timer)
        resolve(health)
      }
      this.post({ kind: 'probe' })
    }))
  }

  call<Route extends keyof Calls>(
    route: Route,
    peer: Peer,
    input: unknown,
    deadlineMs: number = sharedClockMs() + CALL_TIMEOUT_MS,
  ): Promise<Output<Route>> {
    return new Promise((resolve, reject) => {
      if (this.#waiting.size >= WAITING_MAX) throw new HttpError('unavailable', 'Too many requests are waiting.')
      const id = ++this.#lastId
      const timer = setTimeout(
        () => {
          this.#waiting.delete(start)
          reject(new HttpError('unavailable', BUSY.message))
        },
        Math.max(deadlineMs - sharedClockMs(), 0) + GRACE_MS,
      )
      const start = (): void => {
        this.#waiting.delete(start)
        this.#running.set(id, ({ output, failure }) => {
          clearTimeout(timer)
          if (failure === undefined) resolve(output as Output<Route>)
          else reject(new HttpError(failure.code, failure.message))
        })
        this.post({ kind: 'call', id, route, input, peer, deadlineMs })
      }
      if (this.#running.size < RUNNING_MAX) start()
      else this.#waiting.add(start)
    })
  }
}

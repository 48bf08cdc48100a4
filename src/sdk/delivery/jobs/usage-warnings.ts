// Warns of calls in BullMQ's form that a JobQueue accepts but reads differently. They cannot be refused, because a
// working program may contain them.

import { warn } from '../warning-events.js'

const EVENTS: readonly unknown[] = ['completed', 'failed', 'dead', 'lost', 'abandoned', 'error']

export class UsageWarnings {
  readonly #reported = new Set<string>()

  constructor(private readonly queue: string) {}

  checkAdd(thirdArgument: unknown): void {
    if (thirdArgument === undefined) return
    this.#warnOnce('ignores the third argument of add()', 'The data comes first: add(data, { name, id }).')
  }

  checkListener(event: unknown, listener: unknown): void {
    if (!EVENTS.includes(event)) {
      this.#warnOnce(`has no event '${String(event)}'`, `The events are ${EVENTS.join(', ')}.`)
    } else if (typeof listener === 'function' && listener.length > 1) {
      this.#warnOnce(
        `passes only one argument to a listener of '${String(event)}'`,
        "For example, write on('completed', ({ job, result }) => …).",
      )
    }
  }

  /** The worker checks the names in an object, and a string may be the name that a signal's listener receives. */
  checkStop(method: 'close' | 'stop', options: unknown): void {
    if (options !== true && typeof options !== 'number') return
    this.#warnOnce(`takes only { graceMs } in ${method}()`, `To stop at once, call ${method}({ graceMs: 0 }).`)
  }

  #warnOnce(message: string, advice: string): void {
    if (this.#reported.has(message)) return
    this.#reported.add(message)
    warn(`the queue '${this.queue}' ${message}`, advice)
  }
}

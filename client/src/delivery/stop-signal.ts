// The AbortSignal of a handler, which records whether the application has used it. A handler that never used its signal
// cannot have stopped early, so its success counts even after an abort.

import { getEventListeners } from 'node:events'

const used = new WeakSet<object>()

/** Records the lookup of any name, because a runtime's own functions, like AbortSignal.any(), use no public member. */
const RECORDING: object = new Proxy(Object.create(AbortSignal.prototype), {
  get: (target, name, signal) => Reflect.get(target, name, markUsed(signal)),
  set: (target, name, value, signal) => Reflect.set(target, name, value, markUsed(signal)),
})

function markUsed(signal: AbortSignal): AbortSignal {
  used.add(signal)
  return signal
}

export class StopSignal {
  readonly #controller = new AbortController()
  readonly signal: AbortSignal = Object.setPrototypeOf(this.#controller.signal, RECORDING)
  #isAborted = false

  /** Whether the handler may have learnt of an abort. */
  get hasTold(): boolean {
    return this.#isAborted && (used.has(this.signal) || !recordsDerivedSignals())
  }

  abort(reason: Error): void {
    const wasUsed = used.has(this.signal) || getEventListeners(this.signal, 'abort').length > 0
    this.#isAborted = true
    this.#controller.abort(reason)
    // The lookups of the abort itself are not the handler's.
    if (!wasUsed) used.delete(this.signal)
  }
}

/** If AbortSignal.any() leaves no record, before or after the abort of its source, every signal must count as used. */
function recordsDerivedSignals(): boolean {
  const sources = [new StopSignal(), new StopSignal()]
  sources[1].abort(new Error('a trial'))
  return sources.every(({ signal }) => {
    AbortSignal.any([signal])
    return used.has(signal)
  })
}

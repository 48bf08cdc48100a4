// The AbortSignal of a handler, which records whether the application has used it. A handler that never used its signal
// cannot have stopped early, so its success counts even after an abort.

import { getEventListeners } from 'node:events'

const used = new WeakSet<object>()
/** Every member through which code can learn of an abort. */
const MEMBERS = ['aborted', 'reason', 'throwIfAborted', 'addEventListener', 'onabort']

const RECORDING: object = Object.create(AbortSignal.prototype)
for (const name of MEMBERS) {
  Object.defineProperty(RECORDING, name, {
    configurable: true,
    get(this: AbortSignal): unknown {
      return Reflect.get(AbortSignal.prototype, name, markUsed(this))
    },
    set(this: AbortSignal, value: unknown): void {
      Reflect.set(AbortSignal.prototype, name, value, markUsed(this))
    },
  })
}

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
    if (getEventListeners(this.signal, 'abort').length > 0) markUsed(this.signal)
    this.#isAborted = true
    this.#controller.abort(reason)
  }
}

/** If a runtime's AbortSignal.any() reads no member of its sources, every signal must count as used. */
function recordsDerivedSignals(): boolean {
  const { signal } = new StopSignal()
  AbortSignal.any?.([signal])
  return used.has(signal)
}

// Typed events of a layer. A listener that throws is the listener's defect: it is told to the
// 'error' listeners of the same object, never to the loop that emitted, which must go on.

export type Listener<Event> = (event: Event) => void

const WARNING_GAP_MS = 10_000

/**
 * `Map` names the events and what each carries. Unlike in an EventEmitter, an 'error' or a 'failure' that nobody
 * listens for becomes a process warning.
 */
export class Events<Map extends { error: Error }> {
  readonly #listeners: { [Name in keyof Map]?: Set<Listener<Map[Name]>> } = {}
  #warnedMs = -Infinity

  /** @returns what removes the listener again */
  on<Name extends keyof Map>(name: Name, listener: Listener<Map[Name]>): () => void {
    const set = (this.#listeners[name] ??= new Set())
    set.add(listener)
    return () => void set.delete(listener)
  }

  protected hasListener(name: keyof Map): boolean {
    return (this.#listeners[name]?.size ?? 0) > 0
  }

  protected emit<Name extends keyof Map>(name: Name, event: Map[Name]): void {
    if ((name === 'error' || name === 'failure') && !this.hasListener(name)) this.#warn(String(name), event as Error)
    for (const listener of this.#listeners[name] ?? []) {
      callGuarded(
        () => listener(event),
        error => {
          if (name !== 'error') this.emit('error', error as Map['error'])
        },
      )
    }
  }

  #warn(name: string, { message }: Error): void {
    if (performance.now() - this.#warnedMs < WARNING_GAP_MS) return
    this.#warnedMs = performance.now()
    warn(message, `Listen for '${name}' to get every ${name}.`)
  }
}

/** The message may quote the application's text, whose control characters must not reach a terminal. */
export function warn(message: string, detail: string): void {
  process.emitWarning(`millrace-client: ${message.replace(/\p{Cc}/gu, '?')}`, { detail })
}

/** Runs a callback of the application without waiting for it. A throw or a rejection goes to `onError`. */
export function callGuarded(callback: () => unknown, onError: (error: Error) => void): void {
  try {
    const result = callback()
    if (isThenable(result)) result.then(undefined, error => onError(asError(error)))
  } catch (error) {
    onError(asError(error))
  }
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | null | undefined)?.then === 'function'
}

/** An Error whose `message` is a string, for any thrown value. Never throws. */
export function asError(thrown: unknown): Error {
  try {
    if (thrown instanceof Error && typeof thrown.message === 'string') return thrown
    return new Error(textOf(thrown), { cause: thrown })
  } catch {
    return new Error('a value that cannot be converted to a string was thrown', { cause: thrown })
  }
}

/** Some libraries throw plain objects, whose string form says nothing. */
function textOf(thrown: unknown): string {
  const text = String(thrown)
  if (typeof thrown !== 'object' || thrown === null || !text.startsWith('[object ')) return text
  const { message } = thrown as { message?: unknown }
  return typeof message === 'string' && message !== '' ? message : JSON.stringify(thrown)
}

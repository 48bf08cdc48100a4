// Carries a W3C trace context in an entry's fields, with what the application has registered in `@opentelemetry/api`.
//
// All copies of that package share one global object, and a copy ignores it if an older one has made it. So importing
// the package here would lose the traces of every application whose version is older than ours.

import type { Argument } from '../common/connection.js'

type Carrier = Record<string, string>
type Traced = { field(name: string): string | undefined }

/** The parts of a ContextManager and a TextMapPropagator that are used. */
interface Registered {
  readonly context?: {
    active(): unknown
    with<Result>(context: unknown, work: () => Result): Result
  }
  readonly propagation?: {
    inject(context: unknown, carrier: Carrier, setter: typeof ACCESS): void
    extract(context: unknown, carrier: Carrier, getter: typeof ACCESS): unknown
  }
}

const REGISTERED = Symbol.for('opentelemetry.js.api.1')
const NOTHING: Registered = {}
const FIELDS = ['traceparent', 'tracestate']
const ACCESS = {
  keys: (carrier: Carrier): string[] => Object.keys(carrier),
  get: (carrier: Carrier, name: string): string | undefined => carrier[name],
  set: (carrier: Carrier, name: string, value: string): void => void (carrier[name] = value),
}

function registered(): Registered {
  return (globalThis as { [REGISTERED]?: Registered })[REGISTERED] ?? NOTHING
}

/** Implements the Context of `@opentelemetry/api`, whose root context is available only by importing the package. */
class PlainContext {
  constructor(private readonly values: ReadonlyMap<symbol, unknown>) {}

  getValue(key: symbol): unknown {
    return this.values.get(key)
  }

  setValue(key: symbol, value: unknown): PlainContext {
    return new PlainContext(new Map(this.values).set(key, value))
  }

  deleteValue(key: symbol): PlainContext {
    return new PlainContext(new Map([...this.values].filter(([other]) => other !== key)))
  }
}

const EMPTY = new PlainContext(new Map())

/** Appends the active trace's fields to `words` (alternating names and values), unless `traceparent` is present. */
export function withActiveTrace(words: Argument[]): Argument[] {
  const { context, propagation } = registered()
  if (context === undefined || propagation === undefined) return words
  if (words.some((word, i) => i % 2 === 0 && word === 'traceparent')) return words
  const carrier: Carrier = {}
  propagation.inject(context.active(), carrier, ACCESS)
  return [...words, ...FIELDS.filter(name => name in carrier).flatMap(name => [name, carrier[name]])]
}

/** Runs `work` outside any trace. The timers and promises that `work` creates are untraced too. */
export function untraced<Result>(work: () => Result): Result {
  const { context } = registered()
  return context === undefined ? work() : context.with(EMPTY, work)
}

/** Runs `work` in the trace that the entry names, or else outside any trace. */
export function inTraceOf<Result>(entry: Traced | undefined, work: () => Result): Result {
  const { context, propagation } = registered()
  if (context === undefined || propagation === undefined || entry?.field('traceparent') === undefined) {
    return untraced(work)
  }
  const fields = FIELDS.map(name => [name, entry.field(name)]).filter(([, value]) => value !== undefined)
  return context.with(propagation.extract(EMPTY, Object.fromEntries(fields), ACCESS), work)
}

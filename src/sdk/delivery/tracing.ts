// Carries a W3C trace context in an entry's fields, with what the application has registered in `@opentelemetry/api`.
//
// All copies of that package share one global object, and a copy ignores it if an older one has made it. So importing
// the package here would lose the traces of every application whose version is older than ours.

import type { Fields } from './arguments.js'

type Carrier = Record<string, string>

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
const FIELDS = ['traceparent', 'tracestate']
const ACCESS = {
  keys: (carrier: Carrier): string[] => Object.keys(carrier),
  get: (carrier: Carrier, name: string): string | undefined => carrier[name],
  set: (carrier: Carrier, name: string, value: string): void => void (carrier[name] = value),
}

function registered(): Registered {
  return (globalThis as { [REGISTERED]?: Registered })[REGISTERED] ?? {}
}

function traceFields(fields: Carrier): Carrier {
  return Object.fromEntries(FIELDS.filter(name => name in fields).map(name => [name, fields[name]]))
}

/** Followed by the active trace, unless they have one or are empty. */
export function withActiveTrace(fields: Fields): Fields {
  const { context, propagation } = registered()
  if (context === undefined || propagation === undefined) return fields
  if (Object.keys(fields).length === 0 || 'traceparent' in fields) return fields
  const carrier: Carrier = {}
  propagation.inject(context.active(), carrier, ACCESS)
  return { ...fields, ...traceFields(carrier) }
}

/** Runs `work` in the trace that the fields name, if any. */
export function inTraceOf<Result>(fields: Carrier, work: () => Result): Result {
  const { context, propagation } = registered()
  if (context === undefined || propagation === undefined || !('traceparent' in fields)) return work()
  return context.with(propagation.extract(context.active(), traceFields(fields), ACCESS), work)
}

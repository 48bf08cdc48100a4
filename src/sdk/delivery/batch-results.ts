// Turns what a batch handler returns into a verdict for each of its entries. A failure that cannot be attributed to one
// entry fails them all, and a result that cannot be attributed reaches no requester.

import { types } from 'node:util'
import { asError, isThenable } from '../client/events.js'
import type { Verdict } from './delivery.js'

/** How deeply nested lists are searched for promises and errors. A handler that works in chunks returns two levels. */
const DEPTH = 3
const NO_RESULT: Verdict = { kind: 'succeeded', outcome: {} }
const UNATTRIBUTED: Verdict = {
  kind: 'succeeded',
  outcome: { error: 'the job has succeeded, but its batch handler did not return one result for each entry' },
}

/**
 * Waits for the promises in `result`, and resolves with the verdicts in the order of `entries`.
 * @param given the handler's own array of the entries, whose present order is the order of the results
 */
export async function verdictsOf<Item>(
  entries: readonly Item[],
  given: readonly Item[],
  result: unknown,
): Promise<Verdict[]> {
  const positions = new Map(Array.from(given, (entry, i) => [entry, i]))
  const parts = partsOf(result) ?? (isRecord(result) && !isSettled(result) ? Object.values(result) : [result])
  const verdicts = await Promise.all(parts.map(part => verdictOf(part, DEPTH)))
  const isComplete = verdicts.length === entries.length && given.length === entries.length
  if (Array.isArray(result) && isComplete && entries.every(entry => positions.has(entry))) {
    return entries.map(entry => verdicts[positions.get(entry)!])
  }
  if (Array.isArray(result) && entries.length === 1 && verdicts.length === 1) return verdicts
  const hasResults = Array.isArray(result) && verdicts.some(verdict => valueOf(verdict) !== undefined)
  const shared = verdicts.find(isFailure) ?? (hasResults ? UNATTRIBUTED : NO_RESULT)
  return entries.map(() => shared)
}

function verdictOf(part: unknown, depth: number): Verdict | Promise<Verdict> {
  if (isThenable(part)) return Promise.resolve(part).then(value => verdictOf(value, depth), failed)
  if (isError(part)) return failed(part)
  if (depth === 0) return succeeded(part)
  if (isSettled(part)) return part.status === 'rejected' ? failed(part.reason) : verdictOf(part.value, depth - 1)
  if (isRecord(part) && isError(part.error)) return failed(part.error)
  const inner = partsOf(part)
  if (inner === undefined) return succeeded(part)
  return Promise.all(inner.map(one => verdictOf(one, depth - 1))).then(
    all => all.find(isFailure) ?? succeeded(Array.isArray(part) && part.some(isThenable) ? all.map(valueOf) : part),
  )
}

/** The members of a list, or undefined for any other value. An iterator may do its work only when it is read. */
function partsOf(value: unknown): unknown[] | undefined {
  if (types.isMap(value)) return [...value.values()]
  const isIterator = typeof value === 'object' && value !== null && Symbol.iterator in value && 'next' in value
  return Array.isArray(value) || types.isSet(value) || isIterator ? Array.from(value as Iterable<unknown>) : undefined
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]' && !isError(value)
}

function isError(value: unknown): boolean {
  return value instanceof Error || types.isNativeError(value)
}

/** Whether the value has exactly the form of an element of Promise.allSettled(). */
function isSettled(value: unknown): value is PromiseSettledResult<unknown> {
  if (!isRecord(value) || (value.status !== 'fulfilled' && value.status !== 'rejected')) return false
  if (value.status === 'rejected' && isError(value.reason)) return true
  return Object.keys(value).length === 2 && (value.status === 'rejected' ? 'reason' : 'value') in value
}

function succeeded(value: unknown): Verdict {
  return { kind: 'succeeded', outcome: { value } }
}

function failed(thrown: unknown): Verdict {
  return { kind: 'failed', error: asError(thrown) }
}

function isFailure({ kind }: Verdict): boolean {
  return kind === 'failed'
}

function valueOf(verdict: Verdict): unknown {
  return verdict.kind === 'succeeded' ? verdict.outcome.value : undefined
}

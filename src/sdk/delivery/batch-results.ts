// Turns what a batch handler returns into a verdict for each of its entries. A failure that cannot be attributed to one
// entry fails them all, and a result that cannot be attributed reaches no requester.

import { types } from 'node:util'
import { asError, isThenable } from '../client/events.js'
import type { BatchArray } from './batch-array.js'
import type { Verdict } from './delivery.js'

/** How deeply nested lists are searched for promises and errors. A handler that works in chunks returns two levels. */
const DEPTH = 3
const NO_RESULT: Verdict = { kind: 'succeeded', outcome: {} }
const UNATTRIBUTED: Verdict = {
  kind: 'succeeded',
  outcome: { error: 'the job has succeeded, but the results of its batch cannot be matched to the entries' },
}

/** Waits for the promises in `returned`, and resolves with the verdicts in the order of the batch's entries. */
export async function verdictsOf<Item>(batch: BatchArray<Item>, returned: unknown): Promise<Verdict[]> {
  const { entries } = batch
  const result = types.isGeneratorObject(returned) ? await yieldsOf(returned) : returned
  const parts = partsOf(result) ?? (isRecord(result) && !isSettled(result) ? Object.values(result) : [result])
  const verdicts = await verdictsOfParts(parts)
  if (Array.isArray(result) && verdicts.length === entries.length) {
    if (batch.isInOrder || verdicts.every(verdict => isSame(verdict, verdicts[0]))) return verdicts
    const byEntry = await provenByMap(batch, verdicts)
    if (byEntry !== undefined) return entries.map(entry => byEntry.get(entry)!)
  }
  const hasResults = Array.isArray(result) && verdicts.some(verdict => valueOf(verdict) !== undefined)
  const shared = verdicts.find(isFailure) ?? (hasResults ? UNATTRIBUTED : NO_RESULT)
  return entries.map(() => shared)
}

/** The verdicts by entry, if one call of map() has made exactly these verdicts from the entries. */
async function provenByMap<Item>(
  batch: BatchArray<Item>,
  verdicts: Verdict[],
): Promise<Map<Item, Verdict> | undefined> {
  // The promises that gave the verdicts are settled, while those of another call may never be.
  const unsettled = new Promise<void>(resolve => setImmediate(resolve))
  const mappings = batch.mappings
  const made = await Promise.all(mappings.map(({ values }) => Promise.race([verdictsOfParts(values), unsettled])))
  const source = mappings.find((_, i) => made[i]?.every((verdict, at) => isSame(verdict, verdicts[at])))
  return source && new Map(source.order.map((entry, i) => [entry, verdicts[i]]))
}

/** A generator does its work only when it is read. */
async function yieldsOf(generator: Iterable<unknown> | AsyncIterable<unknown>): Promise<unknown[]> {
  const values: unknown[] = []
  for await (const value of generator) values.push(value)
  return values
}

function verdictsOfParts(parts: readonly unknown[]): Promise<Verdict[]> {
  return Promise.all(parts.map(part => verdictOf(part, DEPTH)))
}

function isSame(a: Verdict, b: Verdict): boolean {
  if (a.kind === 'failed' && b.kind === 'failed') return a.error.message === b.error.message
  return a.kind === b.kind && Object.is(valueOf(a), valueOf(b))
}

function verdictOf(part: unknown, depth: number): Verdict | Promise<Verdict> {
  if (isThenable(part)) return Promise.resolve(part).then(value => verdictOf(value, depth), failed)
  if (isError(part)) return failed(part)
  if (depth === 0) return succeeded(part)
  if (isSettled(part)) return part.status === 'rejected' ? failed(part.reason) : verdictOf(part.value, depth - 1)
  if (isRecord(part) && isError(part.error ?? part.err)) return failed(part.error ?? part.err)
  const inner = partsOf(part)
  if (inner === undefined) return succeeded(part)
  return Promise.all(inner.map(one => verdictOf(one, depth - 1))).then(
    all => all.find(isFailure) ?? succeeded(Array.isArray(part) && part.some(isThenable) ? all.map(valueOf) : part),
  )
}

/** The members of a list, or undefined for any other value. */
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

// Turns what a batch handler returns into a verdict for each of its entries. A failure that cannot be attributed to one
// entry fails them all.

import { types } from 'node:util'
import { asError, isThenable } from '../common/events.js'
import type { BatchArray } from './batch-array.js'
import { SUCCEEDED } from './delivery.js'
import type { Verdict } from './delivery.js'
import { isError } from './payload.js'

/** How deeply nested lists are searched for promises and errors. A handler that works in chunks returns two levels. */
const DEPTH = 3

/** The value of a success helps to recognize the call of map() that has made it. */
type Reading = Verdict & { readonly value?: unknown }

/**
 * Waits for the promises in `returned`, and resolves with the verdicts in the order of the batch's entries.
 * @param onAmbiguous is told how a result was read that the handler may have meant otherwise
 */
export async function verdictsOf<Item>(
  batch: BatchArray<Item>,
  returned: unknown,
  onAmbiguous: (reading: string) => void = () => undefined,
): Promise<Verdict[]> {
  const { entries } = batch
  // A generator does its work only when it is read.
  const result = types.isGeneratorObject(returned) ? await Array.fromAsync(returned) : returned
  const parts = partsOf(result) ?? (isRecord(result) && !isSettled(result) ? Object.values(result) : [result])
  // Only assignments by index leave holes, and such an array ends at the last index that was assigned.
  const isSparse = hasHoles(result)
  if (isSparse) while (parts.length < entries.length) parts.push(undefined)
  const verdicts = await verdictsOfParts(parts)
  const failure = verdicts.find(isFailure)
  if (failure === undefined) return entries.map(() => SUCCEEDED)
  const isComplete = Array.isArray(result) && verdicts.length === entries.length
  const isInOrder = (isSparse && batch.isIndexed) || verdicts.every(verdict => isSame(verdict, verdicts[0]))
  const matched = !isComplete ? undefined : isInOrder ? verdicts : await provenByMap(batch, verdicts)
  if (matched !== undefined) {
    const isInferred = verdicts.some((verdict, i) => isFailure(verdict) && mayBeData(parts[i]))
    if (isInferred) onAmbiguous('an element that contains a failure, so its entry fails')
    return matched
  }
  onAmbiguous('a failure that cannot be matched to one entry, so all entries fail')
  return entries.map(() => failure)
}

function hasHoles(value: unknown): boolean {
  return Array.isArray(value) && value.findIndex((_, i) => !(i in value)) >= 0
}

/** Whether an element that counts as a failure could also be an ordinary result of the application. */
function mayBeData(part: unknown): boolean {
  if (isSettled(part)) return !isError(part.status === 'rejected' ? part.reason : part.value)
  return !isError(part) && !isThenable(part)
}

/** The verdicts in the entries' order, if one call of map() has made exactly these verdicts from the entries. */
async function provenByMap<Item>(batch: BatchArray<Item>, verdicts: Verdict[]): Promise<Verdict[] | undefined> {
  // The promises that gave the verdicts are settled, while those of another call may never be.
  const unsettled = new Promise<void>(resolve => setImmediate(resolve))
  const mappings = batch.mappings
  const made = await Promise.all(mappings.map(({ values }) => Promise.race([verdictsOfParts(values), unsettled])))
  const source = mappings.find((_, i) => made[i]?.every((verdict, at) => isSame(verdict, verdicts[at])))
  const byEntry = new Map(source?.order.map((entry, i) => [entry, verdicts[i]]))
  return source && batch.entries.map(entry => byEntry.get(entry)!)
}

function verdictsOfParts(parts: readonly unknown[]): Promise<Verdict[]> {
  return Promise.all(parts.map(part => verdictOf(part, DEPTH)))
}

/** A thrown value that is no Error gets a new wrapper each time that it is read. */
function isSame(a: Reading, b: Reading): boolean {
  const thrown = (error: Error): unknown => (Object.hasOwn(error, 'cause') ? error.cause : error)
  if (a.kind === 'failed' && b.kind === 'failed') return Object.is(thrown(a.error), thrown(b.error))
  return a.kind === b.kind && Object.is(a.value, b.value)
}

function verdictOf(part: unknown, depth: number): Verdict | Promise<Verdict> {
  if (isThenable(part)) return Promise.resolve(part).then(value => verdictOf(value, depth), failed)
  if (isError(part)) return failed(part)
  if (depth === 0) return succeeded(part)
  if (isSettled(part)) return part.status === 'rejected' ? failed(part.reason) : verdictOf(part.value, depth - 1)
  if (isRecord(part) && isError(part.error ?? part.err)) return failed(part.error ?? part.err)
  const inner = partsOf(part)
  if (inner === undefined) return succeeded(part)
  return Promise.all(inner.map(one => verdictOf(one, depth - 1))).then(all => all.find(isFailure) ?? succeeded(part))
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

/** Whether the value has exactly the form of an element of Promise.allSettled(). */
function isSettled(value: unknown): value is PromiseSettledResult<unknown> {
  if (!isRecord(value) || (value.status !== 'fulfilled' && value.status !== 'rejected')) return false
  if (value.status === 'rejected' && isError(value.reason)) return true
  return Object.keys(value).length === 2 && (value.status === 'rejected' ? 'reason' : 'value') in value
}

function succeeded(value: unknown): Reading {
  return { kind: 'succeeded', value }
}

function failed(thrown: unknown): Verdict {
  return { kind: 'failed', error: asError(thrown) }
}

function isFailure({ kind }: Verdict): boolean {
  return kind === 'failed'
}

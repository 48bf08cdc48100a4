// Changes a stream's scheduled entries together with their fields and the indexes of their names and first tokens.
// Layout: docs/format/policy.md.
//
// A repair can lose a page of either tree, so a name may lack its entry, and an entry its name.

import type { Item, ItemTree } from './item-tree.js'
import { decodeScheduled, dueMsOf, encodeScheduled, scheduleKey, sequenceOf } from './schedule.js'
import type { ScheduledHeader } from './schedule.js'
import { dataKeyOf, separateFields } from './schedule-data.js'
import type { StreamPolicy } from './stream-policy.js'

/** The waiting entry of that name. */
export function findNamed(policy: StreamPolicy, name: Buffer): Item | undefined {
  const key = policy.scheduleNames.get(name)
  const value = key && policy.schedule.get(key)
  return value !== undefined && decodeScheduled(value).name?.equals(name) === true ? { key: key!, value } : undefined
}

/** The waiting entry that has this token, or had it before a step of the clock. */
export function findByToken(policy: StreamPolicy, token: Buffer): Item | undefined {
  const key = policy.schedule.has(token) ? token : policy.movedTokens.get(token)
  const value = key && policy.schedule.get(key)
  return value && { key: Buffer.from(key), value }
}

/** The entry's original token. Undefined if the entry has not moved, or repeats and so has no stable token. */
function firstTokenOf(key: Buffer, { wait, rule }: ScheduledHeader): Buffer | undefined {
  const hasMoved = wait !== undefined && rule === undefined && wait.firstDueMs !== dueMsOf(key)
  return hasMoved ? scheduleKey(wait.firstDueMs, sequenceOf(key)) : undefined
}

function preloadFirstToken(policy: StreamPolicy, key: Buffer, scheduled: ScheduledHeader): void {
  const token = firstTokenOf(key, scheduled)
  if (token !== undefined) policy.movedTokens.preload(token)
}

export function setFirstToken(policy: StreamPolicy, key: Buffer, scheduled: ScheduledHeader, isThere: boolean): void {
  const token = firstTokenOf(key, scheduled)
  if (token === undefined) return
  if (isThere) policy.movedTokens.set(token, key)
  else policy.movedTokens.delete(token)
}

/** Whether the name now belongs to another entry than the one at `key`. */
export function isSuperseded(names: ItemTree, name: Buffer, key: Buffer): boolean {
  return names.get(name)?.equals(key) === false
}

/** Reads no page for a token above all that the stream has given. */
export function isTokenInUse(policy: StreamPolicy, key: Buffer): boolean {
  return sequenceOf(key) <= policy.counter('sequence') && policy.schedule.has(key)
}

/**
 * Adds an entry whose token is free, or is that of the entry that it replaces: the one of the same name.
 * @param item with its fields inline
 * @param nowMs without it, the fields stay inline
 */
export function putScheduled(policy: StreamPolicy, item: Item, nowMs = Infinity): void {
  const { key, value } = item
  const { schedule } = policy
  const scheduled = decodeScheduled(value)
  const { name } = scheduled
  if (name !== undefined) {
    const old = findNamed(policy, name)
    schedule.preload(key)
    if (old !== undefined) setFirstToken(policy, old.key, decodeScheduled(old.value), false)
    if (old !== undefined && !old.key.equals(key)) schedule.delete(old.key)
    policy.scheduleNames.set(name, key)
    schedule.set(key, value)
  } else {
    schedule.preloadInsert(key)
    preloadFirstToken(policy, key, scheduled)
    const reference = separateFields(policy, item, dueMsOf(key) - nowMs)
    // A reference may go to a page that nobody has verified, since a repair can rebuild it from the fields.
    if (reference === undefined) schedule.set(key, value)
    else schedule.insert(key, reference)
  }
  setFirstToken(policy, key, scheduled, true)
  policy.setCounter('sequence', Math.max(sequenceOf(key), policy.counter('sequence')))
  policy.scheduleCursor = undefined
  policy.wakeAt(dueMsOf(key))
}

/** @param isFirst it is the earliest, which is cheaper to remove */
export function removeScheduled(policy: StreamPolicy, item: Item, isFirst = false): void {
  const { key, value } = item
  const scheduled = decodeScheduled(value)
  const { name } = scheduled
  const dataKey = dataKeyOf(item)
  preloadFirstToken(policy, key, scheduled)
  if (dataKey !== undefined) policy.scheduleData.delete(dataKey)
  setFirstToken(policy, key, scheduled, false)
  if (name !== undefined && !isSuperseded(policy.scheduleNames, name, key)) policy.scheduleNames.delete(name)
  if (isFirst) policy.schedule.dropFirst(1)
  else policy.schedule.delete(key)
}

interface Move {
  /** As for removeScheduled(). */
  readonly isFirst?: boolean
  /** Set when a clock step moves the entry, not its repeat rule. */
  readonly waitMs?: number | undefined
  /** The job that an entry with NOOVERLAP has just added. */
  readonly lastRun?: string | undefined
}

/** Moves an entry to the token `to`, which must be unused and have the same sequence number. */
export function moveScheduled(
  policy: StreamPolicy,
  { key, value }: Item,
  to: Buffer,
  { isFirst = false, waitMs, lastRun }: Move = {},
): void {
  const before = decodeScheduled(value)
  const { name } = before
  const wait = waitMs === undefined ? undefined : { ms: waitMs, firstDueMs: before.wait?.firstDueMs ?? dueMsOf(key) }
  const after = { ...before, wait, lastRun: lastRun ?? before.lastRun, fields: before.body }
  const moved = wait === before.wait && lastRun === undefined ? value : encodeScheduled(after)
  if (name !== undefined && !isSuperseded(policy.scheduleNames, name, key)) policy.scheduleNames.set(name, to)
  setFirstToken(policy, key, before, false)
  setFirstToken(policy, to, after, true)
  if (isFirst) policy.schedule.dropFirst(1)
  else policy.schedule.delete(key)
  policy.schedule.set(to, moved)
  if (waitMs !== undefined) policy.scheduleCursor = undefined
  policy.wakeAt(dueMsOf(to))
}

// Changes a stream's scheduled entries together with the indexes of their names and first tokens.
// Layout: docs/format/policy.md.
//
// A repair can lose a page of either tree, so a name may lack its entry, and an entry its name.

import type { Item, ItemTree } from './item-tree.js'
import { decodeScheduled, dueMsOf, encodeScheduled, scheduleKey, sequenceOf } from './schedule.js'
import type { Scheduled } from './schedule.js'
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
function firstTokenOf(key: Buffer, { wait, rule }: Scheduled): Buffer | undefined {
  const hasMoved = wait !== undefined && rule === undefined && wait.firstDueMs !== dueMsOf(key)
  return hasMoved ? scheduleKey(wait.firstDueMs, sequenceOf(key)) : undefined
}

function setFirstToken(policy: StreamPolicy, key: Buffer, scheduled: Scheduled, isThere: boolean): void {
  const token = firstTokenOf(key, scheduled)
  if (token === undefined) return
  if (isThere) policy.movedTokens.set(token, key)
  else policy.movedTokens.delete(token)
}

/** Whether the name now belongs to another entry than the one at `key`. */
export function isSuperseded(names: ItemTree, name: Buffer, key: Buffer): boolean {
  return names.get(name)?.equals(key) === false
}

/** Adds an entry whose token is free, or is that of the entry that it replaces: the one of the same name. */
export function putScheduled(policy: StreamPolicy, { key, value }: Item): void {
  const { schedule } = policy
  const scheduled = decodeScheduled(value)
  const { name } = scheduled
  if (name !== undefined) {
    const old = findNamed(policy, name)
    schedule.preload(key)
    if (old !== undefined) setFirstToken(policy, old.key, decodeScheduled(old.value), false)
    if (old !== undefined && !old.key.equals(key)) schedule.delete(old.key)
    policy.scheduleNames.set(name, key)
  }
  setFirstToken(policy, key, scheduled, true)
  schedule.set(key, value)
  policy.setCounter('sequence', Math.max(sequenceOf(key), policy.counter('sequence')))
  policy.scheduleCursor = undefined
  policy.wakeAt(dueMsOf(key))
}

/** @param isFirst it is the earliest, which is cheaper to remove */
export function removeScheduled(policy: StreamPolicy, { key, value }: Item, isFirst = false): void {
  const scheduled = decodeScheduled(value)
  const { name } = scheduled
  setFirstToken(policy, key, scheduled, false)
  if (name !== undefined && !isSuperseded(policy.scheduleNames, name, key)) policy.scheduleNames.delete(name)
  if (isFirst) policy.schedule.dropFirst(1)
  else policy.schedule.delete(key)
}

/**
 * Moves an entry to the token `to`, which must be unused and have the same sequence number.
 * @param how `isFirst` as for removeScheduled(); `waitMs` is set when a clock step moves the entry, not its repeat rule
 */
export function moveScheduled(
  policy: StreamPolicy,
  { key, value }: Item,
  to: Buffer,
  { isFirst = false, waitMs }: { readonly isFirst?: boolean; readonly waitMs?: number | undefined } = {},
): void {
  const before = decodeScheduled(value)
  const { name } = before
  const wait = waitMs === undefined ? undefined : { ms: waitMs, firstDueMs: before.wait?.firstDueMs ?? dueMsOf(key) }
  const after = { ...before, wait }
  const moved = wait === before.wait ? value : encodeScheduled(after)
  if (name !== undefined && !isSuperseded(policy.scheduleNames, name, key)) policy.scheduleNames.set(name, to)
  setFirstToken(policy, key, before, false)
  setFirstToken(policy, to, after, true)
  if (isFirst) policy.schedule.dropFirst(1)
  else policy.schedule.delete(key)
  policy.schedule.set(to, moved)
  if (waitMs !== undefined) policy.scheduleCursor = undefined
  policy.wakeAt(dueMsOf(to))
}

// Changes a stream's scheduled entries together with the index of their names. Layout: docs/format/policy.md.
//
// A repair can lose a page of either tree, so a name may lack its entry, and an entry its name.

import type { Item, ItemTree } from './item-tree.js'
import { decodeScheduled, dueMsOf, sequenceOf } from './schedule.js'
import type { StreamPolicy } from './stream-policy.js'

/** The waiting entry of that name. */
export function findNamed(policy: StreamPolicy, name: Buffer): Item | undefined {
  const key = policy.scheduleNames.get(name)
  const value = key && policy.schedule.get(key)
  return value !== undefined && decodeScheduled(value).name?.equals(name) === true ? { key: key!, value } : undefined
}

/** Whether the name now belongs to another entry than the one at `key`. */
export function isSuperseded(names: ItemTree, name: Buffer, key: Buffer): boolean {
  return names.get(name)?.equals(key) === false
}

/** Adds an entry whose token is free, or is that of the entry that it replaces: the one of the same name. */
export function putScheduled(policy: StreamPolicy, { key, value }: Item): void {
  const { schedule } = policy
  const { name } = decodeScheduled(value)
  if (name !== undefined) {
    const old = findNamed(policy, name)
    schedule.preload(key)
    if (old !== undefined && !old.key.equals(key)) schedule.delete(old.key)
    policy.scheduleNames.set(name, key)
  }
  schedule.set(key, value)
  policy.setCounter('sequence', Math.max(sequenceOf(key), policy.counter('sequence')))
  policy.scheduleCursor = undefined
  policy.wakeAt(dueMsOf(key))
}

/** @param isFirst it is the earliest, which is cheaper to remove */
export function removeScheduled(policy: StreamPolicy, { key, value }: Item, isFirst = false): void {
  const { name } = decodeScheduled(value)
  if (name !== undefined && !isSuperseded(policy.scheduleNames, name, key)) policy.scheduleNames.delete(name)
  if (isFirst) policy.schedule.dropFirst(1)
  else policy.schedule.delete(key)
}

/** Gives a named entry a free token with the same sequence number. @param isFirst as for removeScheduled() */
export function moveScheduled(policy: StreamPolicy, { key, value }: Item, to: Buffer, isFirst = false): void {
  policy.scheduleNames.set(decodeScheduled(value).name!, to)
  if (isFirst) policy.schedule.dropFirst(1)
  else policy.schedule.delete(key)
  policy.schedule.set(to, value)
  policy.wakeAt(dueMsOf(to))
}

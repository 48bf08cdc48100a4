// The definition and the arguments that MQSTORE and MQFETCH share.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { KeptName } from '../../keyspace/key-lookup.js'
import { takeBetween } from '../stream/arguments.js'
import type { Args } from '../table/args.js'
import { countedKeys, Flag, withDefaults } from '../table/spec.js'

export const defineMessageCommand = withDefaults({
  flags: Flag.Write | Flag.DenyOom | Flag.MovableKeys,
  keys: countedKeys(['RW', 'access', 'update'], 1),
  categories: ['hash', 'sortedset'],
  group: 'hash',
  since: '8.8.0',
  complexity: 'O(log N) for each message',
})

export const MESSAGES_MAX = 1000
const KEPT_LISTS_MAX = 256
const KEPT_LIST_BYTES_MAX = 4096

export type Key = KeptName

/** By the bytes of the keys in a request. */
const keptLists = new Map<string, readonly Key[]>()

/** The same lists of keys come again and again, so their names are made and hashed only once. */
export function takeKeys(a: Args, min: number, max: number): readonly Key[] {
  const count = takeBetween(a, 'numkeys', min, max)
  if (count >= a.remaining) throw new ReplyError(replyErrors.syntax)
  const { request, at } = a
  const [from, to] = [request.headerOf(at), request.headerOf(at + count)]
  const list = to - from > KEPT_LIST_BYTES_MAX ? undefined : request.buffer.latin1Slice(from, to)
  a.at += count
  const kept = list === undefined ? undefined : keptLists.get(list)
  if (kept !== undefined) return kept
  const names = Array.from({ length: count }, (_, i) => request.text(at + i))
  if (new Set(names).size < count) throw new ReplyError('ERR a key is named twice')
  const keys = names.map(text => ({ text, keyHash: 0 }))
  if (keptLists.size >= KEPT_LISTS_MAX) keptLists.clear()
  if (list !== undefined) keptLists.set(list, keys)
  return keys
}

// What MQSTORE and MQFETCH share: their keys, the storage's clock, and writes that are journaled as the commands which
// the scripts in lua/queue call. docs/format/queue.md describes the keys.
//
// Both commands serve the common case of their script. Otherwise they reply with null or an error before any change,
// and the library runs the script.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { KeptName } from '../../keyspace/key-lookup.js'
import { requestOf } from '../../resp/request.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import type { Content } from '../../types/hashed/fields.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import { createHash, hashToWrite, listpackLimits } from '../hash/hash-store.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag } from '../table/spec.js'
import { createZset, zsetLimits, zsetToWrite } from '../zset/zset-store.js'

export const COMMON = {
  flags: Flag.Write | Flag.DenyOom | Flag.MovableKeys,
  keys: [{ flags: ['RW', 'access', 'update'], begin: { index: 1 }, find: { keyNumIndex: 0, firstKey: 1, step: 1 } }],
  categories: ['hash', 'sortedset'],
  group: 'hash',
  since: '8.8.0',
  complexity: 'O(log N) for each message',
} as const

export const MESSAGES_MAX = 1000
/** What a message adds to the effects on one hash and one sorted set, apart from its body. */
export const MESSAGE_FRAMING_BYTES = 192
/** Each message of a batch takes a microsecond, so the storage's clock may lead by this much without a clock step. */
const STEP_US = 100_000
const WHOLE_NUMBER = /^(?:0|[1-9]\d*)$/
/** Leaves room to count on without losing precision. */
const NUMBER_MAX = Number.MAX_SAFE_INTEGER - 2 ** 32
const KEPT_LISTS_MAX = 256
const KEPT_LIST_BYTES_MAX = 4096

export type Key = KeptName

/** By the bytes of the keys in a request. */
const keptLists = new Map<string, readonly Key[]>()

export function takeCount(a: Args, name: string, min: number, max: number): number {
  const count = a.integer()
  if (count < min || count > max) throw new ReplyError(`ERR ${name} must be between ${min} and ${max}`)
  return count
}

/** The same lists of keys come again and again, so their names are made and hashed only once. */
export function takeKeys(a: Args, min: number, max: number): readonly Key[] {
  const count = takeCount(a, 'numkeys', min, max)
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

export function hashAt(ctx: CommandContext, key: Key): HashValue | undefined {
  return hashToWrite(ctx, ctx.db.expect(key))
}

export function zsetAt(ctx: CommandContext, key: Key): ZsetValue | undefined {
  return zsetToWrite(ctx, ctx.db.expect(key))
}

export function fieldText(hash: HashValue | undefined, field: string): string | undefined {
  const value = hash?.get(field)
  return typeof value === 'object' ? value.latin1Slice() : value
}

/** Undefined unless the text is a number as the library writes it. */
export function wholeNumber(text: string | undefined): number | undefined {
  return text !== undefined && WHOLE_NUMBER.test(text) ? countable(Number(text)) : undefined
}

export function countable(value: number | bigint | undefined): number | undefined {
  return typeof value === 'number' && value >= 0 && value <= NUMBER_MAX ? value : undefined
}

export interface StorageTime {
  /** Unix microseconds, later than any time that the storage has given. */
  readonly nowUs: number
  /** A new value for the field `behind`, which the caller must write. */
  readonly behind: string | undefined
}

/** As timeAfter() in lua/queue/_clock.lua. Undefined if the storage is gone or its clock is damaged. */
export function readClock(ctx: CommandContext, meta: HashValue | undefined): StorageTime | undefined {
  const lastUs = wholeNumber(fieldText(meta, 'clock'))
  const behind = fieldText(meta, 'behind')
  const behindUs = behind === undefined ? 0 : wholeNumber(behind)
  if (lastUs === undefined || behindUs === undefined) return undefined
  const serverUs = Math.floor(ctx.server.clock.nowUs())
  const leastUs = lastUs + 1
  if (serverUs >= leastUs - STEP_US)
    return { nowUs: Math.max(serverUs, leastUs), behind: behindUs > 0 ? '0' : undefined }
  if (serverUs + behindUs < leastUs - STEP_US) return { nowUs: leastUs, behind: String(leastUs - serverUs) }
  return { nowUs: Math.max(serverUs + behindUs, leastUs), behind: undefined }
}

/** Whether the user could make this call from a script, so that the commands grant nothing that an ACL withholds. */
export function mayCall({ session: { account }, server }: CommandContext, command: string, key: string): boolean {
  if (account.unrestricted) return true
  return account.check(server.table.byName(command)!, requestOf([command, key, '0'])) === undefined
}

/** If corruption interrupts a write, only its key is quarantined, and not all keys of the request. */
export function setFields(ctx: CommandContext, named: Key, fields: string[], values: readonly Content[]): void {
  const key = ctx.db.expect(named)
  ctx.db.fenced(key, () => {
    const hash = hashToWrite(ctx, key) ?? createHash(ctx, key)
    const limits = listpackLimits(ctx)
    const words: Content[] = []
    for (let i = 0; i < fields.length; i++) {
      hash.set(fields[i], values[i], limits)
      words.push(fields[i], values[i])
    }
    ctx.effect('HSET', key, words)
  })
  ctx.signalModified(key)
  ctx.notify('h', 'hset', key, ctx.db, fields)
}

/** As setFields(), for a sorted set. */
export function setScores(ctx: CommandContext, named: Key, members: string[], scores: readonly number[]): void {
  const key = ctx.db.expect(named)
  ctx.db.fenced(key, () => {
    const zset = zsetToWrite(ctx, key) ?? createZset(ctx, key)
    const limits = zsetLimits(ctx)
    const words: (string | number)[] = []
    for (let i = 0; i < members.length; i++) {
      const old = zset.scoreOf(members[i])
      if (old !== scores[i]) zset.set(members[i], scores[i], old, limits)
      words.push(scores[i], members[i])
    }
    ctx.effect('ZADD', key, words)
  })
  ctx.signalModified(key)
  ctx.notify('z', 'zadd', key)
}

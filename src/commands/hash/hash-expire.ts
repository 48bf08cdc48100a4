// HEXPIRE and its three siblings, HTTL and its three, HPERSIST: expiries of single fields of a hash, as in Redis 7.4.
// Journaled are absolute times; fields whose time lies in the past are removed and journaled as their removal. What is
// due later is removed when the hash is next looked at, or by the expire cycle (types/database).

import type { HashValue } from '../../types/hash/hash-value.js'
import { isPast } from '../shared/expire-time.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { fieldExpiryMs, parseExpire, parseKeyAndFields } from './hash-field-options.js'
import type { Condition, ExpireOptions } from './hash-field-options.js'
import { hashAt, hashToWrite } from './hash-store.js'
import { Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { tryParse, unwrap } from '../stream/arguments.js'
import { settleRemoval } from '../shared/fields-store.js'
import { announce } from '../shared/key-events.js'

const defineExpiryCommand = withDefaults({ group: 'hash', since: '7.4.0', complexity: 'O(log N) for each field' })

/** What a field is answered with. */
const NO_FIELD = -2
const NO_EXPIRY = -1
const REFUSED = 0
const DONE = 1
const REMOVED = 2

/** A field without expiry counts as one that never expires. */
function mayExpire(condition: Condition | undefined, atMs: number, oldMs: number): boolean {
  if (condition === undefined) return true
  if (oldMs === 0) return condition === 'NX' || condition === 'LT'
  return condition === 'XX' || (condition === 'GT' && atMs > oldMs) || (condition === 'LT' && atMs < oldMs)
}

function runExpire(
  ctx: CommandContext,
  key: string,
  hash: HashValue | undefined,
  options: ExpireOptions,
  atMs: number,
): void {
  const { condition, fields } = options
  const set: string[] = []
  const removed: string[] = []
  hash?.readForExpiry(fields, atMs)
  ctx.reply.array(fields.length)
  for (const field of fields) {
    if (hash?.has(field) !== true) ctx.reply.integer(NO_FIELD)
    else if (!mayExpire(condition, atMs, hash.expiryOf(field))) ctx.reply.integer(REFUSED)
    else if (isPast(ctx, atMs)) {
      hash.remove(field)
      removed.push(field)
      ctx.reply.integer(REMOVED)
    } else {
      hash.setExpiry(field, atMs)
      set.push(field)
      ctx.reply.integer(DONE)
    }
  }
  if (hash === undefined) return
  if (set.length > 0 && hash.count > 0) ctx.db.expirer.noteFieldExpiry(ctx.db.peek(key)!, atMs)
  if (set.length > 0) ctx.effect('HPEXPIREAT', key, atMs, 'FIELDS', set.length, set)
  if (removed.length > 0) ctx.effect('HDEL', key, removed)
  if (removed.length > 0) settleRemoval(ctx, key, hash, 'h', 'hdel', removed)
  else if (set.length > 0) settleRemoval(ctx, key, hash, 'h', 'hexpire', set)
}

function expireCommand(name: string, unit: 's' | 'ms', absolute: boolean, summary: string): CommandSpec<never> {
  return defineExpiryCommand({
    name,
    arity: -6,
    flags: Flag.Write | Flag.Fast,
    indexCopies: 2,
    keys: keysAt(['RW', 'update'], 1),
    summary,
    parse: (args: Args) => ({ key: args.key(), rest: tryParse(args, a => parseExpire(a, name, unit, absolute)) }),
    run(ctx, { key, rest }) {
      const hash = hashToWrite(ctx, key)
      const options = unwrap(rest)
      runExpire(ctx, key, hash, options, fieldExpiryMs(options.time, ctx.nowMs, name))
    },
  })
}

type Reading = (expireAtMs: number, nowMs: number) => number

function ttlCommand(name: string, summary: string, read: Reading): CommandSpec<never> {
  return defineExpiryCommand({
    name,
    arity: -5,
    flags: Flag.ReadOnly | Flag.Fast,
    keys: keysAt(['RO', 'access'], 1),
    summary,
    ...(name.endsWith('ttl') ? { tips: ['nondeterministic_output'] } : {}),
    parse: parseKeyAndFields,
    run(ctx, { key, rest }) {
      const hash = hashAt(ctx, key)
      const fields = unwrap(rest)
      ctx.reply.array(fields.length)
      for (const field of fields) {
        const expireAtMs = hash?.expiryOf(field) ?? 0
        if (expireAtMs !== 0) ctx.reply.integer(read(expireAtMs, ctx.nowMs))
        else ctx.reply.integer(hash?.has(field) ? NO_EXPIRY : NO_FIELD)
      }
    },
  })
}

const hpersist = defineExpiryCommand({
  name: 'hpersist',
  arity: -5,
  flags: Flag.Write | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Removes the expiry from fields of a hash.',
  parse: parseKeyAndFields,
  run(ctx, { key, rest }) {
    const hash = hashToWrite(ctx, key)
    const fields = unwrap(rest)
    const persisted: string[] = []
    hash?.readMembers(fields)
    ctx.reply.array(fields.length)
    for (const field of fields) {
      if (hash?.persist(field)) {
        persisted.push(field)
        ctx.reply.integer(DONE)
      } else ctx.reply.integer(hash?.has(field) ? NO_EXPIRY : NO_FIELD)
    }
    if (persisted.length === 0) return
    ctx.changed(persisted.length)
    announce(ctx, 'h', 'hpersist', key, persisted)
  },
})

/** Rounded up: a field that has a part of a second left is not said to be due. */
const wholeSeconds = (ms: number): number => Math.ceil(ms / 1000)

export const hashExpiries: readonly CommandSpec<never>[] = [
  expireCommand('hexpire', 's', false, 'Makes fields of a hash expire after a number of seconds.'),
  expireCommand('hpexpire', 'ms', false, 'Makes fields of a hash expire after a number of milliseconds.'),
  expireCommand('hexpireat', 's', true, 'Makes fields of a hash expire at a Unix time in seconds.'),
  expireCommand('hpexpireat', 'ms', true, 'Makes fields of a hash expire at a Unix time in milliseconds.'),
  ttlCommand('httl', 'Seconds until fields of a hash expire.', (at, now) => wholeSeconds(at - now)),
  ttlCommand('hpttl', 'Milliseconds until fields of a hash expire.', (at, now) => at - now),
  ttlCommand('hexpiretime', 'Unix times in seconds at which fields of a hash expire.', at => wholeSeconds(at)),
  ttlCommand('hpexpiretime', 'Unix times in milliseconds at which fields of a hash expire.', at => at),
  hpersist,
]

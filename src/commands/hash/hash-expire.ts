// HEXPIRE and its three siblings, HTTL and its three, HPERSIST: expiries of single fields of a hash, as in Redis 7.4.
// Journaled are absolute times; fields whose time lies in the past are removed and journaled as their removal. What is
// due later is removed when the hash is next looked at, or by the expire cycle (types/database).

import type { ReplyError } from '../../base/errors.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { fieldExpiryMs, parseExpire, parseFields } from './hash-field-options.js'
import type { Condition, ExpireOptions } from './hash-field-options.js'
import { hashAt, hashToWrite } from './hash-store.js'
import { defineHashCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { tryParse, unwrap } from '../stream/arguments.js'
import { settleRemoval } from '../shared/fields-store.js'

/** What a field is answered with. */
const NO_FIELD = -2
const NO_EXPIRY = -1
const REFUSED = 0
const DONE = 1
const REMOVED = 2

interface FieldsOf<T> {
  readonly key: string
  /** Redis looks at the key before it complains about these. */
  readonly rest: T | ReplyError
}

function parseKeyAndFields(args: Args): FieldsOf<string[]> {
  return { key: args.key(), rest: tryParse(args, parseFields) }
}

/** A field without expiry counts as one that never expires. */
function mayExpire(condition: Condition | undefined, atMs: number, oldMs: number): boolean {
  if (condition === undefined) return true
  if (oldMs === 0) return condition === 'NX' || condition === 'LT'
  return condition === 'XX' || (condition === 'GT' && atMs > oldMs) || (condition === 'LT' && atMs < oldMs)
}

function answerAll(ctx: CommandContext, fields: readonly string[], answer: number): void {
  ctx.reply.array(fields.length)
  for (let i = 0; i < fields.length; i++) ctx.reply.integer(answer)
}

function runExpire(ctx: CommandContext, key: string, hash: HashValue, options: ExpireOptions, atMs: number): void {
  const { condition, fields } = options
  const set: string[] = []
  const removed: string[] = []
  hash.readForExpiry(fields, atMs)
  ctx.reply.array(fields.length)
  for (const field of fields) {
    const answer = expireField(ctx, hash, field, atMs, condition)
    if (answer === DONE) set.push(field)
    else if (answer === REMOVED) removed.push(field)
    ctx.reply.integer(answer)
  }
  if (set.length > 0 && hash.count > 0) ctx.db.expirer.noteFieldExpiry(ctx.db.peek(key)!, atMs)
  if (set.length > 0) ctx.effect('HPEXPIREAT', key, atMs, 'FIELDS', set.length, set)
  if (removed.length > 0) ctx.effect('HDEL', key, removed)
  if (removed.length > 0) settleRemoval(ctx, key, hash, 'h', 'hdel', removed)
  else if (set.length > 0) settleRemoval(ctx, key, hash, 'h', 'hexpire', set)
}

function expireField(
  ctx: CommandContext,
  hash: HashValue,
  field: string,
  atMs: number,
  condition: Condition | undefined,
): number {
  if (!hash.has(field)) return NO_FIELD
  if (!mayExpire(condition, atMs, hash.expiryOf(field))) return REFUSED
  // At replay a past time is kept: the removal of the field follows in the journal.
  if (atMs <= ctx.nowMs && !ctx.replaying) {
    hash.remove(field)
    return REMOVED
  }
  hash.setExpiry(field, atMs)
  return DONE
}

function expireCommand(name: string, unit: 's' | 'ms', absolute: boolean, summary: string): CommandSpec<never> {
  return defineHashCommand({
    name,
    arity: -6,
    flags: Flag.Write | Flag.Fast,
    indexCopies: 2,
    keys: keysAt(['RW', 'update'], 1),
    since: '7.4.0',
    summary,
    complexity: 'O(log N) for each field',
    parse: (args: Args): FieldsOf<ExpireOptions> => ({
      key: args.key(),
      rest: tryParse(args, a => parseExpire(a, name, unit, absolute)),
    }),
    run(ctx, { key, rest }) {
      const hash = hashToWrite(ctx, key)
      const options = unwrap(rest)
      const atMs = fieldExpiryMs(options.time, ctx.nowMs, name)
      if (hash === undefined) answerAll(ctx, options.fields, NO_FIELD)
      else runExpire(ctx, key, hash, options, atMs)
    },
  })
}

type Reading = (expireAtMs: number, nowMs: number) => number

function ttlCommand(name: string, summary: string, read: Reading): CommandSpec<never> {
  return defineHashCommand({
    name,
    arity: -5,
    flags: Flag.ReadOnly | Flag.Fast,
    keys: keysAt(['RO', 'access'], 1),
    since: '7.4.0',
    summary,
    complexity: 'O(log N) for each field',
    ...(name.endsWith('ttl') ? { tips: ['nondeterministic_output'] } : {}),
    parse: parseKeyAndFields,
    run(ctx, { key, rest }) {
      const hash = hashAt(ctx, key)
      const fields = unwrap(rest)
      if (hash === undefined) return answerAll(ctx, fields, NO_FIELD)
      ctx.reply.array(fields.length)
      for (const field of fields) {
        const expireAtMs = hash.expiryOf(field)
        if (expireAtMs !== 0) ctx.reply.integer(read(expireAtMs, ctx.nowMs))
        else ctx.reply.integer(hash.has(field) ? NO_EXPIRY : NO_FIELD)
      }
    },
  })
}

const hpersist = defineHashCommand({
  name: 'hpersist',
  arity: -5,
  flags: Flag.Write | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  since: '7.4.0',
  summary: 'Removes the expiry from fields of a hash.',
  complexity: 'O(log N) for each field',
  parse: parseKeyAndFields,
  run(ctx, { key, rest }) {
    const hash = hashToWrite(ctx, key)
    const fields = unwrap(rest)
    if (hash === undefined) return answerAll(ctx, fields, NO_FIELD)
    const persisted: string[] = []
    hash.readMembers(fields)
    ctx.reply.array(fields.length)
    for (const field of fields) {
      if (hash.persist(field)) {
        persisted.push(field)
        ctx.reply.integer(DONE)
      } else ctx.reply.integer(hash.has(field) ? NO_EXPIRY : NO_FIELD)
    }
    if (persisted.length === 0) return
    ctx.changed(persisted.length)
    ctx.signalModified(key)
    ctx.notify('h', 'hpersist', key, ctx.db, persisted)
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

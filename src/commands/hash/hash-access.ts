// HSETEX, HGETEX and HGETDEL: access to fields that also changes their lifetime. The outcomes are journaled as HSET,
// HDEL, HPEXPIREAT and HPERSIST.

import { replyBeforeChange } from '../../resp/reply.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import { settleRemoval } from '../shared/fields-store.js'
import { tryParse, unwrap } from '../stream/arguments.js'
import { replyContent } from '../string/string-store.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag, keysAt, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { fieldExpiryMs, parseAccess, parseKeyAndFields } from './hash-field-options.js'
import { createHash, hashToWrite, listpackLimits } from './hash-store.js'
import { requireEntries } from '../../base/working-memory.js'
import { isPast } from '../shared/expire-time.js'
import { announce } from '../shared/key-events.js'

const defineAccessCommand = withDefaults({ group: 'hash', since: '8.0.0', complexity: 'O(log N) for each field' })
/** An HPEXPIREAT effect, apart from its key and fields. */
const EXPIRY_EFFECT_BYTES = 128

/** Replies with the values and returns the fields that exist. If `removing`, a repeated field is null. */
function replyValues(
  ctx: CommandContext,
  hash: HashValue | undefined,
  fields: readonly string[],
  removing: boolean,
): string[] {
  requireEntries(0, Math.min(fields.length, hash?.count ?? 0))
  const found: string[] = []
  const removed = new Set<string>()
  replyBeforeChange(ctx.reply, () => {
    ctx.reply.array(fields.length)
    for (const field of fields) {
      const value = removed.has(field) ? undefined : hash?.get(field)
      if (value === undefined) ctx.reply.nullBulk()
      else {
        replyContent(ctx.reply, value)
        found.push(field)
        if (removing) removed.add(field)
      }
    }
  })
  return found
}

function removeFields(ctx: CommandContext, key: string, hash: HashValue, fields: readonly string[]): void {
  for (const field of fields) hash.remove(field)
  ctx.effect('HDEL', key, fields)
  settleRemoval(ctx, key, hash, 'h', 'hdel', fields)
}

function expireFields(
  ctx: CommandContext,
  key: string,
  hash: HashValue,
  fields: readonly string[],
  atMs: number,
): void {
  if (isPast(ctx, atMs)) return removeFields(ctx, key, hash, fields)
  for (const field of fields) hash.setExpiry(field, atMs)
  ctx.db.expirer.noteFieldExpiry(ctx.db.peek(key)!, atMs)
  ctx.effect('HPEXPIREAT', key, atMs, 'FIELDS', fields.length, fields)
  announce(ctx, 'h', 'hexpire', key, fields)
}

const hgetdel = defineAccessCommand({
  name: 'hgetdel',
  arity: -5,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RW', 'access', 'delete'], 1),
  summary: 'Returns the values of fields of a hash and deletes the fields.',
  parse: parseKeyAndFields,
  run(ctx, { key, rest: fields }) {
    const hash = hashToWrite(ctx, key)
    hash?.readMembers(unwrap(fields))
    const found = replyValues(ctx, hash, unwrap(fields), true)
    if (hash !== undefined && found.length > 0) removeFields(ctx, key, hash, found)
  },
})

const hgetex = defineAccessCommand({
  name: 'hgetex',
  arity: -5,
  flags: Flag.Write | Flag.Fast,
  indexCopies: 2,
  keys: keysAt(['RW', 'access', 'update'], 1),
  summary: 'Returns the values of fields of a hash and sets or removes their expiry.',
  parse: (args: Args) => ({ key: args.key(), options: tryParse(args, a => parseAccess(a, 'hgetex')) }),
  run(ctx, { key, options }) {
    const hash = hashToWrite(ctx, key)
    const { fields, expiry } = unwrap(options)
    const atMs = typeof expiry === 'object' ? fieldExpiryMs(expiry, ctx.nowMs, 'hgetex') : undefined
    if (expiry !== undefined) hash?.readForExpiry(fields, atMs)
    const found = replyValues(ctx, hash, fields, atMs !== undefined && isPast(ctx, atMs))
    if (hash === undefined || found.length === 0 || expiry === undefined) return
    if (atMs !== undefined) return expireFields(ctx, key, hash, found, atMs)
    const persisted = found.filter(field => hash.persist(field))
    if (persisted.length === 0) return
    ctx.effect('HPERSIST', key, 'FIELDS', persisted.length, persisted)
    announce(ctx, 'h', 'hpersist', key, persisted)
  },
})

const hsetex = defineAccessCommand({
  name: 'hsetex',
  arity: -6,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  indexCopies: 2,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Sets fields of a hash and their expiry, optionally only if all or none of them exist.',
  parse: (args: Args) => ({ key: args.key(), options: parseAccess(args, 'hsetex') }),
  run(ctx, { key, options: { fields, values, expiry, condition } }) {
    const atMs = typeof expiry === 'object' ? fieldExpiryMs(expiry, ctx.nowMs, 'hsetex') : undefined
    const found = hashToWrite(ctx, key)
    if (condition !== undefined && fields.some(field => (found?.has(field) === true) !== (condition === 'FXX'))) {
      return ctx.reply.integer(0)
    }
    found?.readForExpiry(fields, atMs)
    const keepsExpiry = expiry === 'KEEPTTL'
    const expiring = keepsExpiry && found !== undefined ? fields.filter(field => found.expiryOf(field) !== 0) : []
    const requestBytes = ctx.request.to - ctx.request.from
    ctx.reserveEffects(2 * requestBytes + (expiring.length + 1) * (key.length + EXPIRY_EFFECT_BYTES))
    const hash = found ?? createHash(ctx, key)
    const limits = listpackLimits(ctx)
    const effect: (string | Buffer)[] = ['HSET', key]
    for (let i = 0; i < fields.length; i++) {
      hash.set(fields[i], values[i], limits, keepsExpiry)
      effect.push(fields[i], values[i])
    }
    ctx.effect(effect)
    for (const field of expiring) ctx.effect('HPEXPIREAT', key, hash.expiryOf(field), 'FIELDS', 1, field)
    announce(ctx, 'h', 'hset', key, fields)
    if (atMs !== undefined) expireFields(ctx, key, hash, fields, atMs)
    ctx.reply.integer(1)
  },
})

export const hashAccessors: readonly CommandSpec<never>[] = [hgetdel, hgetex, hsetex]

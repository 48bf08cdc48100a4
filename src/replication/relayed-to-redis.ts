// A Redis or Valkey primary's commands are journaled as they arrive. These reduce the newer ones to commands that any
// replica of this server knows. A primary sends only commands that took effect, so their conditions are dropped.

import { compareIds, formatId } from '../base/stream-id.js'
import { wholeMs } from '../commands/shared/expire-time.js'
import type { Dialect } from '../rdb/rdb-dialect.js'
import type { Request } from '../resp/request.js'
import type { HashValue } from '../types/hash/hash-value.js'
import type { StreamValue } from '../types/stream/stream-api.js'
import { argumentsOf, keywordAt } from './command-parts.js'
import type { Command, Effect } from './command-parts.js'
import { lowestDelivered } from '../types/stream/groups/many-groups.js'

/** Deletes the oldest entries up to an ID that no group has pending, until the stream has a given length. */
const TRIM_ACKNOWLEDGED = `local key, from, inFront = KEYS[1], '-', true
local length, target = redis.call('XLEN', key), tonumber(ARGV[1])
local groups = redis.call('XINFO', 'GROUPS', key)
while length > target do
local id, free = redis.call('XRANGE', key, from, ARGV[2], 'COUNT', 1)[1][1], true
for _, group in ipairs(groups) do free = free and #redis.call('XPENDING', key, group[2], id, id, 1) == 0 end
from, inFront = '(' .. id, inFront and free
if inFront then length = length - redis.call('XTRIM', key, 'MAXLEN', length - 1)
elseif free then length = length - redis.call('XDEL', key, id) end
end`

/** The trim with ACKED that has left `stream` as it is. */
export function acknowledgedTrim(key: Buffer, stream: StreamValue, dialect: Dialect): Command {
  // ACKED is older than idempotence.
  if (dialect.idempotence) return ['XTRIM', key, 'MAXLEN', stream.length, 'ACKED']
  const delivered = lowestDelivered(stream)
  const limit = compareIds(delivered, stream.lastId) < 0 ? delivered : stream.lastId
  return ['EVAL', TRIM_ACKNOWLEDGED, 1, key, stream.length, formatId(limit)]
}

export function conditionalSet(effect: Effect): Command[] | undefined {
  const { request } = effect
  for (let i = 3; i < request.argc; i++) if (keywordAt(request, i).startsWith('IF')) return [plainSet(effect, 1)]
  return undefined
}

/** MSETEX */
export function setStrings(effect: Effect): Command[] {
  return Array.from({ length: Number(effect.request.text(1)) }, (_, i) => plainSet(effect, 2 + 2 * i))
}

function plainSet({ request, db }: Effect, keyAt: number): Command {
  const command = ['SET', request.bytes(keyAt), request.bytes(keyAt + 1)]
  const atMs = db.findEvenExpired(request.text(keyAt))?.expireAtMs ?? 0
  return atMs === 0 ? command : [...command, 'PXAT', wholeMs(atMs)]
}

/** HSETEX */
export function setFields(effect: Effect): Command[] {
  const pairs = fieldBlock(effect.request, 2)
  const fields = pairs.filter((_, i) => i % 2 === 0)
  return [['HSET', effect.request.bytes(1), ...pairs], ...currentExpiries(effect, fields)]
}

/** HGETDEL */
export function deleteFields({ request }: Effect): Command[] {
  return [['HDEL', request.bytes(1), ...fieldBlock(request, 1)]]
}

/** HPERSIST. A Redis replica that is behind would ignore it for a field whose time has passed meanwhile. */
export function persistFields({ request, db, dialect }: Effect): Command[] {
  const hash = db.findEvenExpired(request.text(1))?.value as HashValue | undefined
  if (hash === undefined || !dialect.fieldExpiry) return []
  return fieldBlock(request, 1).flatMap(field => {
    const value = hash.get(field.latin1Slice())
    return value === undefined ? [] : [['HSET', request.bytes(1), field, value]]
  })
}

/** HPEXPIREAT. Only recent Redis versions accept a condition after the fields. */
export function expireFields(effect: Effect): Command[] | undefined {
  const { request, dialect } = effect
  const isPlain = request.is(3, 'FIELDS') && request.argc === 5 + Number(request.text(4))
  return isPlain && dialect.fieldExpiry ? undefined : currentExpiries(effect, fieldBlock(request, 1))
}

function currentExpiries({ request, db, dialect }: Effect, fields: Buffer[]): Command[] {
  const hash = db.findEvenExpired(request.text(1))?.value as HashValue | undefined
  if (hash === undefined || !dialect.fieldExpiry) return []
  return fields.flatMap(field => {
    const atMs = hash.expiryOf(field.latin1Slice())
    return atMs === 0 ? [] : [['HPEXPIREAT', request.bytes(1), atMs, 'FIELDS', 1, field]]
  })
}

/** The arguments after `FIELDS count`. */
function fieldBlock(request: Request, wordsPerField: number): Buffer[] {
  let at = 2
  while (at < request.argc && !request.is(at, 'FIELDS')) at++
  return argumentsOf(request, at + 2, at + 2 + wordsPerField * Number(request.text(at + 1)))
}

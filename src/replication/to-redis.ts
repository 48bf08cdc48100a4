// Translates journal effects into commands for a Redis or Valkey replica. Nothing may be sent that the replica does not
// know: it would discard the whole transaction around it.

import { compareIds, formatId, ID_MAX, isZeroId } from '../base/stream-id.js'
import { effectAsCommands, isPolicyEffect } from '../commands/queue/redis-effects.js'
import { queuesOf } from '../commands/queue/queues-of.js'
import { wholeMs } from '../commands/shared/expire-time.js'
import { IMPORT_COMMAND } from '../commands/queue/import.js'
import { UPSTREAM_COMMAND } from '../commands/table/replication.js'
import type { Database } from '../keyspace/keyspace.js'
import { dumpFor, lacksChecksum, versionOf } from '../rdb/dump-payload.js'
import { decodeLibraries, encodeLibraries } from '../rdb/libraries-payload.js'
import { IDEMPOTENT_IDS, lossesOf, PREFIXES } from '../rdb/losses.js'
import { withServerAlias } from '../rdb/portable-library.js'
import type { Dialect } from '../rdb/rdb-dialect.js'
import type { Loss } from '../rdb/rdb-export.js'
import { quotedName } from '../rdb/rdb-loader.js'
import { requestOf } from '../resp/request.js'
import type { Request } from '../resp/request.js'
import { HashValue } from '../types/hash/hash-value.js'
import { argumentsOf, encodeCommand, keywordAt, streamOf, streamOptions } from './command-parts.js'
import type { Command, Effect } from './command-parts.js'
import { mailboxCommands } from './mailbox-to-redis.js'
import { conditionalSet, deleteFields, expireFields, persistFields, setFields, setStrings } from './relayed-to-redis.js'
import { addOrTrim, deletion, delivery, release } from './stream-to-redis.js'

const RDB_STRING = 0
/** LZF shrinks 264 bytes to 3 at best, so a shorter payload holds no element of 16,378 bytes. */
const BOUNDARY_PAYLOAD_BYTES_MIN = 186

/** Returns undefined for an effect that needs no change. */
type Translation = (effect: Effect) => Command[] | undefined

const onlyWith =
  (feature: keyof Dialect): Translation =>
  ({ dialect }) =>
    dialect[feature] ? undefined : []

/** An effect that is neither here nor a policy effect or an outcome is sent unchanged: see to-redis.test.ts. */
export const TRANSLATIONS = new Map<string, Translation>([
  ['XNODELIMITS', () => []],
  [UPSTREAM_COMMAND, () => []],
  [IMPORT_COMMAND, ({ request }) => (request.is(2, 'POLICY') ? [] : needsFullSync())],
  ['XPREFIXSET', () => []],
  ['XPREFIXSETID', () => []],
  ['XPREFIXDEL', () => []],
  ['XPREFIXLOAD', () => []],
  ['XPREFIXADOPTED', () => []],
  ['XADD', addOrTrim],
  ['XTRIM', addOrTrim],
  ['XDELIVERED', delivery],
  ['XDELEX', deletion],
  ['XACKDEL', deletion],
  ['XNACK', release],
  ['XSETID', setId],
  ['MBAPPEND', mailbox],
  ['MBREPLACED', mailbox],
  ['MBTRIM', mailbox],
  ['XCFGSET', onlyWith('idempotence')],
  ['XIDMPEXPIRE', () => []],
  ['XIDMPRECORD', onlyWith('idempotence')],
  ['SET', conditionalSet],
  ['MSETEX', setStrings],
  ['DELEX', ({ request }) => [['DEL', request.bytes(1)]]],
  ['HSETEX', setFields],
  ['HGETDEL', deleteFields],
  ['HPEXPIREAT', expireFields],
  ['HPERSIST', persistFields],
  ['BITOP', effect => (/^(AND|OR|XOR|NOT)$/.test(keywordAt(effect.request, 1)) ? undefined : byValue(effect, 2))],
  ['ZUNIONSTORE', aggregate],
  ['ZINTERSTORE', aggregate],
  ['GEOSEARCHSTORE', effect => byValue(effect, 1)],
  ['RESTORE', restore],
  ['FUNCTION', loadFunctions],
])

/** Call right after the change: some translations read its result from `db`. May return a view of the request. */
export function toRedis(request: Request, db: Database, nowMs: number, dialect: Dialect): Buffer[] {
  if (isPolicyEffect(request)) return []
  const commands = TRANSLATIONS.get(keywordAt(request, 0))?.({ request, db, nowMs, dialect })
  if (commands !== undefined) return commands.map(encodeCommand)
  const outcome = effectAsCommands(request)?.flatMap(command => toRedis(requestOf(command), db, nowMs, dialect))
  return outcome ?? [request.buffer.subarray(request.from, request.to)]
}

/** Beside the policy effects, these can give their key something that a replica cannot hold. */
const MAY_LOSE = new Set(['XGROUPSTATE', IMPORT_COMMAND, 'RESTORE', 'HSETEX', 'HPEXPIREAT'])

/** What a replica would lack after the effect. Call it as toRedis(). */
export function lossOf({ request, db, nowMs, dialect }: Effect): Loss | undefined {
  const name = keywordAt(request, 0)
  let what: string | undefined
  if (name === 'XPREFIXSET' || name === 'XPREFIXLOAD') {
    if (queuesOf(db).prefixes?.catalog.definitions.length) return { what: PREFIXES, where: `database ${db.index}` }
  } else if (name === 'XADD' || name === 'XIDMPRECORD') {
    const hasId = name !== 'XADD' || streamOptions(request).idempotence.length > 0
    const isSent = (): boolean => name !== 'XADD' || streamOptions(request).idempotence[2] !== undefined
    if (hasId && !(dialect.idempotence && isSent())) what = IDEMPOTENT_IDS
  } else if (MAY_LOSE.has(name) || isPolicyEffect(request)) {
    const value = db.findEvenExpired(request.text(1))?.value
    what = value && lossesOf(value, dialect, nowMs).at(0)
  }
  return what === undefined ? undefined : { what, where: `key ${quotedName(request.text(1))} of database ${db.index}` }
}

function mailbox(effect: Effect): Command[] {
  return mailboxCommands(effect, byValue)
}

function needsFullSync(): never {
  throw new Error('a stream is being imported from another shard')
}

function unknownEncoding(): never {
  throw new Error("a stream element's encoding depends on the replica's version")
}

function aggregate(effect: Effect): Command[] | undefined {
  for (let i = 4; i < effect.request.argc; i++) if (effect.request.is(i, 'COUNT')) return byValue(effect, 1)
  return undefined
}

function restore(effect: Effect): Command[] | undefined {
  const payload = effect.request.bytes(3)
  // A listpack may have a back length that would crash the replica; see isBoundarySize in listpack.ts.
  const isPortable = payload[0] === RDB_STRING || payload.length < BOUNDARY_PAYLOAD_BYTES_MIN
  const isReadable = versionOf(payload) <= effect.dialect.version && !lacksChecksum(payload)
  return isPortable && isReadable ? undefined : byValue(effect, 1)
}

/** Most servers refuse a last ID below their greatest deleted one, so that is lowered first. */
function setId(effect: Effect): Command[] | undefined {
  const { request, db } = effect
  const { lastId, maxDeletedId } = streamOf(request, db)!
  if (isZeroId(maxDeletedId)) return undefined
  if (compareIds(maxDeletedId, lastId) > 0) return byValue(effect, 1)
  const lower = ['XSETID', request.bytes(1), formatId(ID_MAX), 'MAXDELETEDID', formatId(maxDeletedId)]
  return request.argc === 3 ? undefined : [lower, argumentsOf(request)]
}

/** Sends the resulting value of a key in place of the command. */
function byValue({ request, db, dialect }: Effect, keyAt: number): Command[] {
  const key = request.text(keyAt)
  const entry = db.findEvenExpired(key)
  if (entry === undefined) return [['DEL', key]]
  const { value } = entry
  // Redis and Valkey share the commands for field expiry, but not its encoding.
  const payload = dumpFor(value, Infinity, unknownEncoding, { ...dialect, fieldExpiry: false })
  const commands: Command[] = [['RESTORE', key, wholeMs(entry.expireAtMs), payload, 'REPLACE', 'ABSTTL']]
  if (value instanceof HashValue && dialect.fieldExpiry && value.soonestExpiryMs !== 0) {
    value.each(field => {
      const atMs = value.expiryOf(field)
      if (atMs !== 0) commands.push(['HPEXPIREAT', key, atMs, 'FIELDS', 1, field])
    })
  }
  return commands
}

function loadFunctions({ request, dialect }: Effect): Command[] | undefined {
  const last = request.argc - 1
  if (request.is(1, 'LOAD') && !dialect.serverApi) {
    return [[...argumentsOf(request, 0, last), withServerAlias(request.bytes(last))]]
  }
  const codes = request.is(1, 'RESTORE') ? decodeLibraries(request.bytes(2)) : undefined
  return codes && [['FUNCTION', 'RESTORE', encodeLibraries(codes), ...argumentsOf(request, 3)]]
}

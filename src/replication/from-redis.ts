// Translates what Redis and Valkey write to replicas and to an AOF into effects that replay can run.

import { ReplyError, replyErrors } from '../base/errors.js'
import { compareIds, equalIds, formatId } from '../base/stream-id.js'
import { commandTable } from '../commands/all-commands.js'
import { listMoveEffects } from '../commands/list/list-move-many.js'
import { idAt } from '../commands/stream/arguments.js'
import { Args } from '../commands/table/args.js'
import { isForeignCommand } from '../commands/table/foreign-commands.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandTable } from '../commands/table/table.js'
import { parseZmove, parseZmovemember, zsetMoveEffects } from '../commands/zset/zset-move.js'
import type { Database, Keyspace } from '../keyspace/keyspace.js'
import { isIntact } from '../rdb/dump-payload.js'
import { SETTABLE_EXPIRY_MS_MAX } from '../rdb/hash-rdb.js'
import { journaledPayload } from '../rdb/journaled-payload.js'
import { PayloadError } from '../rdb/payload-error.js'
import type { Request } from '../resp/request.js'
import { positionAfter } from '../types/stream/groups/read-progress.js'
import { argumentsOf, encodeCommand, keywordAt, streamOf, streamOptions } from './command-parts.js'
import type { Command, DatabaseCommand } from './command-parts.js'
import { fromSlotRecord } from './slot-records.js'

/** XCLAIM key group consumer 0 id TIME t RETRYCOUNT n FORCE JUSTID LASTID id */
const CLAIM = { ID: 5, LASTID: 12, ARGUMENTS: 14 } as const

/** RESTORE applies the configured limits to the result. */
const PAYLOAD_LIMITS = { stringBytesMax: 2 ** 30, unpackedBytesMax: 2 ** 30 }

/** Each returns undefined for a command that needs no change. */
const TRANSLATIONS = new Map<string, (request: Request, db: Database) => Command[] | undefined>([
  ['xadd', addOrTrim],
  ['xtrim', addOrTrim],
  ['xclaim', claim],
  ['xidmprecord', idempotentId],
  ['xsetid', setId],
  ['hpexpireat', request => capFieldExpiry(request, 2)],
  ['hsetex', setFields],
  // A replica journals what it runs, and its own replicas may be of a release without these.
  ['lmovem', (request, db) => unlessRefused(() => listMoveEffects(db, new Args(request)))],
  ['zmove', (request, db) => unlessRefused(() => zsetMoveEffects(db, parseZmove(new Args(request))))],
  ['zmovemember', (request, db) => unlessRefused(() => zsetMoveEffects(db, parseZmovemember(new Args(request))))],
  ['restore', request => withJournaledPayload(argumentsOf(request), 3)],
  ['function|restore', request => withJournaledPayload(argumentsOf(request), 2)],
  // It only updates the count cached in the value.
  ['pfcount', () => []],
  ['script|load', () => []],
  ['script|flush', () => []],
])

let table: CommandTable | undefined

/**
 * Call right before running the result; undefined means the request itself. SELECT, MULTI, EXEC, PING, REPLCONF and
 * PUBLISH are the caller's.
 * @throws ReplyError for anything but a known change to the data
 */
export function fromRedis(request: Request, keyspace: Keyspace, database: number): DatabaseCommand[] | undefined {
  return (
    fromSlotRecord(request, keyspace) ??
    replacingMove(request, keyspace, database) ??
    translated(request, keyspace.database(database))?.map(command => ({ database, bytes: encodeCommand(command) }))
  )
}

function translated(request: Request, db: Database): Command[] | undefined {
  if (request.is(0, 'RESTORE-ASKING')) {
    const restore = [Buffer.from('RESTORE'), ...argumentsOf(request, 1)]
    return withJournaledPayload(restore, 3) ?? [restore]
  }
  // It only exempts a key from eviction.
  if (request.is(0, 'BLESS')) return []
  const command = (table ??= commandTable()).lookup(request)
  if (command === undefined) {
    if (isForeignCommand(keywordAt(request, 0).toLowerCase())) throw new ReplyError('this command is not supported')
    throw new ReplyError('unknown command; if it was renamed, use the same rename-command here')
  }
  const translate = TRANSLATIONS.get(command.name)
  const isWrite = (command.flags & (Flag.Write | Flag.Internal)) === Flag.Write && command.name !== 'migrate'
  if (!isWrite && translate === undefined) throw new ReplyError('it is not a supported write command')
  if (!command.takes(request.argc)) throw new ReplyError(replyErrors.wrongArity(command.name))
  return translate?.(request, db)
}

/** A command that cannot be translated runs as it came, and fails as it would for a client. */
function unlessRefused(translate: () => Command[] | undefined): Command[] | undefined {
  try {
    return translate()
  } catch (error) {
    if (error instanceof ReplyError || error instanceof PayloadError) return undefined
    throw error
  }
}

function withJournaledPayload(command: readonly Buffer[], at: number): Command[] | undefined {
  return unlessRefused(() => {
    if (at >= command.length || !isIntact(command[at])) return undefined
    const payload = journaledPayload(command[at], PAYLOAD_LIMITS)
    return payload === command[at] ? undefined : [command.map((arg, i) => (i === at ? payload : arg))]
  })
}

/** Valkey's MOVE key db REPLACE. */
function replacingMove(request: Request, keyspace: Keyspace, database: number): DatabaseCommand[] | undefined {
  if (!request.is(0, 'MOVE') || request.argc !== 4 || !request.is(3, 'REPLACE')) return undefined
  const [key, target] = [request.text(1), request.text(2)]
  if (!/^(0|[1-9]\d{0,6})$/.test(target) || Number(target) === database) return undefined
  if (keyspace.database(database).findEvenExpired(key) === undefined) return []
  return [
    { database: Number(target), bytes: encodeCommand(['DEL', key]) },
    { database, bytes: encodeCommand(['MOVE', key, target]) },
  ]
}

function addOrTrim(request: Request): Command[] | undefined {
  const { noMakeStream, trim, limit, policy, idempotence, end } = streamOptions(request)
  // A duplicate is propagated with its ID unresolved.
  if (idempotence.length > 0 && keywordAt(request, end) === '*') return []
  if (limit.length === 0 || trim[1]?.toString() === '~') return undefined
  // An approximate trim arrives as an exact one that still has its LIMIT.
  return [
    [...argumentsOf(request, 0, 2), ...noMakeStream, ...trim, ...policy, ...idempotence, ...argumentsOf(request, end)],
  ]
}

/** Redis 7.0 sends a delivery as a claim that raises the group's ID, and leaves out the new entries-read. */
function claim(request: Request, db: Database): Command[] | undefined {
  if (request.argc !== CLAIM.ARGUMENTS || !request.is(CLAIM.LASTID, 'LASTID')) return undefined
  const [id, lastId] = [idAt(request, CLAIM.ID), idAt(request, CLAIM.LASTID + 1)]
  if (id === undefined || lastId === undefined || !equalIds(id, lastId)) return undefined
  const stream = streamOf(request, db)
  const group = stream?.group(request.text(2))
  if (stream === undefined || group === undefined || compareIds(id, group.lastDeliveredId) <= 0) return undefined
  const next = group.firstUndeliveredId()
  if (next === undefined || !equalIds(next, id)) return undefined
  const delivery = { firstId: id, lastId: id, entries: 1, entriesInHoles: 0 }
  const read = positionAfter(stream, group.position, group.lastDeliveredId, delivery) ?? -1
  return [
    argumentsOf(request),
    ['XGROUP', 'SETID', request.bytes(1), group.name, formatId(id), 'ENTRIESREAD', read < 0 ? -1 : read],
  ]
}

/** A rewritten AOF may name an entry that was deleted. */
function idempotentId(request: Request, db: Database): Command[] | undefined {
  const id = idAt(request, 4)
  return id !== undefined && streamOf(request, db)?.has(id) === false ? [] : undefined
}

/** A rewritten AOF may give a deleted ID above the last one, which no server accepts. */
function setId(request: Request): Command[] | undefined {
  const at = request.argc - 1
  if (!request.is(at - 1, 'MAXDELETEDID')) return undefined
  const [id, deleted] = [idAt(request, 2), idAt(request, at)]
  return id && deleted && compareIds(deleted, id) > 0 ? [[...argumentsOf(request, 0, at), formatId(id)]] : undefined
}

function setFields(request: Request): Command[] | undefined {
  for (let i = 2; i + 1 < request.argc && !request.is(i, 'FIELDS'); i++) {
    if (request.is(i, 'PXAT')) return capFieldExpiry(request, i + 1)
  }
  return undefined
}

/** Valkey accepts later times than Redis. */
function capFieldExpiry(request: Request, at: number): Command[] | undefined {
  if (!(Number(request.text(at)) > SETTABLE_EXPIRY_MS_MAX)) return undefined
  return [[...argumentsOf(request, 0, at), SETTABLE_EXPIRY_MS_MAX, ...argumentsOf(request, at + 1)]]
}

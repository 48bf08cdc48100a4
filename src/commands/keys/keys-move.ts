// RENAME, RENAMENX and MOVE: a value under another name or in another database. The expiry goes with it.

import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { noteRenamedQueue } from '../queue/jobs/renamed-queues.js'
import { adoptStream } from '../queue/prefix/adoption.js'
import { queuesOf } from '../queue/queues-of.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineKeyCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { forbidInCluster } from '../cluster/restrictions.js'
import { notifyOverwrite } from '../shared/key-events.js'
import { noteArrival } from './arrival.js'
import { RenameCheck } from './letter-access.js'

export const SAME_OBJECTS = 'ERR source and destination objects are the same'
export const DATABASE_OUT_OF_RANGE = 'ERR DB index is out of range'

const EFFECT_FRAMING_BYTES = 64
const NOT_AN_INT32 = 'ERR value is out of range, value must between -2147483648 and 2147483647'

/** The next argument as a C int. */
export function parseInt32(args: Args): number {
  const value = args.integer()
  if (value !== (value | 0)) throw new ReplyError(NOT_AN_INT32)
  return value
}

export function databaseOf(ctx: CommandContext, index: number): Database {
  if (!ctx.keyspace.hasDatabase(index)) throw new ReplyError(DATABASE_OUT_OF_RANGE)
  return ctx.keyspace.database(index)
}

interface TwoKeys {
  readonly from: string
  readonly to: string
}

function parseTwoKeys(args: Args): TwoKeys {
  return { from: args.key(), to: args.key() }
}

/** Moves the value of `from`; what `to` held is dropped. `from` exists. */
function rename(ctx: CommandContext, from: string, to: string): void {
  // Under its new key it would count as a new stream, for which no order is meant.
  if (!ctx.replaying && queuesOf(ctx.db).prefixes?.adoption.orders.length) adoptStream(ctx, from)
  const before = ctx.db.peek(to)?.type
  const taken = ctx.db.detach(from)!
  const entry = ctx.db.put(to, taken.value)
  noteArrival(ctx, ctx.db, entry)
  entry.stamp = taken.stamp
  if (taken.expireAtMs !== 0) ctx.db.setExpiry(entry, taken.expireAtMs)
  ctx.changed()
  ctx.signalModified(from)
  ctx.signalModified(to)
  if (before !== undefined) ctx.notify('n', 'new', to)
  ctx.notify('g', 'rename_from', from)
  ctx.notify('g', 'rename_to', to)
  notifyOverwrite(ctx, to, before, entry.type)
  if (entry.type === 'stream') noteRenamedQueue(ctx, to, entry.value as StreamValue)
}

/** Replies and returns true, unless the check needs another step. */
type Renaming = (ctx: CommandContext, keys: TwoKeys, check?: RenameCheck) => boolean

function runRenaming(ctx: CommandContext, keys: TwoKeys, renaming: Renaming): Steps | undefined {
  const check = RenameCheck.of(ctx, keys.to)
  return check === undefined ? void renaming(ctx, keys) : whileChecking(() => renaming(ctx, keys, check), check)
}

function* whileChecking(work: () => boolean, check: RenameCheck): Steps {
  using _check = check
  while (!(yield* step(work)));
}

const renameAlways: Renaming = (ctx, { from, to }, check) => {
  if (ctx.db.findToWrite(from) === undefined) throw new ReplyError(replyErrors.noSuchKey)
  if (from !== to) {
    if (check?.passes(ctx, from) === false) return false
    rename(ctx, from, to)
  }
  ctx.reply.ok()
  return true
}

const renameIfFree: Renaming = (ctx, { from, to }, check) => {
  if (ctx.db.findToWrite(from) === undefined) throw new ReplyError(replyErrors.noSuchKey)
  const isFree = from !== to && ctx.db.findToWrite(to) === undefined
  if (isFree) {
    if (check?.passes(ctx, from) === false) return false
    rename(ctx, from, to)
  }
  ctx.reply.integer(Number(isFree))
  return true
}

const renameRow = defineKeyCommand({
  name: 'rename',
  arity: 3,
  flags: Flag.Write,
  keys: [...keysAt(['RW', 'access', 'delete'], 1), ...keysAt(['OW', 'update'], 2)],
  summary: 'Gives a key another name; a key of that name is replaced.',
  parse: parseTwoKeys,
  run: (ctx, keys) => runRenaming(ctx, keys, renameAlways),
})

const renamenx = defineKeyCommand({
  name: 'renamenx',
  arity: 3,
  flags: Flag.Write | Flag.Fast,
  keys: [...keysAt(['RW', 'access', 'delete'], 1), ...keysAt(['OW', 'insert'], 2)],
  summary: 'Gives a key another name if no key has it.',
  parse: parseTwoKeys,
  run: (ctx, keys) => runRenaming(ctx, keys, renameIfFree),
})

/** REPLACE comes from Valkey 9.2. */
function parseMove(args: Args): { key: string; database: number; replace: boolean } {
  const replace = args.request.argc === 4 && args.request.is(3, 'REPLACE')
  if (args.request.argc > 3 && !replace) throw new ReplyError(replyErrors.syntax)
  return { key: args.key(), database: parseInt32(args), replace }
}

const move = defineKeyCommand({
  name: 'move',
  arity: -3,
  flags: Flag.Write | Flag.Fast,
  keys: keysAt(['RW', 'access', 'update'], 1),
  summary: 'Moves a key to another database if that has no key of its name, or with REPLACE in any case.',
  parse: parseMove,
  run(ctx, { key, database, replace }) {
    forbidInCluster(ctx, 'MOVE')
    const from = ctx.db
    const to = databaseOf(ctx, database)
    if (from === to) throw new ReplyError(SAME_OBJECTS)
    if (from.findToWrite(key) === undefined) return ctx.reply.integer(0)
    const replaced = to.findToWrite(key)
    if (replaced !== undefined && !replace) return ctx.reply.integer(0)
    const before = replaced?.type
    if (replaced !== undefined) {
      to.preloadRemoval(replaced)
      ctx.reserveEffects(2 * (EFFECT_FRAMING_BYTES + key.length))
    }
    const taken = from.detach(key)!
    // As a deletion and a plain MOVE, which every release and every Redis replica can run.
    if (to.remove(key) && !ctx.replaying) ctx.sideEffect(database, ['DEL', key])
    const entry = to.put(key, taken.value)
    noteArrival(ctx, to, entry)
    entry.stamp = taken.stamp
    if (taken.expireAtMs !== 0) to.setExpiry(entry, taken.expireAtMs)
    if (replace) ctx.effect('MOVE', key, database)
    else ctx.changed()
    ctx.signalModified(key)
    ctx.signalModified(key, to)
    ctx.notify('g', 'move_from', key)
    ctx.notify('g', 'move_to', key, to)
    notifyOverwrite(ctx, key, before, entry.type, to)
    ctx.reply.integer(1)
  },
})

export const moveCommands: readonly CommandSpec<never>[] = [renameRow, renamenx, move]

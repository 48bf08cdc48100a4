// RENAME, RENAMENX, COPY and MOVE: a value under another name or in another database. The expiry goes with it.

import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Database, KeyEntry } from '../../keyspace/keyspace.js'
import { deliveryOf, policyOf } from '../../types/queue/accessors.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { usesDefaultTarget } from '../../types/queue/delivery/group-policy.js'
import { letterTargetOf, ownSettings } from '../../types/queue/prefix/resolve.js'
import { ChunkedString } from '../../types/string/chunked-string.js'
import type { Part } from '../../types/string/string-parts.js'
import { requireKeyAccess } from '../acl/implied-access.js'
import { noteRenamedQueue } from '../queue/jobs/renamed-queues.js'
import { queuesOf } from '../queue/queues-of.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineKeyCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { forbidInCluster } from '../cluster/restrictions.js'
import { notifyOverwrite } from '../shared/key-events.js'

const SAME_OBJECTS = 'ERR source and destination objects are the same'
export const DATABASE_OUT_OF_RANGE = 'ERR DB index is out of range'

const EFFECT_FRAMING_BYTES = 64
const NOT_AN_INT32 = 'ERR value is out of range, value must between -2147483648 and 2147483647'

/** The next argument as a C int. */
export function parseInt32(args: Args): number {
  const value = args.integer()
  if (value !== (value | 0)) throw new ReplyError(NOT_AN_INT32)
  return value
}

function databaseOf(ctx: CommandContext, index: number): Database {
  if (!ctx.keyspace.hasDatabase(index)) throw new ReplyError(DATABASE_OUT_OF_RANGE)
  return ctx.keyspace.database(index)
}

function parseTwoKeys(args: Args): { from: string; to: string } {
  return { from: args.key(), to: args.key() }
}

/** Moves the value of `from`; what `to` held is dropped. `from` exists. */
function rename(ctx: CommandContext, from: string, to: string): void {
  requireDefaultLetterAccess(ctx, from, to)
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

const renameRow = defineKeyCommand({
  name: 'rename',
  arity: 3,
  flags: Flag.Write,
  keys: [...keysAt(['RW', 'access', 'delete'], 1), ...keysAt(['OW', 'update'], 2)],
  summary: 'Gives a key another name; a key of that name is replaced.',
  parse: parseTwoKeys,
  run(ctx, { from, to }) {
    if (ctx.db.findToWrite(from) === undefined) throw new ReplyError(replyErrors.noSuchKey)
    if (from !== to) rename(ctx, from, to)
    ctx.reply.ok()
  },
})

const renamenx = defineKeyCommand({
  name: 'renamenx',
  arity: 3,
  flags: Flag.Write | Flag.Fast,
  keys: [...keysAt(['RW', 'access', 'delete'], 1), ...keysAt(['OW', 'insert'], 2)],
  summary: 'Gives a key another name if no key has it.',
  parse: parseTwoKeys,
  run(ctx, { from, to }) {
    if (ctx.db.findToWrite(from) === undefined) throw new ReplyError(replyErrors.noSuchKey)
    if (from === to || ctx.db.findToWrite(to) !== undefined) return ctx.reply.integer(0)
    rename(ctx, from, to)
    ctx.reply.integer(1)
  },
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

/** The owner of a copy can write through its groups to their dead-letter streams. @throws ReplyError */
function requireDeadLetterAccess(ctx: CommandContext, name: string, stream: StreamValue): void {
  if (policyOf(stream) === undefined) return
  for (const group of stream.groups()) {
    const key = letterTargetOf(queuesOf(ctx.db), name, deliveryOf(group)?.policy)
    if (key !== undefined) requireKeyAccess(ctx, 'COPY', key, 'W')
  }
}

/** A group's default dead-letter stream follows the name of its stream. @throws ReplyError */
function requireDefaultLetterAccess(ctx: CommandContext, from: string, to: string): void {
  const entry = ctx.replaying || ctx.session.account.unrestricted ? undefined : ctx.db.peek(from)
  if (entry?.type !== 'stream' || policyOf(entry.value as StreamValue) === undefined) return
  for (const group of (entry.value as StreamValue).groups()) {
    const own = ownSettings(deliveryOf(group)?.policy)
    if (!usesDefaultTarget(own)) continue
    requireKeyAccess(ctx, ctx.request.text(0), letterTargetOf(queuesOf(ctx.db), to, own)!, 'W')
  }
}

interface CopyOptions {
  readonly from: string
  readonly to: string
  readonly replace: boolean
  readonly database: number | undefined
  readonly complete: boolean
}

function parseCopy(args: Args): CopyOptions {
  const { from, to } = parseTwoKeys(args)
  let replace = false
  let database: number | undefined
  while (args.remaining > 0) {
    if (args.take('REPLACE')) replace = true
    else if (args.remaining > 1 && args.take('DB')) database = parseInt32(args)
    else if (database === undefined) throw new ReplyError(replyErrors.syntax)
    else return { from, to, replace, database, complete: false }
  }
  return { from, to, replace, database, complete: true }
}

/** Returns how many keys it has copied, or undefined if a long string needs another step. */
function copyKey(
  ctx: CommandContext,
  { from, to, replace, database, complete }: CopyOptions,
  done: Part<Buffer[]>[],
): number | undefined {
  if ((database ?? 0) !== 0) forbidInCluster(ctx, 'Copying to another database')
  const target = database === undefined ? ctx.db : databaseOf(ctx, database)
  // Redis looks at the number of the database before it reads on.
  if (!complete) throw new ReplyError(replyErrors.syntax)
  if (target === ctx.db && from === to) throw new ReplyError(SAME_OBJECTS)
  const source = ctx.db.findToRead(from)
  if (source === undefined) return 0
  const before = target.findToWrite(to)?.type
  if (before !== undefined && !replace) return 0
  if (source.type === 'stream') requireDeadLetterAccess(ctx, to, source.value as StreamValue)
  const { value } = source
  const claimedBytes = value.object && ctx.keyspace.rows.claims?.of(value.object.id)
  ctx.reserveOutput(value.memoryUsage() + (claimedBytes ?? 0))
  const copied = value instanceof ChunkedString ? value.copyInParts(done) : value.copy()
  if (copied === undefined) return undefined
  const entry = target.put(to, copied)
  noteArrival(ctx, target, entry)
  if (source.expireAtMs !== 0) target.setExpiry(entry, source.expireAtMs)
  ctx.changed()
  ctx.signalModified(to, target)
  if (before !== undefined) ctx.notify('n', 'new', to, target)
  ctx.notify('g', 'copy_to', to, target)
  notifyOverwrite(ctx, to, before, entry.type, target)
  return 1
}

const copy = defineKeyCommand({
  name: 'copy',
  arity: -3,
  flags: Flag.Write | Flag.DenyOom,
  keys: [...keysAt(['RO', 'access'], 1), ...keysAt(['OW', 'update'], 2)],
  since: '6.2.0',
  summary: 'Copies the value of a key to another key.',
  complexity: 'O(N) in the bytes of a collection, O(1) for a string',
  parse: parseCopy,
  *run(ctx, options): Steps {
    const done: Part<Buffer[]>[] = []
    let count: number | undefined
    while (count === undefined) count = yield* step(() => copyKey(ctx, options, done))
    ctx.reply.integer(count)
  },
})

export const moveCommands: readonly CommandSpec<never>[] = [renameRow, renamenx, move, copy]

/** Reports a stream's new key to the pass that corrects deadlines after a clock step, which may be past that key. */
function noteArrival(ctx: CommandContext, db: Database, entry: KeyEntry): void {
  const { type, name } = entry
  for (const listener of ctx.keyspace.arrivalListeners) listener(entry)
  if (type === 'stream' && !ctx.replaying) ctx.server.timers?.steps.noteArrival(db.generationNumber, name)
}

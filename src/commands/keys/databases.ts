// FLUSHDB, FLUSHALL and SWAPDB: whole databases at once, in a time that does not depend on their keys.

import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { ReplyError } from '../../base/errors.js'
import type { Database } from '../../keyspace/keyspace.js'
import { queuesOf } from '../queue/queues-of.js'
import { assessSome } from '../stream/follow/followers.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { DATABASE_OUT_OF_RANGE } from './keys-move.js'
import { defineServerCommand, Flag } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { forbidInCluster } from '../cluster/restrictions.js'

/** ASYNC and SYNC are the same here: the keys are gone at once, their space comes back in slices. */
function parseFlush(args: Args): void {
  if (!args.take('ASYNC')) args.take('SYNC')
  args.end()
}

/** Finds out in steps which followers will lose entries, and makes the change together with the last of them. */
function* afterAssessing(ctx: CommandContext, databases: readonly number[], change: () => void): Steps {
  const follows = ctx.server.followers.followsIn(databases)
  const work = (): boolean => {
    if (assessSome(follows, ctx.keyspace)) return false
    change()
    return true
  }
  while (!(yield* step(work)));
}

function changeWhole(ctx: CommandContext, databases: readonly number[], change: () => void): Steps | void {
  return ctx.isTopLevel && ctx.server.followers.size > 0 ? afterAssessing(ctx, databases, change) : change()
}

function flush(ctx: CommandContext, databases: readonly Database[]): void {
  let removed = 0
  for (const db of databases) {
    const count = db.flush()
    if (count === 0) continue
    removed += count
    ctx.signalAllModified(db)
  }
  if (removed > 0) queuesOf(ctx.keyspace).dropPackedTimers()
  ctx.flushed()
  // Of empty databases too, as in Redis: who follows may have more than we know of.
  ctx.changed(Math.max(removed, 1))
  ctx.reply.ok()
}

function flushCommand(
  name: string,
  summary: string,
  databasesOf: (ctx: CommandContext) => readonly Database[],
): CommandSpec<never> {
  return defineServerCommand({
    name,
    arity: -1,
    flags: Flag.Write | Flag.Frees,
    categories: ['keyspace', 'dangerous'],
    summary,
    complexity: 'O(1); space is reclaimed in the background',
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    parse: parseFlush,
    run: ctx =>
      changeWhole(
        ctx,
        databasesOf(ctx).map(({ index }) => index),
        () => flush(ctx, databasesOf(ctx)),
      ),
  })
}

const flushdb = flushCommand('flushdb', 'Removes all keys of the selected database.', ctx => [ctx.db])
const flushall = flushCommand('flushall', 'Removes all keys of all databases.', ctx => [...ctx.keyspace.allDatabases()])

function parseIndex(args: Args, which: 'first' | 'second'): number {
  return args.integerIn(-(2 ** 31), 2 ** 31 - 1, `ERR invalid ${which} DB index`)
}

function swap(ctx: CommandContext, a: number, b: number): void {
  ctx.keyspace.swap(a, b)
  ctx.changed()
  if (a !== b) {
    ctx.signalAllModified(ctx.keyspace.database(a))
    ctx.signalAllModified(ctx.keyspace.database(b))
  }
  ctx.reply.ok()
}

const swapdb = defineServerCommand({
  name: 'swapdb',
  arity: 3,
  flags: Flag.Write | Flag.Fast,
  categories: ['keyspace', 'dangerous'],
  since: '4.0.0',
  summary: 'Exchanges the keys of two databases.',
  complexity: 'O(1), and O(N) in the number of watched, awaited or followed keys of the two',
  parse: (args: Args) => ({ a: parseIndex(args, 'first'), b: parseIndex(args, 'second') }),
  run(ctx, { a, b }) {
    forbidInCluster(ctx, 'SWAPDB')
    if (!ctx.keyspace.hasDatabase(a) || !ctx.keyspace.hasDatabase(b)) throw new ReplyError(DATABASE_OUT_OF_RANGE)
    return changeWhole(ctx, a === b ? [] : [a, b], () => swap(ctx, a, b))
  },
})

export const databaseCommands: readonly CommandSpec<never>[] = [flushdb, flushall, swapdb]

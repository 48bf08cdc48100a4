// DEL, UNLINK, EXISTS, TYPE, TOUCH, DBSIZE, RANDOMKEY: what asks for keys, or removes them, whatever they hold.

import { randomInt } from 'node:crypto'
import { unlessCorrupt } from '../../base/errors.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { Request } from '../../resp/request.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineKeyCommand, defineServerCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { visibleKeyCount } from '../cluster/slot-keys.js'
import { announce } from '../shared/key-events.js'

const RANDOM_RANGE = 2 ** 47

export function parseKeys(args: Args): string[] {
  return args.texts()
}

/** Before a DEL or UNLINK. @throws PageMiss */
export function preloadRemovals(db: Database, { buffer, starts, lengths, argc }: Request): void {
  if (!db.generation.rows.misses.armed) return
  db.generation.rows.misses.gather(argc - 1, i => {
    if (!db.generation.mayBeCold(buffer, starts[i + 1], lengths[i + 1])) return
    db.preloadRemoval(db.findEvenExpired(db.nameOf(buffer, starts[i + 1], lengths[i + 1]))!)
  })
}

/** DEL and UNLINK do the same here: values are dropped in O(1) and reclaimed in the background. */
function removeKeys(ctx: CommandContext, args: Args): void {
  preloadRemovals(ctx.db, args.request)
  let removed = 0
  while (args.remaining > 0) {
    const key = args.existingKey()
    // The look-up first: a key that has expired goes as an expired one and is not counted. A corrupt one can go too.
    if (key === undefined || !unlessCorrupt(() => ctx.db.peek(key) !== undefined, true)) continue
    ctx.db.remove(key)
    announce(ctx, 'g', 'del', key)
    removed++
  }
  if (removed > 0) ctx.changed(removed)
  ctx.reply.integer(removed)
}

/** Removes a key that exists, journaled as DEL, for a command that is not DEL. */
export function removeKey(ctx: CommandContext, key: string): void {
  ctx.db.remove(key)
  ctx.effect('DEL', key)
  announce(ctx, 'g', 'del', key)
}

const SHARDED = ['request_policy:multi_shard', 'response_policy:agg_sum'] as const

const REMOVAL = {
  arity: -2,
  keys: keysAt(['RM', 'delete'], 1, -1),
  complexity: 'O(1) for each key; space is reclaimed in the background',
  tips: SHARDED,
  parse: (args: Args) => args,
  run: removeKeys,
}

const del = defineKeyCommand({ ...REMOVAL, name: 'del', flags: Flag.Write | Flag.Frees, summary: 'Removes keys.' })

const unlink = defineKeyCommand({
  ...REMOVAL,
  name: 'unlink',
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  since: '4.0.0',
  summary: 'Removes keys; the same as DEL, which never waits for space either.',
})

const exists = defineKeyCommand({
  name: 'exists',
  arity: -2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO'], 1, -1),
  summary: 'Counts how many of the named keys exist; a key named twice counts twice.',
  complexity: 'O(N) in the number of keys',
  tips: SHARDED,
  parse: parseKeys,
  run(ctx, keys) {
    let count = 0
    for (const key of keys) if (ctx.db.findToInspect(key) !== undefined) count++
    ctx.reply.integer(count)
  },
})

const type = defineKeyCommand({
  name: 'type',
  arity: 2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO'], 1),
  summary: 'Names the type of the value of a key.',
  parse: (args: Args) => args.key(),
  run: (ctx, key) => ctx.reply.status(ctx.db.findToInspect(key)?.type ?? 'none'),
})

const touch = defineKeyCommand({
  name: 'touch',
  arity: -2,
  flags: Flag.ReadOnly | Flag.Fast,
  keys: keysAt(['RO'], 1, -1),
  since: '3.2.1',
  summary: 'Notes an access to keys and counts those that exist.',
  complexity: 'O(N) in the number of keys',
  tips: SHARDED,
  parse: parseKeys,
  run(ctx, keys) {
    let count = 0
    for (const key of keys) {
      const entry = ctx.db.findToRead(key)
      if (entry === undefined) continue
      // Also for a client with NO-TOUCH: that it asks for exactly this outweighs its mode, as in Redis.
      if (!ctx.keyspace.notesAccess) ctx.keyspace.noteAccess(entry)
      count++
    }
    ctx.reply.integer(count)
  },
})

const dbsize = defineServerCommand({
  name: 'dbsize',
  arity: 1,
  flags: Flag.ReadOnly | Flag.Fast,
  categories: ['keyspace'],
  summary: 'Number of keys in the selected database.',
  tips: ['request_policy:all_shards', 'response_policy:agg_sum'],
  run: ctx => ctx.reply.integer(visibleKeyCount(ctx.db, ctx.server.cluster)),
})

const randomkey = defineKeyCommand({
  name: 'randomkey',
  arity: 1,
  flags: Flag.ReadOnly,
  summary: 'A key of the selected database, each with the same chance.',
  tips: ['request_policy:all_shards', 'response_policy:special', 'nondeterministic_output'],
  run(ctx) {
    const entry = ctx.db.scanner.random(() => randomInt(RANDOM_RANGE) / RANDOM_RANGE)
    if (entry === undefined) ctx.reply.nullBulk()
    else ctx.reply.latin1(entry.name)
  },
})

export const keyBasics: readonly CommandSpec<never>[] = [del, unlink, exists, type, touch, dbsize, randomkey]

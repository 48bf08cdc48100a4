// XPREFIXSET, XPREFIXSETID, XPREFIXGET, XPREFIXDEL and XPREFIXLIST.

import { awaited, step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { writeFields, writeMap } from '../../shared/reply-fields.js'
import { fieldsOfOption, GROUP_OPTIONS, optionsIn, PREFIX_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupOptions } from 'millrace-shared/policy-options'
import { familyOf } from '../../../base/dead-letter-key.js'
import { quoting, ReplyError, replyErrors } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { Reply } from '../../../resp/reply.js'
import { optionsOf, weightsOf } from '../../../types/queue/delivery/group-policy.js'
import { EMPTY_CATALOG, encodeCatalog } from '../../../types/queue/prefix/catalog.js'
import type { Catalog } from '../../../types/queue/prefix/catalog.js'
import type { ReadyQueue } from '../../../types/queue/prefix/ready-queue.js'
import { mayAccessPrefix, requireKeyAccess, requirePrefixAccess } from '../../acl/implied-access.js'
import { checkPrefixDeadLetter } from '../../cluster/restrictions.js'
import { rangeIdAt } from '../../stream/arguments.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand } from '../define.js'
import { requireGrowthRoom } from '../delivery/disk-limits.js'
import { takeGroupOption } from '../policy/group-options.js'
import type { GroupConfig } from '../policy/group-options.js'
import { parseStreamConfig } from '../policy/stream-options.js'
import type { StreamConfig } from '../policy/stream-options.js'
import { queuesOf } from '../queues-of.js'
import { adoptSome, mayAdopt } from './adoption-pass.js'
import {
  addOrder,
  deleteDefinition,
  hasGroup,
  PREFIX_LIMITS,
  setGroupOptions,
  setStreamOptions,
} from './catalog-changes.js'
import { loadCatalog } from './prefix-effects.js'
import { ADOPTED_AT_ONCE } from './retuning.js'

const GROUP_KEYWORDS = [...Object.values(GROUP_OPTIONS).map(({ keyword }) => keyword), 'START']
const ADOPTED_PER_STEP = 32

/** @throws ReplyError */
export function takeName(a: Args, what: 'prefix' | 'group' | 'consumer'): string {
  if (a.remaining === 0) throw new ReplyError(replyErrors.syntax)
  if (a.request.lengths[a.at] <= PREFIX_LIMITS.nameBytes) return a.text()
  const name = what === 'prefix' ? 'a prefix' : `the name of a prefix ${what}`
  throw new ReplyError(`ERR ${name} has at most ${PREFIX_LIMITS.nameBytes} bytes`)
}

/** @throws ReplyError NOGROUP */
export function queueNeeded(ctx: CommandContext, prefix: string, group: string): ReadyQueue {
  const queue = queuesOf(ctx.db).prefixes?.queue(prefix, group)
  if (queue === undefined) throw noGroup(prefix, group)
  return queue
}

function noGroup(prefix: string, group: string): ReplyError {
  return new ReplyError(quoting`NOGROUP No group '${group}' is defined for prefix '${prefix}'`)
}

function parseTarget(a: Args, mayDestroy = false): { prefix: string; group: string | undefined; destroys: boolean } {
  const [prefix, group] = [takeName(a, 'prefix'), a.take('GROUP') ? takeName(a, 'group') : undefined]
  const destroys = mayDestroy && a.take('DESTROY')
  if (destroys && group === undefined) throw new ReplyError('ERR DESTROY needs GROUP and the name of a group')
  a.end()
  return { prefix, group, destroys }
}

/** An ID as XGROUP SETID takes it, in the form that an order has. @throws ReplyError */
function takePosition(a: Args): string {
  return a.take('$') ? '$' : formatId(rangeIdAt(a.request, a.at++, 0))
}

function parseGroup(a: Args): { config: GroupConfig; start: string | undefined } {
  const config: GroupConfig = { group: takeName(a, 'group'), changes: {}, weights: [] }
  let start: string | undefined
  while (a.remaining > 0) {
    if (takeGroupOption(a, config, GROUP_KEYWORDS)) continue
    if (!a.take('START')) throw new ReplyError(quoting`ERR unknown group option '${a.text()}'`)
    if (start !== undefined) throw new ReplyError('ERR START is given twice')
    if (a.remaining === 0) throw new ReplyError('ERR START needs an ID, or $')
    start = takePosition(a)
  }
  return { config, start }
}

function parseSet(a: Args): {
  prefix: string
  config: GroupConfig | StreamConfig['changes']
  start?: string | undefined
} {
  const prefix = takeName(a, 'prefix')
  if (a.remaining === 0) return { prefix, config: new Map() }
  if (a.take('GROUP')) return { prefix, ...parseGroup(a) }
  const { idempotence, changes } = parseStreamConfig(a, PREFIX_OPTIONS)
  if (Object.keys(idempotence).length > 0) {
    throw new ReplyError('ERR a prefix takes no IDMP limits: use XCFGSET, or the stream-idmp-* directives')
  }
  return { prefix, config: changes }
}

/**
 * @param change may throw ReplyError
 * @param isUrgent whether a shard that lacks the result could lose entries
 */
function changeCatalog(
  ctx: CommandContext,
  change: (catalog: Catalog) => Catalog,
  write: (reply: Reply, changed: boolean) => void,
  isUrgent: (before: Catalog, changed: boolean) => boolean = () => false,
): Steps | void {
  const { db, server } = ctx
  if (server.cluster !== undefined && !ctx.replaying) {
    if (!ctx.mayBlock) throw new ReplyError('ERR in cluster mode, prefixes cannot be changed inside MULTI or a script')
    let mustReachAll = false
    const changeShared = (before: Catalog): Catalog => {
      const after = change(before)
      mustReachAll = isUrgent(before, encodeCatalog(after) !== encodeCatalog(before))
      return after
    }
    return replyWhenShared(
      ctx.reply,
      server.cluster.prefixes.change(changeShared, () => mustReachAll),
      write,
    )
  }
  const before = queuesOf(db).prefixes?.catalog ?? EMPTY_CATALOG
  const after = change(before)
  const changed = encodeCatalog(after) !== encodeCatalog(before)
  const waits = after.serial !== before.serial && ctx.mayBlock && !ctx.replaying
  if (!waits) write(ctx.reply, changed)
  if (!changed) return
  loadCatalog(ctx, after)
  ctx.changed()
  if (waits) return replyWhenCarriedOut(ctx, write)
  if (ctx.replaying || db.size > ADOPTED_AT_ONCE) return
  ctx.journalRequest()
  const { prefixes } = queuesOf(db)
  if (prefixes === undefined || !mayAdopt(ctx.server, prefixes)) return
  prefixes.adoption.pass = undefined
  ctx.keyspace.rows.attempt.changes.exempt('prefix-state', () => adoptSome(ctx, Infinity))
}

/** Takes the steps of the background's pass, which goes on alone if the client leaves. */
function* replyWhenCarriedOut(ctx: CommandContext, write: (reply: Reply, changed: boolean) => void): Steps {
  const adoptNext = (): boolean => {
    const space = queuesOf(ctx.db).prefixes
    if (space === undefined || space.adoption.orders.length === 0) return false
    if (ctx.server.timers?.mayRun !== true || !mayAdopt(ctx.server, space)) return false
    ctx.keyspace.rows.misses.disarm()
    ctx.keyspace.rows.attempt.changes.exempt('prefix-state', () => adoptSome(ctx, ADOPTED_PER_STEP))
    return true
  }
  yield
  while (yield* step(adoptNext));
  write(ctx.reply, true)
}

/** @throws ReplyError */
function requireOrderRoom(ctx: CommandContext): void {
  if (ctx.replaying || (queuesOf(ctx.db).prefixes?.adoption.orders.length ?? 0) < PREFIX_LIMITS.orders) return
  throw new ReplyError(`TRYAGAIN ${PREFIX_LIMITS.orders} changes of prefix groups have yet to reach their streams`)
}

function* replyWhenShared(
  reply: Reply,
  changing: Promise<boolean>,
  write: (reply: Reply, changed: boolean) => void,
): Steps {
  write(reply, (yield* awaited(changing)) === true)
}

/** @throws ReplyError */
function checkDeadLetter(ctx: CommandContext, prefix: string, target: string): void {
  checkPrefixDeadLetter(ctx, prefix, target)
  const family =
    ctx.server.cluster !== undefined || queuesOf(ctx.db).prefixes?.catalog.stamp ? familyOf(target) : undefined
  if (family === undefined) requireKeyAccess(ctx, 'XPREFIXSET', target, 'W')
  else requirePrefixAccess(ctx, 'XPREFIXSET', family, 'W')
}

export const xprefixset = defineQueueCommand({
  name: 'xprefixset',
  arity: -2,
  flags: Flag.Write | Flag.DenyOom | Flag.SetsUp,
  prefix: 'RW',
  summary: 'Sets default options, or a group, for every stream whose key begins with a prefix.',
  complexity: 'O(D) in the definitions; present streams are adopted in the background',
  syntax:
    'prefix [MAXAGE ms] [MAXLEN entries:integer] [MAXBYTES size] [MAXTOTALBYTES total-size] [DROP <ACKED | ANY>] ' +
    '[MAXBACKLOG backlog:integer] [FSYNC <ALWAYS | NONE>] [IDLETTL idle-ms:integer] ' +
    '[COMPRESSION <LZ4 | ZSTD>] [GROUPTTL unused-ms:integer] ' +
    '[GROUP group [START <id | $>] [option value [option value ...]]]',
  parse: parseSet,
  run(ctx, { prefix, config, start }) {
    const deadLetter = config instanceof Map ? undefined : config.changes.deadLetter
    if (typeof deadLetter === 'string') checkDeadLetter(ctx, prefix, deadLetter)
    const group = config instanceof Map ? undefined : config.group
    const space = queuesOf(ctx.db).prefixes
    // A full disk takes no new prefix or group. Other changes may be what lets a backlog drain.
    if ((group === undefined ? space?.definition(prefix) : space?.queue(prefix, group)) === undefined)
      requireGrowthRoom(ctx, 0)
    const { nowMs } = ctx
    const change = (catalog: Catalog): Catalog => {
      if (config instanceof Map) return setStreamOptions(catalog, prefix, config)
      const after = setGroupOptions(catalog, prefix, config, nowMs)
      // A program may define its group each time it starts.
      if (start === undefined || hasGroup(catalog, prefix, config.group)) return after
      return addOrder(after, { kind: 'start', prefix, group: config.group, id: start }, nowMs)
    }
    return changeCatalog(
      ctx,
      change,
      reply => reply.ok(),
      // Retention spares nothing for a group that a shard does not know. What changes nothing may be a second attempt.
      (before, changed) => group !== undefined && (!changed || !hasGroup(before, prefix, group)),
    )
  },
})

export const xprefixsetid = defineQueueCommand({
  name: 'xprefixsetid',
  arity: 4,
  flags: Flag.Write | Flag.Delivers,
  prefix: 'RW',
  summary: 'Sets the ID up to which a prefix group has read, in every stream under the prefix.',
  complexity: 'O(N) in the keys of the database, in steps',
  syntax: 'prefix group <id | $>',
  parse: a => ({ prefix: takeName(a, 'prefix'), group: takeName(a, 'group'), id: takePosition(a) }),
  run(ctx, { prefix, group, id }) {
    const { nowMs } = ctx
    const change = (catalog: Catalog): Catalog => {
      if (!hasGroup(catalog, prefix, group)) throw noGroup(prefix, group)
      return addOrder(catalog, { kind: 'move', prefix, group, id }, nowMs)
    }
    // A shard that learns of `$` late skips what it has been given meanwhile.
    return changeCatalog(
      ctx,
      change,
      reply => reply.ok(),
      () => true,
    )
  },
})

export const xprefixdel = defineQueueCommand({
  name: 'xprefixdel',
  arity: -2,
  flags: Flag.Write | Flag.Frees,
  prefix: 'RW',
  summary:
    'Removes a prefix group, or a prefix with all its groups. The streams keep a group, unless DESTROY is given.',
  complexity:
    'O(D) in the definitions; present streams lose its options in the background. O(N) in the keys for DESTROY',
  syntax: 'prefix [GROUP group [DESTROY]]',
  parse: a => parseTarget(a, true),
  run(ctx, { prefix, group, destroys }) {
    if (destroys) requireOrderRoom(ctx)
    const { nowMs } = ctx
    let wasDefined = false
    const change = (catalog: Catalog): Catalog => {
      const after = deleteDefinition(catalog, prefix, group)
      wasDefined = encodeCatalog(after) !== encodeCatalog(catalog)
      return destroys ? addOrder(after, { kind: 'destroy', prefix, group: group! }, nowMs) : after
    }
    return changeCatalog(ctx, change, reply => reply.integer(Number(wasDefined)))
  },
})

function replyPrefix(ctx: CommandContext, prefix: string): void {
  const space = queuesOf(ctx.db).prefixes
  const definition = space?.definition(prefix)
  if (space === undefined || definition === undefined) throw new ReplyError('ERR no such prefix')
  const names = Object.values(PREFIX_OPTIONS).map(({ keyword }) => keyword.toLowerCase())
  writeFields(ctx.reply, [
    ...names.map(name => [name, definition.settings[name]] as const),
    ['groups', definition.groups.map(({ name }) => name)],
    ['streams', space.profiles.streamCount(prefix)],
    ['total-bytes', space.totals.of(prefix)?.bytes],
    ['adopting', Number(space.adoption.isAdoptingUnder(prefix))],
  ])
}

function replyGroup(ctx: CommandContext, queue: ReadyQueue): void {
  const { nowMs } = ctx
  const space = queuesOf(ctx.db).prefixes!
  const { settings } = space.definition(queue.prefix)!.groups.find(({ name }) => name === queue.group)!
  const shown: GroupOptions = {
    ...optionsOf(settings),
    weights: settings.weights === undefined ? null : Object.fromEntries(weightsOf(settings)),
    pauseMs: Math.max((settings.pausedUntil ?? 0) - nowMs, 0) || null,
  }
  writeFields(ctx.reply, [
    ...optionsIn(GROUP_OPTIONS).flatMap(([option, spec]) => fieldsOfOption(spec, shown[option])),
    ['streams', queue.streams],
    ['ready-streams', queue.readyCount(nowMs)],
    ['waiting-streams', queue.waitingCount(nowMs)],
    ['backlog', queue.lag + queue.pending],
    ['lag', queue.lag],
    ['pending', queue.pending],
    ['oldest-ready-ms', queue.oldestReadyMs(nowMs)],
    ['adopting', Number(space.adoption.isAdoptingUnder(queue.prefix))],
  ])
}

export const xprefixget = defineQueueCommand({
  name: 'xprefixget',
  arity: -2,
  flags: Flag.ReadOnly,
  prefix: 'R',
  summary: 'The options of a prefix, or the options and totals of one of its groups.',
  complexity: 'O(D) in the definitions',
  syntax: 'prefix [GROUP group]',
  parse: a => parseTarget(a),
  run(ctx, { prefix, group }) {
    if (group === undefined) replyPrefix(ctx, prefix)
    else replyGroup(ctx, queueNeeded(ctx, prefix, group))
  },
})

export const xprefixlist = defineQueueCommand({
  name: 'xprefixlist',
  arity: 1,
  flags: Flag.ReadOnly,
  summary: 'The prefixes of the database that the user may read, with the names of their groups.',
  complexity: 'O(D) in the definitions',
  syntax: '',
  run({ db, reply, server, session }) {
    const definitions = (queuesOf(db).prefixes?.catalog.definitions ?? []).filter(({ prefix }) =>
      mayAccessPrefix(session.account, server.table, 'XPREFIXLIST', prefix, 'R'),
    )
    reply.array(definitions.length)
    for (const { prefix, groups } of definitions) writeMap(reply, { prefix, groups: groups.map(({ name }) => name) })
  },
})

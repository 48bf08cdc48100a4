// XPREFIXSET, XPREFIXGET, XPREFIXDEL and XPREFIXLIST.

import { awaited } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { writeFields, writeMap } from '../../shared/reply-fields.js'
import { fieldsOfOption, GROUP_OPTIONS, optionsIn, STREAM_OPTIONS } from 'millrace-client/shared/policy-options'
import type { GroupOptions } from 'millrace-client/shared/policy-options'
import { familyOf } from '../../../base/dead-letter-key.js'
import { quoting, ReplyError, replyErrors } from '../../../base/errors.js'
import type { Reply } from '../../../resp/reply.js'
import { optionsOf, weightsOf } from '../../../types/queue/delivery/group-policy.js'
import { definitionOf, EMPTY_CATALOG, encodeCatalog } from '../../../types/queue/prefix/catalog.js'
import type { Catalog } from '../../../types/queue/prefix/catalog.js'
import type { ReadyQueue } from '../../../types/queue/prefix/ready-queue.js'
import { mayAccessPrefix, requireKeyAccess, requirePrefixAccess } from '../../acl/implied-access.js'
import { checkPrefixDeadLetter } from '../../cluster/restrictions.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand } from '../define.js'
import { requireGrowthRoom } from '../delivery/disk-limits.js'
import { parseGroupOptions } from '../policy/group-options.js'
import type { GroupConfig } from '../policy/group-options.js'
import { parseStreamConfig } from '../policy/stream-options.js'
import type { StreamConfig } from '../policy/stream-options.js'
import { queuesOf } from '../queues-of.js'
import { adoptSome, mayAdopt } from './adoption-pass.js'
import { deleteDefinition, PREFIX_LIMITS, setGroupOptions, setStreamOptions } from './catalog-changes.js'
import { loadCatalog } from './prefix-effects.js'
import { ADOPTED_AT_ONCE } from './retuning.js'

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
  if (queue === undefined) throw new ReplyError(quoting`NOGROUP No group '${group}' is defined for prefix '${prefix}'`)
  return queue
}

function parseTarget(a: Args): { prefix: string; group: string | undefined } {
  const target = { prefix: takeName(a, 'prefix'), group: a.take('GROUP') ? takeName(a, 'group') : undefined }
  a.end()
  return target
}

function parseSet(a: Args): { prefix: string; config: GroupConfig | StreamConfig['changes'] } {
  const prefix = takeName(a, 'prefix')
  if (a.remaining === 0) return { prefix, config: new Map() }
  if (a.take('GROUP')) {
    takeName(a, 'group')
    a.at--
    return { prefix, config: parseGroupOptions(a) }
  }
  const { idempotence, changes } = parseStreamConfig(a)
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
  write(ctx.reply, changed)
  if (!changed) return
  loadCatalog(ctx, after)
  ctx.changed()
  if (ctx.replaying || db.size > ADOPTED_AT_ONCE) return
  ctx.journalRequest()
  const { prefixes } = queuesOf(db)
  if (prefixes === undefined || !mayAdopt(ctx.server, prefixes)) return
  prefixes.adoption.pass = undefined
  ctx.keyspace.rows.attempt.changes.exempt('prefix-state', () => adoptSome(ctx, Infinity))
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
    'prefix [MAXAGE ms] [MAXLEN entries:integer] [MAXBYTES size] [DROP <ACKED | ANY>] ' +
    '[MAXBACKLOG backlog:integer] [FSYNC <ALWAYS | NONE>] [IDLETTL idle-ms:integer] ' +
    '[COMPRESSION <LZ4 | ZSTD>] ' +
    '[GROUP group [option value [option value ...]]]',
  parse: parseSet,
  run(ctx, { prefix, config }) {
    const deadLetter = config instanceof Map ? undefined : config.changes.deadLetter
    if (typeof deadLetter === 'string') checkDeadLetter(ctx, prefix, deadLetter)
    const group = config instanceof Map ? undefined : config.group
    const space = queuesOf(ctx.db).prefixes
    // A full disk takes no new prefix or group. Other changes may be what lets a backlog drain.
    if ((group === undefined ? space?.definition(prefix) : space?.queue(prefix, group)) === undefined)
      requireGrowthRoom(ctx, 0)
    const { nowMs } = ctx
    return changeCatalog(
      ctx,
      catalog =>
        config instanceof Map
          ? setStreamOptions(catalog, prefix, config)
          : setGroupOptions(catalog, prefix, config, nowMs),
      reply => reply.ok(),
      // Retention spares nothing for a group that a shard does not know. What changes nothing may be a second attempt.
      (before, changed) =>
        group !== undefined &&
        (!changed || definitionOf(before, prefix)?.groups.some(({ name }) => name === group) !== true),
    )
  },
})

export const xprefixdel = defineQueueCommand({
  name: 'xprefixdel',
  arity: -2,
  flags: Flag.Write | Flag.Frees,
  prefix: 'RW',
  summary: 'Removes a prefix group, or a prefix with all its groups. The streams keep their entries and groups.',
  complexity: 'O(D) in the definitions; present streams lose its options in the background',
  syntax: 'prefix [GROUP group]',
  parse: parseTarget,
  run(ctx, { prefix, group }) {
    return changeCatalog(
      ctx,
      catalog => deleteDefinition(catalog, prefix, group),
      (reply, changed) => reply.integer(Number(changed)),
    )
  },
})

function replyPrefix(ctx: CommandContext, prefix: string): void {
  const space = queuesOf(ctx.db).prefixes
  const definition = space?.definition(prefix)
  if (space === undefined || definition === undefined) throw new ReplyError('ERR no such prefix')
  const names = Object.values(STREAM_OPTIONS).map(({ keyword }) => keyword.toLowerCase())
  writeFields(ctx.reply, [
    ...names.map(name => [name, definition.settings[name]] as const),
    ['groups', definition.groups.map(({ name }) => name)],
    ['streams', space.profiles.streamCount(prefix)],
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
  parse: parseTarget,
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

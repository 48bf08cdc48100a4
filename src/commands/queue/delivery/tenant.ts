// XTENANT: sets the limits of one tenant of a group with FAIRBY, shows it, and purges it.

import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { writeFields } from '../../shared/reply-fields.js'
import { fieldsOfOption, optionsIn, PURGED_RETRIES_MAX, TENANT_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupLimit, TenantOptions } from 'millrace-shared/policy-options'
import { ReplyError, replyErrors } from '../../../base/errors.js'
import { ageOfId, compareIds, idKey } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { Allowance } from '../../../types/queue/scheduler/allowance.js'
import { tenantKey } from '../../../types/queue/scheduler/route.js'
import type { OwnLimits } from '../../../types/queue/scheduler/tenant-limits.js'
import { TenantSurvey } from '../../../types/queue/scheduler/tenant-survey.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { defineContainer } from '../../shared/container.js'
import { helpRow } from '../../shared/help.js'
import { takeId, takeInRange } from '../../stream/arguments.js'
import { groupAt } from '../../stream/lookup.js'
import type { FoundGroup, KeyedGroup } from '../../stream/target.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag, keysAt } from '../../table/spec.js'
import { defineQueueCommand } from '../define.js'
import { advanceIndex, INDEXED_AT_ONCE, STEP_ENTRIES } from './indexing.js'
import { PolicyOutcome } from './policy-outcome.js'
import { PURGE_RUNS } from './purging.js'
import { parseTenantOptions, takeName } from '../policy/group-options.js'
import { reindexPending } from './group-timer.js'
import { absentPolicyOf, createForPause } from '../prefix/absent-streams.js'
import { nextPolicyOf } from '../prefix/adoption.js'
import { ifPossible, policyGroup } from '../policy/policies.js'

const NEEDS_FAIRBY = 'ERR XTENANT needs a group with FAIRBY'
/** Twice as many entries are listed as are purged, since readers may take some between the survey's steps. */
const RETRIES_LISTED = 2 * PURGED_RETRIES_MAX

/** What a purge takes. A caller that has counted the entries narrows it to those. */
interface PurgeScope {
  readonly withRetries: boolean
  /** The last undelivered entry that may go. */
  readonly upToId: StreamId | undefined
  /** The only retries that may go, by idKey(). */
  readonly retryIds: ReadonlySet<string> | undefined
}

function takeScope(a: Args): PurgeScope {
  const withRetries = a.take('RETRIES')
  const length = withRetries && a.take('IDS') ? takeInRange(a, 'numids', 1, PURGED_RETRIES_MAX) : 0
  const retryIds = length === 0 ? undefined : new Set(Array.from({ length }, () => idKey(takeId(a))))
  return { withRetries, retryIds, upToId: a.take('UPTO') ? takeId(a) : undefined }
}

interface TenantName {
  readonly key: string
  readonly group: string
  readonly value: string
}

function parseName(a: Args): TenantName {
  return { key: a.key(), group: a.text(), value: takeName(a, 'XTENANT') }
}

/** @throws ReplyError */
function withTenants(found: FoundGroup): FoundGroup {
  if (deliveryOf(found.group)?.policy.fairBy === undefined) throw new ReplyError(NEEDS_FAIRBY)
  return found
}

/** Whether the key has no stream, but a prefix defines the group for that key. @throws ReplyError */
function isAbsent(ctx: CommandContext, key: string, group: string): boolean {
  const policy = absentPolicyOf(ctx, key, group)
  if (policy !== undefined && policy.fairBy === undefined) throw new ReplyError(NEEDS_FAIRBY)
  return policy !== undefined
}

/**
 * Surveys a tenant in steps, and calls `finish` in the last one. The survey starts over if `finish` returns false.
 * @param find looks the group up; undefined ends the command
 */
function* survey(
  find: () => KeyedGroup | undefined,
  { value, listedMax = 0, upToId }: { readonly value: string; readonly listedMax?: number; readonly upToId?: StreamId },
  finish: (target: KeyedGroup, figures: TenantSurvey) => boolean,
): Steps {
  let figures: TenantSurvey | undefined
  // The survey refers to its group, which must stay in memory.
  let pinned: StreamValue['object']
  const work = (): boolean => {
    const target = find()
    if (target === undefined) return true
    const { stream, group } = target
    const delivery = deliveryOf(group)!
    if (figures?.delivery !== delivery || figures.field !== delivery.policy.fairBy) {
      figures = new TenantSurvey(group, tenantKey(value), listedMax, upToId)
      pinned?.unpin()
      pinned = stream.object
      pinned?.pin()
    }
    // The survey cannot repeat a step, so its reads block.
    if (stream.rows.misses.blocking(() => figures!.step())) return false
    stream.rows.misses.disarm()
    const complete = figures
    figures = undefined
    return finish(target, complete)
  }
  try {
    while (!(yield* step(work)));
  } finally {
    pinned?.unpin()
  }
}

function limitsAfter(before: OwnLimits, changes: Partial<TenantOptions>, nowMs: number): OwnLimits {
  const { pauseMs, rate = before.rate, maxPending = before.maxPending, maxBacklog = before.maxBacklog } = changes
  return {
    value: before.value,
    pausedUntil: pauseMs === undefined ? before.pausedUntil : pauseMs ? nowMs + pauseMs : undefined,
    pausedFor: pauseMs === undefined ? before.pausedFor : (pauseMs ?? undefined),
    rate: rate ?? undefined,
    maxPending: maxPending ?? undefined,
    maxBacklog: maxBacklog ?? undefined,
  }
}

const set = defineQueueCommand({
  name: 'xtenant|set',
  arity: -5,
  flags: Flag.Write,
  keys: keysAt(['RW', 'update'], 2),
  summary: "Gives one tenant of a group limits of its own, in place of the group's limits per tenant.",
  complexity: 'O(log N)',
  syntax:
    'key group tenant [PAUSE pause-ms:integer] [RATE rate:integer period-ms:integer] [MAXPENDING in-flight:integer] ' +
    '[MAXBACKLOG backlog:integer] [WEIGHT turns:integer]',
  parse(a) {
    const name = parseName(a)
    if (a.remaining === 0) throw new ReplyError(replyErrors.wrongArity('xtenant|set'))
    return { ...name, changes: parseTenantOptions(a) }
  },
  run(ctx, { key, group, value, changes: { weight, ...changes } }) {
    if (changes.pauseMs !== undefined && isAbsent(ctx, key, group)) createForPause(ctx, key, group)
    const target = { key, ...withTenants(policyGroup(ctx, key, group)) }
    const { limits, tenants } = deliveryOf(target.group)!.scheduler
    const before = limits.own(tenantKey(value)) ?? { value }
    // Now, while the command can still wait for the page.
    tenants.get(tenantKey(value))
    PolicyOutcome.record(ctx, target, outcome => {
      if (Object.keys(changes).length > 0) outcome.setLimits(limitsAfter(before, changes, ctx.nowMs))
      if (weight !== undefined) outcome.setWeight(value, weight)
      // With few pending entries, deliveries do not pause at all.
      reindexPending(outcome)
    })
    ctx.signalModified(key)
    ctx.notify('t', 'xtenant-set', key)
    ctx.reply.ok()
  },
})

/** The limit that keeps the tenant's waiting entries from a reader. */
function limitOf({ delivery, key, undelivered, returning }: TenantSurvey, nowMs: number): GroupLimit | undefined {
  if ((delivery.scheduler.limits.of(key).pausedUntil ?? 0) > nowMs || delivery.pausedForMs(nowMs) > 0) return 'pause'
  if (undelivered + returning === 0) return undefined
  const allowance = new Allowance(delivery, nowMs)
  const { room, tokens } = allowance.shareOf(key)
  if (room < 1) return 'maxpendingper'
  if (tokens < 1) return 'rateper'
  if (allowance.tokens < 1) return 'rate'
  return undelivered > 0 && delivery.pendingRoom === 0 ? 'maxpending' : undefined
}

function replyTenant(ctx: CommandContext, { key, stream, group }: KeyedGroup, figures: TenantSurvey): true {
  const { nowMs } = ctx
  const { inFlight, returning, undelivered, oldestId } = figures
  const { limits, weights } = figures.delivery.scheduler
  const own = limits.own(figures.key)
  const shown: TenantOptions = {
    pauseMs: Math.max((own?.pausedUntil ?? 0) - nowMs, 0) || null,
    rate: own?.rate ?? null,
    maxPending: own?.maxPending ?? null,
    maxBacklog: own?.maxBacklog ?? null,
    weight: weights.setFor(figures.key, nextPolicyOf(ctx, key, stream, group)) ?? null,
  }
  writeFields(ctx.reply, [
    ['backlog', inFlight + returning + undelivered],
    ['in-flight', inFlight],
    ['oldest-ms', oldestId && ageOfId(oldestId, nowMs)],
    ['limited-by', limitOf(figures, nowMs)],
    ...optionsIn(TENANT_OPTIONS).flatMap(([option, spec]) => fieldsOfOption(spec, shown[option])),
  ])
  return true
}

const get = defineQueueCommand({
  name: 'xtenant|get',
  arity: 5,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 2),
  summary: 'The unfinished entries of one tenant of a group, what limits it, and its own limits.',
  complexity: 'O(P) in the pending entries of the group; up to O(N) in its backlog under ORDERBY or during indexing',
  syntax: 'key group tenant',
  parse: parseName,
  run: (ctx, { key, group, value }) =>
    survey(
      () => ({ key, ...withTenants(groupAt(ctx, key, group)) }),
      { value },
      (target, figures) => replyTenant(ctx, target, figures),
    ),
})

/**
 * The listed entries that still wait for a retry. Undefined if the survey must be repeated: unlisted entries remain,
 * but a reply below PURGED_RETRIES_MAX would tell the client that none do.
 */
function retriesToPurge(
  { delivery: { scheduler }, returningIds, returning }: TenantSurvey,
  { retryIds }: PurgeScope,
): StreamId[] | undefined {
  const ids: StreamId[] = []
  for (const id of returningIds) {
    if (retryIds?.has(idKey(id)) === false) continue
    const queue = scheduler.holdOf(id)?.queue
    if (queue === undefined || queue === Queue.Dead || scheduler.isSetAside(id)) continue
    if (ids.push(id) === PURGED_RETRIES_MAX) return ids
  }
  return retryIds === undefined && returning > returningIds.length ? undefined : ids
}

/** Returns how many entries it has ended, or undefined if the survey must be repeated. */
function purgeTenant(
  ctx: CommandContext,
  target: KeyedGroup,
  figures: TenantSurvey,
  scope: PurgeScope,
): number | undefined {
  const retries = scope.withRetries ? retriesToPurge(figures, scope) : []
  if (retries === undefined) return undefined
  const { undelivered, firstUndeliveredId } = figures
  if (firstUndeliveredId === undefined && retries.length === 0) return 0
  if (figures.delivery.scheduler.purges.isByFormerField) throw new ReplyError(PURGE_RUNS)
  const { lastId } = target.stream
  const { upToId = lastId } = scope
  const purged = { key: figures.key, lastId: compareIds(upToId, lastId) < 0 ? upToId : lastId }
  PolicyOutcome.record(ctx, target, outcome => {
    if (firstUndeliveredId !== undefined) outcome.purge(purged, firstUndeliveredId, figures.field)
    for (const id of retries) outcome.ack(id)
  })
  ctx.signalModified(target.key)
  ctx.notify('t', 'xtenant-purge', target.key)
  return undelivered + retries.length
}

/** Takes some purged entries out of the index. False if none are left, or if the timer has to go on. */
function removePurged(ctx: CommandContext, key: string, name: string): boolean {
  let isLeft = false
  ifPossible(() => {
    const target = { key, ...withTenants(policyGroup(ctx, key, name)) }
    ctx.keyspace.rows.misses.disarm()
    advanceIndex(ctx, target, STEP_ENTRIES)
    isLeft = deliveryOf(target.group)!.scheduler.purges.from !== undefined
  })
  return isLeft
}

const purge = defineQueueCommand({
  name: 'xtenant|purge',
  arity: -5,
  flags: Flag.Write | Flag.Frees,
  keys: keysAt(['RW', 'update'], 2),
  summary: "Counts a tenant's undelivered entries, and optionally its retries, as done. Replies with their number.",
  complexity: 'As XTENANT GET; beyond a few thousand, the entries leave the index in the background',
  syntax: 'key group tenant [RETRIES [IDS numids:integer id [id ...]]] [UPTO last-id]',
  parse(a) {
    const options = { ...parseName(a), scope: takeScope(a) }
    a.end()
    return options
  },
  *run(ctx, { key, group, value, scope }) {
    let purged: number | undefined = 0
    yield* survey(
      () => (isAbsent(ctx, key, group) ? undefined : { key, ...withTenants(policyGroup(ctx, key, group)) }),
      { value, listedMax: scope.withRetries ? RETRIES_LISTED : 0, upToId: scope.upToId },
      (target, figures) => (purged = purgeTenant(ctx, target, figures, scope)) !== undefined,
    )
    for (let left = purged ? INDEXED_AT_ONCE : 0; left > 0; left -= STEP_ENTRIES) {
      if (!(yield* step(() => removePurged(ctx, key, group)))) break
    }
    ctx.reply.integer(purged ?? 0)
  },
})

const help = helpRow('xtenant', 'stream', [
  ['GET <key> <group> <tenant>', 'The unfinished entries and the limits of the tenant.'],
  [
    'PURGE <key> <group> <tenant> [RETRIES [IDS <numids> <id> ...]] [UPTO <id>]',
    'Counts its undelivered entries, and optionally its retries, as done.',
  ],
  [
    'SET <key> <group> <tenant> [PAUSE <ms>] [RATE <n> <ms>] [MAXPENDING <n>] [MAXBACKLOG <n>] [WEIGHT <n>]',
    'Gives it limits of its own. NONE clears one.',
  ],
])

export const xtenant = defineContainer({
  name: 'xtenant',
  group: 'stream',
  since: '8.8.0',
  summary: 'Controls one tenant of a group with FAIRBY.',
  complexity: 'By subcommand',
  subcommands: [get, help, purge, set],
})

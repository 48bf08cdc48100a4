// The routes and metrics that show a prefix group as one queue.

import { GROUP_OPTIONS, PREFIX_OPTIONS } from 'millrace-shared/policy-options'
import { unlessCorrupt } from '../../base/errors.js'
import { globMatch } from '../../base/glob.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import type { ReadyQueue } from '../../types/queue/prefix/ready-queue.js'
import type { GroupHealth, Name, PrefixGroupRef, PrefixQueue, PrefixRef } from '../api.js'
import { SEVERITIES, worstFirst } from '../health/diagnosis.js'
import type { Diagnosis } from '../health/diagnosis.js'
import type { GroupTracker } from '../health/group-tracker.js'
import { describeQueue, worstQueueFirst } from '../health/queue-diagnosis.js'
import type { Task } from '../health/stream-reader.js'
import type { Suspect } from '../health/survey.js'
import { fromName, NAME_BYTES_MAX, toName } from '../names.js'
import { allowedOnPrefix, allowedUnderPrefix } from './actions.js'
import { notFound, PAGE_ITEMS, stuckMsOf } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import type { Command } from './http-client.js'
import { readOptions } from './policies.js'
import { describeWorst, NAME_CHARACTERS_MAX, rankGroups } from './rankings.js'

export const GET_PREFIX: Command = ['XPREFIXGET', '']
/** Of each queue in a scrape. */
const WORST_SERIES = 5
const HOLDERS_MAX = 50
const [UNKNOWN, WARNING, STUCK] = (['unknown', 'warning', 'stuck'] as const).map(name => SEVERITIES.indexOf(name))

export interface PrefixSize extends PrefixRef {
  readonly bytes: number
}

function healthOf(ctx: RequestContext, tracker: GroupTracker, db: number, queue: ReadyQueue): PrefixQueue {
  const nowMs = ctx.reader.nowMs()
  const { streams, lag, pending } = queue
  const trouble = tracker.troubleOf(queue)
  const readMs = tracker.pools.lastReadMs(db, queue)
  const figures = {
    db,
    prefix: toName(queue.prefix),
    group: toName(queue.group),
    streams,
    backlog: lag + pending,
    lag,
    pending,
    readyStreams: unlessCorrupt(() => queue.readyCount(nowMs), 0),
    waitingStreams: unlessCorrupt(() => queue.waitingCount(nowMs), 0),
    warningStreams: trouble?.streams[WARNING] ?? 0,
    stuckStreams: trouble?.streams[STUCK] ?? 0,
    deadLetters: tracker.letters[db].lettersOf(queue),
    oldestMs: lag + pending > 0 ? (trouble?.oldestMs ?? 0) : null,
    oldestReadyMs: unlessCorrupt(() => queue.oldestReadyMs(nowMs), undefined) ?? null,
    idleMs: readMs === 0 ? null : Math.max(nowMs - readMs, 0),
    blockedReaders: tracker.pools.blockedReaders(db, queue),
  }
  const { groups = [] } = queuesOf(tracker.keyspace.database(db)).prefixes?.definition(queue.prefix) ?? {}
  const ackWaitMs = groups.find(({ name }) => name === queue.group)?.settings.ackWait ?? 0
  const isRated = lag + pending === 0 || (tracker.complete && !trouble?.streams[UNKNOWN])
  return describeQueue(figures, stuckMsOf(ctx), ackWaitMs, !ctx.server.replication.isReplica, isRated)
}

interface Listing {
  readonly queues: { readonly health: PrefixQueue; readonly queue: ReadyQueue }[]
  readonly plain: PrefixRef[]
  readonly omitted: number
  readonly isCut: boolean
}

/** The first `count` queues that the user may see, worst first, and as many prefixes without a group. */
function* list(
  ctx: RequestContext,
  tracker: GroupTracker,
  count: number,
  isWanted = (_prefix: string) => true,
): Task<Listing> {
  const { client } = ctx
  const all: { health: PrefixQueue; queue: ReadyQueue }[] = []
  const plain: PrefixRef[] = []
  for (const database of tracker.keyspace.databases) {
    const { index: db } = database
    const { prefixes } = queuesOf(database)
    if (prefixes === undefined || (db !== 0 && !client.may(['SELECT', db]))) continue
    for (const { prefix, groups } of prefixes.catalog.definitions) {
      yield
      if (!isWanted(prefix) || !client.may(['XPREFIXGET', prefix])) continue
      if (groups.length === 0) plain.push({ db, prefix: toName(prefix) })
      for (const { name } of groups) {
        const queue = queuesOf(database).prefixes?.queue(prefix, name)
        if (queue !== undefined) all.push({ queue, health: healthOf(ctx, tracker, db, queue) })
        yield
      }
    }
  }
  let characters = 0
  const fits = ({ prefix, group = '' }: PrefixRef & { group?: string }, i: number): boolean =>
    i < count && (characters += prefix.length + group.length) <= NAME_CHARACTERS_MAX
  const queues = all.sort((a, b) => worstQueueFirst(a.health, b.health)).filter(({ health }, i) => fits(health, i))
  const shown = plain.filter(fits)
  return { queues, plain: shown, omitted: all.length - queues.length, isCut: shown.length < plain.length }
}

function suspectsOf({ client, reader }: RequestContext, tracker: GroupTracker, queue: ReadyQueue): Suspect[] {
  const isShown = ({ db, key }: Suspect): boolean =>
    reader.find(db, key) !== undefined && client.may(['XINFO', 'GROUPS', key])
  return tracker.troubleOf(queue)?.worst.worstFirst().filter(isShown) ?? []
}

function* worstStreams(ctx: RequestContext, tracker: GroupTracker, queue: ReadyQueue): Task<GroupHealth[]> {
  const found: Diagnosis[] = []
  for (const { db, key } of suspectsOf(ctx, tracker, queue)) {
    const diagnosis = yield* ctx.reader.openIfIntact(db, key, stream =>
      tracker.visitor.update({ db, key, stream }, queue.group),
    )
    if (diagnosis !== undefined && diagnosis.level + diagnosis.score > 0) found.push(diagnosis)
    yield
  }
  return yield* describeWorst(ctx, found, worstFirst)
}

async function holdersOf(
  ctx: RequestContext,
  tracker: GroupTracker,
  db: number,
  prefix: string,
): Promise<GroupHealth[]> {
  const { groups } = await rankGroups(ctx, tracker, HOLDERS_MAX, {
    isWanted: group => group.db === db && group.retentionHeldBytes > 0 && group.key.startsWith(prefix),
  })
  return groups.sort((a, b) => b.retentionHeldBytes - a.retentionHeldBytes)
}

/** The first `count` prefixes with MAXTOTALBYTES that the user may see. */
function* totalsOf(
  { client }: RequestContext,
  tracker: GroupTracker,
  count: number,
  isWanted: (prefix: string) => boolean,
): Task<PrefixSize[]> {
  const sizes: PrefixSize[] = []
  let characters = 0
  for (const [db, { totals }] of queuesOf(tracker.keyspace).prefixes.spaces) {
    for (const { prefix, bytes } of db === 0 || client.may(['SELECT', db]) ? totals.all : []) {
      yield
      if (!isWanted(prefix) || !client.may(['XPREFIXGET', prefix])) continue
      if (sizes.length === count || (characters += prefix.length) > NAME_CHARACTERS_MAX) return sizes
      sizes.push({ db, prefix: toName(prefix), bytes })
    }
  }
  return sizes
}

export interface PrefixSeries {
  readonly queues: readonly PrefixQueue[]
  readonly worst: readonly (PrefixRef & { group: Name; stream: Name; entries: number; waitedMs: number })[]
  readonly omitted: number
  readonly totals: PrefixSize[]
}

/**
 * At most `count` queues, and as many streams and totals.
 * @param patterns latin1 globs, of which a prefix must match one
 */
export function* prefixSeries(
  ctx: RequestContext,
  tracker: GroupTracker,
  count: number,
  patterns?: readonly string[],
): Task<PrefixSeries> {
  const isWanted = (prefix: string): boolean => patterns?.some(pattern => globMatch(pattern, prefix)) ?? true
  const { queues, omitted } = yield* list(ctx, tracker, count, isWanted)
  const worst: (PrefixGroupRef & { stream: Name; entries: number; waitedMs: number })[] = []
  let characters = 0
  for (const { health, queue } of queues) {
    if (worst.length === count) break
    const { db, prefix, group } = health
    const troubled = suspectsOf(ctx, tracker, queue).filter(({ level }) => level >= WARNING)
    for (const { key, entries, waitedMs } of troubled.slice(0, Math.min(WORST_SERIES, count - worst.length))) {
      const stream = toName(key)
      characters += prefix.length + group.length + stream.length
      const isWhole = key.length <= NAME_BYTES_MAX
      if (isWhole && characters <= NAME_CHARACTERS_MAX) worst.push({ db, prefix, group, stream, entries, waitedMs })
    }
    yield
  }
  const totals = yield* totalsOf(ctx, tracker, count, isWanted)
  return { queues: queues.map(({ health }) => health), worst, omitted, totals }
}

export const prefixHandlers = {
  async '/api/prefixes'(ctx, { count = PAGE_ITEMS }) {
    const { client, monitor, reader } = ctx
    if (!client.may(GET_PREFIX, true)) client.require(0, GET_PREFIX)
    const tracker = await monitor.refresh()
    const { queues, plain, omitted, isCut } = await reader.run(list(ctx, tracker, count))
    return {
      nowMs: reader.nowMs(),
      queues: queues.map(({ health }) => health),
      plain,
      truncated: omitted > 0 || isCut,
      scanning: !tracker.complete,
    }
  },

  async '/api/prefix'(ctx, input) {
    const { client, monitor, reader } = ctx
    const [db, prefix] = [input.db, fromName(input.prefix)]
    const { policy, counters } = await readOptions(client, PREFIX_OPTIONS, db, ['XPREFIXGET', prefix])
    const tracker = await monitor.refresh()
    const space = queuesOf(tracker.keyspace.database(db)).prefixes ?? notFound('prefix')
    const groups = (space.definition(prefix) ?? notFound('prefix')).groups.map(({ name }) => name)
    const detail = {
      db,
      prefix: toName(prefix),
      groups: groups.map(name => toName(name)),
      streams: Number(counters.streams),
      adopting: space.adoption.isAdoptingUnder(prefix),
      scanning: !tracker.complete,
      policy,
      totalBytes: counters['total-bytes'] as number | null,
      holders: await holdersOf(ctx, tracker, db, prefix),
      allowed: allowedOnPrefix(ctx, prefix),
    }
    const name = input.group === undefined ? groups.at(0) : fromName(input.group)
    if (name === undefined) return { ...detail, nowMs: reader.nowMs(), queue: null }
    const options = await readOptions(client, GROUP_OPTIONS, db, ['XPREFIXGET', prefix, 'GROUP', name])
    const queue = await reader.run(
      (function* () {
        const found = space.queue(prefix, name) ?? notFound('group')
        const health = healthOf(ctx, tracker, db, found)
        const allowed = allowedUnderPrefix(ctx, prefix, name)
        return { ...health, policy: options.policy, allowed, worst: yield* worstStreams(ctx, tracker, found) }
      })(),
    )
    return { ...detail, nowMs: reader.nowMs(), queue }
  },
} satisfies Partial<Handlers>

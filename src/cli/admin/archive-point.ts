// The options that name a point in an archive, and the search for it.

import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { lastMsOf, namesIn, readCatalog, shardOf } from '../../archive/catalog.js'
import type { Timeline } from '../../archive/catalog.js'
import { evidenceAt } from '../../archive/extract.js'
import { parseTimelineName } from '../../archive/names.js'
import { segmentAt, spansOf, upToRecord } from '../../archive/reach.js'
import type { Faults } from '../../archive/reach.js'
import { LATEST, routesTo } from '../../archive/routes.js'
import type { Point, Route } from '../../archive/routes.js'
import { systemClock } from '../../base/clock.js'
import { hasCode } from '../../base/durable-file.js'
import { UsageError } from '../../base/errors.js'
import { parseTime, timeText } from '../../base/time-text.js'
import type { ToolOutput } from '../../base/tool.js'
import { compareVersions } from '../../cluster/evidence/shard-evidence.js'
import { wholeNumber } from '../../sdk/client/tool-connection.js'
import { FORMAT_NAME } from '../../storage/data-folder.js'

/** A running server needs about so long to archive a moment. */
const ARRIVAL_MS = 11_000
const ARRIVAL_POLL_MS = 250
/** Clocks of two machines may differ by so much. */
const SKEW_MS = 60_000

export interface PointFlags {
  readonly until?: string
  readonly beforeRecord?: string
  readonly timeline?: string
  readonly shard?: string
  readonly memoryBudget?: string
  readonly check?: boolean
}

export interface FoundPoint extends Point {
  readonly timelines: readonly Timeline[]
  /** At least one. */
  readonly routes: readonly Route[]
}

export function addPointOptions(command: Command): Command {
  return command
    .option('--until <time>', 'of an archive: ISO 8601 with a zone, Unix milliseconds, or "latest"')
    .option('--before-record <n>', 'in place of a time: a record that millrace history lists')
    .option('--shard <id>', 'which shard, if the archive has several')
    .option('--timeline <name>', "which node's data, in place of the primary's")
    .option('--memory-budget <bytes>', 'for the replay; as the directive, such as 4gb')
}

export function isArchiveRestore(source: string, { until, beforeRecord, shard, timeline }: PointFlags): boolean {
  if ([until, beforeRecord, shard, timeline].some(flag => flag !== undefined)) return true
  return !existsSync(join(source, FORMAT_NAME)) && isFolder(source) && timelinesIn(source).length > 0
}

/** @throws UsageError when it is no archive */
export function openArchive(archive: string): Timeline[] {
  if (!isFolder(archive)) throw new UsageError(`The archive ${archive} does not exist, or is not a folder.`)
  if (existsSync(join(archive, FORMAT_NAME))) {
    throw new UsageError(
      `${archive} is a data folder or a backup, which holds one moment. Name the server's archive-dir.`,
    )
  }
  const timelines = timelinesIn(archive)
  if (timelines.length === 0) throw new UsageError(`${archive} is not a Millrace archive, or is still empty.`)
  return timelines
}

/** Also those one level down, where each node or shard has a folder of its own. */
function timelinesIn(archive: string): Timeline[] {
  const inner = namesIn(archive).filter(name => !name.startsWith('.') && parseTimelineName(name) === undefined)
  const below = inner.flatMap(name => {
    try {
      return readCatalog(join(archive, name))
    } catch (error) {
      if (hasCode(error, 'ENOTDIR', 'EACCES')) return []
      throw error
    }
  })
  return [...readCatalog(archive), ...below]
}

function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true
}

/** @param slot chooses the shard, unless a flag does @throws UsageError */
export async function findPoint(
  archive: string,
  flags: PointFlags,
  output: ToolOutput,
  slot?: number,
): Promise<FoundPoint> {
  const point = pointOf(flags)
  for (let waitedMs = 0; ; waitedMs += ARRIVAL_POLL_MS) {
    const timelines = selected(openArchive(archive), flags, point ?? LATEST, slot)
    const refuse = (why: string): UsageError => new UsageError(`${why} ${reachText(timelines, point)}`)
    if (point === undefined) throw refuse(`${archive} is an archive: say which time to restore with --until.`)
    const { untilMs, before } = point
    const nowMs = systemClock.nowMs()
    const lastMs = timelines.reduce((max, one) => Math.max(max, lastMsOf(one)), 0)
    if (untilMs < Infinity && untilMs > Math.max(nowMs + SKEW_MS, lastMs)) {
      throw refuse(`${timeText(untilMs)} is in the future; "--until latest" restores all that there is.`)
    }
    const routes = routesTo(timelines, point)
    if (routes.length > 0) return { ...point, timelines, routes }
    if (before < Infinity) throw refuse(`The archive cannot restore the state before record ${before}.`)
    if (untilMs === Infinity) throw refuse('The archive cannot be restored.')
    const mayArrive = untilMs >= lastMs && nowMs - lastMs < ARRIVAL_MS && waitedMs < ARRIVAL_MS
    if (!mayArrive) throw refuse(`The archive does not cover ${timeText(untilMs)}.`)
    if (waitedMs === 0) output.err('waiting for the server to archive that time\n')
    await sleep(ARRIVAL_POLL_MS)
  }
}

/** Names the last time before the point that can be restored, and the next one after a time. */
export function reachText(
  timelines: readonly Timeline[],
  { untilMs, before }: Point = LATEST,
  faults?: Faults,
): string {
  const spans = timelines.flatMap(timeline => spansOf(upToRecord(timeline, before), faults))
  const earlier = spans.filter(({ toMs }) => toMs < untilMs).map(({ toMs }) => toMs)
  const later = spans.filter(({ fromMs }) => fromMs > untilMs).map(({ fromMs }) => fromMs)
  const named = (ms: number): string => `${timeText(ms)} (${ms})`
  const next = later.length === 0 ? undefined : named(later.reduce((a, b) => Math.min(a, b)))
  if (earlier.length > 0) {
    const last = earlier.reduce((a, b) => Math.max(a, b))
    return `The last reachable time is ${named(last)}${next ? `, and the next is ${next}` : ''}.`
  }
  if (before < Infinity) return 'No earlier time is reachable.'
  return next ? `The earliest reachable time is ${next}.` : 'No time is reachable: there is no intact base backup.'
}

function pointOf({ until, beforeRecord }: PointFlags): Point | undefined {
  if (beforeRecord !== undefined) {
    if (until !== undefined) throw new UsageError('Give either --until or --before-record.')
    return { ...LATEST, before: wholeNumber('--before-record', beforeRecord, Number.MAX_SAFE_INTEGER) }
  }
  if (until === undefined) return undefined
  return until === 'latest' ? LATEST : { ...LATEST, untilMs: parseTime('--until', until) }
}

function selected(all: readonly Timeline[], flags: PointFlags, point: Point, slot: number | undefined): Timeline[] {
  if (flags.timeline !== undefined) {
    const named = all.filter(({ name }) => name === flags.timeline)
    if (named.length > 0) return named
    throw new UsageError(`The archive has no timeline '${flags.timeline}'; millrace history lists them.`)
  }
  const shards = new Map(all.map(timeline => [timeline, shardOf(timeline)]))
  const ids = [...new Set(shards.values())].filter(id => id !== undefined)
  if (ids.length <= 1 && flags.shard === undefined) return [...all]
  const wanted = flags.shard ?? (slot === undefined ? undefined : ownerOf(slot, all, point.untilMs))
  const matching = ids.filter(id => wanted !== undefined && id.startsWith(wanted))
  if (matching.length !== 1) {
    const has = ids.length === 0 ? 'is not of a cluster' : `has the shards ${ids.join(', ')}. Choose one with --shard`
    throw new UsageError(`The archive ${has}.`)
  }
  const histories = new Set(all.filter(one => shards.get(one) === matching[0]).map(({ history }) => history))
  return all.filter(one => shards.get(one) === matching[0] || (!shards.get(one) && histories.has(one.history)))
}

/** By the latest slot map that any node had at that time. */
function ownerOf(slot: number, timelines: readonly Timeline[], ms: number): string | undefined {
  const maps = timelines
    .filter(({ bases }) => bases.some(({ atMs }) => atMs <= ms))
    .flatMap(one => evidenceAt(one.segments.slice(0, segmentAt(one, ms) + 1 || undefined), ms)?.map ?? [])
  const ranges = maps.sort(compareVersions).at(-1)?.ranges
  return ranges?.find(({ from, to }) => from <= slot && slot <= to)?.shard
}

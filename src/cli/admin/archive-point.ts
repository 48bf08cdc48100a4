// The options that name a point in an archive, and the search for it.

import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { systemClock } from 'millrace-shared/clock'
import { namesIn, readCatalog } from '../../archive/catalog.js'
import type { Timeline } from '../../archive/catalog.js'
import { parseTimelineName } from '../../archive/names.js'
import { spansOf, upToRecord } from '../../archive/reach.js'
import type { Faults } from '../../archive/reach.js'
import { lastMsOf, SKEW_MS } from '../../archive/readings.js'
import { LATEST, routesTo } from '../../archive/routes.js'
import type { Point } from '../../archive/routes.js'
import type { View } from '../../archive/views.js'
import { hasCode } from '../../base/durable-file.js'
import { UsageError } from '../../base/errors.js'
import { parseTime, timeText } from '../../base/time-text.js'
import type { ToolOutput } from '../../base/tool.js'
import type { Flags } from './tool-arguments.js'
import { wholeNumber } from './tool-connection.js'
import { FORMAT_NAME } from '../../storage/data-directory.js'
import { selectTimelines } from './archive-shards.js'
import type { WantedKey } from './archive-shards.js'

/** A running server needs about so long to archive a moment. */
const ARRIVAL_MS = 11_000
const ARRIVAL_POLL_MS = 250

export const POINT_OPTIONS = {
  '--until <time>': 'of an archive: ISO 8601 with a zone, Unix milliseconds, or "latest"',
  '--before-record <n>': 'in place of a time: a record that millrace history lists',
  '--shard <id>': 'which shard, if the archive has several',
  '--timeline <name>': "which node's data, in place of the primary's",
  '--memory-budget <bytes>': 'for the replay; as the directive, such as 4gb',
}

export type PointFlags = Flags<typeof POINT_OPTIONS> & { readonly check?: boolean }

export interface FoundPoint extends Point {
  readonly timelines: readonly Timeline[]
  /** At least one. */
  readonly routes: readonly View[]
}

export function isArchiveRestore(source: string, { until, beforeRecord, shard, timeline }: PointFlags): boolean {
  if ([until, beforeRecord, shard, timeline].some(flag => flag !== undefined)) return true
  return !existsSync(join(source, FORMAT_NAME)) && isDirectory(source) && timelinesIn(source).length > 0
}

/** @throws UsageError when it is no archive */
export function openArchive(archive: string): Timeline[] {
  if (!isDirectory(archive)) throw new UsageError(`The archive ${archive} does not exist, or is not a folder.`)
  if (existsSync(join(archive, FORMAT_NAME))) {
    throw new UsageError(
      `${archive} is a data folder or a backup, which holds one moment. Name the server's archive-dir.`,
    )
  }
  const timelines = timelinesIn(archive)
  if (timelines.length === 0) throw new UsageError(`${archive} is not a Millrace archive, or is still empty.`)
  return timelines
}

/** Also those one level down, where each node or shard has a directory of its own. */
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

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true
}

/** @param key chooses the shard, unless a flag does @throws UsageError */
export async function findPoint(
  archive: string,
  flags: PointFlags,
  output: ToolOutput,
  key?: WantedKey,
): Promise<FoundPoint> {
  const point = pointOf(flags)
  for (let waitedMs = 0; ; waitedMs += ARRIVAL_POLL_MS) {
    const timelines = selectTimelines(openArchive(archive), flags, point ?? LATEST, key)
    const refuse = (why: string): UsageError => new UsageError(`${why} ${reachText(timelines, point)}`)
    if (point === undefined) throw refuse(`${archive} is an archive: say which time to restore with --until.`)
    const { untilMs, before } = point
    const nowMs = systemClock.nowMs()
    const routes = routesTo(timelines, point)
    if (untilMs < Infinity && untilMs > nowMs + SKEW_MS && routes[0]?.isLive !== true) {
      throw refuse(`${timeText(untilMs)} is in the future; "--until latest" restores all that there is.`)
    }
    if (routes.length > 0) return { ...point, timelines, routes }
    if (before < Infinity) throw refuse(`The archive cannot restore the state before record ${before}.`)
    if (untilMs === Infinity) throw refuse('The latest records have no base backup; --timeline selects others.')
    const mayArrive = timelines.map(lastMsOf).some(lastMs => untilMs >= lastMs && nowMs - lastMs < ARRIVAL_MS)
    if (!mayArrive || waitedMs >= ARRIVAL_MS) throw refuse(`The archive does not cover ${timeText(untilMs)}.`)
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

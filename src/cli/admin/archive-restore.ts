// Builds a data directory with the state at a point in an archive. Where a file is corrupt or missing, it tries an
// earlier base, and then another node's timeline.

import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Base } from '../../archive/catalog.js'
import { ArchiveFault, evidenceAt, extractJournal, extractStore } from '../../archive/extract.js'
import type { View } from '../../archive/views.js'
import { CorruptionError } from '../../base/errors.js'
import { silentLog } from '../../base/log.js'
import { timeText } from '../../base/time-text.js'
import type { ToolOutput } from '../../base/tool.js'
import { formatSpans } from '../../cluster/reshard/plan.js'
import { Config } from '../../config/config.js'
import { MillraceServer } from '../../server/server.js'
import { DataDirectory } from '../../storage/data-directory.js'
import { reachText } from './archive-point.js'
import type { FoundPoint, PointFlags } from './archive-point.js'
import { isUsable } from './check.js'
import { checkDirectory } from './directory-check.js'
import { copyEvidence } from './directory-copy.js'
import { Progress } from './progress.js'

const CHECKPOINT_REPORT_MS = 2000

/** Fills the empty directory `dir`, and says what it holds. @throws CorruptionError naming the last reachable time */
export async function restorePoint(
  point: FoundPoint,
  dir: string,
  flags: PointFlags,
  output: ToolOutput,
): Promise<string> {
  const { memoryBudget, check } = flags
  const { values } = Config.fromCommandLine(memoryBudget === undefined ? [] : ['--memory-budget', memoryBudget])
  const config = new Config({ dir, memoryBudget: values.memoryBudget })
  const faults: ArchiveFault[] = []
  const build = async ({ timeline, end, last, atMs: routeMs, notes }: View, base: Base): Promise<string> => {
    const records = new Progress(output, 'read % journal records', end - base.sequence)
    const lastMs = extractJournal(join(dir, 'journal'), base, timeline.segments, end, () => records.step())
    const atMs = point.untilMs < Infinity ? point.untilMs : lastMs
    const evidence = evidenceAt(timeline.segments.slice(0, last + 1), point.before < Infinity ? routeMs : point.untilMs)
    let copying: Progress | undefined
    extractStore(join(dir, 'store'), base, (bytes, total) => {
      copying ??= new Progress(output, 'copied % bytes of the base backup', total)
      copying.update(bytes)
    })
    const keys = await replay(dir, base, config, check !== false, output)
    copyEvidence(evidence, dir, 'backup')
    const passedOver = faults.map(({ message }) => `${message} It was not needed.`)
    for (const note of new Set([...passedOver, ...notes])) output.err(`note: ${note}\n`)
    const slots = evidence?.held && `; shard ${evidence.shard.id}, slots ${formatSpans(evidence.held.slots) || 'none'}`
    return (
      `${keys} keys as of ${timeText(atMs)}, from the base backup of ${timeText(base.atMs)} and ` +
      `${end - base.sequence} journal records of timeline ${timeline.name}${slots ?? ''}`
    )
  }
  for (const route of point.routes) {
    if (route.fault !== undefined) faults.push(route.fault)
    for (const base of route.fault === undefined ? basesOf(route, point) : []) {
      for (const name of readdirSync(dir)) rmSync(join(dir, name), { recursive: true })
      try {
        return await build(route, base)
      } catch (error) {
        if (!(error instanceof ArchiveFault)) throw error
        faults.push(error)
        // An earlier base needs the same segments.
        if (error.path !== base.path) break
      }
    }
  }
  const goodTimes = new Map(faults.map(({ path = '', goodMs }) => [path, goodMs]))
  const why = [...new Set(faults.map(({ message }) => message))].join(' ')
  throw new CorruptionError(`${why} ${reachText(point.timelines, point, goodTimes)}`)
}

/** The latest first. */
function basesOf({ timeline, end }: View, { untilMs }: FoundPoint): Base[] {
  const usable = timeline.bases.filter(({ sequence }) => sequence <= end)
  // One from after the time has the same records, but only stands in for a first base whose clock was ahead.
  const earlier = usable.filter(({ sequence, atMs }) => sequence < end || atMs <= untilMs)
  return (earlier.length > 0 ? earlier : usable).reverse()
}

/** Brings the journal into the store, without expiry or timers. Returns the number of keys. */
async function replay(
  dir: string,
  { path }: Base,
  config: Config,
  checks: boolean,
  output: ToolOutput,
): Promise<number> {
  new DataDirectory(dir, () => true).release()
  if (checks && !isUsable(await checkDirectory(dir, output))) {
    throw new ArchiveFault(`The store in ${path} was corrupt when it was archived.`, path)
  }
  const log = {
    ...silentLog(),
    notice: (text: string) => void (text.startsWith('Loading') && output.err(`${text}\n`)),
    warning: (text: string) => output.err(`warning: ${text}\n`),
  }
  const { server, store } = await MillraceServer.openOffline({ config, log, measuresProcess: true })
  try {
    using _ = setInterval(() => output.err('writing the replayed records to the store\n'), CHECKPOINT_REPORT_MS)
    const snapshot = await store.snapshot()
    snapshot.close()
    const databases = Array.from(server.keyspace.allDatabases())
    const quarantined = databases.reduce((sum, db) => sum + db.quarantinedCount, 0)
    if (quarantined > 0) {
      const finding = `A restore from ${path} leaves ${quarantined} keys quarantined.`
      if (checks) throw new ArchiveFault(`${finding} --no-check restores the other keys.`, path)
      output.err(`warning: ${finding}\n`)
    }
    return databases.reduce((sum, db) => sum + db.size, 0)
  } finally {
    await server.close({ save: false, now: true })
  }
}

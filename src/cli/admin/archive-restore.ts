// Builds a data directory with the state at a point in an archive. Where a file is corrupt or missing, it tries an
// earlier base, and then another node's timeline.

import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Base, Segment } from '../../archive/catalog.js'
import { ArchiveFault, evidenceAt, extractJournal, extractStore, recordsOf } from '../../archive/extract.js'
import type { Extracted } from '../../archive/extract.js'
import type { Route } from '../../archive/routes.js'
import { systemClock } from '../../base/clock.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import { silentLog } from '../../base/log.js'
import { timeText } from '../../base/time-text.js'
import type { ToolOutput } from '../../base/tool.js'
import { formatSpans } from '../../cluster/reshard/plan.js'
import { Config } from '../../config/config.js'
import { MillraceServer } from '../../server/server.js'
import { DataFolder } from '../../storage/data-folder.js'
import { nowMsAt, sequenceAt } from '../../storage/wal/journal-record.js'
import { reachText } from './archive-point.js'
import type { FoundPoint, PointFlags } from './archive-point.js'
import { isUsable } from './check.js'
import { checkFolder } from './folder-check.js'
import { copyEvidence } from './folder-copy.js'
import { Progress } from './progress.js'

const CHECKPOINT_REPORT_MS = 2000

/** Fills the empty directory `dir`, and says what it holds. @throws CorruptionError naming the last reachable time */
export function restorePoint(point: FoundPoint, dir: string, flags: PointFlags, output: ToolOutput): Promise<string> {
  return new Restore(point, dir, flags, output).run()
}

class Restore {
  readonly #point: FoundPoint
  readonly #dir: string
  readonly #checks: boolean
  readonly #config: Config
  readonly #output: ToolOutput
  readonly #faults: ArchiveFault[] = []

  constructor(point: FoundPoint, dir: string, { check, memoryBudget }: PointFlags, output: ToolOutput) {
    this.#point = point
    this.#dir = dir
    this.#checks = check !== false
    this.#output = output
    const { values } = Config.fromCommandLine(memoryBudget === undefined ? [] : ['--memory-budget', memoryBudget])
    this.#config = new Config({ dir, memoryBudget: values.memoryBudget })
  }

  async run(): Promise<string> {
    const { routes, timelines, untilMs, before } = this.#point
    for (const route of routes) {
      const { bases } = route.timeline
      const baseAlone = bases.filter(({ atMs }) => atMs === untilMs)
      const usable = bases.filter(({ atMs, sequence }) => atMs <= untilMs && sequence <= before)
      const words = (await this.#follow(route, usable)) ?? (await this.#follow({ ...route, last: -1 }, baseAlone))
      if (words !== undefined) return words
    }
    const faults = new Map(this.#faults.map(({ path = '', goodMs }) => [path, goodMs]))
    const why = [...new Set(this.#faults.map(({ message }) => message))].join(' ')
    if (why === '') throw new UsageError(`The clock was set back, and no base backup is from before that time.`)
    throw new CorruptionError(`${why} ${reachText(timelines, this.#point, faults)}`)
  }

  async #follow(route: Route, bases: readonly Base[]): Promise<string | undefined> {
    for (const base of bases.toReversed()) {
      for (const name of readdirSync(this.#dir)) rmSync(join(this.#dir, name), { recursive: true })
      try {
        const words = await this.#build(route, base)
        if (words !== undefined) return words
      } catch (error) {
        if (!(error instanceof ArchiveFault)) throw error
        this.#faults.push(error)
        // An earlier base needs the same segments.
        if (error.path !== base.path) break
      }
    }
    return undefined
  }

  /** Undefined if the base is past the point. */
  async #build({ timeline, last, notes }: Route, base: Base): Promise<string | undefined> {
    const [dir, output, point] = [this.#dir, this.#output, this.#point]
    const segments = timeline.segments.slice(0, last + 1)
    const end = segments.at(-1)?.end ?? base.sequence
    if (end < base.sequence && point.untilMs < Infinity) return undefined
    const records = new Progress(output, systemClock, 'read % journal records', end - base.sequence)
    const journal = extractJournal(join(dir, 'journal'), base, segments, point, () => records.step())
    if (journal.end < base.sequence) return undefined
    const atMs = point.untilMs < Infinity ? point.untilMs : journal.lastMs
    const noted = last < 0 ? timeline.segments.filter(({ first }) => first < base.sequence) : segments
    const evidence = evidenceAt(noted, point.before < Infinity ? atMs : point.untilMs)
    let copying: Progress | undefined
    extractStore(join(dir, 'store'), base, (bytes, total) => {
      copying ??= new Progress(output, systemClock, 'copied % bytes of the base backup', total)
      copying.look(bytes)
    })
    const keys = await this.#replay(base)
    copyEvidence(evidence, dir, 'backup')
    const passedOver = this.#faults.map(({ message }) => `${message} It was not needed.`)
    const step = clockStepNote(timeline.segments.slice(Math.max(last, 0)), journal, point.untilMs)
    for (const note of new Set([...passedOver, ...notes, ...step])) output.err(`note: ${note}\n`)
    const slots = evidence?.held && `; shard ${evidence.shard.id}, slots ${formatSpans(evidence.held.slots) || 'none'}`
    return (
      `${keys} keys as of ${timeText(atMs)}, from the base backup of ${timeText(base.atMs)} and ` +
      `${journal.end - base.sequence} journal records of timeline ${timeline.name}${slots ?? ''}`
    )
  }

  /** Brings the journal into the store, without expiry or timers. Returns the number of keys. */
  async #replay({ path }: Base): Promise<number> {
    const [dir, output] = [this.#dir, this.#output]
    new DataFolder(dir, () => true).release()
    if (this.#checks && !isUsable(await checkFolder(dir, output, systemClock))) {
      throw new ArchiveFault(`The store in ${path} was corrupt when it was archived.`, path)
    }
    const log = {
      ...silentLog(),
      notice: (text: string) => void (text.startsWith('Loading') && output.err(`${text}\n`)),
      warning: (text: string) => output.err(`warning: ${text}\n`),
    }
    const { server, store } = await MillraceServer.openOffline({ config: this.#config, log, measuresProcess: true })
    const timer = setInterval(() => output.err('writing the replayed records to the store\n'), CHECKPOINT_REPORT_MS)
    try {
      const snapshot = await store.snapshot()
      snapshot.close()
      return Array.from(server.keyspace.allDatabases()).reduce((sum, db) => sum + db.size, 0)
    } finally {
      clearInterval(timer)
      await server.close({ save: false, now: true })
    }
  }
}

/** Says how to get the records that come after the cut although their times are before it. */
function clockStepNote(segments: readonly Segment[], { end }: Extracted, untilMs: number): string[] {
  const segment = segments.findLast(one => one.kind === 'data' && one.end > end && one.minMs <= untilMs)
  let later = 0
  try {
    for (const { record } of segment === undefined ? [] : recordsOf(segment)) {
      if (nowMsAt(record, 0) <= untilMs) later = sequenceAt(record, 0)
    }
  } catch (error) {
    if (!(error instanceof ArchiveFault)) throw error
  }
  if (later < end) return []
  return [
    'A clock was set back, so this time occurs more than once. This is its first occurrence; ' +
      `--before-record ${later + 1} gives the last.`,
  ]
}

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
    const { routes, timelines } = this.#point
    for (const route of routes) {
      if (route.fault !== undefined) this.#faults.push(route.fault)
      const words = route.fault === undefined ? await this.#follow(route) : undefined
      if (words !== undefined) return words
    }
    const faults = new Map(this.#faults.map(({ path = '', goodMs }) => [path, goodMs]))
    const why = [...new Set(this.#faults.map(({ message }) => message))].join(' ')
    throw new CorruptionError(`${why} ${reachText(timelines, this.#point, faults)}`)
  }

  async #follow(route: View): Promise<string | undefined> {
    const usable = route.timeline.bases.filter(({ sequence }) => sequence <= route.end)
    // One from after the time has the same records, but only stands in for a first base whose clock was ahead.
    const earlier = usable.filter(({ sequence, atMs }) => sequence < route.end || atMs <= this.#point.untilMs)
    for (const base of (earlier.length > 0 ? earlier : usable).reverse()) {
      for (const name of readdirSync(this.#dir)) rmSync(join(this.#dir, name), { recursive: true })
      try {
        return await this.#build(route, base)
      } catch (error) {
        if (!(error instanceof ArchiveFault)) throw error
        this.#faults.push(error)
        // An earlier base needs the same segments.
        if (error.path !== base.path) break
      }
    }
    return undefined
  }

  async #build({ timeline, end, last, atMs: routeMs, notes }: View, base: Base): Promise<string> {
    const [dir, output, point] = [this.#dir, this.#output, this.#point]
    const records = new Progress(output, 'read % journal records', end - base.sequence)
    const lastMs = extractJournal(join(dir, 'journal'), base, timeline.segments, end, () => records.step())
    const atMs = point.untilMs < Infinity ? point.untilMs : lastMs
    const evidence = evidenceAt(timeline.segments.slice(0, last + 1), point.before < Infinity ? routeMs : point.untilMs)
    let copying: Progress | undefined
    extractStore(join(dir, 'store'), base, (bytes, total) => {
      copying ??= new Progress(output, 'copied % bytes of the base backup', total)
      copying.update(bytes)
    })
    const keys = await this.#replay(base)
    copyEvidence(evidence, dir, 'backup')
    const passedOver = this.#faults.map(({ message }) => `${message} It was not needed.`)
    for (const note of new Set([...passedOver, ...notes])) output.err(`note: ${note}\n`)
    const slots = evidence?.held && `; shard ${evidence.shard.id}, slots ${formatSpans(evidence.held.slots) || 'none'}`
    return (
      `${keys} keys as of ${timeText(atMs)}, from the base backup of ${timeText(base.atMs)} and ` +
      `${end - base.sequence} journal records of timeline ${timeline.name}${slots ?? ''}`
    )
  }

  /** Brings the journal into the store, without expiry or timers. Returns the number of keys. */
  async #replay({ path }: Base): Promise<number> {
    const [dir, output] = [this.#dir, this.#output]
    new DataDirectory(dir, () => true).release()
    if (this.#checks && !isUsable(await checkDirectory(dir, output))) {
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
      const databases = Array.from(server.keyspace.allDatabases())
      const quarantined = databases.reduce((sum, db) => sum + db.quarantinedCount, 0)
      if (quarantined > 0) {
        const finding = `A restore from ${path} leaves ${quarantined} keys quarantined.`
        if (this.#checks) throw new ArchiveFault(`${finding} --no-check restores the other keys.`, path)
        output.err(`warning: ${finding}\n`)
      }
      return databases.reduce((sum, db) => sum + db.size, 0)
    } finally {
      clearInterval(timer)
      await server.close({ save: false, now: true })
    }
  }
}

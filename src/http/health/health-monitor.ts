// Schedules the scans behind the health index, in the background and before a request. See docs/internals/http.md.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Log } from '../../base/log.js'
import type { Server } from '../../commands/table/server.js'
import { HttpError } from '../http-error.js'
import { sharedClockMs } from '../messages.js'
import { GroupScanner } from './group-scanner.js'
import { cancel } from './stream-reader.js'
import type { StreamReader, Task } from './stream-reader.js'

interface Schedule {
  task(scanner: GroupScanner): Task<void>
  /** Of the main thread's time, under load and without. */
  readonly busyShare: number
  readonly idleShare: number
  /** Before each run. */
  delayMs(scanner: GroupScanner): number
}

const SCHEDULES: readonly Schedule[] = [
  { task: scanner => scanner.refreshIndexed(), busyShare: 0.005, idleShare: 0.02, delayMs: () => 5000 },
  {
    task: scanner => scanner.scanRecent(),
    busyShare: 0.02,
    idleShare: 0.5,
    delayMs: scanner => (scanner.complete ? Math.max(2000, keyCount(scanner) * 0.05) : 100),
  },
  { task: scanner => scanner.scanAll(), busyShare: 0.005, idleShare: 0.02, delayMs: () => 60_000 },
]

const BUSY_COMMANDS_PER_S = 1000
/** Shorter pauses are added up, since timers are coarse. Clients are still served between slices. */
const PAUSE_MS_MIN = 20
/** A slice may seem long only because the thread was preempted. */
const PAUSE_MS_MAX = 1000
const RETRY_MS = 60_000
/** A request tries to scan everything up to this many keys. */
const SMALL_KEYS_MAX = 20_000
/** A step is about one group. This many run for any request, and more while there is time. */
const FREE_STEPS = 300
const REQUEST_STEPS_MAX = 3000
const REQUEST_MS_MAX = 100
/** Requests share the result of a longer refresh for this long. */
const REUSE_MS_PER_STEP = 2

export class HealthMonitor {
  readonly #reader: StreamReader
  readonly #server: Server
  readonly #log: Log
  readonly #stop = new AbortController()
  #scanner: GroupScanner | undefined
  #refreshing: Promise<unknown> = Promise.resolve()
  #reuseUntilMs = 0
  #load = { atMs: 0, commands: 0, busy: false }

  constructor(reader: StreamReader, log: Log) {
    this.#log = log
    this.#reader = reader
    this.#server = reader.executor.server
  }

  /** A new one after the data or the selection of streams were replaced. */
  get scanner(): GroupScanner {
    const { values } = this.#server.config
    if (this.#scanner?.keyspace !== this.#reader.keyspace || this.#scanner.patterns !== values.httpHealthStreams) {
      this.#scanner = new GroupScanner(this.#reader, values)
      this.#reuseUntilMs = 0
    }
    return this.#scanner
  }

  start(): void {
    for (const schedule of SCHEDULES) void this.#repeat(schedule)
  }

  stop(): void {
    this.#stop.abort()
  }

  /** Observes all groups of a small server, or the worst of a large one. */
  refresh(): Promise<GroupScanner> {
    const done = this.#refreshing.then(() => this.#reader.run(this.#refresh()))
    this.#refreshing = done.catch(() => undefined)
    return done
  }

  *#refresh(): Task<GroupScanner> {
    const { scanner } = this
    if (sharedClockMs() < this.#reuseUntilMs) return scanner
    const all = keyCount(scanner) <= SMALL_KEYS_MAX ? yield* limited(scanner.scanAll(), REQUEST_STEPS_MAX) : undefined
    const worst = all?.finished === true ? undefined : yield* limited(scanner.refreshIndexed(), FREE_STEPS)
    const steps = (all?.steps ?? 0) + (worst?.steps ?? 0)
    if (steps >= FREE_STEPS) this.#reuseUntilMs = sharedClockMs() + steps * REUSE_MS_PER_STEP
    return scanner
  }

  async #repeat(schedule: Schedule): Promise<void> {
    while (!this.#stop.signal.aborted) {
      await this.#sleep(schedule.delayMs(this.scanner))
      const { scanner } = this
      let owedMs = 0
      const pause = async (sliceMs: number): Promise<void> => {
        owedMs += sliceMs / (this.#isBusy() ? schedule.busyShare : schedule.idleShare) - sliceMs
        if (owedMs < PAUSE_MS_MIN) return new Promise(resolve => setImmediate(resolve))
        await this.#sleep(Math.min(owedMs, PAUSE_MS_MAX))
        owedMs = 0
      }
      try {
        await this.#reader.run(
          whileTrue(schedule.task(scanner), () => this.scanner === scanner),
          pause,
        )
      } catch (error) {
        if (error instanceof HttpError) continue
        this.#log.warning(`The scan of consumer groups failed: ${(error as Error).stack}`)
        await this.#sleep(RETRY_MS)
      }
    }
  }

  /** Ends early at stop(). */
  #sleep(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.#stop.signal }).catch(() => undefined)
  }

  #isBusy(): boolean {
    const [atMs, commands] = [sharedClockMs(), this.#server.stats.commandsProcessed]
    const seconds = (atMs - this.#load.atMs) / 1000
    if (seconds >= 0.1)
      this.#load = { atMs, commands, busy: commands - this.#load.commands > seconds * BUSY_COMMANDS_PER_S }
    return this.#load.busy
  }
}

function keyCount({ keyspace }: GroupScanner): number {
  return keyspace.databases.reduce((sum, db) => sum + db.size, 0)
}

function* limited(task: Task<void>, stepsMax: number): Task<{ steps: number; finished: boolean }> {
  const untilMs = sharedClockMs() + REQUEST_MS_MAX
  let steps = 0
  const finished = yield* whileTrue(task, () => ++steps < FREE_STEPS || (steps < stepsMax && sharedClockMs() < untilMs))
  return { steps, finished }
}

/** Returns whether the task ran to its end. */
function* whileTrue(task: Task<void>, condition: () => boolean): Task<boolean> {
  try {
    while (condition()) {
      if (task.next().done === true) return true
      yield
    }
    return false
  } finally {
    cancel(task)
  }
}

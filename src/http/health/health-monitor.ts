// Schedules the work behind the health index, in the background and before a request. See docs/internals/execution.md.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Log } from '../../base/log.js'
import type { Server } from '../../commands/table/server.js'
import { HttpError } from '../http-error.js'
import { sharedClockMs } from '../messages.js'
import { GroupTracker } from './group-tracker.js'
import { MailboxShards } from './mailbox-shards.js'
import type { StreamReader, Task } from './stream-reader.js'

interface Schedule {
  task(tracker: GroupTracker, mailboxes: MailboxShards): Task<unknown>
  /** Of the main thread's time, under load and without. */
  readonly busyShare: number
  readonly idleShare: number
  /** Before each run. */
  readonly delayMs: number
}

const SCHEDULES: readonly Schedule[] = [
  { task: tracker => tracker.readUsed(), busyShare: 0.2, idleShare: 0.5, delayMs: 2000 },
  { task: tracker => tracker.takeCensus(), busyShare: 0.4, idleShare: 0.5, delayMs: 500 },
  { task: tracker => tracker.readDue(), busyShare: 0.15, idleShare: 0.5, delayMs: 500 },
  { task: tracker => tracker.takeSurvey(), busyShare: 0.02, idleShare: 0.05, delayMs: 1000 },
  { task: tracker => tracker.countLetters(), busyShare: 0.05, idleShare: 0.25, delayMs: 1000 },
  { task: tracker => tracker.readLarge(), busyShare: 0.02, idleShare: 0.1, delayMs: 2000 },
  { task: tracker => tracker.refill(), busyShare: 0.01, idleShare: 0.1, delayMs: 2000 },
  { task: tracker => tracker.refreshIndexed(), busyShare: 0.005, idleShare: 0.02, delayMs: 5000 },
  { task: (_, mailboxes) => mailboxes.search(), busyShare: 0.005, idleShare: 0.02, delayMs: 10_000 },
  { task: (_, mailboxes) => mailboxes.observe(), busyShare: 0.005, idleShare: 0.02, delayMs: 5000 },
]

const BUSY_COMMANDS_PER_S = 1000
/** Shorter pauses are added up, since timers are coarse. Clients are still served between slices. */
const PAUSE_MS_MIN = 20
/** A slice may seem long only because the thread was preempted. */
const PAUSE_MS_MAX = 1000
const RETRY_MS = 60_000
/** A request tries to read everything up to this many keys. */
const SMALL_KEYS_MAX = 20_000
/** A step is about one group. This many run for any request, and more while there is time. */
const FREE_STEPS = 300
const REQUEST_STEPS_MAX = 3000
const REQUEST_MS_MAX = 100
/** Requests share the result of a longer refresh for this long. */
const REUSE_MS_PER_STEP = 2

export class HealthMonitor {
  readonly mailboxes: MailboxShards
  readonly #reader: StreamReader
  readonly #server: Server
  readonly #log: Log
  readonly #stop = new AbortController()
  #tracker: GroupTracker | undefined
  #refreshing: Promise<unknown> = Promise.resolve()
  #reuseUntilMs = 0
  #load = { atMs: 0, commands: 0, busy: false }

  constructor(reader: StreamReader, log: Log) {
    this.#log = log
    this.#reader = reader
    this.mailboxes = new MailboxShards(reader)
    this.#server = reader.executor.server
  }

  /** A new one after the data were replaced. They must be available. */
  get tracker(): GroupTracker {
    if (this.#tracker?.keyspace !== this.#reader.keyspace) {
      this.#tracker = new GroupTracker(this.#reader, this.#server.config.values)
    }
    if (this.#tracker.resume()) this.#reuseUntilMs = 0
    return this.#tracker
  }

  start(): void {
    for (const schedule of SCHEDULES) void this.#repeat(schedule)
  }

  stop(): void {
    this.#stop.abort()
  }

  /** Observes all groups of a small server, or the worst of a large one. */
  refresh(): Promise<GroupTracker> {
    const done = this.#refreshing.then(() => this.#reader.run(this.#refresh()))
    this.#refreshing = done.catch(() => undefined)
    return done
  }

  /** Searches a small server for mailbox shards. A large one is searched in the background. */
  async findMailboxes(): Promise<void> {
    if (keyCount(this.#reader) <= SMALL_KEYS_MAX) await this.#reader.run(this.mailboxes.search())
  }

  *#refresh(): Task<GroupTracker> {
    const { tracker } = this
    if (sharedClockMs() < this.#reuseUntilMs) return tracker
    const isSmall = keyCount(tracker) <= SMALL_KEYS_MAX
    const steps = yield* isSmall
      ? limited(catchUp(tracker), REQUEST_STEPS_MAX)
      : limited(tracker.refreshIndexed(), FREE_STEPS)
    if (steps >= FREE_STEPS) this.#reuseUntilMs = sharedClockMs() + steps * REUSE_MS_PER_STEP
    return tracker
  }

  async #repeat(schedule: Schedule): Promise<void> {
    while (!this.#stop.signal.aborted) {
      await this.#sleep(schedule.delayMs)
      if (!this.#reader.available) continue
      let owedMs = 0
      const pause = async (sliceMs: number): Promise<void> => {
        owedMs += sliceMs / (this.#isBusy() ? schedule.busyShare : schedule.idleShare) - sliceMs
        if (owedMs < PAUSE_MS_MIN) return
        await this.#sleep(Math.min(owedMs, PAUSE_MS_MAX))
        owedMs = 0
      }
      try {
        await this.#reader.run(schedule.task(this.tracker, this.mailboxes), pause)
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

function keyCount({ keyspace }: GroupTracker | StreamReader): number {
  return keyspace.databases.reduce((sum, db) => sum + db.size, 0)
}

function* catchUp(tracker: GroupTracker): Task<void> {
  yield* tracker.refreshIndexed()
  yield* tracker.readUsed()
  yield* tracker.takeCensus()
  yield* tracker.readDue()
  yield* tracker.readLarge()
  yield* tracker.refill()
  yield* tracker.takeSurvey()
  yield* tracker.countLetters()
}

/** Returns the steps taken. */
function* limited(task: Task<void>, stepsMax: number): Task<number> {
  const untilMs = sharedClockMs() + REQUEST_MS_MAX
  let steps = 0
  const mayGoOn = (): boolean => ++steps < FREE_STEPS || (steps < stepsMax && sharedClockMs() < untilMs)
  using running = task
  while (mayGoOn() && running.next().done !== true) yield
  return steps
}

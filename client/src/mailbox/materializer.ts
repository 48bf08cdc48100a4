// The owner of a shard: takes it over, and has its log copied into the mailboxes in the way that the back end chooses.
//
// Invariant: W never passes an offset twice in one epoch. So no write is ever sent again, and the owner starts a new
// epoch if the server may have lost one.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Clock } from 'millrace-shared/clock'
import { pause } from '../common/waiting.js'
import type { DispatchRecord } from './dispatch-record.js'
import { checkRetained } from './dispatch-log.js'
import type { DispatchLog } from './dispatch-log.js'
import { noteOwnersLog } from './erase-user.js'
import { isLasting, isUnanswered } from './failures.js'
import { Fenced, LogLost, Malformed, ShardNotOpen } from './mailbox-error.js'
import type { MailboxError } from './mailbox-error.js'
import type { Mailbox } from './mailbox-backend.js'
import type { LogCopier } from './mailbox-store.js'
import { DedupWindow } from './dedup-window.js'
import { checkOptions } from './options.js'
import { OwnerProgress } from './owner-progress.js'
import { RecordCopier } from './record-copier.js'
import type { Ownership, RaiseOptions } from './shard-registry.js'
import { ShardUpkeep } from './shard-upkeep.js'
import { lowestOf } from './watermarks.js'

/** Where a crash can come between two steps; tests throw there. */
export type MaterializerStep = 'read' | 'fast' | 'claimed' | 'chunk' | 'appended' | 'advanced' | 'collected'

export interface MaterializerOptions {
  readonly shard: number
  /** Unique to this process. */
  readonly owner: string
  readonly clock: Clock
  /** Records read at once, and sent at most in one pipeline of the fast path; 256. */
  readonly batch?: number
  /** Groups of one pipeline of the general path; 128. */
  readonly chunk?: number
  /** How long a dispatch is known, so that appending it again has no effect; a day. */
  readonly dedupWindowMs?: number
  /** Records between two collections of what has left that window; 10,000. */
  readonly collectEvery?: number
  /** Whether the owner removes the log's records once it has copied them and their events have expired; true. */
  readonly trimLog?: boolean
  /** How often run() retries a record; 20 after other errors and 600 while a shard is down, 100 ms apart. */
  readonly retriesMax?: number
  readonly retryMs?: number
  /**
   * A record that no mailbox takes. 'skip' lets the watermark pass it: say so only when it is kept elsewhere. Without
   * this the materializer stops with the error.
   */
  readonly onRefused?: (record: DispatchRecord, error: MailboxError) => 'stop' | 'skip' | Promise<'stop' | 'skip'>
  /** Whether a user belongs to this shard; by default everybody whom no split of this shard took away. */
  readonly isHome?: (user: string) => boolean
  readonly onStep?: (step: MaterializerStep) => void | Promise<void>
}

export interface MaterializerCounts {
  records: number
  groups: number
  duplicates: number
  expired: number
  skipped: number
  /** Groups that were there already: the work of a predecessor that did not finish. */
  replayed: number
}

const OPTIONS = [
  ...(['shard', 'owner', 'clock', 'batch', 'chunk', 'dedupWindowMs', 'collectEvery'] as const),
  ...(['trimLog', 'retriesMax', 'retryMs', 'onRefused', 'isHome', 'onStep'] as const),
]
const DAY_MS = 86_400_000
const IDLE_LOOK_US = 500_000
/** step() removes expired data when it finds no record, and after this many. */
const UPKEEP_RECORDS = 10_000
/**
 * Each kind of failure has its own count and limit, so that waiting for a shard does not use up the retries for the
 * broken connection that ends a failover. A cluster's refusals come at once, whereas ioredis waits for a broken
 * connection before it fails a command.
 */
const RETRIES = { shardDown: 600, other: 20 }
const SHARD_DOWN = /NOREPLICAS|CLUSTERDOWN|UNCONFIRMED|Too many Cluster redirections/

export class Materializer {
  readonly #mailbox: Mailbox
  readonly #log: DispatchLog
  readonly #options: MaterializerOptions
  readonly #window: DedupWindow
  readonly counts: MaterializerCounts = { records: 0, groups: 0, duplicates: 0, expired: 0, skipped: 0, replayed: 0 }
  #ownership: Ownership | undefined
  #epochId: string | undefined
  readonly #progress = new OwnerProgress()
  #copier: LogCopier | undefined
  #upkeep: ShardUpkeep | undefined
  #sinceUpkeep = 0
  /** It has asked for a new epoch, which the server may have started without answering. */
  #isReopening = false
  #sinceCollection = 0
  #collectedUpTo: number | undefined

  constructor(mailbox: Mailbox, log: DispatchLog, options: MaterializerOptions) {
    checkOptions(options, OPTIONS)
    for (const name of ['batch', 'chunk'] as const) {
      const size = options[name]
      if (size !== undefined && !(size >= 1)) throw new Malformed(`${name} must be at least 1, not ${size}`)
    }
    if (typeof (options.trimLog ?? true) !== 'boolean') throw new Malformed('trimLog must be true or false')
    this.#mailbox = mailbox
    this.#log = log
    this.#options = options
    this.#window = new DedupWindow(options.dedupWindowMs ?? DAY_MS)
  }

  get ownership(): Ownership | undefined {
    return this.#ownership
  }

  /** The offset up to which everything is whole; -1 when nothing is. */
  get position(): number {
    return this.#progress.position ?? -1
  }

  /** Takes the shard over and finds the place to go on. @throws LogLost, NotDurable, CorruptWatermark, LegacyLayout */
  open(): Promise<Ownership> {
    return this.#open({})
  }

  async #open(raise: RaiseOptions): Promise<Ownership> {
    const [{ registry, watermarks, store }, log, options] = [this.#mailbox, this.#log, this.#options]
    const { shard, owner, clock, batch = 256 } = options
    const ownership = await registry.takeOver(shard, owner, raise)
    const { epoch } = ownership
    const boundaries = await registry.boundaries(shard)
    const marks = await watermarks.read(shard)
    if (marks.epoch !== epoch) throw new Fenced(`shard ${shard}: epoch ${epoch} is over`)
    const movedLanes = new Set((await registry.splits(shard)).flatMap(({ lanes }) => lanes))
    this.#ownership = ownership
    this.#epochId = boundaries.find(boundary => boundary.epoch === epoch)?.id
    this.#isReopening = false
    this.#progress.reset(marks.lanes)
    this.#window.restore(boundaries, clock.nowMs())
    const task = { log, shard, epoch, batch, movedLanes, options, counts: this.counts, progress: this.#progress }
    const own = new RecordCopier(this.#mailbox, task)
    this.#copier?.close?.()
    this.#copier = store.openCopier?.(task, own) ?? own
    this.#upkeep = new ShardUpkeep(this.#mailbox, task)
    noteOwnersLog(store, shard, log)
    await this.#checkLog()
    return ownership
  }

  /** Materializes one batch and returns its size. @throws Fenced, LogLost and the errors of refused records */
  async step(): Promise<number> {
    const done = await this.#step(true)
    this.#sinceUpkeep += done
    if (done > 0 && this.#sinceUpkeep < UPKEEP_RECORDS) return done
    this.#sinceUpkeep = 0
    await this.#upkeep!.catchUp()
    return done
  }

  /** @param checksWhenIdle whether an empty read is followed by checks that are too costly for every poll */
  async #step(checksWhenIdle: boolean): Promise<number> {
    if (this.#ownership === undefined) throw new ShardNotOpen(`shard ${this.#options.shard}: open() comes first`)
    for (;;) {
      try {
        if (this.#progress.isStale) await this.#lookAgain()
        const epoch = this.#epoch
        const done = await this.#copy(checksWhenIdle)
        if (done > 0 || this.#epoch === epoch) return done
      } catch (error) {
        const { position } = this
        this.#progress.isStale = true
        if (isUnanswered(error)) continue
        // A successor may have trimmed the log, and then the right error is Fenced.
        if (error instanceof LogLost) await this.#lookAgain()
        if (this.position === position) throw error
      }
    }
  }

  async #copy(checksWhenIdle: boolean): Promise<number> {
    const { clock, collectEvery = 10_000 } = this.#options
    const done = await this.#copier!.step()
    this.counts.records += done
    this.#sinceCollection += done
    if (done > 0) this.#window.note(this.position, clock.nowMs())
    // Whoever writes nothing is refused nothing: it has to look whether it still is the owner.
    const isIdle = done === 0 && checksWhenIdle && this.#progress.isAtEnd
    if (isIdle || this.#progress.isStale) await this.#lookAgain()
    if (isIdle) {
      await this.#checkLog()
      await this.#collectWhenIdle()
    }
    if (done > 0 && this.#sinceCollection >= collectEvery) await this.collect()
    return done
  }

  /**
   * Steps until `signal`. When there is nothing to do, it waits in the server on a connection of its own, or else
   * sleeps for `idleMs`. Broken connections are tried again.
   * @throws Fenced, within a second also when there is nothing to write; the errors of refused records
   */
  async run(signal: AbortSignal, idleMs = 5): Promise<void> {
    const endWait = (): void => this.#copier?.close?.()
    signal.addEventListener('abort', endWait)
    const ended = new AbortController()
    void this.#keepUp(ended.signal)
    try {
      await this.#run(signal, idleMs)
    } finally {
      ended.abort()
      signal.removeEventListener('abort', endWait)
      endWait()
    }
  }

  async #keepUp(signal: AbortSignal): Promise<void> {
    while (this.#upkeep !== undefined && !signal.aborted) await pause(await this.#upkeep.step(), signal)
  }

  async #run(signal: AbortSignal, idleMs: number): Promise<void> {
    const { retriesMax, retryMs = 100, clock } = this.#options
    let failures: ({ position: number } & typeof RETRIES) | undefined
    let lookedUs = clock.monotonicUs()
    while (!signal.aborted) {
      try {
        const isLookDue = clock.monotonicUs() - lookedUs > IDLE_LOOK_US
        const done = await this.#step(isLookDue)
        if (done === 0 && isLookDue) lookedUs = clock.monotonicUs()
        failures = undefined
        const hasWaited = this.#progress.isAtEnd && !signal.aborted && (await this.#copier!.wait?.())
        if (done === 0 && !hasWaited && !signal.aborted) await sleep(idleMs)
      } catch (error) {
        const { position } = this
        const kind = SHARD_DOWN.test(String(error)) ? 'shardDown' : 'other'
        if (failures === undefined || position > failures.position) failures = { position, shardDown: 0, other: 0 }
        if (isLasting(error) || !(++failures[kind] <= (retriesMax ?? RETRIES[kind]))) throw error
        await sleep(retryMs)
      }
    }
  }

  /** Forgets dispatches that have left the deduplication window. Resolves with the number of deleted ids. */
  async collect(): Promise<number> {
    this.#sinceCollection = 0
    const upTo = this.#window.olderThan(this.#options.clock.nowMs())
    if (upTo === undefined) return 0
    const gone = await this.#mailbox.watermarks.collect(this.#options.shard, this.#epoch, upTo)
    await this.#options.onStep?.('collected')
    return gone
  }

  /** An owner of a quiet shard may never see `collectEvery` records. */
  async #collectWhenIdle(): Promise<void> {
    const { shard, clock } = this.#options
    if (this.position >= 0) this.#window.note(this.position, clock.nowMs())
    const upTo = this.#window.olderThan(clock.nowMs())
    if (upTo === undefined || upTo === this.#collectedUpTo) return
    await this.#mailbox.watermarks.collect(shard, this.#epoch, upTo)
    this.#collectedUpTo = upTo
  }

  async #checkLog(): Promise<void> {
    const { shard } = this.#options
    checkRetained(shard, await this.#log.bounds(shard), this.#progress.position)
  }

  get #epoch(): number {
    return this.#ownership!.epoch
  }

  async #lookAgain(): Promise<void> {
    const { shard, owner } = this.#options
    const { registry, watermarks } = this.#mailbox
    const { epoch, lanes } = await watermarks.read(shard)
    const isBack = epoch === this.#epoch ? (lowestOf(lanes) ?? -1) < this.position : epoch < this.#epoch
    if (isBack) await registry.noteRegression?.(shard)
    if (epoch === this.#epoch && (await registry.epochId(shard, epoch)) === this.#epochId) {
      if (!this.#progress.mayExceed(lanes)) return this.#progress.reset(lanes)
    } else if (!this.#isReopening || epoch <= this.#epoch || (await registry.state(shard)).owner !== owner) {
      throw new Fenced(`shard ${shard}: epoch ${this.#epoch} is over`)
    }
    this.#isReopening = true
    await this.#open({ expectedEpoch: epoch })
  }
}

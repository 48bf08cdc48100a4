// What an owner removes beside its copying: the log's expired records, and the keys of expired mailboxes.
// Each removal checks its own condition, so that it is also safe for an owner that has been fenced.

import { warn } from '../common/events.js'
import { isLasting } from './failures.js'
import type { Mailbox } from './mailbox-backend.js'
import { isDamage } from './mailbox-scripts.js'
import type { CopyTask } from './mailbox-store.js'
import { removeIdleMailboxes } from './sweep.js'
import { lowestOf } from './watermarks.js'

/** The pauses after a step. Every owner on a server scans all its keys, so that must be slow. */
const PAUSE_MS = { trim: 5, scan: 200, round: 500 }
/** What a caller without a background loop may have to wait for. */
const STEPS_AT_ONCE = 64

/** Yields the pause after each step. */
type Work = AsyncGenerator<number, void>

export class ShardUpkeep {
  #round: Work | undefined
  /** The next trim is due once more has expired, or once the owner has passed `upTo`. */
  #trimmed = { beforeMs: -Infinity, upTo: -1 }
  /** The next scan is due once more has expired. It is Infinity if earlier epochs have no events. */
  #scannedBeforeMs: number
  readonly #warnings = new Set<string>()

  constructor(
    private readonly mailbox: Mailbox,
    private readonly task: CopyTask,
  ) {
    this.#scannedBeforeMs = task.epoch === 1 ? Infinity : -Infinity
  }

  /** Does a bounded amount of work, and resolves with the pause before the next step. It never rejects. */
  async step(): Promise<number> {
    const { value } = await (this.#round ??= this.#work()).next()
    if (value === undefined) this.#round = undefined
    return value ?? PAUSE_MS.round
  }

  /** Steps without pauses, until nothing is due. */
  async catchUp(): Promise<void> {
    for (let i = 0; i < STEPS_AT_ONCE && (i === 0 || this.#round !== undefined); i++) await this.step()
  }

  /** Work that has failed for a lasting reason waits until more has expired, and other work for the next round. */
  async *#work(): Work {
    const { shard, progress, options } = this.task
    let beforeMs: number | undefined
    try {
      beforeMs = await this.mailbox.store.upkeep?.expiredBeforeMs(shard)
    } catch (error) {
      this.#isLasting(error, 'tell what has expired')
    }
    if (beforeMs === undefined) return
    const position = progress.position ?? -1
    if (options.trimLog !== false && (beforeMs !== this.#trimmed.beforeMs || position > this.#trimmed.upTo)) {
      try {
        yield* this.#trim(beforeMs)
      } catch (error) {
        if (this.#isLasting(error, 'trim its log')) this.#trimmed = { beforeMs, upTo: Infinity }
      }
    }
    if (beforeMs <= this.#scannedBeforeMs) return
    try {
      yield* this.#scan(beforeMs)
    } catch (error) {
      if (this.#isLasting(error, 'remove the keys of earlier epochs')) this.#scannedBeforeMs = beforeMs
    }
  }

  async *#trim(beforeMs: number): Work {
    const { log, shard } = this.task
    for (; ; yield PAUSE_MS.trim) {
      // After a restore, the stored watermarks are below the owner's position.
      const upTo = lowestOf((await this.mailbox.watermarks.read(shard)).lanes) ?? -1
      const stop = upTo < 0 ? 'end' : await log.trimExpired?.(shard, upTo, beforeMs)
      if (stop === 'more') continue
      this.#trimmed = { beforeMs, upTo: stop === 'end' ? upTo : Infinity }
      return
    }
  }

  async *#scan(beforeMs: number): Work {
    const { shard, epoch } = this.task
    let hasEarlierEvents = false
    for await (const active of removeIdleMailboxes(this.mailbox.store, shard)) {
      hasEarlierEvents ||= active.some(place => place.epoch < epoch)
      yield PAUSE_MS.scan
    }
    this.#scannedBeforeMs = hasEarlierEvents ? beforeMs : Infinity
  }

  /** Warns of a lasting error, once for each kind of work. */
  #isLasting(error: unknown, work: string): boolean {
    if (!(error instanceof Error && (isLasting(error) || isDamage(error)))) return false
    if (!this.#warnings.has(work)) warn(`shard ${this.task.shard}: ${error.message}`, `The owner cannot ${work}.`)
    this.#warnings.add(work)
    return true
  }
}

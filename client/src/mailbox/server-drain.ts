// Has the server copy a log that lies on it, with MBDRAIN and MBWAIT, so that no event passes through the owner.

import { setTimeout as sleep } from 'node:timers/promises'
import { Connection } from '../common/connection.js'
import { selectedDb } from '../common/open-client.js'
import { waitAtMost } from '../common/waiting.js'
import { isDenial, isRefusal } from './failures.js'
import { textOf } from './mailbox-scripts.js'
import type { CopyTask, LogCopier } from './mailbox-store.js'

type DrainReply = [stop: Buffer, records: number, groups: number, duplicates: number, expired: number, replayed: number]

const COUNT_MAX = 1024
/** Short enough for an idle owner to notice a fence within a second. */
const WAIT_MS = 260
/** After a wait has failed, the owner polls for this long, so that it does not keep connecting to a full server. */
const RECONNECT_MS = 1000
const SILENCE_MS = 5000
/**
 * A call costs the server as much as several records. An owner that called as soon as a record came would spend all the
 * server's spare time on small batches, so one whose log grows faster than this keeps an interval between its calls.
 */
const BUSY_RECORDS_PER_MS = 0.5
const BUSY_INTERVAL_MS = 20

export class ServerDrain implements LogCopier {
  #waiting: Connection | undefined
  /** In a cluster, a key prefix with a hash tag can put the log into another slot. */
  #isInOneSlot = true
  /** The position after which the last wait has found a record. */
  #wokenAt: number | undefined
  #nextWaitMs = 0
  /** When the last call was sent, and whether it found the log busy. */
  #drainedMs = 0
  #isBusy = false

  constructor(
    private readonly task: CopyTask,
    private readonly general: LogCopier,
    private readonly connection: Connection,
    private readonly logKey: string,
    private readonly send: (previous: number, count: number) => Promise<DrainReply>,
  ) {}

  async step(): Promise<number> {
    const { progress, counts, options } = this.task
    const { position } = progress
    const startMs = performance.now()
    const reply = this.#isInOneSlot && progress.isUniform ? await this.#drain(position ?? -1) : undefined
    if (reply === undefined) return this.general.step()
    const [stop, records, ...outcomes] = reply
    this.#isBusy = records > 1 && records >= (startMs - this.#drainedMs) * BUSY_RECORDS_PER_MS
    this.#drainedMs = startMs
    for (const [i, name] of (['groups', 'duplicates', 'expired', 'replayed'] as const).entries()) {
      counts[name] += outcomes[i]
    }
    if (records === 0 && textOf(stop) === 'stuck') return this.general.step()
    progress.isAtEnd = textOf(stop) === 'end'
    if (records > 0) progress.passed((position ?? 0) + 1, (position ?? 0) + records)
    await options.onStep?.('read')
    if (records > 0) await options.onStep?.('fast')
    return records
  }

  /** Undefined if the server has refused the call. */
  async #drain(position: number): Promise<DrainReply | undefined> {
    const { progress, batch } = this.task
    try {
      // The command is atomic, so a watermark that has moved at all has moved all the way.
      return await progress.write(position + 1, () => this.send(position, Math.min(Math.floor(batch), COUNT_MAX)))
    } catch (error) {
      // The general way reports a refusal together with its record, and not at all if there is nothing to write.
      if (!isRefusal(error) || isDenial(error)) throw error
      if ((error as Error).message.startsWith('CROSSSLOT')) this.#isInOneSlot = false
      return undefined
    }
  }

  async wait(): Promise<boolean> {
    if (!this.#isInOneSlot || performance.now() < this.#nextWaitMs) return false
    if (this.#isBusy) {
      await sleep(Math.max(this.#drainedMs + BUSY_INTERVAL_MS - performance.now(), 0))
      // close() has ended the wait.
      if (!this.#isBusy) return true
    }
    const { progress } = this.task
    const position = progress.position ?? -1
    try {
      const node = this.#waiting ? undefined : this.connection.primaryOf(this.logKey)?.client
      const waiting = (this.#waiting ??= node && Connection.open(node, { blockMs: WAIT_MS, db: selectedDb(node) }))
      const reply = waiting?.send('MBWAIT', this.connection.keyPrefix + this.logKey, position, WAIT_MS)
      // A connection that is silent, or that shows a record which no step finds, may lead to a former primary.
      if (reply && (await waitAtMost(reply, SILENCE_MS)) && ((await reply) === 0 || position !== this.#wokenAt)) {
        if ((await reply) === 1) this.#wokenAt = position
        return true
      }
    } catch (error) {
      if (isDenial(error)) throw error
    }
    if (this.#waiting !== undefined) this.#nextWaitMs = performance.now() + RECONNECT_MS
    // The server may be gone. A read finds that out for free, whereas an unanswered write costs an epoch.
    progress.isStale = true
    this.close()
    return false
  }

  close(): void {
    this.#isBusy = false
    this.#waiting?.close()
    this.#waiting = this.#wokenAt = undefined
  }
}

// Copies a log into mailboxes through the owner's process, which works with every log and every back end.
//
// Records are taken in the order of the log. A run of records with one recipient each goes to the store, which appends
// them and moves the watermark of all lanes in one step. Any other record is claimed, its groups are written in chunks,
// and only then one step moves the lanes. A crash anywhere leaves the watermark where it was; the next owner begins
// there, and what was half done is written once more, the same.
//
// Invariants: W never passes a record that is not whole; two records of one user are never under way together unless
// the later one depends on the earlier.

import { checkedDispatch, groupOf } from './dispatch-record.js'
import type { DispatchRecord, Recipient } from './dispatch-record.js'
import { areConsecutive, checkRetained, readPastCorruption } from './dispatch-log.js'
import type { LogRecord } from './dispatch-log.js'
import { checkedEvents } from './event-group.js'
import type { EventGroup } from './event-group.js'
import { laneOf } from './lane.js'
import type { Mailbox } from './mailbox-backend.js'
import { CorruptEntry, Fenced, MailboxError, ShardNotOpen, WatermarkGap, WrongShard } from './mailbox-error.js'
import { mailboxSeq } from './mailbox-seq.js'
import type { AppendOutcome, CopyTask, LogCopier } from './mailbox-store.js'

export class RecordCopier implements LogCopier {
  readonly #mailbox: Mailbox
  readonly #task: CopyTask

  constructor(mailbox: Mailbox, task: CopyTask) {
    this.#mailbox = mailbox
    this.#task = task
  }

  async step(): Promise<number> {
    const { log, shard, batch, progress, options } = this.#task
    const after = progress.position
    const records = await readPastCorruption(log, shard, after, batch)
    await options.onStep?.('read')
    progress.isAtEnd = records.length === 0
    if (!areConsecutive(records, after)) checkRetained(shard, await log.bounds(shard), after)
    let done = 0
    while (done < records.length && !progress.isStale) {
      let end = done
      if (progress.isUniform) while (end < records.length && this.#isFresh(records[end])) end++
      done += await (end > done ? this.#copyRun(records.slice(done, end)) : this.#copyOne(records[done]))
    }
    return done
  }

  #isHome(user: string): boolean {
    const { options, movedLanes } = this.#task
    return options.isHome ? options.isHome(user) : movedLanes.size === 0 || !movedLanes.has(laneOf(user))
  }

  #isFresh(record: DispatchRecord): boolean {
    const { recipients } = record
    return recipients.length === 1 && this.#isHome(recipients[0].user) && this.#faultOf(record) === undefined
  }

  #faultOf(record: LogRecord): MailboxError | undefined {
    if (record.corruption) return record.corruption
    try {
      checkedDispatch(record)
      for (const recipient of record.recipients) checkedEvents(this.#groupOf(record, recipient))
    } catch (error) {
      if (error instanceof MailboxError) return error
      throw error
    }
    return undefined
  }

  #groupOf(record: DispatchRecord, recipient: Recipient): EventGroup {
    return groupOf(record, recipient, this.#task.shard, mailboxSeq(this.#task.epoch, record.logOffset))
  }

  /** Resolves with the number of records that are whole now. */
  async #copyRun(records: readonly DispatchRecord[]): Promise<number> {
    const { epoch, progress, options } = this.#task
    const fresh = records.map((record, i) => ({
      group: this.#groupOf(record, record.recipients[0]),
      epoch,
      expectedPrevious: i === 0 ? progress.position : records[i - 1].logOffset,
      dispatchId: record.dispatchId,
    }))
    const outcomes = await progress.write(records.at(-1)!.logOffset, () => this.#mailbox.store.materializeFresh(fresh))
    let done = 0
    for (const outcome of outcomes) {
      if (outcome instanceof MailboxError || outcome === 'gap' || outcome === 'diverged') break
      this.#count(outcome)
      done++
    }
    if (done > 0) progress.passed(records[0].logOffset, records[done - 1].logOffset)
    await options.onStep?.('fast')
    const stop = outcomes.at(done)
    // The damage may be that of another mailbox of the run, or of the shard's keys. The general way finds out.
    if (stop instanceof CorruptEntry) return done + (await this.#copyOne(records[done]))
    if (stop instanceof MailboxError) return done + (await this.#refused(records[done], stop))
    if (stop !== undefined) progress.isStale = true
    return done
  }

  /** Resolves with 1 if the record is whole now, else with 0. */
  async #copyOne(record: DispatchRecord): Promise<number> {
    const { shard, epoch, progress, counts, options } = this.#task
    const fault = this.#faultOf(record)
    if (fault) return this.#refused(record, fault)
    const claim = await this.#mailbox.watermarks.claim(shard, epoch, record.logOffset, record.dispatchId)
    await options.onStep?.('claimed')
    if (claim === 'duplicate') {
      counts.duplicates++
      return this.#pass(record)
    }
    // A lane that has passed the record is whole: the work of a predecessor.
    const groups = record.recipients
      .filter(({ user }) => this.#isHome(user) && (progress.lanes[laneOf(user)]?.w ?? -1) < record.logOffset)
      .sort((a, b) => laneOf(a.user) - laneOf(b.user))
      .map(recipient => this.#groupOf(record, recipient))
    const { chunk = 128 } = options
    // The other recipients are served before a refusal is reported: 'skip' must not cost them their events.
    let refusal = this.#strangerIn(record)
    for (let from = 0; from < groups.length; from += chunk) {
      const outcomes = await this.#append(groups.slice(from, from + chunk))
      await options.onStep?.('chunk')
      for (const outcome of outcomes) {
        if (outcome instanceof Fenced) throw outcome
        if (outcome instanceof MailboxError) refusal ??= outcome
        else this.#count(outcome)
      }
    }
    if (refusal !== undefined) return this.#refused(record, refusal)
    await options.onStep?.('appended')
    return this.#pass(record)
  }

  /** A corrupt key can fail a whole call, so its groups are then written one by one. */
  async #append(groups: readonly EventGroup[]): Promise<(AppendOutcome | MailboxError)[]> {
    const { store } = this.#mailbox
    const outcomes = await store.appendAll(groups, this.#task.epoch)
    for (const [i, group] of groups.entries()) {
      if (groups.length > 1 && outcomes[i] instanceof CorruptEntry) outcomes[i] = (await this.#append([group]))[0]
    }
    return outcomes
  }

  #strangerIn(record: DispatchRecord): MailboxError | undefined {
    const stranger = record.recipients.find(({ user }) => !this.#isHome(user))
    if (stranger === undefined) return undefined
    return new WrongShard(`shard ${this.#task.shard}, offset ${record.logOffset}: ${stranger.user} was moved away`)
  }

  /** Moves every lane that is behind the record over it, all in one step. */
  async #pass({ logOffset }: DispatchRecord): Promise<number> {
    const { shard, epoch, progress, options } = this.#task
    const moves = progress.isUniform
      ? { expectedPrevious: progress.position }
      : progress.lanes
          .map((state, lane) => ({ lane, expectedPrevious: state?.w }))
          .filter(({ expectedPrevious }) => (expectedPrevious ?? -1) < logOffset)
    try {
      await progress.write(logOffset, () => this.#mailbox.watermarks.advanceAll(shard, epoch, moves, logOffset))
    } catch (error) {
      if (!(error instanceof WatermarkGap)) throw error
      progress.isStale = true
      return 0
    }
    progress.passed(logOffset, logOffset)
    await options.onStep?.('advanced')
    return 1
  }

  async #refused(record: DispatchRecord, error: MailboxError): Promise<number> {
    const { log, shard, progress, counts, options } = this.#task
    if (error instanceof Fenced || error instanceof ShardNotOpen) throw error
    if ((await options.onRefused?.(record, error)) !== 'skip') throw error
    // The application may have taken as long as a failover, which can put other records at the offsets of this batch.
    progress.isStale = true
    const [stored] = await readPastCorruption(log, shard, progress.position, 1)
    if (stored?.logOffset !== record.logOffset || stored.dispatchId !== record.dispatchId) return 0
    counts.skipped++
    return this.#pass(record)
  }

  #count(outcome: string): void {
    const { counts } = this.#task
    if (outcome === 'duplicate') counts.duplicates++
    else if (outcome === 'expired') counts.expired++
    else if (outcome === 'replayed' || outcome === 'replaced' || outcome === 'past') counts.replayed++
    else counts.groups++
  }
}

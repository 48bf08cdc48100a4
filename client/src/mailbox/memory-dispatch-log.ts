// A dispatch log in memory. For tests and programs without a server; it can lose its head and begin anew, as real ones
// do.

import { checkedPartition } from './dispatch-log.js'
import type { Destination, DispatchLog, LogBounds } from './dispatch-log.js'
import { checkedNewDispatch } from './dispatch-record.js'
import type { Dispatch, DispatchRecord } from './dispatch-record.js'
import { copyOfEvent } from './event-group.js'
import { offsetNumber } from './redis-watermarks.js'

interface Partition {
  next: number
  records: DispatchRecord[]
}

export class MemoryDispatchLog implements DispatchLog {
  readonly #partitions = new Map<number, Partition>()

  async append(destination: Destination, dispatch: Dispatch): Promise<number> {
    const partition = this.#of(checkedPartition(destination))
    const recipients = checkedNewDispatch(dispatch).recipients.map(({ user, events }) => ({
      user,
      events: events.map(copyOfEvent),
    }))
    partition.records.push({ ...dispatch, recipients, logOffset: partition.next })
    return partition.next++
  }

  async read(partition: number, afterOffset: number | undefined, count: number): Promise<DispatchRecord[]> {
    const { records } = this.#of(partition)
    return records.filter(({ logOffset }) => logOffset > (afterOffset ?? -1)).slice(0, count)
  }

  async bounds(partition: number): Promise<LogBounds> {
    const { records, next } = this.#of(partition)
    return { origin: 0, oldest: records[0]?.logOffset ?? next, next }
  }

  /** Forgets records below an offset. */
  trimBefore(partition: number, offset: number): void {
    offsetNumber(offset)
    const found = this.#of(partition)
    found.records = found.records.filter(({ logOffset }) => logOffset >= offset)
  }

  async trimExpired(partition: number, upTo: number, beforeMs: number): Promise<'end' | 'found'> {
    const { records } = this.#of(partition)
    const kept = records.findIndex(record => record.logOffset > upTo || record.committedAtMs >= beforeMs)
    records.splice(0, kept < 0 ? records.length : kept)
    return records.length > 0 && records[0].logOffset <= upTo ? 'found' : 'end'
  }

  async eraseUser(partition: number, user: string, upTo: number): Promise<number> {
    const { records } = this.#of(partition)
    let last = -1
    for (const [i, record] of records.entries()) {
      const recipients = record.recipients.filter(recipient => recipient.user !== user)
      if (recipients.length === record.recipients.length || record.logOffset > upTo) continue
      records[i] = { ...record, recipients }
      last = record.logOffset
    }
    return last
  }

  /** A new log under the old name: E3 or E4. */
  recreate(partition: number): void {
    this.#partitions.delete(partition)
  }

  #of(partition: number): Partition {
    return this.#partitions.getOrInsertComputed(partition, () => ({ next: 0, records: [] }))
  }
}

// What was recently read from the store. Read-ahead, cache admission and the sharing of time depend on this history,
// and results never do.

import { RecentReads } from './recent-reads.js'
import { SequentialReads } from './sequential-reads.js'

/** For this many commands after a read of the store, further reads count as likely. */
const COLD_COMMANDS = 64

export class ReadHistory {
  readonly sequential = new SequentialReads()
  readonly recent = new RecentReads()
  /** Counts all reads and requests. */
  count = 0
  /** Counts the reads of work that could not be retried, which block if the record is cold. */
  blockingCount = 0
  /** Above 0 while further reads are likely. Each command counts it down. */
  coldCommandsLeft = 0

  add(isBlocking: boolean): void {
    this.count++
    if (isBlocking) this.blockingCount++
    this.coldCommandsLeft = COLD_COMMANDS
  }
}

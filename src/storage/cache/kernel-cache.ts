// Estimates whether the kernel has the store's file cached. A cached record is cheaper to read on the main thread than
// to prefetch, but there is no way to ask about one record in advance. The evidence is the process's count of disk
// reads, which prefetches raise too, so no blocking read is needed to find out.

import { Table } from '../row.js'

/** Records in a row that needed no disk read, before metadata records count as cached. */
const METADATA_STREAK = 32
/** The same for pages: more than the kernel reads ahead, or a sequential reader would pass for a cached one. */
const PAGE_STREAK = 512
const READS_PER_POLL = 16
/** A cached read takes less, decompression included. */
const SLOW_US = 150
/** Some sandboxes count no disk reads. Three slow reads close together are not just preemption. */
const SLOW_WEIGHT = 8
const SLOW_SCORE_MAX = 2 * SLOW_WEIGHT

export class KernelCache {
  #streak = 0
  #slowScore = 0
  #diskReads = 0

  probablyHolds(table: Table): boolean {
    const isData = table === Table.Pages || table === Table.Records || table === Table.Deltas
    return this.#streak >= (isData ? PAGE_STREAK : METADATA_STREAK)
  }

  /** A prefetch has completed. */
  fetched(records: number): void {
    this.#streak += records
    this.#poll()
  }

  /** A record was read without a prefetch. */
  read(us: number): void {
    const slow = us > SLOW_US
    this.#slowScore = slow ? this.#slowScore + SLOW_WEIGHT : Math.max(this.#slowScore - 1, 0)
    if (this.#slowScore > SLOW_SCORE_MAX) this.#streak = this.#slowScore = 0
    else if (++this.#streak % READS_PER_POLL === 0 || slow) this.#poll()
  }

  #poll(): void {
    const { fsRead, majorPageFault } = process.resourceUsage()
    const diskReads = fsRead + majorPageFault
    if (diskReads !== this.#diskReads) this.#streak = 0
    this.#diskReads = diskReads
  }
}

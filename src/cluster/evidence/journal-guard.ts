// A node's evidence of its journal: what it has vouched for, and what it claims before its data may be replaced.

import { join } from 'node:path'
import type { ConfigValues } from '../../config/config.js'
import type { SyncWatch } from '../../storage/sync-watch.js'
import { readSyncMark } from '../../storage/wal/sync-mark.js'
import type { ShardRecord } from '../records.js'
import { claimOf, isWaived } from './claim.js'
import type { Claim, JournalExtent } from './claim.js'
import { JournalMark, NO_MARK } from './journal-mark.js'
import type { Mark } from './journal-mark.js'

export interface GuardedData {
  journal(): JournalExtent
  hasKeys(): boolean
  readonly syncWatch: SyncWatch
}

export class JournalGuard {
  /** Why the mark on disk is out of date. */
  failure: string | undefined
  /** Others only sync and close it. */
  readonly mark: JournalMark
  readonly #values: ConfigValues
  readonly #data: GuardedData
  /** The journal's last synced record. */
  readonly #synced: number

  /** Call before the journal is recovered. */
  constructor(values: ConfigValues, data: GuardedData) {
    this.#values = values
    this.#data = data
    this.mark = new JournalMark(values.dir, sync => data.syncWatch.blocking(sync))
    this.#synced = (readSyncMark(join(values.dir, 'journal')) ?? 1) - 1
  }

  /** The last record that the node has vouched for, if its journal ends before it. */
  get lostUpTo(): number | undefined {
    const { promised } = this.mark.value
    return promised > this.#data.journal().sequence && this.#values.clusterTestEvidence ? promised : undefined
  }

  /** At startup. A power loss may take what was not synced, as `appendfsync` allows. */
  hasLostTail(lostPower: boolean): boolean {
    const { promised, confirmed, epoch } = this.mark.value
    const { sequence } = this.#data.journal()
    this.#set({ promised: lostPower ? this.#synced : promised, confirmed: Math.min(confirmed, sequence), epoch })
    return this.lostUpTo !== undefined
  }

  /** The journal is now the basis: a copy was put in its place, or its node was made the primary of `shard`. */
  restart(shard?: ShardRecord): void {
    const mark = this.mark.value
    const { sequence } = this.#data.journal()
    const confirmed = shard !== undefined && isWaived(mark, shard) ? 0 : Math.min(mark.confirmed, sequence)
    this.#set({ promised: sequence, confirmed, epoch: shard?.epoch ?? mark.epoch })
  }

  /**
   * Call before a client or the primary is told that the node has the records up to `promised`.
   * @param confirmed -1 if the epoch has confirmed nothing yet
   */
  vouch(promised: number, confirmed: number, epoch: number): void {
    const mark = this.mark.value
    if (confirmed < mark.confirmed) {
      if (promised > mark.promised) this.#set({ ...mark, promised })
    } else if (confirmed > mark.confirmed || promised !== mark.promised || epoch !== mark.epoch) {
      this.#set({ promised, confirmed, epoch })
    }
  }

  /** Undefined if the node has nothing to lose, or an operator has accepted the loss. */
  claim(shard: ShardRecord | undefined): Claim | undefined {
    if (!this.#values.clusterTestEvidence) return undefined
    const claim = claimOf(this.#data.journal(), this.mark.value, this.#data.hasKeys())
    return claim === undefined || (shard !== undefined && isWaived(claim, shard)) ? undefined : claim
  }

  forget(): void {
    this.#set(NO_MARK)
  }

  #set(mark: Mark): void {
    try {
      this.mark.set(mark)
      this.failure = undefined
    } catch (error) {
      this.failure = (error as Error).message
    }
  }
}

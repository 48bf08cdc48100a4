// Follows the server's journal, role and shard, and keeps the outbox in step: a timeline begins wherever the archive's
// chain of records cannot go on. Nothing here touches the archive.

import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { epochOf } from '../storage/wal/history.js'
import type { Moment } from './jobs.js'
import { Outbox } from './outbox.js'
import type { OutgoingTimeline } from './outbox.js'
import type { ArchiveParts } from './parts.js'

export class Timelines {
  readonly outbox: Outbox
  readonly journal: string
  /** The archive lacks records of the current timeline that are gone. */
  isBroken = false
  readonly #parts: ArchiveParts
  /** The journal's end at the previous moment. */
  #lastEnd = 0
  /** Kept for the last shipment, when the server no longer listens. */
  #address = ''
  /** A role that was lost while the server was down says nothing about that time. */
  #hasFollowed = false
  /** The last timeline that this process began. */
  #begun: OutgoingTimeline | undefined

  /** @throws the system's error, as do the methods */
  constructor(parts: ArchiveParts) {
    this.#parts = parts
    this.journal = join(parts.config.values.dir, 'journal')
    this.outbox = new Outbox(this.journal)
  }

  /** Begins a timeline if one is needed, and then returns it. */
  renew(): OutgoingTimeline | undefined {
    const { clock, dataset } = this.#parts
    const { history, writtenSequence: first } = dataset.store.sink.journal
    const [{ historyId }] = history
    const before = this.outbox.current
    if (before?.state.historyId === historyId && !this.isBroken) return undefined
    const isEmpty = first === 1 && dataset.store.figures().checkpoints === 0
    const origin = { first, atMs: clock.nowMs(), epoch: epochOf(history, first - 1), isEmpty }
    const { primaryMs = 0, shards = [] } = before?.state ?? {}
    const begun = this.outbox.begin({ historyId, origin, primaryMs, shards: shards.slice(-1) })
    this.#begun = begun
    this.isBroken = false
    if (before !== undefined) this.outbox.remove(before)
    return begun
  }

  /** Notes a change of role or shard. True if there was one. */
  follow(): boolean {
    const { clock, replication, clusterNode } = this.#parts
    const timeline = this.outbox.current
    if (timeline === undefined) return false
    const { state } = timeline
    const wasDown = this.#hasFollowed ? {} : { throughMs: 0 }
    this.#hasFollowed = true
    const isPrimary = clusterNode === undefined ? !replication.isReplica : clusterNode.role === 'primary'
    // A replica that is restarted without a primary is promoted by that start.
    const startMs = clusterNode === undefined && timeline === this.#begun ? state.origin.atMs : clock.nowMs()
    const sinceMs = Math.max(replication.promotedAtMs, state.primaryMs) || startMs
    const primaryMs = isPrimary ? sinceMs : 0
    const evidence = clusterNode?.evidence && JSON.parse(JSON.stringify(clusterNode.evidence))
    const isNews = evidence !== undefined && !isDeepStrictEqual(evidence, state.shards.at(-1)?.evidence)
    if (!isNews && primaryMs === state.primaryMs) return false
    const shards = isNews ? [...state.shards, { atMs: clock.nowMs(), evidence }] : state.shards
    // Writes that it took as a stale primary must not pass for a replica's copy.
    const isDemoted = primaryMs === 0 && state.primaryMs > 0
    const demoted = state.demoted ?? (isDemoted ? { ...this.moment(timeline), ...wasDown } : undefined)
    timeline.update({ primaryMs, shards, demoted })
    return true
  }

  /** A full sync is about to replace the journal. What only this node has is still to be archived. */
  end(): void {
    const timeline = this.outbox.current
    if (timeline === undefined) return
    try {
      this.follow()
      for (const { path } of this.#parts.dataset.store.sink.journal.segments) timeline.hold(path)
    } finally {
      timeline.update({ last: this.moment(timeline) })
    }
  }

  moment({ state: { primaryMs } }: OutgoingTimeline): Moment {
    const { history, writtenSequence: end } = this.#parts.dataset.store.sink.journal
    const throughMs = this.#throughMs(primaryMs > 0)
    this.#lastEnd = end
    this.#address = this.#parts.address() || this.#address
    return { history, end, throughMs, primaryMs, address: this.#address }
  }

  #throughMs(isPrimary: boolean): number {
    const { clock, dataset, replication } = this.#parts
    const { betweenTicks, writtenSequence, nextSequence } = dataset.store.sink.journal
    if (!betweenTicks || writtenSequence !== nextSequence) return 0
    if (isPrimary) return clock.nowMs() - 1
    // A replica that has nothing to apply is as recent as the last word from its primary.
    const link = replication.info()
    const isIdle = writtenSequence === this.#lastEnd && link.slave_read_repl_offset === link.slave_repl_offset
    if (link.master_link_status !== 'up' || !isIdle) return 0
    return clock.nowMs() - 1000 * (Number(link.master_last_io_seconds_ago) + 1)
  }
}

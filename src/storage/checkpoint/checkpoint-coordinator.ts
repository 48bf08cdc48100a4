// Decides when a checkpoint starts, and keeps the journal, the cache and the stored position in step with it.

import type { Clock } from '../../base/clock.js'
import type { Log } from '../../base/log.js'
import { Backlog } from './backlog.js'
import type { BacklogHost } from './backlog.js'
import { isTriggered } from './checkpoint-triggers.js'
import type { CheckpointTriggers } from './checkpoint-triggers.js'
import { Checkpoints } from './checkpoint.js'
import type { CheckpointHost, CheckpointSink, ExtraRow } from './checkpoint.js'
import type { DirtyRows } from './dirty-rows.js'
import type { PageArena } from '../cache/page-arena.js'
import type { ClockCache } from '../cache/page-cache.js'
import type { DiskSpace } from '../disk/disk-space.js'
import { Table } from '../row.js'
import { encodePosition, POSITION_KEY } from '../lmdb/store-position.js'
import type { StorePosition } from '../lmdb/store-position.js'
import type { JournalSink } from '../wal/journal-sink.js'
import type { ObjectIds } from './object-ids.js'

export interface CheckpointEvents {
  /** Called right after each cut: what is recorded now stands at the head of the new segment. */
  readonly onCut?: () => void
  /** Writes that waited for a checkpoint (see `congested`) may go on. */
  readonly onRelieved?: () => void
  /** What a piece of a checkpoint took that others waited for, in ms; as LATENCY has it. */
  readonly took?: ((event: string, ms: number) => void) | undefined
}

export interface CoordinatorParts extends CheckpointEvents {
  readonly log: Log
  readonly clock: Clock
  readonly writer: CheckpointSink
  readonly disk: DiskSpace
  readonly sink: JournalSink
  readonly dirty: DirtyRows
  readonly ids: ObjectIds
  readonly cache: ClockCache
  readonly arena: PageArena
  /** Makes readers see the transaction that was just committed. */
  refreshReaders(): void
}

const POLL_MS = 1000
const DISK_POLL_MS = 200
const MIB = 1 << 20

export class CheckpointCoordinator {
  readonly triggers: CheckpointTriggers = {
    intervalMs: 300_000,
    dirtyBytes: 64 * MIB,
    journalBytes: 256 * MIB,
    replayRecords: 0,
  }
  readonly checkpoints: Checkpoints
  readonly backlog: Backlog

  readonly #parts: CoordinatorParts
  #position: StorePosition
  #snapshotPosition: StorePosition
  /** The journal's next sequence number and size at the last snapshot point. */
  #snapshotSequence: number
  #snapshotBytes = 0
  #timer: NodeJS.Timeout | undefined
  #diskTimer: NodeJS.Timeout | undefined

  constructor(parts: CoordinatorParts, position: StorePosition) {
    this.#parts = parts
    this.#position = this.#snapshotPosition = position
    this.#snapshotSequence = position.sequence
    this.checkpoints = new Checkpoints(this.#checkpointHost(), parts.dirty, parts.writer, parts.clock, parts.log)
    this.backlog = new Backlog(this.#backlogHost(), parts.onRelieved ?? (() => undefined))
  }

  /** Of the last committed checkpoint. */
  get position(): StorePosition {
    return this.#position
  }

  /** Records in the journal that no committed checkpoint contains. */
  get pendingRecords(): number {
    const since = this.checkpoints.running ? this.#position.sequence : this.#snapshotSequence
    return (this.#parts.sink.opened?.nextSequence ?? since) - since
  }

  /** Call once the journal is open. */
  start(): void {
    this.#timer = setInterval(() => this.#poll(), POLL_MS).unref()
    this.#diskTimer = setInterval(() => this.#pollDisk(), DISK_POLL_MS).unref()
    this.#parts.disk.measure()
  }

  /** Call after each journal commit: a snapshot point lies between two of them. */
  journalCommitted(): void {
    const { checkpoints } = this
    if (this.#isDue()) checkpoints.want()
    checkpoints.startIfWanted()
    const { bytes } = this.#parts.sink.journal
    // After a failed checkpoint, what was journaled before its snapshot point is still to be written.
    const journaled = checkpoints.lastOk ? bytes - this.#snapshotBytes : bytes
    this.backlog.look(checkpoints.bytesHeld + this.#parts.dirty.bytes + journaled, bytes)
    const { disk } = this.#parts
    disk.journalCommitted(bytes)
    if (disk.writing) this.backlog.lookAtDisk(this.#diskCost(bytes), disk.checkpointBytes)
  }

  /** Aborts a running checkpoint. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    clearInterval(this.#diskTimer)
    this.checkpoints.close()
    await this.#parts.writer.close()
  }

  #checkpointHost(): CheckpointHost {
    const { sink, ids, arena, cache, took } = this.#parts
    return {
      canCut: () => sink.opened?.betweenTicks === true && sink.staging.holders === 0,
      hasNews: () => this.#hasChanges(),
      retiredIds: () => ids.retiredCount,
      onCut: () => this.#snapshot(),
      onEncoded: copyBytes => {
        arena.returned()
        cache.reserve(copyBytes)
      },
      onCommitted: () => this.#committed(),
      onCleaned: () => cache.cleaned(),
      onReclaimed: reclaimed => {
        ids.retiredCount -= reclaimed.ids
        this.backlog.over()
      },
      onFailed: () => {
        arena.returned()
        ids.failed()
        this.backlog.over()
      },
      took: (what, us) => took?.(what, us / 1000),
    }
  }

  #backlogHost(): BacklogHost {
    const [triggers, checkpoints] = [this.triggers, this.checkpoints]
    return {
      get dirtyBytesDue() {
        return triggers.dirtyBytes
      },
      get journalBytesDue() {
        return triggers.journalBytes
      },
      get writing() {
        return checkpoints.writing
      },
      get failure() {
        return checkpoints.failure
      },
    }
  }

  /** Whether so much has changed that a checkpoint should start before its time. */
  #isDue(): boolean {
    if (this.checkpoints.running || !this.checkpoints.lastOk) return false
    const { sink, dirty, cache } = this.#parts
    const { nextSequence, bytes } = sink.journal
    if (this.#diskCost(bytes) >= this.#parts.disk.checkpointBytes) return true
    return isTriggered(this.triggers, dirty, nextSequence - this.#snapshotSequence, bytes, this.checkpoints, cache)
  }

  #hasChanges(): boolean {
    const { sink, dirty, ids } = this.#parts
    const { nextSequence, writeFault } = sink.journal
    // A failed checkpoint moved the snapshot sequence as well, but its records are dirty again.
    if (nextSequence !== this.#snapshotSequence || writeFault !== undefined) return true
    // Only a commit ends a failure, or resumes the deletion of dropped objects after a start.
    if (!this.checkpoints.lastOk || (ids.retiredCount > 0 && this.checkpoints.completed === 0)) return true
    return dirty.count > 0 || ids.queuedCount > 0 || ids.next !== this.#position.nextId
  }

  #diskCost(journalBytes: number): number {
    const { disk, dirty } = this.#parts
    return disk.checkpointCost(dirty.bytes + journalBytes, dirty.count)
  }

  /** On a full disk checkpoints follow each other closely: a deletion frees space only once it is in one. */
  #pollDisk(): void {
    const { checkpoints } = this
    const { disk } = this.#parts
    disk.measure()
    if (!disk.wantsCheckpoint() || !this.#hasChanges()) return
    checkpoints.want()
    checkpoints.startIfWanted()
  }

  #poll(): void {
    this.#parts.writer.warmUp()
    const { checkpoints } = this
    const { intervalMs } = this.triggers
    const overdue = intervalMs > 0 && checkpoints.ageMs >= intervalMs
    if (!checkpoints.lastOk || !this.#hasChanges()) return
    // After a long replay a checkpoint can be due without any journal commit.
    if (!overdue && !this.#isDue()) return
    checkpoints.want()
    checkpoints.startIfWanted()
  }

  #snapshot(): readonly ExtraRow[] {
    const { sink, arena, ids, onCut } = this.#parts
    const { journal } = sink
    sink.staging.cuts++
    arena.lend()
    this.#snapshotPosition = {
      sequence: journal.cut(),
      nextId: ids.next,
      checkpoints: this.#position.checkpoints + 1,
      history: journal.history,
    }
    const retired = ids.snapshot()
    onCut?.()
    this.#snapshotSequence = journal.nextSequence
    this.#snapshotBytes = journal.bytes
    return [{ table: Table.Meta, key: POSITION_KEY, value: encodePosition(this.#snapshotPosition) }, ...retired]
  }

  #committed(): void {
    const { journal } = this.#parts.sink
    this.#parts.refreshReaders()
    this.#parts.ids.committed()
    this.#position = this.#snapshotPosition
    const before = journal.bytes
    journal.contained(this.#position.sequence)
    this.#snapshotBytes = Math.max(0, this.#snapshotBytes - (before - journal.bytes))
    this.backlog.over()
  }
}

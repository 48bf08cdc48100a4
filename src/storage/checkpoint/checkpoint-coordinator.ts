// Decides when a checkpoint starts, and keeps the journal, the cache and the stored position in step with it.

import type { Clock } from 'millrace-shared/clock'
import type { Mutable } from 'millrace-shared/mutable'
import { CorruptionError, StoreError } from '../../base/errors.js'
import type { Log } from '../../base/log.js'
import { Backlog } from './backlog.js'
import { isTriggered } from './checkpoint-triggers.js'
import type { CheckpointTriggers, DirtySizes } from './checkpoint-triggers.js'
import { Checkpoints } from './checkpoint.js'
import type { CheckpointHost, CheckpointSink, ExtraRow } from './checkpoint.js'
import type { DirtyRows } from './dirty-rows.js'
import type { PageArena } from '../cache/page-arena.js'
import type { ClockCache } from '../cache/page-cache.js'
import type { DiskSpace } from '../disk/disk-space.js'
import { SpaceReturn } from '../disk/space-return.js'
import type { Environment } from '../lmdb/environment.js'
import type { PackedStore } from '../packed/packed-store.js'
import { Table } from '../row.js'
import { encodePosition, POSITION_KEY } from '../lmdb/store-position.js'
import type { StorePosition } from '../lmdb/store-position.js'
import { isSpaceFailure } from '../system-error.js'
import type { JournalSink } from '../wal/journal-sink.js'
import type { ObjectIds } from './object-ids.js'
import type { ReplayPoint } from '../wal/recovery.js'
import { CHECKPOINT_SHARE, DirtyMemory } from './dirty-memory.js'
import { WriteThrottle } from './write-throttle.js'

/** LMDB's errors for a page of its file that makes no sense. */
const CORRUPT_TREE = /MDB_(CORRUPTED|PAGE_NOTFOUND|CURSOR_FULL)/

export interface CheckpointEvents {
  /** Called right after each snapshot. What is journaled now is the first in the new segment. */
  readonly onSnapshot?: () => void
  /** Further records for the checkpoint, as of its snapshot point. */
  readonly extraRows?: () => readonly ExtraRow[]
  /** Writes that waited for a checkpoint (see `congested`) may go on. */
  readonly onRelieved?: () => void
  /** A failed write has disabled LMDB: the store must be closed. The journal has every change. */
  readonly onDisabled?: (reason: string) => void
  /** A read or a checkpoint met corrupt data. */
  readonly onCorruption?: (what: string) => void
  /** Reports how long a step of a checkpoint has held the main thread, in ms, for LATENCY. */
  readonly took?: ((event: string, ms: number) => void) | undefined
}

export interface CoordinatorParts extends CheckpointEvents {
  readonly log: Log
  readonly clock: Clock
  readonly writer: CheckpointSink
  readonly disk: DiskSpace
  readonly environment: Environment
  /** See StoreOptions for `isCorrupt` and `bulkLoad`. */
  readonly isCorrupt?: () => boolean
  readonly bulkLoad?: boolean | undefined
  readonly sink: JournalSink
  readonly dirty: DirtyRows
  readonly ids: ObjectIds
  readonly cache: ClockCache
  readonly arena: PageArena
  readonly packed: PackedStore
  /** Makes readers see the transaction that was just committed. */
  refreshReaders(): void
  /** A long read that renewed its view while rows were being marked clean still holds them, until it renews again. */
  outdateViews(): void
  /** Called once a second, between commands. */
  sweep(): void
}

/** Of the effects that replay has read and not run yet. */
export interface DeferredSizes {
  readonly journalBytes: number
  /** What they will make dirty, as a checkpoint stores it. */
  readonly storedBytes: number
  /** What that, and the list of the effects, takes in memory beyond `storedBytes`. */
  readonly overheadBytes: number
}

const POLL_MS = 1000
const DISK_POLL_MS = 200
/** With this much room and no writes, the disk is measured every POLL_MS instead. */
const ROOMY_BYTES = 8 * 2 ** 30
/** Too small for the free pages that long blocks leave unused. */
const SMALL_RESERVE_BYTES = 8 << 20
/** The most of the usable space that a checkpoint should need. It cannot use the pages that the last one has freed. */
const USABLE_DISK_SHARE = 1 / 4
/** Between two polls. */
const QUIET_COMMANDS_MAX = 1000
const MIB = 1 << 20
/** The share of their memory limit at which changes start a checkpoint. */
const DUE_RATIO = 0.8
/** Early, so that most of the overflow's room is left for the writes during the checkpoint. */
const DUE_OVERFLOW = 0.2
/** Checking the limits costs as much as a command, so small commits skip it: a checkpoint starts this much later. */
const CALM_SHARE = 1 / 1024
const CALM_COMMITS_MAX = 16
const CALM_RECORDS_MIN = 10_000

export class CheckpointCoordinator {
  readonly triggers: CheckpointTriggers = {
    intervalMs: 300_000,
    dirtyBytes: 64 * MIB,
    journalBytes: 256 * MIB,
    replayRecords: 0,
  }
  readonly checkpoints: Checkpoints
  readonly backlog: Backlog
  readonly memory: DirtyMemory
  readonly throttle: WriteThrottle
  readonly spaceReturn: SpaceReturn
  /** As the argument of Store.checkMemory. */
  overflow = 0
  /** As Store.checkpointOverdue. */
  overdue = false
  /** Of the last committed checkpoint. */
  readonly position: StorePosition

  readonly #parts: CoordinatorParts
  #snapshotPosition: StorePosition
  /** The journal's next sequence number and size at the last snapshot point. */
  #snapshotSequence: number
  #snapshotBytes = 0
  /** Journal.commands at that point, at that of the last committed checkpoint, and at the last poll. */
  #snapshotCommands: number
  #committedCommands: number
  #polledCommands = 0
  /** Set while replay waits for a checkpoint. */
  #replayPoint: ReplayPoint | undefined
  /** The last check of the limits, and how many bytes and commits may pass without another. */
  readonly #calm = { changedBytes: 0, slackBytes: 0, commits: 0 }
  #closed = false
  #timer: NodeJS.Timeout | undefined
  #diskTimer: NodeJS.Timeout | undefined
  #diskPolledSequence = 0

  constructor(parts: CoordinatorParts, position: StorePosition) {
    this.#parts = parts
    this.position = this.#snapshotPosition = position
    this.#snapshotSequence = this.#snapshotCommands = this.#committedCommands = position.sequence
    this.checkpoints = new Checkpoints(this.#checkpointHost(), parts.dirty, parts.writer, parts.clock, parts.log)
    this.backlog = new Backlog(this.triggers, this.checkpoints, parts.onRelieved ?? (() => undefined))
    this.memory = new DirtyMemory(parts.dirty, parts.ids, parts.environment.pageBytes, parts.packed)
    // A bulk load does not sync its commits, so the device may still need the pages of any earlier commit.
    const isSound = (): boolean =>
      parts.bulkLoad !== true &&
      parts.isCorrupt?.() !== true &&
      (this.checkpoints.lastOk || isSpaceFailure(this.checkpoints.failure))
    this.spaceReturn = new SpaceReturn({ ...parts, isSound, recommit: () => this.recommit() })
    this.throttle = new WriteThrottle({
      clock: parts.clock,
      poll: () => {
        this.checkMemory()
        this.checkpoints.startIfWanted()
      },
      release: () => parts.onRelieved?.(),
    })
  }

  /** Commands in the journal that no committed checkpoint contains. A replayed record counts as one. */
  get #pendingCommands(): number {
    const since = this.checkpoints.running ? this.#committedCommands : this.#snapshotCommands
    return (this.#parts.sink.opened?.commands ?? since) - since
  }

  figures(): Record<string, number> {
    const { checkpoints } = this
    const { dirty, packed, ids } = this.#parts
    return {
      dirtyRows: dirty.count,
      dirtyBytes: dirty.bytes + packed.dirtyBytes + checkpoints.bytesHeld,
      changesSinceCheckpoint: this.#pendingCommands,
      retiredObjects: ids.pendingDeletionCount + ids.queuedCount,
      writesThrottledMs: Math.floor(this.throttle.totalUs / 1000),
      checkpoints: this.position.checkpoints,
      checkpointRunning: Number(checkpoints.running),
      lastCheckpointMs: checkpoints.lastMs,
      lastCheckpointSeconds: checkpoints.lastSeconds,
      lastCheckpointOk: Number(checkpoints.lastOk),
    }
  }

  /** Call once the journal is open. */
  start(): void {
    this.#timer = setInterval(() => this.#poll(), POLL_MS).unref()
    this.#diskTimer = setTimeout(() => this.#pollDisk(), DISK_POLL_MS).unref()
    this.#parts.disk.measure()
    // Checkpoints made during replay delete no segments, and one inside a record is of no use to a tool.
    if (this.checkpoints.completed > 0 || this.position.effect !== undefined) this.checkpoints.wantSoon()
  }

  /** Call after each journal commit: a snapshot point lies between two of them. */
  journalCommitted(): void {
    const { checkpoints } = this
    const { disk, dirty, packed, sink } = this.#parts
    const changedBytes = sink.journal.bytes + dirty.bytes + packed.dirtyBytes + disk.output.bytes
    const isCalm = Math.abs(changedBytes - this.#calm.changedBytes) < this.#calm.slackBytes
    if (isCalm && --this.#calm.commits > 0 && !checkpoints.running) {
      disk.journalCommitted(sink.journal.bytes)
      return checkpoints.startIfWanted()
    }
    this.#checkLimits()
    this.#calm.changedBytes = changedBytes
    this.#calm.slackBytes = this.#slackBytes()
    this.#calm.commits = CALM_COMMITS_MAX
  }

  /** How much may change before any limit needs another check; 0 while one of them is in effect. */
  #slackBytes(): number {
    const { checkpoints, triggers, memory } = this
    const { disk } = this.#parts
    if (checkpoints.running || !checkpoints.lastOk || disk.fault !== undefined || this.throttle.active) return 0
    if (this.overflow > 0 || (triggers.replayRecords > 0 && triggers.replayRecords < CALM_RECORDS_MIN)) return 0
    const dueBytes = Math.min(triggers.dirtyBytes || Infinity, triggers.journalBytes || Infinity, disk.checkpointBytes)
    return Math.min(dueBytes, memory.limits.pinnedBytes, memory.limits.transactionBytes) * CALM_SHARE
  }

  #checkLimits(): void {
    const { checkpoints } = this
    this.memory.classify()
    if (this.#isDue()) checkpoints.want()
    checkpoints.startIfWanted()
    this.checkMemory()
    const { bytes } = this.#parts.sink.journal
    // After a failed checkpoint, what was journaled before its snapshot point is still to be written.
    const journaled = checkpoints.lastOk ? bytes - this.#snapshotBytes : bytes
    const unwritten = this.memory.unwrittenBytes(checkpoints.bytesHeld)
    this.backlog.check(unwritten + journaled - this.#parts.dirty.discardedBytes, bytes)
    const { disk } = this.#parts
    disk.journalCommitted(bytes)
    if (disk.writing) this.backlog.checkDisk(this.#diskCost(bytes), disk.checkpointBytes)
  }

  /** Decides whether writers wait. They wait only for a checkpoint that is running or can start. */
  checkMemory(): void {
    const { checkpoints, throttle } = this
    const { opened, staging } = this.#parts.sink
    if (opened === undefined || this.#closed) return
    const ratio = this.memoryRatio
    const wasOverdue = this.overdue
    this.overdue = ratio >= 1 && checkpoints.lastOk && staging.holders > 0
    if (wasOverdue && !this.overdue) this.#parts.onRelieved?.()
    if (!checkpoints.lastOk) {
      this.backlog.checkMemory(this.memory.pinnedRatio(opened.bytes), opened.bytes)
      throttle.update(false)
    } else if (this.#fillsReserve) {
      checkpoints.want()
      throttle.update(true)
    } else if (checkpoints.running) throttle.update(throttle.isAhead(ratio))
    else {
      if (ratio >= (this.overflow >= DUE_OVERFLOW ? DUE_OVERFLOW : DUE_RATIO)) checkpoints.want()
      // A huge argument fills the room by itself while it is staged, and should not stop other clients.
      throttle.update(ratio >= 1 && (staging.holders === 0 || this.overflow >= 1))
    }
  }

  /**
   * On a full disk the next checkpoint must stay small, or it finds no room to free any. Shortly before that, one
   * pipeline of scattered changes could outgrow the unused space.
   */
  get #fillsReserve(): boolean {
    const { sink, disk } = this.#parts
    if (sink.staging.holders > 0 || !this.#isDirty) return false
    const costMax = disk.fault === undefined ? disk.headroom.usableBytes * USABLE_DISK_SHARE : 0
    return this.#diskCost(sink.journal.bytes) >= Math.max(costMax, disk.checkpointBytes)
  }

  /** The changes since the last snapshot point, as a share of the memory they may take. */
  get memoryRatio(): number {
    const { sink, disk } = this.#parts
    if (sink.opened === undefined || !this.#isDirty) return 0
    const growth = this.#rowGrowth(Math.max(sink.opened.bytes + sink.opened.bufferedBytes - this.#snapshotBytes, 0))
    const pinned = this.memory.pinnedRatio(growth, this.checkpoints.bytesHeld > 0)
    const transaction = this.memory.transactionRatio(growth, disk.treeBytes, this.#loadedRowBytes)
    return Math.max(pinned, transaction, this.overflow)
  }

  get writerStartBytes(): number {
    return this.#parts.writer.startBytes ?? 0
  }

  /** What LMDB will allocate for the changes since the last snapshot point, with those of the open record. */
  get transactionBytes(): number {
    const { sink, disk } = this.#parts
    if (sink.opened === undefined) return 0
    const { bytes, bufferedBytes, openBytes } = sink.opened
    const growth = this.#rowGrowth(Math.max(bytes + bufferedBytes + openBytes - this.#snapshotBytes, 0))
    return this.memory.transactionBytes(growth, disk.treeBytes, this.#loadedRowBytes).all
  }

  /** An estimate of the loaded data that no change keeps in memory. */
  get cleanBytes(): number {
    const { sink, cache } = this.#parts
    const { bytes = 0, bufferedBytes = 0 } = sink.opened ?? {}
    const growth = this.#isDirty ? this.#rowGrowth(Math.max(bytes + bufferedBytes - this.#snapshotBytes, 0)) : 0
    return Math.max(cache.bytesUsed + cache.heldBytes - this.memory.keptBytes(growth, this.checkpoints.bytesHeld), 0)
  }

  get #isDirty(): boolean {
    return this.#parts.dirty.count > 0 || this.#parts.packed.dirtyBytes > 0
  }

  /** What is in memory, apart from packed records. */
  get #loadedRowBytes(): number {
    const { cache, packed } = this.#parts
    return cache.bytesUsed + cache.heldBytes - packed.arena.usedBytes
  }

  /** What dirty rows may have grown by. Packed records are counted exactly, and may be most of what is journaled. */
  #rowGrowth(journaledBytes: number): number {
    const { dirty, packed } = this.#parts
    const keptBytes = Math.max(journaledBytes - dirty.discardedBytes, 0)
    return packed.dirtyBytes === 0 ? keptBytes : Math.min(keptBytes, this.#loadedRowBytes)
  }

  get #changes(): DirtySizes {
    const { dirty, packed, environment } = this.#parts
    const count = dirty.count + Math.ceil(packed.dirtyBytes / environment.pageBytes)
    const { removedBytes, discardedBytes } = dirty
    const bytes = dirty.bytes + packed.dirtyBytes
    const growthBytesMax = packed.dirtyBytes === 0 ? Infinity : this.#loadedRowBytes
    return { count, bytes, rows: dirty.count, packed: packed.dirtyCount, removedBytes, discardedBytes, growthBytesMax }
  }

  /** After a failure replay goes on without checkpoints: a full disk must not prevent startup. */
  isDueInReplay(point: ReplayPoint, deferred: DeferredSizes): boolean {
    const { disk } = this.#parts
    if (!this.checkpoints.lastOk) return false
    const growth = this.#rowGrowth(point.bytes - this.#snapshotBytes - deferred.journalBytes) + deferred.storedBytes
    // No writes arrive meanwhile, so the overhead may take the room that is kept for those during a checkpoint.
    const withOverhead = this.memory.pinnedRatio(growth + deferred.overheadBytes) * CHECKPOINT_SHARE
    const pinned = Math.max(withOverhead, this.memory.pinnedRatio(growth))
    if (pinned >= 1 || (this.overflow >= 1 && this.#isDirty)) return true
    return this.memory.transactionRatio(growth, disk.treeBytes) >= 1
  }

  /** Resolves with whether it was committed, once its records are clean. */
  async checkpointAt(point: ReplayPoint): Promise<boolean> {
    this.#replayPoint = point
    try {
      await this.checkpoints.request()
    } catch {
      return false
    } finally {
      this.#replayPoint = undefined
    }
    while (this.checkpoints.running && !this.#closed) await new Promise(resolve => setImmediate(resolve))
    return true
  }

  /** Aborts a running checkpoint. */
  async close(): Promise<void> {
    this.#closed = true
    this.throttle.update(false)
    clearInterval(this.#timer)
    clearTimeout(this.#diskTimer)
    this.spaceReturn.close()
    this.checkpoints.close()
    await this.#parts.writer.close()
  }

  #checkpointHost(): CheckpointHost {
    const { sink, ids, arena, cache, took } = this.#parts
    return {
      pageBytes: this.#parts.environment.pageBytes,
      packed: this.#parts.packed,
      disk: this.#parts.disk,
      canSnapshot: () =>
        this.#replayPoint !== undefined || (sink.opened?.betweenTicks === true && sink.staging.holders === 0),
      hasNews: () => this.#replayPoint !== undefined || this.#hasChanges(),
      pendingDeletionIds: () => ids.pendingDeletionCount,
      onSnapshot: () => this.#snapshot(),
      onEncoded: copyBytes => {
        arena.returned()
        cache.reserve(copyBytes)
      },
      onCommitted: () => this.#committed(),
      onCleaned: areAll => {
        cache.cleaned()
        if (areAll) this.#parts.outdateViews()
      },
      onReclaimed: reclaimed => {
        ids.pendingDeletionCount -= reclaimed.ids
        this.backlog.over()
      },
      onFailed: () => {
        const reason = this.checkpoints.failure ?? ''
        if (CORRUPT_TREE.test(reason)) this.#parts.onCorruption?.(`a checkpoint failed: ${reason}`)
        arena.returned()
        ids.failed()
        this.memory.reset()
        this.backlog.over()
      },
      onFatal: reason => this.#parts.onDisabled?.(reason),
      took: (what, us) => took?.(what, us / 1000),
    }
  }

  /** See Checkpoints.recommit(). */
  async recommit(rows: readonly ExtraRow[] = []): Promise<boolean> {
    const { checkpoints } = this
    if (checkpoints.running || !checkpoints.lastOk) return false
    let value: Buffer | undefined
    try {
      value = this.#parts.environment.read(Table.Server, POSITION_KEY)
    } catch (error) {
      if (!(error instanceof CorruptionError || error instanceof StoreError)) throw error
    }
    if (value === undefined) return false
    if (!(await checkpoints.recommit([{ table: Table.Server, key: POSITION_KEY, value }, ...rows]))) return false
    if (!this.#closed) this.#parts.refreshReaders()
    return true
  }

  /** Whether a deletion should bring the next checkpoint forward. Call once a second. */
  #pollSpaceReturn(): boolean {
    const { sink, dirty } = this.#parts
    const journalBytes = sink.journal.bytes
    const pendingBytes = this.#changes.bytes + Math.max(journalBytes - this.#snapshotBytes, 0)
    const { ageMs, running } = this.checkpoints
    return this.spaceReturn.poll({ ageMs, journalBytes, pendingBytes, freedBytes: dirty.freedBytes }) && !running
  }

  /** Whether so much has changed that a checkpoint should start before its time. */
  #isDue(): boolean {
    if (this.checkpoints.running || !this.checkpoints.lastOk) return false
    const { sink, cache } = this.#parts
    const { commands, bytes } = sink.journal
    if (this.#diskCost(bytes) >= this.#parts.disk.checkpointBytes || this.memoryRatio >= DUE_RATIO) return true
    const sizes = { bytesUsed: cache.bytesUsed, bytesMax: this.memory.limits.cacheTriggerBytes ?? cache.bytesMax }
    const records = commands - this.#snapshotCommands
    return isTriggered(this.triggers, this.#changes, records, bytes, this.checkpoints, sizes)
  }

  #hasChanges(): boolean {
    const { sink, dirty, ids, packed } = this.#parts
    const { nextSequence, writeFault } = sink.journal
    // A failed checkpoint moved the snapshot sequence as well, but its records are dirty again.
    if (nextSequence !== this.#snapshotSequence || writeFault !== undefined) return true
    // Only a commit ends a failure, or resumes the deletion of dropped objects after a start.
    if (!this.checkpoints.lastOk || (ids.pendingDeletionCount > 0 && this.checkpoints.completed === 0)) return true
    return dirty.count > 0 || packed.hasChanges || ids.queuedCount > 0 || ids.next !== this.position.nextId
  }

  #diskCost(journalBytes: number): number {
    const { disk, dirty, packed } = this.#parts
    return disk.checkpointCost(dirty.bytes + packed.dirtyBytes + journalBytes, dirty.count + packed.table.changedRows)
  }

  /** On a full disk checkpoints follow each other closely: a deletion frees space only once it is in one. */
  #pollDisk(): void {
    const { checkpoints } = this
    const { disk } = this.#parts
    disk.measure()
    const { nextSequence } = this.#parts.sink.journal
    const isWriting = checkpoints.running || nextSequence !== this.#diskPolledSequence
    this.#diskPolledSequence = nextSequence
    const isIdle = !isWriting && disk.figures().diskAvailableBytes > ROOMY_BYTES
    this.#diskTimer = setTimeout(() => this.#pollDisk(), isIdle ? POLL_MS : DISK_POLL_MS).unref()
    if (disk.wantsCheckpoint() && this.#hasChanges()) checkpoints.wantNow()
  }

  /** A checkpoint shortens the replay, and while writes pause it rewrites no packed record in vain. */
  #isQuietAfterBurst(): boolean {
    const { sink, packed } = this.#parts
    const { commands } = sink.journal
    const isQuiet = commands - this.#polledCommands <= QUIET_COMMANDS_MAX
    this.#polledCommands = commands
    const { replayRecords } = this.triggers
    if (!isQuiet || replayRecords === 0 || packed.dirtyBytes === 0 || this.checkpoints.running) return false
    return commands - this.#snapshotCommands >= replayRecords
  }

  #poll(): void {
    this.#parts.writer.warmUp()
    this.#parts.sweep()
    const { checkpoints } = this
    const { intervalMs } = this.triggers
    const overdue = intervalMs > 0 && checkpoints.ageMs >= intervalMs
    const isQuiet = this.#isQuietAfterBurst()
    const freesSpace = this.#pollSpaceReturn()
    if (!checkpoints.lastOk || !this.#hasChanges()) return
    // After a long replay a checkpoint can be due without any journal commit.
    if (overdue || isQuiet || freesSpace || this.#isDue()) checkpoints.wantNow()
  }

  /** The free pages of a full disk may be too scattered for longer blocks. */
  get #needsSinglePages(): boolean {
    const { disk, packed } = this.#parts
    // 0 until the disk is measured.
    const reserveBytes = disk.figures().diskReserveBytes
    // From the start, since a full disk has no room for the waste of changing to single pages.
    if (reserveBytes > 0 && reserveBytes <= SMALL_RESERVE_BYTES) return true
    if (disk.fault === undefined) return false
    const affordsWaste = packed.table.weight < reserveBytes
    return affordsWaste || !this.checkpoints.lastOk
  }

  #snapshot(): readonly ExtraRow[] {
    const { sink, arena, ids, onSnapshot, packed, disk } = this.#parts
    packed.singlePages = this.#needsSinglePages
    packed.deltas.chunkBlockBytes = packed.blockBytesMax
    packed.padsBlocks = disk.fault !== undefined
    const point = this.#replayPoint
    sink.staging.snapshots++
    disk.output.snapshot()
    arena.lend()
    this.memory.reset()
    this.throttle.checkpointStarted(this.checkpoints.lastSeconds * 1e6)
    this.#snapshotPosition = {
      sequence: point?.sequence ?? sink.journal.rotate(),
      effect: point?.effect,
      nextId: ids.next,
      checkpoints: this.position.checkpoints + 1,
      history: (point ?? sink.journal).history,
    }
    const retired = ids.snapshot()
    const extra = this.#parts.extraRows?.() ?? []
    onSnapshot?.()
    this.#snapshotSequence = point?.sequence ?? sink.journal.nextSequence
    this.#snapshotCommands = point?.sequence ?? sink.journal.commands
    this.#snapshotBytes = (point ?? sink.journal).bytes
    return [
      { table: Table.Server, key: POSITION_KEY, value: encodePosition(this.#snapshotPosition) },
      ...extra,
      ...retired,
    ]
  }

  #committed(this: Mutable<CheckpointCoordinator>): void {
    const journal = this.#parts.sink.opened
    this.#parts.refreshReaders()
    this.#parts.ids.committed()
    this.#parts.disk.output.committed()
    this.position = this.#snapshotPosition
    this.#committedCommands = this.#snapshotCommands
    const { sentBytes, sentRows } = this.checkpoints
    const treeBytes = this.#parts.disk.treeBytes.reduce((sum, one) => sum + one, 0)
    // LMDB copies each leaf that it changes.
    this.spaceReturn.checkpointed(sentBytes + Math.min(sentRows * this.#parts.environment.pageBytes, treeBytes))
    if (journal === undefined) return
    const before = journal.bytes
    journal.checkpointed(this.position.sequence)
    this.#snapshotBytes = Math.max(0, this.#snapshotBytes - (before - journal.bytes))
    this.backlog.over()
  }
}

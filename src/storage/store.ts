// The store: everything durable goes through here. Joins the data directory, the LMDB environment, the journal, the
// checkpoints and the page cache.
//
// Life: Store.open() -> rows may be read (the directory is loaded) -> replaying() -> commands -> close().

import type { Clock } from 'millrace-shared/clock'
import { assert } from '../base/assert.js'
import { sweepPool } from '../base/buffer-pool.js'
import { unlessCorrupt } from '../base/errors.js'
import type { Log } from '../base/log.js'
import { discardMemory } from '../native/memory-room.js'
import { NativeRowFile } from '../native/row-file.js'
import type { DirectReads, RowFile } from '../native/row-file.js'
import type { StoredRun } from './deltas/run-list.js'
import { compressionDictionary } from './lmdb/binding.js'
import { NOT_CACHED, RowReader, Source } from './lmdb/row-reader.js'
import type { Ownership } from './lmdb/row-reader.js'
import { RecordReader } from './packed/record-reader.js'
import type { Done } from './wal/acknowledgements.js'
import type { CheckpointTriggers } from './checkpoint/checkpoint-triggers.js'
import type { Checkpoints, CheckpointSink } from './checkpoint/checkpoint.js'
import { DataDirectory, syncPath, upgradeFormat } from './data-directory.js'
import { DirtyRows } from './checkpoint/dirty-rows.js'
import { DiskSpace } from './disk/disk-space.js'
import type { SpaceClaims } from './disk/space-claims.js'
import type { SpaceReturn } from './disk/space-return.js'
import { Environment } from './lmdb/environment.js'
import type { StoredForm } from './lmdb/stored-page.js'
import { firstFreeId } from './lmdb/first-free-id.js'
import { CheckpointThread } from './checkpoint/checkpoint-thread.js'
import { Journal } from './wal/journal.js'
import type { FsyncPolicy } from './wal/journal.js'
import { listSegments, systemFiles } from './wal/journal-segment.js'
import type { JournalFiles } from './wal/journal-segment.js'
import { CommandBuffers } from './cache/command-buffers.js'
import { PageArena } from './cache/page-arena.js'
import { ClockCache } from './cache/page-cache.js'
import { Attempt } from './cache/attempt.js'
import { ColdAccess } from './cache/cold-access.js'
import { PageMiss } from './cache/page-misses.js'
import type { RowRef } from './cache/page-misses.js'
import { recoveryBytes, recoveryOf } from './wal/recovery.js'
import type { Apply, ReplayPoint } from './wal/recovery.js'
import { DeletionKind } from './lmdb/pending-deletions.js'
import { idKey, Table } from './row.js'
import type { Row, StoreObject } from './row.js'
import { ReadViews } from './lmdb/read-view.js'
import type { BorrowedRow, Rows, RowsView } from './rows.js'
import { decodePosition, EMPTY_POSITION, POSITION_KEY } from './lmdb/store-position.js'
import type { JournalPosition, StorePosition } from './lmdb/store-position.js'
import { CheckpointCoordinator } from './checkpoint/checkpoint-coordinator.js'
import type { CheckpointEvents, DeferredSizes } from './checkpoint/checkpoint-coordinator.js'
import type { DirtyLimits } from './checkpoint/dirty-memory.js'
import { ObjectIds } from './checkpoint/object-ids.js'
import { ReplicationBacklog } from './wal/replication-backlog.js'
import { StoreSnapshot } from './lmdb/store-snapshot.js'
import { JournalSink } from './wal/journal-sink.js'
import { blockKey } from './packed/block-format.js'
import { readSummary } from './packed/block-table.js'
import { PackedStore } from './packed/packed-store.js'
import { SyncWatch } from './sync-watch.js'
import { rewriteMetaPages } from './lmdb/meta-pages.js'
import { Windows } from './cache/windows.js'

export interface StoreOptions extends CheckpointEvents {
  readonly dir: string
  /** Whether an entry may be in the directory before it is a data directory. */
  readonly isCompanion?: (name: string) => boolean
  readonly log: Log
  readonly clock: Clock
  readonly fsync: FsyncPolicy
  readonly cacheBytesMax: number
  /** Whether corruption has been found. New blocks then avoid corrupt pages, at the cost of extra reads. */
  readonly isCorrupt?: () => boolean
  /** It may outlive the store, since it describes the disk. */
  readonly syncWatch?: SyncWatch
  /** See DataDirectory. */
  readonly swap?: boolean
  /** File operations of the journal, for tests that let them fail. */
  readonly journalFiles?: JournalFiles | undefined
  /** Replaces the checkpoint thread, for tests that control when a checkpoint advances. */
  readonly checkpointSink?: ((environment: Environment) => CheckpointSink) | undefined
  /** Reads of the device that may be in flight at once. */
  readonly readThreads?: number | undefined
  /** Wraps the store's file, for tests that delay reads or let them fail. */
  readonly rowFile?: ((file: RowFile) => RowFile) | undefined
  /** For a directory that is discarded after a crash: checkpoints queue more data and are not synced. */
  readonly bulkLoad?: boolean | undefined
}

/** Returning this much memory takes a few milliseconds. */
const SWEPT_BYTES_MAX = 32 << 20
const READ_THREADS = 32
const NO_NOWAIT =
  "The data directory's file system refuses RWF_NOWAIT, so even records in the kernel's cache are read by threads. " +
  'Cold reads are faster on ext4 or XFS.'

function openRowFile({ path, pageBytes }: Environment, options: StoreOptions): NativeRowFile {
  const threadsMax = options.readThreads ?? READ_THREADS
  const file = new NativeRowFile({ path, pageBytes, dictionary: compressionDictionary(), threadsMax })
  if (!file.readsWithoutWaiting) options.log.notice(NO_NOWAIT)
  return file
}

export class Store implements Rows {
  readonly cache: ClockCache
  readonly arena: PageArena
  readonly packed: PackedStore
  readonly attempt = new Attempt()
  readonly misses = new ColdAccess(this.attempt)
  readonly buffers = new CommandBuffers()
  readonly watchers = new Set<(row: Row) => void>()
  readonly reader: RowReader
  readonly windows: Windows
  /** False where the file system refuses RWF_NOWAIT, so that even a cached row is read by a thread. */
  readonly #readsWithoutWaiting: boolean
  readonly #directReads: DirectReads
  readonly sink: JournalSink
  readonly disk: DiskSpace
  readonly claims: SpaceClaims
  readonly checkpoints: Checkpoints
  readonly spaceReturn: SpaceReturn
  readonly backlog: ReplicationBacklog
  readonly triggers: CheckpointTriggers
  readonly syncWatch: SyncWatch

  readonly #options: StoreOptions
  readonly #dir: DataDirectory
  readonly #environment: Environment
  readonly #dirty = new DirtyRows()
  readonly #ids: ObjectIds
  readonly #coordinator: CheckpointCoordinator
  readonly #records: RecordReader
  readonly #views: ReadViews
  #fsync: FsyncPolicy
  #waitsForCleaner = false
  closed = false

  /** @throws UsageError, CorruptionError: one sentence why this directory cannot be opened */
  static open(options: StoreOptions): Store {
    const dir = new DataDirectory(options.dir, options.isCompanion, options.swap)
    let environment: Environment | undefined
    try {
      const tuning = { noSync: options.bulkLoad, noReadAhead: true }
      environment = new Environment(dir.store, 'both', undefined, tuning)
      environment.onCorruption = options.onCorruption
      const row = environment.read(Table.Server, POSITION_KEY)
      return new Store(options, dir, environment, row === undefined ? EMPTY_POSITION : decodePosition(row))
    } catch (error) {
      void environment?.close()
      dir.release()
      throw error
    }
  }

  private constructor(options: StoreOptions, dir: DataDirectory, environment: Environment, position: StorePosition) {
    this.#options = options
    this.#fsync = options.fsync
    this.syncWatch = options.syncWatch ?? new SyncWatch(options.clock, options.log)
    this.#dir = dir
    this.#environment = environment
    this.backlog = new ReplicationBacklog(dir.journal, options.log)
    this.sink = new JournalSink(this.backlog)
    this.#ids = new ObjectIds(firstFreeId(environment), environment.countOf(Table.PendingDeletions))
    this.cache = new ClockCache(options.cacheBytesMax)
    this.arena = new PageArena(this.cache)
    const { sink, cache, arena, attempt } = this
    const file = openRowFile(environment, options)
    this.#readsWithoutWaiting = file.readsWithoutWaiting
    this.#directReads = file.directReads
    this.reader = new RowReader({
      environment,
      file: options.rowFile?.(file) ?? file,
      cache,
      clock: options.clock,
      needsFreePages: () => !this.takesDeltas || this.checkpoints.running,
      onCorruption: what => {
        this.#views.refresh()
        options.onCorruption?.(what)
      },
    })
    this.windows = new Windows({ reader: this.reader, attempt, buffers: this.buffers, cache })
    this.#records = new RecordReader(this.reader)
    this.#views = new ReadViews(this.reader, this.#records, () => this.disk.usage.freeBytes)
    const readRecord = (stored: StoredRun): Buffer => this.readRecord(stored)
    const packed = (this.packed = new PackedStore({ cache, attempt, environment, readRecord }))
    packed.table.canStore = block =>
      options.isCorrupt?.() !== true ||
      ![Table.Records, Table.KeyLists].some(table => environment.isBehindCorruptPage(table, blockKey(block)))
    const refreshReaders = (): void => {
      environment.refresh()
      this.reader.refresh()
      this.#views.refresh()
    }
    const backlogFault = (): string | undefined => this.#coordinator.backlog.fault
    const disk = (this.disk = new DiskSpace({ dir, environment, sink, log: options.log, backlogFault }))
    this.claims = disk.claims
    const writer =
      options.checkpointSink?.(environment) ?? new CheckpointThread(dir.store, options.bulkLoad, this.syncWatch)
    this.#coordinator = new CheckpointCoordinator(
      {
        ...options,
        writer,
        disk,
        environment,
        sink,
        cache,
        arena,
        packed,
        dirty: this.#dirty,
        ids: this.#ids,
        refreshReaders,
        outdateViews: () => this.#views.refresh(),
        sweep: () => this.#sweep(),
      },
      position,
    )
    this.checkpoints = this.#coordinator.checkpoints
    this.triggers = this.#coordinator.triggers
    this.spaceReturn = this.#coordinator.spaceReturn
  }

  /** What a start reads: keys and bytes of the key directory, bytes of the journal. */
  get loadSizes(): { directoryRows: number; directoryBytes: number; journalBytes: number } {
    const environment = this.#environment
    const { tables } = environment.space()
    return {
      directoryRows: environment.countOf(Table.Directory) + unlessCorrupt(() => readSummary(environment).keys, 0),
      directoryBytes: tables[Table.Directory].bytes + tables[Table.KeyLists].bytes,
      journalBytes: recoveryBytes(this.#dir.journal, this.#coordinator.position.sequence),
    }
  }

  /**
   * Hands what the journal has beyond the last checkpoint to `apply`, oldest first, a few records in each step, and
   * opens the journal for writing. Returns the number of records.
   * @param keepFrom see RecoveryOptions
   * @throws CorruptionError, UsageError
   */
  *replaying(apply: Apply, keepFrom?: number): Generator<ReplayPoint, number, undefined> {
    assert(this.sink.opened === undefined, 'the journal was replayed already')
    const { log, clock, journalFiles } = this.#options
    const retain = (path: string): boolean => this.backlog.take(path)
    const secureCheckpoint = (): void => rewriteMetaPages(this.#environment.path, this.#environment.pageBytes)
    const options = { keepFrom, retain, secureCheckpoint }
    const recovered = yield* recoveryOf(this.#dir.journal, this.#coordinator.position, log, apply, options)
    // This comes last, so that the previous release can still open a directory whose replay has failed.
    upgradeFormat(this.#dir.path)
    this.sink.opened = new Journal({
      dir: this.#dir.journal,
      policy: this.#fsync,
      files: journalFiles ?? this.disk.reserve.backing(systemFiles),
      log,
      clock,
      nextSequence: recovered.nextSequence,
      segments: recovered.segments,
      history: recovered.history,
      retain,
      watch: this.syncWatch,
      syncFailure: recovered.syncFailure,
      onRecordsLost: () => this.checkpoints.wantSoon(),
    })
    this.#environment.guard()
    this.#coordinator.start()
    return recovered.records
  }

  /** The journal's directory, and the position of the last checkpoint. */
  get replayStart(): { dir: string } & JournalPosition {
    const { sequence, effect } = this.#coordinator.position
    return { dir: this.#dir.journal, sequence, effect }
  }

  needsCheckpointAt(point: ReplayPoint, deferred: DeferredSizes): boolean {
    const isAhead = point.effect !== undefined || point.sequence > this.#coordinator.position.sequence
    return isAhead && this.#coordinator.isDueInReplay(point, deferred)
  }

  /** A checkpoint during replay, which must have run every effect before `point` and wait. True when committed. */
  checkpointAt(point: ReplayPoint): Promise<boolean> {
    if (this.checkpoints.completed === 0) {
      // The next startup reads through the records before `point`, and must find them after a power cut.
      for (const { path } of listSegments(this.#dir.journal)) syncPath(path)
      syncPath(this.#dir.journal)
      upgradeFormat(this.#dir.path)
    }
    return this.#coordinator.checkpointAt(point)
  }

  // --- memory

  /** Gives up the reusable memory that nobody has needed since the last call. */
  #sweep(): void {
    this.windows.sweep()
    this.arena.sweep(SWEPT_BYTES_MAX)
    sweepPool(discardMemory)
  }

  limitMemory(limits: DirtyLimits & { readonly cacheBytes: number }): void {
    this.#coordinator.memory.limits = limits
    if (this.cache.bytesMax !== limits.cacheBytes) this.cache.bytesMax = limits.cacheBytes
  }

  /**
   * Updates `congested` between two commands.
   * @param overflow how far data that cannot be unloaded exceeds its limit; from 1 on, writers wait for a checkpoint
   */
  checkMemory(overflow: number): void {
    this.#coordinator.overflow = overflow
    this.#coordinator.checkMemory()
  }

  /** Staged arguments delay a checkpoint that is needed. No more should be staged until onRelieved. */
  get checkpointOverdue(): boolean {
    return this.#coordinator.overdue
  }

  // --- Rows

  get snapshotPending(): boolean {
    return this.#dirty.snapshotPending
  }

  get usedBytes(): number {
    const { cache, sink } = this
    return cache.bytesUsed + cache.heldBytes + this.dirtyBytes + (sink.opened?.openBytes ?? 0)
  }

  /** An estimate of the loaded data that can be unloaded at once. */
  get cleanBytes(): number {
    return this.#coordinator.cleanBytes
  }

  get transactionBytes(): number {
    return this.#coordinator.transactionBytes
  }

  get writerStartBytes(): number {
    return this.#coordinator.writerStartBytes
  }

  get cleanedCheckpoints(): number {
    return this.checkpoints.cleaned
  }

  newId(): number {
    const id = this.#ids.allocate()
    this.attempt.changes.created(id)
    return id
  }

  markDirty(row: Row): void {
    this.attempt.changing(row.owner)
    this.#dirty.markDirty(row)
    if (this.#views.changes.isWatched) this.#views.changes.willChange(row)
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher(row)
  }

  markNew(row: Row): void {
    this.attempt.changing(row.owner)
    this.#dirty.markNew(row)
  }

  get epoch(): number {
    return this.#dirty.epoch
  }

  /** Not on a disk that is nearly full: a removal must free space there, and deltas scatter the free pages. */
  get takesDeltas(): boolean {
    return this.disk.fault === undefined && !this.disk.reserve.frugal
  }

  beforeSnapshot(prepare: () => void): void {
    this.#dirty.preparations.push(prepare)
  }

  capture(row: Row): void {
    this.#dirty.capture(row)
  }

  noteRemoval(bytes: number, discardedBytes: number): void {
    this.#dirty.removedBytes += bytes
    this.#dirty.discardedBytes += discardedBytes
  }

  noteOutput(bytes: number): void {
    this.disk.output.bytes += bytes
  }

  noteFreed(bytes: number): void {
    this.#dirty.freedBytes += bytes
  }

  withdraw(row: Row): boolean {
    // It stands in for markDirty(): the command is changing something and must not be retried.
    this.attempt.changing(row.owner)
    return this.#dirty.withdraw(row)
  }

  read(table: Table, key: Buffer, mode?: Exclude<Ownership, 'own'>, bytes?: number): Buffer | undefined {
    return this.#read({ table, key, from: undefined, bytes }, mode ?? 'own')
  }

  readRecord(stored: StoredRun): Buffer {
    return this.#records.read(stored, this.#borrow)
  }

  readonly #borrow = (row: RowRef): Buffer | undefined => this.#read(row, 'borrowed')

  #read(row: RowRef, ownership: Ownership): Buffer | undefined {
    const { attempt } = this
    attempt.noteRead()
    const source = !attempt.mayMiss(row) ? Source.Device : attempt.takeDirectRead() ? Source.Kernel : Source.Fetched
    const value = this.reader.read(row, source, ownership)
    if (value === NOT_CACHED) throw new PageMiss([row])
    return value
  }

  request(row: RowRef, isAhead = false): boolean {
    const { attempt } = this
    if (isAhead) return this.#records.request(row, true)
    attempt.noteRead()
    return !attempt.mayMiss(row) || this.#records.request(row, attempt.takeDirectRead())
  }

  fetch(rows: readonly RowRef[]): Promise<void> {
    if (rows.every(({ window }) => window === undefined)) return this.#records.fetch(rows)
    if (rows.length === 1) return rows[0].window!.arrival
    const others = this.#records.fetch(rows.filter(({ window }) => window === undefined))
    return Promise.all([others, ...rows.map(({ window }) => window?.arrival)]).then(() => undefined)
  }

  readAhead(rows: readonly RowRef[]): void {
    this.#records.readAhead(rows)
  }

  get mayPrefetch(): boolean {
    return this.reader.mayPrefetch && this.windows.hasRoomAhead(0)
  }

  view(id: number): RowsView {
    return this.#views.open(this.#dirty.epoch, id)
  }

  scan(table: Table, prefix: Buffer, behind?: Buffer): Iterable<{ key: Buffer; value: Buffer }> {
    return this.#environment.scan(table, prefix, behind)
  }

  scanBorrowed(table: Table, prefix: Buffer): Iterable<BorrowedRow> {
    return this.#environment.scanBorrowed(table, prefix)
  }

  /** As Environment.formOf(). */
  formOf(key: Buffer): StoredForm | undefined {
    return this.#environment.formOf(key)
  }

  drop(object: StoreObject, treeIds: readonly number[]): void {
    this.attempt.changing(object)
    assert(object.droppedEpoch === 0, 'an object is dropped once')
    object.droppedEpoch = this.#dirty.epoch
    this.#dirty.freedBytes = Infinity
    if (this.#views.changes.isWatched) this.#views.changes.dropped([object.id, ...treeIds])
    // An id has one deletion marker, and only a tree's marker deletes pages.
    if (!treeIds.includes(object.id)) this.#ids.retire(object.id, DeletionKind.Object)
    for (const id of treeIds) this.#ids.retire(id, DeletionKind.Tree)
  }

  // --- durability

  /**
   * Ends a tick: writes what it recorded, and calls `done` when that is as durable as the policy asks, possibly before
   * this returns. `done` gets a reason only when the store is closed before that.
   * @param clients how many wait for it, about
   */
  commit(done: Done, clients = 1): void {
    this.sink.journal.commit(done, clients)
    this.cache.advance()
    this.#coordinator.journalCommitted()
  }

  get fsync(): FsyncPolicy {
    return this.#fsync
  }

  set fsync(policy: FsyncPolicy) {
    this.#fsync = policy
    if (this.sink.opened !== undefined) this.sink.opened.policy = policy
  }

  /** Why writes are refused at present, as an error reply ('MISCONF …'), or undefined. */
  get writeFault(): string | undefined {
    return this.sink.opened?.writeFault
  }

  /** Writes should wait: for a checkpoint, until StoreOptions.onRelieved, or for a stalled disk. */
  get congested(): boolean {
    if (this.syncWatch.isStalled && this.#fsync !== 'no') return true
    return this.#coordinator.backlog.congested || this.#coordinator.throttle.active || this.#waitsForCleaner
  }

  /** Reads should wait too, since they could show what a stalled disk has yet to sync. */
  get holdsReads(): boolean {
    return this.syncWatch.isStalled && this.#fsync === 'always'
  }

  /** Set while dead packed records take the reserve of a full disk. Writes then wait as for a checkpoint. */
  get waitsForCleaner(): boolean {
    return this.#waitsForCleaner
  }

  set waitsForCleaner(waits: boolean) {
    if (this.#waitsForCleaner && !waits) setImmediate(() => this.closed || this.#options.onRelieved?.())
    this.#waitsForCleaner = waits
  }

  /** Resolves when everything committed until now is on the device. */
  synced(): Promise<void> {
    return this.sink.journal.synced()
  }

  /** Asks for a checkpoint without waiting for it. After a failed one, the retry is not brought forward. */
  wantCheckpoint(): void {
    const isDirty = this.#dirty.count > 0 || this.packed.hasChanges
    if (this.checkpoints.lastOk && isDirty && !this.checkpoints.running) this.checkpoints.wantSoon()
  }

  /** Starts a checkpoint, or joins the running one. Rejects with the reason when it fails. */
  checkpoint(): Promise<void> {
    return this.checkpoints.join()
  }

  /** Checkpoints everything executed until now. The caller must close the result before the store is closed. */
  async snapshot(): Promise<StoreSnapshot> {
    // A copy needs the history id, which only a checkpoint with a change stores.
    if (this.#coordinator.position.history === undefined) this.newId()
    await this.checkpoints.request()
    if (this.closed) throw new Error('the store is closed')
    return new StoreSnapshot(this.#environment, this.disk.figures().storeReturnedBytes)
  }

  /**
   * Commits without a snapshot, which also deletes some rows of dropped objects. False if no commit was made.
   * @param separators see StaleSeparators
   */
  recommit(separators: readonly Uint8Array[] = []): Promise<boolean> {
    const rows = separators.map(key => ({ table: Table.Directory, key: Buffer.from(key), value: Buffer.alloc(0) }))
    return this.#coordinator.recommit(rows)
  }

  /** As checkpoint(), for a tool that leaves the journal unreplayed. False if it has failed. */
  async checkpointInPlace(): Promise<boolean> {
    const { sequence, effect, history = [] } = this.#coordinator.position
    const hasChanges = this.#dirty.count + this.#ids.queuedCount > 0 || this.packed.hasChanges
    return !hasChanges || this.#coordinator.checkpointAt({ sequence, effect, history, bytes: 0 })
  }

  /** Of the changes since the last snapshot point. */
  get dirtyBytes(): number {
    return this.#dirty.bytes + this.packed.dirtyBytes + this.packed.deltas.dirtyBytes
  }

  /** Returns a test of whether the store has lost the rows of all dropped objects among those that exist now. */
  watchDeletions(): () => boolean {
    const end = idKey(this.#ids.next)
    return () => {
      const [first] = this.#environment.keys(Table.PendingDeletions)
      return first === undefined || first.compare(end) >= 0
    }
  }

  /** No checkpoint starts until the returned function is called, once. */
  holdCheckpoints(): () => void {
    this.sink.staging.holders++
    return () => {
      this.sink.staging.holders--
      setImmediate(() => this.checkpoints.startIfWanted())
    }
  }

  coldReadBuckets(): number[] {
    return Array.from(this.reader.stats.buckets)
  }

  figures(): Record<string, number> {
    const { stats } = this.reader
    return {
      journalBytes: this.sink.opened?.bytes ?? 0,
      journalSegments: this.sink.opened?.segments.length ?? 0,
      journalSyncs: this.sink.opened?.syncs ?? 0,
      syncAgeMs: Math.floor(this.syncWatch.ageMs),
      syncStalled: Number(this.syncWatch.isStalled),
      cachedBytes: this.cache.bytesUsed,
      cacheLimitBytes: this.cache.bytesMax,
      cachedItems: this.cache.count,
      packedKeys: this.packed.table.liveKeys,
      packedBlocks: this.packed.table.count,
      packedLiveBytes: this.packed.table.liveWeight,
      packedDeadBytes: this.packed.table.weight - this.packed.table.liveWeight,
      coldReadsFetched: stats.fetched,
      coldReadsAtOnce: stats.cached,
      coldReadsBlocking: stats.blocking,
      coldReadsInFlight: stats.inFlight,
      coldReadsNowait: Number(this.#readsWithoutWaiting),
      coldReadsDirect: Number(this.#directReads !== 'off'),
      coldReadsCachestat: Number(this.#directReads === 'cachestat'),
      coldReadBytes: stats.bytes,
      coldReadUs: Math.round(stats.totalUs),
      coldReadP50Us: stats.quantileUs(0.5),
      coldReadP99Us: stats.quantileUs(0.99),
      coldReadBufferBytes: this.reader.bufferBytes + this.windows.bytes,
      fileBytes: this.#dir.fileBytes,
      ...this.#coordinator.figures(),
      ...this.disk.figures(),
      ...this.spaceReturn.figures(),
    }
  }

  /** Aborts a running checkpoint, whose changes are all in the journal. No row may be used afterwards. */
  async close(options: { checkpoint: boolean } = { checkpoint: false }): Promise<void> {
    if (this.closed) return
    if (options.checkpoint && this.sink.opened !== undefined) {
      await this.checkpoints.request().catch((error: Error) => this.#options.log.warning(error.message))
    }
    this.closed = true
    await this.#coordinator.close()
    await this.sink.opened?.close()
    this.#views.close()
    this.reader.close()
    this.windows.close()
    await this.#environment.close()
    this.#dir.release()
  }
}

// The open data directory: store, keyspace and the sink for effects. Recovers them at startup, and replaces them on
// DEBUG RELOAD and after a full sync.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Archiver } from '../archive/archiver.js'
import { queuesOf, withQueues } from '../commands/queue/queues-of.js'
import { stopIfInvariantBroken } from '../base/assert.js'
import { ReplyError } from '../base/errors.js'
import { printable } from '../base/printable.js'
import { LOADING } from '../exec/admission.js'
import { RetentionPause } from '../keyspace/retention-pause.js'
import { ChangeFeed } from '../replication/change-feed.js'
import { ApplyState } from '../replication/apply-state.js'
import type { DatasetObserver } from '../replication/parts.js'
import { commitSwap } from '../storage/store-swap.js'
import { Integrity } from '../integrity/integrity.js'
import { Purge } from '../integrity/purge.js'
import type { PurgeHost } from '../integrity/purge.js'
import { Scrub } from '../integrity/scrub.js'
import { withinKeyRoom } from '../recovery/key-room.js'
import { Loading } from '../recovery/loading.js'
import type { MemoryControl } from './memory-control.js'
import { NodeLimitsJournal } from '../exec/node-limits-journal.js'
import { openStore } from '../recovery/open-store.js'
import { recoverySteps } from '../recovery/recovery-steps.js'
import type { Replay } from '../recovery/replay.js'
import type { Store, StoreOptions } from '../storage/store.js'
import { SyncWatch } from '../storage/sync-watch.js'
import { Keyspace } from '../keyspace/keyspace.js'
import type { Done } from '../storage/wal/acknowledgements.js'
import type { ServerParts } from './parts.js'

/** Parts of the store that tests and imports replace. */
export type StoreOverrides = Pick<StoreOptions, 'journalFiles' | 'checkpointSink' | 'rowFile' | 'bulkLoad'>

type DatasetParts = ServerParts & { readonly memory: MemoryControl }

export class Dataset {
  readonly nodeLimits: NodeLimitsJournal
  readonly feed: ChangeFeed
  readonly applyState = new ApplyState()
  readonly integrity: Integrity
  readonly scrub: Scrub
  readonly retentionPause: RetentionPause
  readonly syncWatch: SyncWatch
  observer: DatasetObserver | undefined
  archiver: Pick<Archiver, 'retiring' | 'reopening' | 'stop'> | undefined
  store: Store
  keyspace: Keyspace
  /** Progress of the recovery at startup, while it runs. */
  loading: Loading | undefined
  /** Journal records that the last recovery replayed. */
  replayedRecords = 0
  /** Once set, nothing more is committed or acknowledged. */
  stopped = false

  readonly #parts: DatasetParts
  readonly #overrides: StoreOverrides & Pick<StoreOptions, 'onDisabled'>
  /** Commits that were asked for while the store was being reopened. */
  #uncommitted: Done[] | undefined
  #closing = false

  /** @param onDisabled see CheckpointEvents @throws UsageError, CorruptionError */
  constructor(parts: DatasetParts, overrides: StoreOverrides, onDisabled: (reason: string) => void) {
    const { config, log, clock } = (this.#parts = parts)
    const { journalFiles, checkpointSink, rowFile, bulkLoad } = overrides
    this.#overrides = { journalFiles, checkpointSink, rowFile, bulkLoad, onDisabled }
    // Applying a primary's records makes the limits due, so the first local write begins an epoch.
    this.nodeLimits = new NodeLimitsJournal(config.values, () => this.store.sink.journal.ownEpoch())
    this.integrity = new Integrity({
      dir: config.values.dir,
      log,
      quarantinedKeys: () => [...this.keyspace.allDatabases()].reduce((sum, db) => sum + db.quarantinedCount, 0),
    })
    this.scrub = new Scrub({ config, log, clock, integrity: this.integrity, store: () => this.store })
    this.syncWatch = new SyncWatch(clock, log, () => this.followStall())
    this.store = this.#openStore()
    this.retentionPause = new RetentionPause(config.values.dir, log)
    this.keyspace = this.#newKeyspace()
    this.feed = new ChangeFeed(this.store.sink)
  }

  /** Recovers in time slices. Clients that `listen` lets in get -LOADING until then. */
  async load(listen: () => Promise<void>, isFullSync = false): Promise<void> {
    const { executor } = this.#parts
    const sizes = this.store.loadSizes
    this.loading = new Loading(sizes, this.#parts.clock, this.#parts.log)
    executor.loading = true
    await listen()
    const steps = this.#recovery()
    const purge = (): void => this.#parts.memory.purge()
    await this.loading.run(isFullSync ? withinKeyRoom(steps, this.keyspace.directoryMemory, purge) : steps)
    executor.loading = false
    this.loading = undefined
  }

  async reload(options: { checkpoint: boolean }): Promise<void> {
    if (this.loading !== undefined) throw new ReplyError(LOADING)
    const { executor } = this.#parts
    executor.hold(true)
    try {
      await Promise.all([this.observer?.reloading(), this.scrub.suspend()])
      // The tick that asked for it must be in the journal before that is closed.
      await nextTurn()
      if (options.checkpoint) await this.store.checkpoint()
      await this.#reopen(false)
      for (const step of this.#recovery()) void step
    } finally {
      this.#resume()
      this.scrub.resume()
      this.observer?.reloaded()
    }
  }

  /** Puts the store that a full sync received in place of the data. Rejects with the old data restored. */
  async replace(): Promise<void> {
    const { executor } = this.#parts
    executor.runner.wakeups.flush()
    try {
      await this.integrity.replacing(async () => {
        await this.#reopenAndLoad(true)
        commitSwap(this.#parts.config.values.dir)
      })
    } catch (error) {
      await this.#reopenAndLoad(false).catch((fatal: unknown) => {
        if (!this.#closing) executor.runner.failures.stop(fatal, 'undoing a full sync')
      })
      throw error
    } finally {
      this.scrub.resume()
    }
  }

  async #reopenAndLoad(swap: boolean): Promise<void> {
    this.#parts.executor.hold(true)
    await this.scrub.suspend()
    await nextTurn()
    await this.#reopen(swap)
    await this.load(async () => {
      if (this.#closing) this.cancelLoading()
      this.#resume()
    }, swap)
  }

  async #reopen(swap: boolean): Promise<void> {
    const { executor } = this.#parts
    executor.streams.endAll()
    this.feed.tap?.reopening()
    this.archiver?.reopening(swap)
    this.#uncommitted ??= []
    await this.store.close({ checkpoint: false })
    this.store = this.#openStore(swap)
    const { scope } = this.keyspace
    this.keyspace = this.#newKeyspace()
    this.keyspace.scope = scope
    this.feed.sink = this.store.sink
    executor.runner.adopt(this.keyspace, this.store.sink)
    if (swap) executor.runner.followers.resynced()
  }

  #resume(): void {
    const waiting = this.#uncommitted ?? []
    this.#uncommitted = undefined
    for (const done of waiting) this.commit(done, 1)
    if (!this.#closing) this.#parts.executor.hold(false)
  }

  /** Call when a stall of the disk begins or ends, and when `appendfsync` has changed. */
  followStall(): void {
    const { executor } = this.#parts
    executor.tick.lastIdBeforeStall = this.store.holdsReads ? this.#parts.registry.lastId : undefined
    executor.releasePostponed()
  }

  /** The server is shutting down. */
  cancelLoading(): void {
    this.#closing = true
    this.loading?.cancel()
  }

  /** As Store.commit, in every phase of the dataset's life. */
  commit(done: Done, clients: number): void {
    if (this.#uncommitted !== undefined) this.#uncommitted.push(done)
    else if (this.stopped) done('the store is closed')
    else if (this.loading !== undefined) done()
    else {
      this.store.commit(done, clients)
      this.observer?.committed()
    }
  }

  /** Of the present store, whose closing ends a purge. */
  purgeHost(signal?: AbortSignal): PurgeHost {
    const { store, keyspace } = this
    const background = (work: () => void): void => this.#parts.executor.runner.background(work)
    const checkpoint = (): Promise<void> => (store.closed ? Promise.resolve() : store.checkpoints.request())
    return { clock: this.#parts.clock, store, keyspace, signal, background, checkpoint }
  }

  /** Call before the snapshot for a copy. Any copy is better than none, so a failure is only logged. */
  async purgeForCopy(signal: AbortSignal): Promise<void> {
    const host = this.purgeHost(signal)
    try {
      await new Purge(host).run()
    } catch (error) {
      stopIfInvariantBroken(error)
      if (signal.aborted || host.store.closed) throw error
      this.#parts.log.warning(`A copy of the store may hold removed data: ${printable((error as Error).message)}`)
    }
  }

  async close(checkpoint: boolean): Promise<void> {
    await this.scrub.stop()
    await this.archiver?.stop(checkpoint)
    await this.store.close({ checkpoint })
    this.stopped = true
  }

  #openStore(swap = false): Store {
    const { config, log, clock, took, memory } = this.#parts
    const options: Parameters<typeof openStore>[1] = {
      log,
      clock,
      took,
      ...this.#overrides,
      onSnapshot: () => {
        this.nodeLimits.isDue = true
        this.observer?.snapshotPoint()
        this.feed.tap?.snapshotPoint()
      },
      onRelieved: () => this.#parts.executor.releasePostponed(),
      onCorruption: what => this.integrity.report(what),
      isCorrupt: () => this.integrity.corruption !== undefined,
      extraRows: () => this.applyState.rows(),
      syncWatch: this.syncWatch,
      swap,
    }
    const store = openStore(config, options, memory.dirtyBytesMax, memory.budget.plan)
    store.backlog.onOffered = path => this.archiver?.retiring(path)
    return store
  }

  #newKeyspace(): Keyspace {
    const { config, clock, memory } = this.#parts
    const { databases, clusterEnabled } = config.values
    const keyspace = new Keyspace({
      rows: this.store,
      databases,
      clock,
      indexesHashSlots: clusterEnabled,
      extend: withQueues,
    })
    memory.adopt(keyspace)
    queuesOf(keyspace).retentionPause = this.retentionPause
    return keyspace
  }

  *#recovery(): Generator<void | Promise<void>, void, undefined> {
    const { config, clock, log, executor, memory } = this.#parts
    const { store, keyspace } = this
    const onQuarantined = (what: string): void => this.integrity.report(what)
    const onReplay = (replay: Replay): void => this.applyState.restore(store, replay)
    const parts = { store, keyspace, executor, config, clock, log, budget: memory.budget, onQuarantined, onReplay }
    this.replayedRecords = yield* recoverySteps(parts, this.loading)
    this.integrity.recovered()
    this.applyState.recovered(config.values.replicaof !== '' || config.values.clusterEnabled)
    this.nodeLimits.isDue = true
  }
}

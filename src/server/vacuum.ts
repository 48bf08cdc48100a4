// VACUUM: removes from all files of the data directory what was deleted before it began, or fails and says why. See
// docs/internals/storage.md#erasure.

import { existsSync, readdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import { OUTBOX_NAME } from '../archive/outbox.js'
import { stopIfInvariantBroken } from '../base/assert.js'
import { syncPath } from '../base/durable-file.js'
import { printable } from '../base/printable.js'
import { Purge, withBackgroundReads } from '../integrity/purge.js'
import type { BackgroundReads } from '../keyspace/background-reads.js'
import type { SparseBlock } from '../keyspace/block-cleaner.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import type { Steps } from '../base/steps.js'
import { FORMAT_NAME, isRedisFile } from '../storage/data-directory.js'
import { AFTER_VACUUM, keepsOverwrittenBytes } from '../storage/disk/copy-on-write.js'
import { DATA_FILE } from '../storage/lmdb/store-files.js'
import type { BlockTable } from '../storage/packed/block-table.js'
import { incomingPaths } from '../storage/store-swap.js'
import type { Store } from '../storage/store.js'
import { listSegments } from '../storage/wal/journal-segment.js'
import { BACKLOG_NAME } from '../storage/wal/replication-backlog.js'
import type { AutonomousChanges } from './autonomous-changes.js'
import type { Dataset } from './dataset.js'
import type { ServerParts } from './parts.js'

type VacuumParts = ServerParts & { readonly dataset: Dataset; readonly autonomous: AutonomousChanges }

const EXPIRED_PER_STEP = 32
const BLOCKS_PER_STEP = 64
/** The shares of the progress that end with the values, the shared blocks and the store's file. */
const DONE = { VALUES: 0.3, BLOCKS: 0.5, FILE: 0.99 } as const
const READER = 'a reader of the store, such as a backup, a full sync or a long reply'

export class Vacuum {
  readonly #parts: VacuumParts
  #run: Run | undefined
  #last: Promise<unknown> = Promise.resolve()
  /** The run that has not begun. All who ask meanwhile share it, since a running one began too early for them. */
  #next: Promise<void> | undefined
  #status: 'none' | 'ok' | 'failed' = 'none'
  #completedAtSeconds = 0
  #isCopiedOnWrite = false

  constructor(parts: VacuumParts) {
    this.#parts = parts
  }

  /** Rejects with the cause. */
  request(): Promise<void> {
    if (this.#next !== undefined) return this.#next
    const next = (this.#next = this.#last.then(() => this.#perform()))
    this.#last = next.catch(() => undefined)
    return next
  }

  infoFields(): Record<string, string | number> {
    return {
      vacuum_in_progress: Number(this.#run !== undefined),
      vacuum_progress_percent: Math.floor(100 * (this.#run?.fraction() ?? 0)),
      vacuum_waits_for: this.#run?.purge.waitsFor ?? '',
      vacuum_last_status: this.#status,
      vacuum_last_time: this.#completedAtSeconds,
      vacuum_last_copy_on_write: Number(this.#isCopiedOnWrite),
    }
  }

  async #perform(): Promise<void> {
    const { clock, config, log } = this.#parts
    this.#next = undefined
    try {
      await (this.#run = new Run(this.#parts)).perform()
      this.#isCopiedOnWrite = keepsOverwrittenBytes(join(config.values.dir, 'store', DATA_FILE))
      this.#status = 'ok'
      this.#completedAtSeconds = Math.floor(clock.nowMs() / 1000)
      log.notice('VACUUM has ended')
      if (this.#isCopiedOnWrite) log.warning(`The data directory's file system copies on write. ${AFTER_VACUUM}`)
    } catch (error) {
      stopIfInvariantBroken(error)
      this.#status = 'failed'
      const message = `VACUUM is not complete: ${printable((error as Error).message)}`
      log.warning(message)
      throw new Error(message, { cause: error })
    } finally {
      this.#run = undefined
    }
  }
}

class Run {
  readonly purge: Purge
  fraction = (): number => DONE.VALUES * this.purge.fraction
  readonly #parts: VacuumParts
  readonly #store: Store
  readonly #keyspace: Keyspace

  constructor(parts: VacuumParts) {
    this.#parts = parts
    this.#store = parts.dataset.store
    this.#keyspace = parts.dataset.keyspace
    this.purge = new Purge(parts.dataset.purgeHost())
  }

  async perform(): Promise<void> {
    const [store, { purge }] = [this.#store, this]
    const startMs = this.#parts.clock.nowMs()
    this.#refuseUnreachable()
    await purge.waitOut(() => this.#expire(startMs))
    // Only a checkpoint with a change deletes the segments that a restart has found.
    store.newId()
    await purge.run()
    await this.#cleanBlocks()
    const { sequence } = store.replayStart
    const discardBacklog = this.#parts.replication.replicas.discardBacklog(sequence)
    await this.#wipeFile()
    await purge.waitOut(() => discardBacklog() ?? this.#journalObstacle(sequence))
    this.#refuseUnreachable()
  }

  /** Throws if removed data may lie where the server must not or cannot remove it. */
  #refuseUnreachable(): void {
    const { config, dataset } = this.#parts
    const { corruption } = dataset.integrity
    if (dataset.loading !== undefined) throw new Error('the data is being loaded')
    if (corruption !== undefined) throw new Error(`the data is corrupt (${corruption})`)
    const { dir, archiveDir } = config.values
    const archive = archiveDir && relative(dir, archiveDir).split('/')[0]
    const isCopy = (name: string): boolean => name === archive || existsSync(join(dir, name, FORMAT_NAME))
    const file = readdirSync(dir).find(name => /^set-aside-\d+\.resp$/.test(name) || isRedisFile(name) || isCopy(name))
    if (file !== undefined) throw new Error(`${file} may hold removed data; move it out of the data directory`)
  }

  async #expire(beforeMs: number): Promise<string | undefined> {
    const { replication, autonomous } = this.#parts
    const { databases } = this.#keyspace
    for (const { expirer } of databases.filter(db => db.expirer.soonestExpiryMs < beforeMs)) {
      const step = (reads: BackgroundReads): boolean => {
        if (expirer.soonestExpiryMs >= beforeMs) return false
        if (!autonomous.mayWrite || replication.holdsExpiry) return expirer.correctFieldDeadline(reads)
        return expirer.expireSome(EXPIRED_PER_STEP, reads).more || expirer.expireFieldsSome(EXPIRED_PER_STEP, reads)
      }
      await this.purge.drive(withBackgroundReads(step))
    }
    if (databases.every(db => db.expirer.soonestExpiryMs >= beforeMs)) return undefined
    return replication.holdsExpiry ? 'the primary to remove expired keys' : 'expired keys that cannot be removed now'
  }

  /** Moves the live records out of each shared block that has a dead one. */
  async #cleanBlocks(): Promise<void> {
    const [{ table }, { purge }] = [this.#store.packed, this]
    // A run is dead in the table after the checkpoint that follows its death, and the cleaner may move it before that.
    const settle = async (): Promise<void> => {
      for (let round = 0; round < 3; round++) await purge.checkpoint()
    }
    await settle()
    const blocks: SparseBlock[] = []
    let done = 0
    const cleaner = this.#keyspace.cleaner!
    function* steps(): Steps {
      yield* findBlocks(table, blocks)
      for (; done < blocks.length; done += BLOCKS_PER_STEP) {
        yield* cleaner.clean(blocks.slice(done, done + BLOCKS_PER_STEP), Infinity)
      }
    }
    this.fraction = () => DONE.VALUES + (DONE.BLOCKS - DONE.VALUES) * Math.min(done / (blocks.length + 1), 1)
    await purge.drive(steps())
    await settle()
    const left = blocks.find(
      ({ number, serial }) => table.has(number) && table.groupOf(number).serialOf(number) === serial,
    )
    if (left !== undefined) throw new Error(`block ${left.number} has a record that cannot be read`)
    // The last deaths may have come after that snapshot.
    await purge.checkpoint()
  }

  async #wipeFile(): Promise<void> {
    const [{ spaceReturn }, { purge }] = [this.#store, this]
    let [wipe, done, waits]: ['begin' | 'continue', number, number] = ['begin', 0, 0]
    this.fraction = () => DONE.BLOCKS + (DONE.FILE - DONE.BLOCKS) * done
    const wipeAvailable = async (): Promise<string | undefined> => {
      for (; ; wipe = 'continue') {
        const { isDone, wiped, failure = 'the checkpoint thread has ended' } = await spaceReturn.wipeSome(wipe)
        purge.throwIfEnded()
        if (wiped === undefined) throw new Error(failure)
        done = Math.max(done, wiped.fraction)
        if (isDone) return undefined
        if (wiped.isWaiting !== true) continue
        // The older meta page holds what the last commit has freed.
        await purge.recommit()
        wipe = 'continue'
        if (++waits > 1) return READER
      }
    }
    try {
      if ((await wipeAvailable()) !== undefined) await purge.waitOut(wipeAvailable)
    } finally {
      await spaceReturn.wipeSome('end')
    }
  }

  /** Looks at the files themselves, since a deletion may have failed. Syncs the directories once they are clean. */
  #journalObstacle(sequence: number): string | undefined {
    const { dir } = this.#parts.config.values
    const journal = this.#store.replayStart.dir
    const [backlog, outbox] = [join(journal, BACKLOG_NAME), join(journal, OUTBOX_NAME)]
    const timelines = existsSync(outbox) ? readdirSync(outbox).map(name => join(outbox, name)) : []
    const dirs = [journal, backlog, ...timelines].filter(one => existsSync(one))
    if (existsSync(incomingPaths(dir).root)) return 'the full sync that this replica receives'
    const old = dirs.flatMap(one => listSegments(one)).find(({ first }) => first < sequence)
    if (old !== undefined) return old.path.startsWith(outbox) ? 'the archive' : `the deletion of ${old.path}`
    for (const one of dirs) syncPath(one)
    return undefined
  }
}

function* findBlocks(table: BlockTable, into: SparseBlock[]): Steps {
  for (const number of table.blocks()) {
    const group = table.groupOf(number)
    if (table.isStored(number) && group.hasDead(number)) into.push({ number, serial: group.serialOf(number) })
    yield
  }
}

// Gives the disk space of deleted data back while the server runs: asks for the checkpoint that frees the pages, and
// paces the passes in which the checkpoint thread punches them. See docs/internals/storage.md#returning-space.

import type { Log } from '../../base/log.js'
import type { CheckpointSink } from '../checkpoint/checkpoint.js'
import { NO_HOLES } from '../lmdb/page-returner.js'
import type { FileRequest } from '../checkpoint/checkpoint-writer.js'
import type { ReturnReply, ReturnRequest } from '../lmdb/page-returner.js'
import type { WipeRequest } from '../lmdb/page-wiper.js'
import type { PackedStore } from '../packed/packed-store.js'
import type { DiskSpace } from './disk-space.js'
import { isCheckpointWorthwhile, ReturnPolicy } from './return-policy.js'
import type { SpaceFigures } from './return-policy.js'

/** The pause between two steps of a pass, so that cold reads have the file half of the time. */
const PAUSE_MS = 20
const USELESS_HOLES = 'on Btrfs, a hole seldom frees any space'

export interface SpaceReturnHost {
  readonly log: Log
  readonly disk: DiskSpace
  readonly packed: PackedStore
  readonly writer: Pick<CheckpointSink, 'returnSome'>
  /** False while the store is known to be corrupt, or while it is uncertain which commit the device has. */
  isSound(): boolean
  /** Commits once more, which releases the pages that the last commit has freed. False if no commit was made. */
  recommit(): Promise<boolean>
}

/** What has happened since the last checkpoint. */
export interface Changes {
  readonly ageMs: number
  readonly journalBytes: number
  readonly pendingBytes: number
  /** The bytes removed from paged values; see DirtyRows.freedBytes. */
  readonly freedBytes: number
}

const UNSOUND = 'the store is corrupt, or its last checkpoint has failed'

export class SpaceReturn {
  readonly #host: SpaceReturnHost
  readonly #policy = new ReturnPolicy()
  #isConfigured = false
  #isProbed = false
  /** Stops all passes until `return-free-space` is switched off and on again. */
  #hasFailed = false
  #closed = false
  #pass: Promise<void> | undefined
  /** DiskSpace.commits after the last recommit. */
  #recommittedAt = -1
  #totalBytes = 0
  /** The thread takes one step at a time. */
  #lastStep: Promise<unknown> = Promise.resolve()
  /** The peak bytes since the last checkpoint: of live packed records, and of live and dead records together. */
  #packedPeaks = [0, 0]

  constructor(host: SpaceReturnHost) {
    this.#host = host
  }

  /** Applies `return-free-space`. When switched off, a running pass ends after its current step. */
  configure(isEnabled: boolean): void {
    if (isEnabled && !this.#isConfigured) this.#isProbed = this.#hasFailed = false
    this.#isConfigured = isEnabled
    this.#host.disk.returnsSpace = isEnabled && !this.#hasFailed
  }

  /** Runs one step of a PageWiper. Never rejects. */
  wipeSome(wipe: WipeRequest['wipe']): Promise<ReturnReply> {
    const { disk } = this.#host
    return this.#step(() => {
      if (wipe !== 'end' && !this.#host.isSound()) return UNSOUND
      return { wipe, mayPunch: this.#isProbed && this.#mayRun, isUrgent: disk.fault !== undefined }
    })
  }

  /** Runs one step of findStaleSeparators(). Never rejects. */
  findSeparators(separatorsFrom: Uint8Array): Promise<ReturnReply> {
    return this.#step(() => (this.#host.isSound() ? { separatorsFrom } : UNSOUND))
  }

  /** @param next gives the request when its turn has come, or else why there is none */
  #step(next: () => FileRequest | string | undefined): Promise<ReturnReply> {
    const { disk, writer } = this.#host
    const step = this.#lastStep.then(async (): Promise<ReturnReply> => {
      const request = this.#closed ? 'the store is closed' : next()
      if (typeof request === 'string') return { isDone: true, returnedBytes: 0, failure: request }
      disk.returnStarted()
      const reply = await writer.returnSome(request)
      if (!this.#closed) disk.returnEnded()
      return reply
    })
    this.#lastStep = step
    return step
  }

  checkpointed(writtenBytes: number): void {
    this.#policy.checkpointed(writtenBytes)
    this.#packedPeaks = this.#packedBytes
  }

  /** Call once a second. True if a checkpoint should start now. */
  poll(changes: Changes): boolean {
    const { disk } = this.#host
    if (this.#isConfigured && !this.#isProbed) this.#probe()
    disk.returnsSpace = this.#mayRun
    if (!disk.returnsSpace) return false
    const { journalBytes, pendingBytes } = changes
    const space: SpaceFigures = { ...disk.usage, journalBytes, pendingBytes }
    const keepBytes = this.#policy.poll(space)
    const request = this.#urgentRequest ?? (keepBytes === undefined ? undefined : { keepBytes, isUrgent: false })
    if (request !== undefined) this.#pass ??= this.#runPass(request).finally(() => (this.#pass = undefined))
    return isCheckpointWorthwhile(space, changes.freedBytes + this.#packedLoss(), changes.ageMs)
  }

  figures(): Record<string, number> {
    return {
      spaceReturnEnabled: this.#mayRun ? 1 : 0,
      spaceReturnRunning: this.#pass === undefined ? 0 : 1,
      spaceReturnTotalBytes: this.#totalBytes,
    }
  }

  close(): void {
    this.#closed = true
  }

  get #mayRun(): boolean {
    return this.#isConfigured && !this.#hasFailed && !this.#closed && this.#host.isSound()
  }

  get #urgentRequest(): ReturnRequest | undefined {
    const keepBytes = this.#host.disk.urgentKeepBytes
    return keepBytes === undefined ? undefined : { keepBytes, isUrgent: true }
  }

  get #packedBytes(): number[] {
    const { table, dirtyBytes, snapshotBytes } = this.#host.packed
    return [table.liveWeight, table.weight].map(weight => weight + dirtyBytes + snapshotBytes)
  }

  /**
   * The larger drop from #packedPeaks. Deletions lower the live bytes; the cleaner then lowers the total, which needs
   * another checkpoint.
   */
  #packedLoss(): number {
    const now = this.#packedBytes
    this.#packedPeaks = now.map((bytes, i) => Math.max(bytes, this.#packedPeaks[i]))
    return Math.max(...now.map((bytes, i) => this.#packedPeaks[i] - bytes))
  }

  #probe(): void {
    this.#isProbed = true
    const { disk } = this.#host
    if (disk.reserve.freesWholeExtents) this.#fail(USELESS_HOLES)
    else if (!disk.reserve.canPunchHoles()) this.#fail(NO_HOLES)
  }

  async #runPass(request: ReturnRequest): Promise<void> {
    const { disk } = this.#host
    if (disk.commits !== this.#recommittedAt && (await this.#host.recommit())) this.#recommittedAt = disk.commits
    let reply: ReturnReply | undefined
    while (reply?.isDone !== true && this.#mayRun) {
      reply = await this.#step(() => (this.#mayRun ? (this.#urgentRequest ?? request) : undefined))
      if (this.#closed) return
      this.#totalBytes += reply.returnedBytes
      if (!reply.isDone) await new Promise(resolve => setTimeout(resolve, PAUSE_MS))
    }
    if (reply?.isDone === false) await this.#step(() => undefined)
    if (this.#closed) return
    if (reply?.failure !== undefined) this.#fail(reply.failure)
    this.#policy.passEnded()
  }

  #fail(reason: string): void {
    this.#hasFailed = true
    const remedy = [NO_HOLES, USELESS_HOLES].includes(reason)
      ? '"millrace compact" returns them offline'
      : 'run "millrace check"'
    this.#host.log.warning(
      `Free space is not returned to the file system: ${reason.replace(/\.$/, '')}. Free pages are reused; ${remedy}.`,
    )
  }
}

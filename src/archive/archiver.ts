// Keeps `archive-dir` up to date, and says when it is not. Commands never wait for it: what the archive does not take
// in time is given up, and a new timeline begins with a base backup.

import { resolve } from 'node:path'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { stopIfInvariantBroken } from '../base/assert.js'
import { UsageError } from '../base/errors.js'
import { printable } from '../base/printable.js'
import type { ConfigValues } from '../config/config.js'
import { volumeOf } from '../storage/disk/volume.js'
import { Bases } from './bases.js'
import type { Jobs, Moment, Place } from './jobs.js'
import type { OutgoingTimeline } from './outbox.js'
import type { ArchiveParts } from './parts.js'
import { Timelines } from './timelines.js'
import { WriterProcess } from './writer-process.js'

const TICK_MS = 500
/** The archive is reported when it is this much later than `archive-interval` explains. */
const GRACE_MS = 5000
/** A shutdown waits so long for an archive that does not answer, and so long in all. */
const STOP_SILENCE_MS = 10_000
const STOP_MS_MAX = 60_000
const STOP_POLL_MS = 5
const KEEP_FREE_SHARE = 0.1
const KEEP_FREE_BYTES_MAX = 8 * 2 ** 30

/** Anyone may see these, so they name no path. */
const ALERTS = {
  failing: 'The archive cannot be written; see archive_last_error in INFO storage.',
  behind: 'The archive is slow or hangs, so the latest writes could not be restored.',
} as const

/** Does not look at the archive, which may hang. @throws UsageError */
export function checkArchiveDir({ dir, archiveDir }: ConfigValues): void {
  if (archiveDir === '') return
  const [data, archive] = [dir, archiveDir].map(path => `${resolve(path)}/`)
  if (archive === data || ['journal/', 'store/'].some(name => archive.startsWith(data + name))) {
    throw new UsageError(`archive-dir ${archiveDir} is part of the data directory. Choose one on another disk.`)
  }
}

export class Archiver {
  readonly #parts: ArchiveParts
  readonly #timelines: Timelines
  readonly #writer: WriterProcess
  readonly #bases: Bases
  #timer: NodeJS.Timeout | undefined
  #shipping: Promise<void> | undefined
  /** Readings of the monotonic clock: the start of the last shipment, and of the last that succeeded. */
  #triedMs = 0
  #shippedMs: number
  /** The next shipment does not wait for `archive-interval`. */
  #isUrgent = true
  #throughMs = 0
  #shipError: string | undefined
  #localError: string | undefined
  #sharesDisk = false
  #gaps = 0
  #logged: string | undefined
  #isStopping = false

  /** Call before the journal is recovered, which deletes segments. */
  constructor(parts: ArchiveParts) {
    this.#parts = parts
    this.#timelines = new Timelines(parts)
    this.#writer = new WriterProcess(parts.clock)
    this.#bases = new Bases(parts, this.#writer)
    this.#shippedMs = this.#monotonicMs
  }

  start(): void {
    if (this.#isStopping) return
    this.#shippedMs = this.#monotonicMs
    this.#timer = setInterval(() => this.#tick(), TICK_MS).unref()
    this.#parts.clusterNode?.onChange(() => this.#isStopping || this.#attempt(() => this.#follow()))
    this.#tick()
  }

  /** A checkpoint contains this segment, which is about to leave the journal. */
  retiring(segment: string): void {
    this.#attempt(() => {
      this.#timelines.outbox.current?.hold(segment)
      if (this.#timer === undefined) return
      this.#limitOutbox()
      this.#bases.watch()
      // The sooner it is shipped, the sooner its space is free.
      if (this.#shipError === undefined) this.#isUrgent = true
    })
  }

  /** The store is about to be closed and opened again. */
  reopening(isFullSync: boolean): void {
    this.#bases.reset(undefined)
    if (isFullSync && this.#isOpen) this.#attempt(() => this.#timelines.end())
  }

  /** Ships the rest, as far as the archive takes it. No command may run any more. @param mayCheckpoint for a base */
  async stop(mayCheckpoint: boolean): Promise<void> {
    if (this.#isStopping) return
    this.#isStopping = true
    clearInterval(this.#timer)
    if (this.#timer !== undefined && this.#isOpen) {
      let isOver = false
      const finishing = this.#finish(mayCheckpoint).finally(() => (isOver = true))
      const untilMs = this.#monotonicMs + STOP_MS_MAX
      while (!isOver && this.#writer.silentMs < STOP_SILENCE_MS && this.#monotonicMs < untilMs) {
        await Promise.race([finishing, sleep(TICK_MS)])
      }
      const why = isOver ? (this.#shipError ?? this.#bases.baseError) : 'it is too slow, or hangs'
      if (why !== undefined)
        this.#parts.log.warning(`The archive is not complete: ${why}. The next start continues it.`)
    }
    this.#bases.reset(undefined)
    this.#writer.close()
  }

  get status(): 'ok' | 'starting' | keyof typeof ALERTS {
    if (this.#error !== undefined) return 'failing'
    if (this.#isBehind) return 'behind'
    return this.#bases.lastMs && !this.#timelines.isBroken ? 'ok' : 'starting'
  }

  get alert(): string | undefined {
    const { status } = this
    return status === 'failing' || status === 'behind' ? ALERTS[status] : undefined
  }

  infoFields(): Readonly<Record<string, string | number>> {
    const { running, lastMs = 0 } = this.#bases
    const { outbox } = this.#timelines
    return {
      archive_enabled: 1,
      archive_status: this.status,
      archive_alert: Number(this.alert !== undefined),
      archive_last_error: printable(this.#error ?? ''),
      archive_lag_seconds: Math.floor(this.#lagMs / 1000),
      archive_through_ms: this.#throughMs,
      archive_timeline: outbox.current?.name ?? '',
      archive_backlog_bytes: outbox.heldBytes,
      archive_gaps: this.#gaps,
      archive_last_base_ms: lastMs,
      archive_base_in_progress: Number(running !== undefined),
      archive_base_progress_percent: Math.floor(100 * (running?.fraction ?? 0)),
    }
  }

  get #monotonicMs(): number {
    return this.#parts.clock.monotonicUs() / 1000
  }

  get #lagMs(): number {
    return this.#timer === undefined ? 0 : this.#monotonicMs - this.#shippedMs
  }

  get #isBehind(): boolean {
    return this.#lagMs > this.#parts.config.values.archiveInterval * 1000 + GRACE_MS
  }

  get #error(): string | undefined {
    return this.#shipError ?? this.#localError ?? this.#bases.baseError ?? this.#bases.pruneError
  }

  get #isOpen(): boolean {
    const { store, loading } = this.#parts.dataset
    return !store.closed && store.sink.opened !== undefined && loading === undefined
  }

  #tick(): void {
    if (!this.#isOpen) return
    this.#localError = undefined
    this.#attempt(() => this.#limitOutbox())
    this.#attempt(() => {
      this.#renew()
      const isDue = this.#monotonicMs - this.#triedMs > this.#parts.config.values.archiveInterval * 1000 - TICK_MS
      if (isDue || this.#isUrgent) this.#shipping ??= this.#shipAll().finally(() => (this.#shipping = undefined))
      this.#tickBases()
    })
    this.#report()
  }

  #renew(): void {
    const begun = this.#timelines.renew()
    if (begun !== undefined) {
      this.#parts.log.notice(`Archiving to ${this.#parts.config.values.archiveDir}, in timeline ${begun.name}`)
      this.#bases.reset(begun.state.origin.isEmpty ? undefined : 0)
      this.#isUrgent = true
    }
    this.#follow()
  }

  #follow(): void {
    // A cluster node gives up its role as it stops.
    if (!this.#isOpen || (this.#isStopping && this.#parts.clusterNode?.role === 'none')) return
    if (this.#timelines.follow()) this.#isUrgent = true
  }

  #tickBases(): void {
    const { current } = this.#timelines.outbox
    const isWorking = this.#shipError === undefined && this.#writer.silentMs < GRACE_MS
    if (current !== undefined) this.#bases.tick(this.#placeOf(current), isWorking)
  }

  /** Never rejects. */
  async #shipAll(isStop = false): Promise<void> {
    const startMs = (this.#triedMs = this.#monotonicMs)
    this.#isUrgent = false
    try {
      let isComplete = false
      for (const timeline of this.#timelines.outbox.timelines.slice()) isComplete = await this.#ship(timeline, isStop)
      if (isComplete) this.#shippedMs = startMs
      this.#shipError = undefined
    } catch (error) {
      stopIfInvariantBroken(error)
      this.#shipError = (error as Error).message
    }
  }

  /** True if the archive now has all of the current timeline. */
  async #ship(timeline: OutgoingTimeline, isStop: boolean): Promise<boolean> {
    const { outbox } = this.#timelines
    if (timeline.state.demoted !== undefined) await this.#shipDemotion(timeline, timeline.state.demoted)
    const { shards, last } = timeline.state
    if (!outbox.timelines.includes(timeline) || (last === undefined && !this.#isOpen)) return false
    const moment = last ?? this.#timelines.moment(timeline)
    const [held, basesBefore] = [[...timeline.held.keys()], this.#bases.taken]
    const { broken, lastBaseMs = 0 } = await this.#shipUpTo(timeline, moment, isStop && last === undefined)
    if (this.#writer.isClosed) return false
    if (last !== undefined) outbox.remove(timeline)
    if (timeline !== outbox.current) return false
    if (broken !== undefined) {
      this.#giveUp(broken)
      return false
    }
    timeline.release(held)
    if (shards.length > 1) timeline.update({ shards: timeline.state.shards.slice(shards.length - 1) })
    if (basesBefore === this.#bases.taken) this.#bases.lastMs = lastBaseMs
    this.#throughMs = moment.throughMs || this.#throughMs
    return true
  }

  /** Whether the timeline is broken is left to the shipment that follows. */
  async #shipDemotion(timeline: OutgoingTimeline, moment: Moment): Promise<void> {
    await this.#shipUpTo(timeline, moment, false)
    if (this.#timelines.outbox.timelines.includes(timeline)) timeline.update({ demoted: undefined })
  }

  async #shipUpTo(timeline: OutgoingTimeline, moment: Moment, isStop: boolean): Promise<Jobs['ship']['result']> {
    const { origin, shards } = timeline.state
    const hadBase = timeline === this.#timelines.outbox.current && (this.#bases.lastMs ?? 0) > 0
    const job = { origin, moment, shards, isStop, held: timeline.dir, hadBase, nowMs: this.#parts.clock.nowMs() }
    const result = await this.#writer.run('ship', { ...this.#placeOf(timeline), ...job })
    this.#sharesDisk = result.sharesDisk ?? this.#sharesDisk
    if (result.lost !== undefined) {
      this.#gaps++
      const remedy = result.lastBaseMs === undefined ? 'A new base backup is taken.' : 'Later times can be restored.'
      this.#parts.log.warning(`The archive has a gap: ${result.lost} ${remedy}`)
    }
    return result
  }

  /** A working archive frees the space within moments, so only a failing, slow or full one makes this drop anything. */
  #limitOutbox(): void {
    const { config, dataset } = this.#parts
    const { outbox } = this.#timelines
    const { heldBytes } = outbox
    if (heldBytes === 0) return
    const isTight = heldBytes > dataset.store.disk.growthBytes
    if (!isTight && heldBytes <= config.values.archiveBacklogSize) return
    const waitedMs = this.#shipping === undefined ? 0 : this.#monotonicMs - this.#triedMs
    const isSlow = this.#isBehind || (isTight && waitedMs > GRACE_MS / 2)
    // The shipment is bound to fail, and writers could fill the disk before it says so.
    const cannotFit = isTight && this.#sharesDisk && this.#lacksRoomFor(heldBytes)
    if (this.#shipError === undefined && !isSlow && !cannotFit) return
    this.#giveUp(
      `The ${heldBytes} bytes that wait for it exceed ${isTight ? 'the free space' : 'archive-backlog-size'}.`,
    )
    for (const timeline of outbox.timelines.slice()) {
      if (timeline === outbox.current) timeline.release()
      else outbox.remove(timeline)
    }
  }

  /** A quota can make space tight while the file system has plenty. */
  #lacksRoomFor(bytes: number): boolean {
    return volumeOf(this.#timelines.journal).freeBytes < bytes + this.#keepFreeBytes
  }

  #giveUp(why: string): void {
    if (this.#timelines.isBroken) return
    this.#timelines.isBroken = true
    this.#gaps++
    this.#parts.log.warning(`The archive has a gap until its next base backup. ${why}`)
  }

  async #finish(mayCheckpoint: boolean): Promise<void> {
    // The last commands reach the journal at the end of their event-loop iteration.
    await nextTurn()
    await this.#shipping
    for (let tries = 0; tries < 2 && !this.#writer.isClosed; tries++) {
      this.#attempt(() => this.#renew())
      await this.#shipAll(true)
      if (!this.#timelines.isBroken) break
    }
    // A timeline is of no use without its first base.
    if (this.#bases.running === undefined) this.#bases.reset(this.#bases.lastMs)
    while (this.#bases.lastMs === 0 && !(this.#shipError ?? this.#bases.baseError) && !this.#writer.isClosed) {
      if (!mayCheckpoint && !this.#bases.running?.bytes) break
      this.#attempt(() => this.#tickBases())
      await sleep(STOP_POLL_MS)
    }
  }

  #placeOf({ name }: OutgoingTimeline): Place {
    const { journal } = this.#timelines
    const archive = resolve(this.#parts.config.values.archiveDir)
    return { archive, journal, keepFreeBytes: this.#keepFreeBytes, timeline: name }
  }

  get #keepFreeBytes(): number {
    const share = Math.min(volumeOf(this.#timelines.journal).totalBytes * KEEP_FREE_SHARE, KEEP_FREE_BYTES_MAX)
    return Math.ceil(share + this.#parts.dataset.store.disk.figures().diskReserveBytes)
  }

  #attempt(work: () => void): void {
    try {
      work()
    } catch (error) {
      stopIfInvariantBroken(error)
      this.#localError = (error as Error).message
    }
  }

  #report(): void {
    const { alert } = this
    const { log, config } = this.#parts
    if (alert === this.#logged) return
    this.#logged = alert
    const problem =
      this.#error === undefined ? `is ${Math.floor(this.#lagMs / 1000)} s behind` : `fails: ${this.#error}`
    if (alert === undefined) log.notice('The archive works again.')
    else log.warning(`The archive ${config.values.archiveDir} ${problem}. The server goes on, and keeps trying.`)
  }
}

// The ways a server ends: an orderly shutdown, a failed startup, a disabled store, an interrupted script and a defect.

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { ReplyError } from '../base/errors.js'
import { stopText } from '../exec/failures.js'
import type { Dataset } from './dataset.js'
import type { Network } from './network.js'
import type { ServerParts } from './parts.js'

interface ShutdownParts extends ServerParts {
  readonly dataset: Dataset
  readonly network: Network
  readonly clusterNode?: { leave(): Promise<void>; stop(): void; closed(): void }
  readonly cluster?: ServerParts['cluster'] & Stoppable
  readonly slotMoves?: ServerParts['slotMoves'] & Stoppable
}

type Stoppable = { stop(): void }

export interface ShutdownEvents {
  /** An orderly shutdown has begun. */
  readonly onStopping?: () => void
  /** SHUTDOWN, or a broken invariant, ended the server; `code` is the exit status it suggests. Called at most once. */
  readonly onStopped?: (code: number) => void
}

/** How long a shutdown waits for clients to read their last replies. */
const DRAIN_MS_MAX = 1000
const DRAIN_POLL_MS = 5

export class Shutdown {
  readonly #parts: ShutdownParts
  readonly #tasks: readonly Stoppable[]
  readonly #events: ShutdownEvents
  #ending: Promise<void> | undefined

  /** @param tasks the background tasks */
  constructor(parts: ShutdownParts, tasks: readonly Stoppable[], events: ShutdownEvents) {
    this.#parts = parts
    this.#tasks = tasks
    this.#events = events
  }

  /** SHUTDOWN or a signal. @throws ReplyError while a script is busy, unless `save` is false */
  request(options: { save: boolean; now: boolean }): void {
    const { scripts } = this.#parts
    const busy = scripts.busyText
    if (busy === undefined) void this.close(options)
    else if (options.save) throw new ReplyError(busy)
    else if (scripts.end()) this.#abandon()
    else void this.close(options)
  }

  close(options: { save?: boolean; now?: boolean }): Promise<void> {
    if (this.#ending === undefined) this.#parts.log.notice('User requested shutdown...')
    this.#ending ??= this.#end(options.save !== false, options.now === true, 0)
    return this.#ending
  }

  startupFailed(): Promise<void> {
    this.#parts.dataset.stopped = true
    return this.#ending ?? this.#release(false)
  }

  /** Only a restart makes the store usable again. The shutdown is orderly, so that a replica can take over. */
  storeDisabled(reason: string): void {
    const { log, executor } = this.#parts
    log.warning(
      `The server stops: a write to store/data.mdb failed (${reason}), and LMDB refuses all access after it. ` +
        'The journal has every acknowledged write. Check the disk, then start the server again.',
    )
    executor.hold(true)
    for (const task of this.#tasks) task.stop()
    this.#ending ??= this.#end(false, false, 1)
  }

  /** A defect of ours: what was executed before it goes to the journal, then the process must end. */
  panic(error: unknown, doing: string): void {
    const { log, dataset } = this.#parts
    log.warning(stopText(error, doing))
    if (dataset.stopped) return
    dataset.stopped = true
    dataset.store
      .synced()
      .catch(() => undefined)
      .finally(() => this.#events.onStopped?.(1))
  }

  /** Ends in the middle of a script that has written: what it did must reach neither journal nor checkpoint. */
  #abandon(): void {
    const { log, executor, dataset } = this.#parts
    log.warning('SHUTDOWN NOSAVE ends a script that has written; nothing of it is kept.')
    executor.runner.abandon()
    // Never released: no checkpoint may start, whatever asks for one.
    dataset.store.sink.staging.holders++
    this.#ending ??= this.#release(false).then(() => this.#events.onStopped?.(0))
  }

  async #end(save: boolean, now: boolean, code: number): Promise<void> {
    const { log, clock, dataset, network, executor, registry: sessions } = this.#parts
    this.#events.onStopping?.()
    dataset.cancelLoading()
    network.listener.stopAccepting()
    network.http.stop()
    executor.hold(true)
    await nextTurn()
    // A node that is leaving no longer follows the slot map.
    this.#parts.slotMoves?.stop()
    if (!now) await this.#parts.clusterNode?.leave()
    if (!now) await this.#parts.replication.drain()
    for (const session of Array.from(sessions)) session.close('after-reply')
    const untilMs = clock.monotonicUs() / 1000 + DRAIN_MS_MAX
    while (!now && sessions.size > 0 && clock.monotonicUs() / 1000 < untilMs) await sleep(DRAIN_POLL_MS)
    await this.#release(save)
    this.#parts.clusterNode?.closed()
    log.notice('Millrace is now ready to exit, bye bye...')
    this.#events.onStopped?.(code)
  }

  async #release(save: boolean): Promise<void> {
    const { network, executor, dataset } = this.#parts
    for (const task of this.#tasks) task.stop()
    this.#parts.slotMoves?.stop()
    network.http.stop()
    this.#parts.cluster?.stop()
    this.#parts.clusterNode?.stop()
    await this.#parts.replication.stop()
    await network.listener.close()
    executor.deadlines.close()
    await dataset.close(save).finally(() => {
      this.#parts.scripts.close()
      return network.http.close()
    })
  }
}

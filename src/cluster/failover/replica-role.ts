// A replica during one epoch: watches the link for silence and refusals, and lets reads show only confirmed records.
// Its tickets are journal sequence numbers.

import type { ConfigValues } from '../../config/config.js'
import type { LinkSocket } from '../../replication/link-socket.js'
import type { ReplicationManager } from '../../replication/manager.js'
import type { SyncWatch } from '../../storage/sync-watch.js'
import { nodeTimeoutMs } from '../settings.js'
import type { Availability, Role } from './role.js'

const NOT_CONFIRMED = "CLUSTERDOWN This replica's data is not confirmed by its primary"
/** A primary that is preparing a full sync sends one keep-alive a second. */
const RECONNECT_MS_MIN = 2000
/** Dropped connections count as a refusal only after this share of the node timeout: a proxy may drop some anyway. */
const DROPPED_SHARE = 1 / 10
/** A sync that takes this share of the node timeout can explain the primary's silence. */
const SLOW_SYNC_SHARE = 1 / 2
/** After a rebuild that did not help, the replica follows its primary for a time that doubles. */
const REBUILD_PAUSE_MS_MIN = 10_000
const REBUILD_PAUSE_MS_MAX = 3_600_000

export class ReplicaRole implements Role {
  readonly writeRefusal = "READONLY You can't write against a read only replica."
  readonly abortError = NOT_CONFIRMED
  confirmedTicket = -1
  readonly #values: ConfigValues
  readonly #replication: ReplicationManager
  readonly #disk: Pick<SyncWatch, 'isSlow'>
  #socket: LinkSocket | undefined
  #receivedUs: number | undefined
  #silentMs = 0
  #socketAgeMs = 0
  #unconfirmedMs = 0
  #rebuildWaitMs = 0
  #rebuildPauseMs = REBUILD_PAUSE_MS_MIN

  constructor(values: ConfigValues, replication: ReplicationManager, disk: Pick<SyncWatch, 'isSlow'>) {
    this.#disk = disk
    this.#values = values
    this.#replication = replication
  }

  get availability(): Availability {
    if (this.#unconfirmedMs >= 2 * nodeTimeoutMs(this.#values)) return 'down'
    return this.confirmedTicket < 0 ? 'waiting' : 'up'
  }

  get readRefusal(): string | undefined {
    return this.availability === 'down' ? NOT_CONFIRMED : undefined
  }

  get suspectedMs(): number {
    return this.#silentMs - nodeTimeoutMs(this.#values)
  }

  get isRefused(): boolean {
    const refusal = this.#replication.link?.refusal
    if (refusal === 'dropped') return this.#silentMs >= nodeTimeoutMs(this.#values) * DROPPED_SHARE
    return refusal === 'refused'
  }

  get hasUnconfirmed(): boolean {
    return this.confirmedTicket < this.#replication.sequence
  }

  takeTicket(): number {
    return this.#replication.sequence
  }

  confirm(sequence: number): void {
    if (sequence <= this.confirmedTicket) return
    this.confirmedTicket = sequence
    this.#unconfirmedMs = 0
  }

  /** Asks for a full sync, unless one is running or has just failed. Returns whether it did. */
  rebuild(): boolean {
    const { link } = this.#replication
    if (link?.state !== 'connected' || this.#rebuildWaitMs > 0) return false
    this.#rebuildWaitMs = this.#rebuildPauseMs
    this.#rebuildPauseMs = Math.min(2 * this.#rebuildPauseMs, REBUILD_PAUSE_MS_MAX)
    link.requestFullSync()
    return true
  }

  elapse(ms: number): void {
    const { socket, state } = this.#replication.link ?? {}
    if (state === 'connected') this.#rebuildWaitMs -= ms
    const isSameSocket = socket !== undefined && socket === this.#socket
    const hasReceived = socket?.receivedUs !== this.#receivedUs
    // A node that refuses each handshake sends bytes too, but its connections do not last.
    const isAccepted = state === 'sync' || state === 'connected'
    const isHeard = isAccepted ? hasReceived || !socket?.isWaiting : hasReceived && isSameSocket
    this.#socket = socket
    this.#receivedUs = socket?.receivedUs
    // The primary falls silent while it waits for this node's sync, or for its own on a disk that both share.
    const isExcused = isAccepted && this.#disk.isSlow(nodeTimeoutMs(this.#values) * SLOW_SYNC_SHARE)
    this.#silentMs = isHeard ? 0 : this.#silentMs + (isExcused ? 0 : ms)
    this.#socketAgeMs = isSameSocket ? this.#socketAgeMs + ms : 0
    this.#unconfirmedMs = this.hasUnconfirmed ? this.#unconfirmedMs + ms : 0
    // After a partition, a new connection is up sooner than TCP retransmits. A full sync is worth repl-timeout.
    const limitMs = Math.max(nodeTimeoutMs(this.#values), RECONNECT_MS_MIN)
    if (state !== 'sync' && Math.min(this.#silentMs, this.#socketAgeMs) > limitMs) socket?.close('timeout')
  }
}

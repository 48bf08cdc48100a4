// Keeps the node's own records in etcd current: its address and incarnation, and its presence.

import { isDeepStrictEqual } from 'node:util'
import type { Log } from '../../base/log.js'
import type { Server } from '../../commands/table/server.js'
import { nodeKey, presenceKey } from '../records.js'
import type { NodeRecord, PresenceRecord, ShardRecord } from '../records.js'
import { announcement } from '../settings.js'
import type { Announcement } from '../settings.js'
import type { ClusterStore } from '../store.js'
import type { Identity } from './identity.js'

const LEASE_SECONDS = 5
const RENEW_US = 1_000_000

export interface RegistrationHost {
  /** Calls Identity.start(). */
  begin(known: NodeRecord | undefined): string | undefined
  /** No shard can know the node by its present id. */
  hasNeverJoined(): boolean
}

export class Registration {
  /** What the presence record should say. No field is undefined. */
  presence: Omit<PresenceRecord, 'id'> = {}
  /** The node's shard as it was before this process registered. */
  inherited: ShardRecord | undefined
  /** Why the last attempt failed. */
  failure: string | undefined
  readonly #server: Server
  readonly #log: Log
  readonly #store: ClusterStore
  readonly #identity: Identity
  readonly #host: RegistrationHost
  #announced: Announcement | undefined
  #registered = false
  /** An operator has deleted the node's record. */
  #isRemoved = false
  #lease: string | undefined
  #renewedUs = -Infinity
  #attempt: Promise<void> | undefined
  #closed = false

  constructor(server: Server, log: Log, store: ClusterStore, identity: Identity, host: RegistrationHost) {
    this.#server = server
    this.#log = log
    this.#store = store
    this.#identity = identity
    this.#host = host
  }

  /** False again if another process has registered under this id since. */
  get isValid(): boolean {
    const { id, starts } = this.#identity
    return this.#registered && (this.#store.topology.nodes.get(id)?.starts ?? starts) <= starts
  }

  /** Writes whatever is out of date, unless an attempt is running. Calls `changed` after a write. */
  maintain(changed: () => void): void {
    if (this.#attempt !== undefined || this.#closed || this.#store.failure !== undefined) return
    const ended = (failure: string | undefined, wrote: boolean): void => {
      this.#attempt = undefined
      this.failure = failure
      if (wrote) changed()
    }
    this.#attempt = this.#maintain().then(
      wrote => ended(undefined, wrote),
      (error: Error) => ended(error.message, false),
    )
  }

  /** Resolves when the attempts that are running, and those that they cause, have ended. */
  async idle(): Promise<void> {
    while (this.#attempt !== undefined) await this.#attempt
  }

  async close(): Promise<void> {
    this.#closed = true
    if (this.#lease === undefined || this.#store.failure !== undefined) return
    // Otherwise it expires.
    await this.#store.etcd.revokeLease(this.#lease).catch(() => undefined)
  }

  async #maintain(): Promise<boolean> {
    const store = this.#store
    if (!this.#registered) return this.#register()
    if (!this.isValid) throw new Error("another process has registered under this node's id")
    const { id } = this.#identity
    if (this.#lease !== undefined && !this.#isRemoved) await this.#renew(this.#lease)
    const { topology } = store
    const { record } = this
    // If etcd has lost the record, it has lost the presence too.
    const isListed = topology.nodes.has(id) || topology.shardOfNode(id) !== undefined
    this.#isRemoved = !isListed && this.presence.conflict === undefined && (this.#isRemoved || topology.isOnline(id))
    if (!this.isValid || this.#isRemoved) return false
    if (!isListed && this.#host.hasNeverJoined()) return this.#register()
    if (!isDeepStrictEqual(topology.nodes.get(id), record)) {
      return store.commit(topology, { write: { [nodeKey(id)]: record } })
    }
    const presence = { id, ...this.presence }
    if (this.#lease !== undefined && isDeepStrictEqual(topology.presence.get(id), presence)) return false
    const lease = this.#lease ?? (await store.etcd.grantLease(LEASE_SECONDS))
    // A record left by the previous process must move to this lease, so the lease counts only once it is used.
    if (await store.commit(topology, { write: { [presenceKey(id)]: presence }, lease })) this.#lease = lease
    return true
  }

  async #renew(lease: string): Promise<void> {
    const nowUs = this.#server.clock.monotonicUs()
    if (nowUs - this.#renewedUs < RENEW_US) return
    if (!(await this.#store.etcd.renewLease(lease))) this.#lease = undefined
    this.#renewedUs = nowUs
    this.#announced = announcement(this.#server)
  }

  get record(): NodeRecord {
    const { id, incarnation, starts } = this.#identity
    return { id, ...this.#announced!, incarnation, starts, features: ['prefixes'] }
  }

  async #register(): Promise<boolean> {
    const identity = this.#identity
    const { topology } = this.#store
    const { host, port, tlsPort } = (this.#announced = announcement(this.#server))
    const isHere = (node: NodeRecord): boolean => node.host === host && node.port === port && node.tlsPort === tlsPort
    const heir = identity.isNew || this.#host.hasNeverJoined() ? [...topology.nodes.values()].find(isHere) : undefined
    const known = topology.nodes.get(identity.id) ?? heir
    if (known !== undefined && topology.isOnline(known.id) && (known.id !== identity.id || !isHere(known))) {
      throw new Error(`waiting for node ${known.id} at ${known.host}:${known.port || known.tlsPort} to go offline`)
    }
    this.inherited = known && topology.shardOfNode(known.id)
    this.#registered = false
    const reason = this.#host.begin(known)
    if (reason !== undefined && this.inherited !== undefined) {
      this.#log.warning(`This node is out of sync until it has caught up: ${reason}`)
    }
    this.#registered = await this.#store.commit(topology, { write: { [nodeKey(identity.id)]: this.record } })
    return true
  }
}

// Reads and changes one cluster's records in etcd, for nodes and tools alike. Every view comes from a linearizable
// read; the watch only says when to read.

import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { UsageError } from '../base/errors.js'
import { EtcdClient } from './etcd/client.js'
import type { KeyValue } from './etcd/client.js'
import type { EtcdError, EtcdOptions } from './etcd/gateway.js'
import { decodeRecord, DEFAULT_CLUSTER_NAME, encodeRecord } from './records.js'
import { Topology } from './topology.js'
import type { StoredRecord } from './topology.js'

export interface StoreOptions extends EtcdOptions {
  readonly name?: string
}

export interface Change {
  /** Records by key; undefined deletes. */
  readonly write: Readonly<Record<string, object | undefined>>
  /** Further keys that the decision rests on. */
  readonly unchanged?: readonly string[]
  /** The written records are deleted when this lease expires. */
  readonly lease?: string
}

const POLL_MS = 1000
const REWATCH_MS = 250
/** How long a read of etcd counts as recent, measured from the start of the read. */
export const CURRENT_MS = 2500
const PROBE_MS = 4000
const PROBE_KEY = 'probe'

export class ClusterStore {
  readonly etcd: EtcdClient
  /** The latest view, replaced only when a record has changed. It goes back if etcd is restored from a snapshot. */
  topology = new Topology()
  /** Why the last read failed; undefined if it succeeded. */
  failure: string | undefined = 'etcd has not answered yet'
  /** Why etcd takes no writes although it can be read. Known only after follow(). */
  writeFailure: string | undefined
  /** Called as soon as the view is replaced. Views may skip revisions. */
  onChange: (() => void) | undefined
  readonly #prefix: string
  readonly #closing = new AbortController()
  #reading: Promise<unknown> = Promise.resolve()
  #nextRead: Promise<Topology> | undefined
  #readRevision = 0
  #readAtMs = -Infinity
  #isWatching = false
  /** One watch has been open since the last complete read, so etcd has not been replaced. */
  #isContinuous = false

  /** Does not connect yet. @throws UsageError */
  constructor(options: StoreOptions) {
    const { name = DEFAULT_CLUSTER_NAME } = options
    if (!/^[\w.-]{1,64}$/.test(name))
      throw new UsageError("A cluster name has 1 to 64 letters, digits, '_', '.' or '-'")
    this.#prefix = `/millrace/${name}/`
    this.etcd = new EtcdClient(options)
  }

  /** A recent read has succeeded. `failure` is set later: only when every endpoint has timed out. */
  get isCurrent(): boolean {
    return this.failure === undefined && performance.now() - this.#readAtMs < CURRENT_MS
  }

  /** Resolves with a view that has every change committed before this call. */
  refresh(): Promise<Topology> {
    if (this.#nextRead !== undefined) return this.#nextRead
    const read = (this.#nextRead = this.#reading.then(() => this.#refresh()))
    this.#reading = read.catch((error: Error) => (this.failure = error.message))
    return read
  }

  /**
   * One transaction, which commits only if all keys of `change` are still as in `basis`. Refreshes the view either way.
   * After a rejection the outcome is unknown: it may still commit, until one of those keys changes.
   */
  async commit(basis: Topology, { write, unchanged = [], lease }: Change): Promise<boolean> {
    const keys = [...new Set([...Object.keys(write), ...unchanged])]
    const committed = await this.etcd.transact(
      keys.map(key => ({ key: this.#prefix + key, revision: basis.revisionOf(key) })),
      Object.entries(write).map(([key, record]) => ({
        key: this.#prefix + key,
        value: record && encodeRecord(key, record),
        lease,
      })),
    )
    await this.refresh()
    return committed
  }

  /** Calls `decide` with fresh views until its change commits or it returns none. Rejects as commit() does. */
  async update(decide: (topology: Topology) => Change | undefined): Promise<Topology> {
    for (let basis = await this.refresh(); ; basis = this.topology) {
      const change = decide(basis)
      if (change === undefined || (await this.commit(basis, change))) return this.topology
    }
  }

  /** Keeps the view current until close(). */
  follow(): void {
    void this.#repeat(POLL_MS, () => this.refresh())
    void this.#repeat(REWATCH_MS, async () => this.failure === undefined && this.#watch())
    void this.#repeat(PROBE_MS, async () => this.failure === undefined && this.#probe())
  }

  close(): void {
    this.#closing.abort()
    this.onChange = undefined
    this.etcd.close()
  }

  async #repeat(pauseMs: number, attempt: () => Promise<unknown>): Promise<void> {
    const { signal } = this.#closing
    while (!signal.aborted) {
      await attempt().catch(() => undefined)
      await sleep(pauseMs, undefined, { signal }).catch(() => undefined)
    }
  }

  async #watch(): Promise<void> {
    try {
      await this.etcd.watch(this.#prefix, () => {
        this.#isWatching = true
        void this.refresh()
      })
    } finally {
      this.#isWatching = this.#isContinuous = false
    }
  }

  /** etcd checks its quota and the user's rights before the comparison, which never holds. */
  async #probe(): Promise<void> {
    const key = this.#prefix + PROBE_KEY
    try {
      await this.etcd.transact([{ key, revision: Number.MAX_SAFE_INTEGER }], [{ key, value: '' }])
      this.writeFailure = undefined
    } catch (error) {
      // Without an answer from etcd, the reads will tell.
      if ((error as EtcdError).code !== undefined) this.writeFailure = (error as Error).message
    }
  }

  async #refresh(): Promise<Topology> {
    this.#nextRead = undefined
    const startMs = performance.now()
    const isContinuous = this.#isContinuous && this.failure === undefined
    this.#isContinuous = this.#isWatching
    const topology = await (isContinuous ? this.#readChanges() : this.#readAll())
    this.failure = undefined
    this.#readAtMs = startMs
    if (topology === this.topology) return topology
    this.topology = topology
    this.onChange?.()
    return topology
  }

  async #readChanges(): Promise<Topology> {
    const known = this.topology
    // etcd reads every key of a range, so idle polls would cost it the square of the number of nodes.
    if ((await this.etcd.revision(this.#prefix)) === this.#readRevision) return known
    const { revision, count, changed } = await this.etcd.range(this.#prefix, this.#readRevision)
    const records = new Map([...known.records, ...changed.map(one => this.#decode(one))])
    // A deletion shows only in the count.
    if (records.size !== count || revision < this.#readRevision || !this.#isContinuous) return this.#readAll()
    this.#readRevision = revision
    return changed.length === 0 ? known : new Topology(revision, records)
  }

  async #readAll(): Promise<Topology> {
    const known = this.topology
    const { revision, changed } = await this.etcd.range(this.#prefix)
    const records = new Map(changed.map(one => this.#decode(one)))
    this.#readRevision = revision
    return known.revision > 0 && isDeepStrictEqual(records, known.records) ? known : new Topology(revision, records)
  }

  #decode({ key, value, revision }: KeyValue): [string, StoredRecord] {
    const name = key.slice(this.#prefix.length)
    return [name, { record: decodeRecord(name, value), revision }]
  }
}

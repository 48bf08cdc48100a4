// Keeps the prefix definitions the same on all shards. A change is a compare-and-swap of one record in etcd, which each
// primary then journals. Of two catalogs the one with the higher stamp is the later, so shards also repair an etcd
// that has lost theirs. See docs/internals/cluster.md#shared-prefixes.

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import { stopIfInvariantBroken } from '../../base/assert.js'
import { ReplyError } from '../../base/errors.js'
import { printable } from '../../base/printable.js'
import { mayAdopt } from '../../commands/queue/prefix/adoption-pass.js'
import { LOAD_COMMAND } from '../../commands/queue/prefix/prefix-effects.js'
import { ADOPTED_AT_ONCE } from '../../commands/queue/prefix/retuning.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import type { SharedPrefixes } from '../../commands/table/cluster.js'
import { NO_TRANSPORT } from '../../exec/clients/no-transport.js'
import { ClientSession } from '../../exec/clients/session.js'
import { Applier } from '../../replication/applier.js'
import { requestOf } from '../../resp/request.js'
import { EMPTY_CATALOG, encodeCatalog } from '../../types/queue/prefix/catalog.js'
import type { Catalog } from '../../types/queue/prefix/catalog.js'
import type { Router } from '../clients/router.js'
import type { PeerParts } from '../local-node.js'
import { PREFIXES_KEY } from '../records.js'
import { PeerLink } from '../reshard/peer-link.js'
import { CURRENT_MS } from '../store.js'
import type { Change } from '../store.js'
import type { Topology } from '../topology.js'
import { catalogIn, RECORD_BYTES_MAX, recordOf, stampIn } from './record.js'

const RETRY_MS = 1000
const POLL_MS = 10
/** Of the wait for a small shard's streams, which a single node adopts before it replies. */
const ADOPTION_MS_MAX = 500
const SEND_MS_MAX = 5000
/** Errors of a node that is not running yet. It reads etcd before it serves anything. */
const NOT_RUNNING = /: (connect ECONNREFUSED|LOADING) /
const UNCHANGED = 'The prefix definitions are unchanged'

export class SharedCatalog implements SharedPrefixes {
  readonly #parts: PeerParts
  readonly #closing = new AbortController()
  /** The last of this node's changes. They take turns, or all but one would fail each comparison. */
  #changes: Promise<unknown> = Promise.resolve()
  #settling: Promise<void> | undefined
  #retry: NodeJS.Timeout | undefined
  #failure: string | undefined
  #wasPrimary = false
  #releaseSlots: (() => void) | undefined

  constructor(parts: PeerParts, router: Router) {
    this.#parts = parts
    parts.node.onChange(() => {
      const { role, topology } = parts.node
      // A new primary may have missed any number of changes, so its clients and timers wait for the definitions.
      if (role === 'primary' && !this.#wasPrimary && !this.#isSettled && !this.#isAheadOf(topology)) {
        this.#releaseSlots ??= router.hold(Array.from({ length: SLOT_COUNT }).keys())
      }
      this.#wasPrimary = role === 'primary'
      void this.settled().catch(() => undefined)
    })
  }

  get areChecked(): boolean {
    const { store, topology } = this.#parts.node
    return store.isCurrent && topology === store.topology && this.#hasDefinitionsOf(topology)
  }

  stop(): void {
    this.#closing.abort()
    clearTimeout(this.#retry)
  }

  async change(change: (catalog: Catalog) => Catalog, mustReachAll: () => boolean): Promise<boolean> {
    const { node } = this.#parts
    const committing = this.#changes.then(() => this.#commit(change))
    this.#changes = committing.catch(() => undefined)
    const changed = await committing
    const checksEndMs = performance.now() + CURRENT_MS
    // Also without a change: the client that made it may not have its reply yet.
    const { topology } = node
    const others = [...topology.shards.values()].filter(({ primary }) => primary !== node.id)
    const known = others.filter(({ primary }) => topology.nodes.has(primary))
    const told = known.map(async ({ id, primary }) => {
      const hasRead = await new PeerLink(this.#parts, primary).refreshAndClose()
      if (hasRead || topology.rangesOf(id).length === 0) return
      if (mustReachAll()) await this.#sendTo(primary, catalogIn(topology)!)
      // That primary may remove entries under the old definitions until its last read of etcd expires.
      while (performance.now() < checksEndMs) await sleep(Math.max(checksEndMs - performance.now(), 1))
    })
    const settling = this.settled().catch((error: Error) => mustReachAll() && unreached(error))
    await Promise.all([settling, ...told])
    return changed
  }

  async accept(nodeId: string, catalog: Catalog): Promise<void> {
    const { node } = this.#parts
    const isNewer = (): boolean => catalog.stamp > this.#local.stamp
    if (nodeId !== node.id) throw new ReplyError('ERR this is another node')
    do {
      if (node.role !== 'primary') throw new ReplyError('ERR this node is not a primary')
      if (isNewer()) await this.#load(catalog, isNewer)
    } while (isNewer())
  }

  /** For a primary that has not read them from etcd. @throws ReplyError */
  async #sendTo(nodeId: string, catalog: Catalog): Promise<void> {
    let link: PeerLink | undefined
    try {
      link = new PeerLink(this.#parts, nodeId)
      await link.call(['PREFIXES', nodeId, Buffer.from(encodeCatalog(catalog))], SEND_MS_MAX)
    } catch (error) {
      if (!NOT_RUNNING.test((error as Error).message)) unreached(error as Error)
    } finally {
      link?.close()
    }
  }

  /** Resolves when this node, if it is a primary, has the definitions of its present view. Rejects if it cannot now. */
  settled(): Promise<void> {
    if (this.#settling === undefined && this.#isSettled) return Promise.resolve()
    return (this.#settling ??= this.#settle())
  }

  /** Resolves when background adoption has done all that it can at present. */
  async adopted(signal: AbortSignal): Promise<void> {
    const { executor } = this.#parts
    for (; ; await sleep(POLL_MS, undefined, { signal })) {
      const space = queuesOf(executor.keyspace).prefixes.spaces.get(0)
      if (space === undefined || !mayAdopt(executor.server, space)) return
    }
  }

  get #local(): Catalog {
    return queuesOf(this.#parts.executor.keyspace).prefixes.spaces.get(0)?.catalog ?? EMPTY_CATALOG
  }

  get #isSettled(): boolean {
    const { node } = this.#parts
    return node.role !== 'primary' || this.#closing.signal.aborted || this.#hasDefinitionsOf(node.topology)
  }

  #hasDefinitionsOf(topology: Topology): boolean {
    const { stamp, definitions } = this.#local
    return stamp === stampIn(topology) && (stamp > 0 || definitions.length === 0)
  }

  /** A shard without slots has nothing to keep, and its nodes may come from another cluster. */
  #isAheadOf(topology: Topology): boolean {
    const { shard } = this.#parts.node
    const { stamp, definitions } = this.#local
    if (shard === undefined || topology.rangesOf(shard.id).length === 0) return false
    return stamp > stampIn(topology) || (stampIn(topology) === 0 && definitions.length > 0)
  }

  async #settle(): Promise<void> {
    const { node, log } = this.#parts
    clearTimeout(this.#retry)
    try {
      // Effects cannot run inside a command, or while the node changes its role.
      for (await nextTurn(); !this.#isSettled;) {
        const { topology } = node
        const isLatest = (): boolean => node.topology === topology && !this.#isAheadOf(topology)
        if (isLatest()) await this.#load(catalogIn(topology) ?? EMPTY_CATALOG, isLatest)
        else await this.#commit(catalog => catalog)
      }
      this.#failure = undefined
    } catch (error) {
      stopIfInvariantBroken(error)
      const { message } = error as Error
      if (this.#closing.signal.aborted) throw error
      if (message !== this.#failure) log.warning(`The prefix definitions differ from etcd's: ${printable(message)}`)
      this.#failure = message
      this.#retry = setTimeout(() => void this.settled().catch(() => undefined), RETRY_MS).unref()
      throw error
    } finally {
      this.#settling = undefined
      this.#endHold()
    }
  }

  #endHold(): void {
    this.#releaseSlots?.()
    this.#releaseSlots = undefined
  }

  /** @param isLatest is asked again right before the change */
  async #load(catalog: Catalog, isLatest: () => boolean): Promise<void> {
    const { node, executor, clock } = this.#parts
    const { keyspace } = executor
    const effect = requestOf([LOAD_COMMAND, Buffer.from(encodeCatalog(catalog))])
    const applier = new Applier(this.#parts, new ClientSession(0, NO_TRANSPORT, executor), this.#closing.signal)
    applier.strict = applier.ignoresHeadroom = true
    let isLoaded = false
    await applier.run(() => {
      isLoaded = node.writable && isLatest() && executor.keyspace === keyspace
      if (!isLoaded) return false
      applier.begin(clock.nowMs())
      applier.effect(0, effect)
      applier.end()
      return false
    })
    if (isLoaded) this.#endHold()
    // Rejects if the shard is down, and not merely waiting for a replica or handing over.
    await node.confirmed()
    if (!isLoaded) await sleep(POLL_MS)
    else if (keyspace.database(0).size <= ADOPTED_AT_ONCE) {
      await this.adopted(AbortSignal.timeout(ADOPTION_MS_MAX)).catch(() => undefined)
    }
  }

  /** @returns whether `change` has changed anything @throws ReplyError */
  async #commit(change: (catalog: Catalog) => Catalog): Promise<boolean> {
    const { store } = this.#parts.node
    const unreachable = (reason: string): never => {
      throw new ReplyError(`CLUSTERDOWN ${UNCHANGED}: ${printable(reason)}`)
    }
    // Without this, queued changes would each wait for their own timeout.
    if (store.failure !== undefined) unreachable(store.failure)
    for (;;) {
      const topology = await store.refresh().catch((error: Error) => unreachable(error.message))
      if (topology !== this.#parts.node.topology) unreachable('this node does not follow etcd; see CLUSTER INFO')
      if (this.#parts.node.shard === undefined) unreachable('this node is in no shard')
      const isAhead = this.#isAheadOf(topology)
      const before = isAhead ? this.#local : (catalogIn(topology) ?? EMPTY_CATALOG)
      const after = change(before)
      const changed = encodeCatalog(after) !== encodeCatalog(before)
      if (!changed && !isAhead) return false
      if (store.writeFailure !== undefined) unreachable(store.writeFailure)
      // The clock puts a change after those that a restored etcd has forgotten and this node has never seen.
      const stamp = changed || before.stamp === 0 ? Math.max(before.stamp + 1, this.#parts.clock.nowMs()) : before.stamp
      const committed = await store.commit(topology, writeOf(before, { ...after, stamp })).catch(unconfirmed)
      if (committed) return changed
    }
  }
}

/** @throws ReplyError */
function writeOf(before: Catalog, after: Catalog): Change {
  const [bytesBefore, bytes] = [before, after].map(catalog => Buffer.byteLength(encodeCatalog(catalog)))
  if (bytes > RECORD_BYTES_MAX && after.definitions !== before.definitions && bytes > bytesBefore) {
    throw new ReplyError(`ERR the prefix definitions of a cluster take at most ${RECORD_BYTES_MAX >> 10} KiB`)
  }
  return { write: { [PREFIXES_KEY]: recordOf(after) } }
}

function unreached({ message }: Error): never {
  throw new ReplyError(`UNCONFIRMED The change is made, but a shard may not have it yet: ${printable(message)}`)
}

function unconfirmed({ message }: Error): never {
  throw new ReplyError(`UNCONFIRMED The change may still take effect, on all shards: ${printable(message)}`)
}

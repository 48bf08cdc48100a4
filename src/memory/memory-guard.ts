// maxmemory: what is used, and what is done about it before a command runs. First clean pages and values are unloaded,
// which loses nothing; then keys are evicted, if maxmemory-policy allows any; if neither helps, commands that need more
// are refused.
//
// Used memory is counted, not measured: what the cache holds, what it cannot hold (directory, changed values), clients
// and Lua. Every part is a running sum, so the question costs a few additions; the heap of the engine would answer only
// after a garbage collection. It leaves out what does not grow with data or clients.
//
// The figure that clients see also leaves out clean data, which fills any limit and gives way at once.

import { Task } from '../base/task.js'
import type { Database, KeyInfo } from '../keyspace/keyspace.js'
import type { Eviction } from './eviction.js'
import type { ClockCache } from '../storage/cache/page-cache.js'
import type { DataHost } from './data-host.js'

/** The memory of all clients together, and their limit. */
export interface ClientUsage {
  readonly bytes: number
  bytesMax: number
  /** Whether `bytes` is kept current after each command. */
  active: boolean
  noteAll(): void
  stop(): void
}

export interface MemoryHost extends Omit<DataHost, 'store'> {
  readonly clients: ClientUsage
  readonly eviction: Eviction
  cache(): ClockCache
  /** An estimate of the part of the cache's bytes that can be unloaded. */
  cleanBytes(): number
  /** How many checkpoints have been completed. */
  checkpoints(): number
  luaBytes(): number
  /** False while no key may go: loading, a pause, a script that is being waited for, a journal that takes no writes. */
  mayEvict(): boolean
  /** Removes a key for want of memory. */
  evict(choice: { db: Database; entry: KeyInfo }): void
  /** Changed values should become clean soon. */
  wantCheckpoint(): void
  /** Notes how long an eviction took, by the event's name. */
  took(event: string, ms: number): void
}

/** 'more' when time was up and the rest follows; 'none' when too little could go. */
type Relief = 'enough' | 'more' | 'none'

/** How often the sums are corrected that nothing reports by itself. */
const POLL_MS = 100
/** Keys between two looks at the clock. */
const KEYS_PER_CHECK = 16

export class MemoryGuard {
  /** The limit was passed when the last command came, and nothing could be done about it. */
  full = false
  /** Highest figure seen. */
  peakBytes = 0
  /** maxmemory-eviction-tenacity, 0 to 100. */
  tenacity = 10
  readonly #host: MemoryHost
  #bytesMax = 0
  #luaBytes = 0
  #timer: NodeJS.Timeout | undefined
  /** Goes on evicting between commands. The tenacity sets the length of its slices. */
  readonly #evictor: Task
  /** Since when the limit has been passed, monotonic; 0 while it is not. */
  #exceededSinceUs = 0
  #exceededUs = 0
  /**
   * What clients were told of recent evictions: it takes memory until it is sent, and counting that would
   * evict key upon key.
   */
  #reportedBytes = 0
  /** The part of it that the last poll saw. The rest survives the next poll, which may run before it is sent. */
  #polledReportedBytes = 0
  /** What stayed loaded when all else was unloaded. Until the next checkpoint, that corrects the host's estimate. */
  #kept = { bytes: 0, checkpoints: -1 }

  constructor(host: MemoryHost) {
    this.#host = host
    this.#evictor = new Task(host.clock, { minUs: 0 }, () => void (this.#bytesMax > 0 && this.makeRoom()))
  }

  /** maxmemory; 0 for none. What is too much goes soon, not within the running command. */
  set bytesMax(bytes: number) {
    this.#bytesMax = bytes
    if (bytes === 0) this.#settle(false)
    this.#watch()
    if (bytes > 0) this.#evictor.wake()
  }

  get bytesMax(): number {
    return this.#bytesMax
  }

  /** maxmemory-clients, or a negative percentage of maxmemory. */
  set clientsMax(bytesOrPercent: number) {
    const { clients } = this.#host
    clients.bytesMax = bytesOrPercent < 0 ? Math.floor((this.#bytesMax * -bytesOrPercent) / 100) : bytesOrPercent
    this.#watch()
  }

  /** Bytes in use, as INFO says them. Without `measureClients`, their last sum is used. */
  usedBytes(measureClients = true): number {
    const { clients } = this.#host
    if (!clients.active) {
      if (measureClients) clients.noteAll()
      this.#luaBytes = this.#host.luaBytes()
    }
    const used = this.#used() - this.cleanBytes
    if (used > this.peakBytes) this.peakBytes = used
    return used
  }

  /** The loaded data that usedBytes() leaves out. */
  get cleanBytes(): number {
    const keptBytes = this.#kept.checkpoints === this.#host.checkpoints() ? this.#kept.bytes : 0
    return Math.max(Math.min(this.#host.cleanBytes(), this.#loadedBytes - keptBytes), 0)
  }

  get exceededTotalMs(): number {
    return Math.floor((this.#exceededUs + this.#exceededNowUs) / 1000)
  }

  get exceededNowMs(): number {
    return Math.floor(this.#exceededNowUs / 1000)
  }

  /**
   * Before a command: makes room if too much is used. True when that failed, so that nothing may grow. Only asked when
   * there is a limit.
   */
  makeRoom(): boolean {
    if (this.#excessBytes <= 0) return this.full && this.#settle(false)
    return this.#host.mayEvict() && this.#settle(this.#relieve() === 'none')
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#evictor.cancel()
    this.#host.clients.stop()
  }

  #used(): number {
    return this.#dataBytes + this.#host.clients.bytes + this.#luaBytes
  }

  /** What must go. */
  get #excessBytes(): number {
    return this.#used() - this.#reportedBytes - this.#bytesMax
  }

  get #dataBytes(): number {
    return this.#loadedBytes + this.#host.keyspace().directoryMemory.usedBytes
  }

  get #loadedBytes(): number {
    const cache = this.#host.cache()
    return cache.bytesUsed + cache.heldBytes
  }

  get #exceededNowUs(): number {
    return this.#exceededSinceUs === 0 ? 0 : this.#host.clock.monotonicUs() - this.#exceededSinceUs
  }

  #settle(full: boolean): boolean {
    this.full = full
    if (full || this.#evictor.isPending) {
      if (this.#exceededSinceUs === 0) this.#exceededSinceUs = this.#host.clock.monotonicUs()
    } else {
      this.#exceededUs += this.#exceededNowUs
      this.#exceededSinceUs = 0
    }
    return full
  }

  /** Takes from the larger of pages and open values first, so that neither crowds the other out. */
  #unload(): void {
    const cache = this.#host.cache()
    const keyspace = this.#host.keyspace()
    if (cache.bytesUsed > cache.heldBytes) cache.shed(this.#excessBytes)
    while (this.#excessBytes > 0 && keyspace.unloadSome(this.#excessBytes) > 0);
    while (this.#excessBytes > 0 && cache.unloadParts(this.#excessBytes) > 0);
    if (this.#excessBytes > 0) cache.shed(this.#excessBytes)
  }

  /** Clean pages and values, then keys. */
  #relieve(): Relief {
    const { clients, eviction } = this.#host
    this.#unload()
    if (this.#excessBytes <= 0) return 'enough'
    this.#kept = { bytes: this.#loadedBytes, checkpoints: this.#host.checkpoints() }
    if (eviction.policy === 'noeviction') {
      this.#host.wantCheckpoint()
      return 'none'
    }
    const startUs = this.#host.clock.monotonicUs()
    const clientBytes = clients.bytes
    const outcome: { result: Relief } = { result: 'enough' }
    this.#host.background(() => (outcome.result = this.#evictKeys(startUs + this.#patienceUs)))
    this.#reportedBytes += Math.max(0, clients.bytes - clientBytes)
    this.#host.took('eviction-cycle', (this.#host.clock.monotonicUs() - startUs) / 1000)
    if (outcome.result === 'more') this.#evictor.wake()
    return outcome.result
  }

  /** Evicts as much data as is too much now. */
  #evictKeys(untilUs: number): Relief {
    const { clock, eviction } = this.#host
    const dataBytesMax = this.#dataBytes - this.#excessBytes
    let evicted = 0
    while (this.#dataBytes > dataBytesMax) {
      const choice = eviction.choose(this.#host.keyspace())
      if (choice === undefined) return 'none'
      this.#host.evict(choice)
      if (++evicted % KEYS_PER_CHECK === 0 && clock.monotonicUs() > untilUs) return 'more'
    }
    return 'enough'
  }

  /** How long a command may wait for others to be evicted: to 500 us by the tenth, then by 15 % for each. */
  get #patienceUs(): number {
    if (this.tenacity <= 10) return 50 * this.tenacity
    return this.tenacity < 100 ? 500 * 1.15 ** (this.tenacity - 10) : Infinity
  }

  #watch(): void {
    const { clients } = this.#host
    clients.active = this.#bytesMax > 0 || clients.bytesMax > 0
    clearInterval(this.#timer)
    this.#timer = undefined
    if (!clients.active) return
    this.#poll()
    this.#timer = setInterval(() => this.#poll(), POLL_MS)
    this.#timer.unref()
  }

  #poll(): void {
    this.#host.clients.noteAll()
    this.#luaBytes = this.#host.luaBytes()
    this.#reportedBytes -= this.#polledReportedBytes
    this.#polledReportedBytes = this.#reportedBytes
    const used = this.usedBytes() + this.cleanBytes
    if (this.#bytesMax > 0 && used > this.#bytesMax) this.#evictor.wake()
  }
}

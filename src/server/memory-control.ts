// Builds the parts that manage memory, and connects them with the configuration and the rest of the server.

import type { Clock } from 'millrace-client/shared/clock'
import type { Config } from '../config/config.js'
import type { Log } from '../base/log.js'
import { randomBelow } from '../base/random.js'
import type { Scripts } from '../commands/table/scripts.js'
import type { Store } from '../storage/store.js'
import { Frequencies } from '../keyspace/access.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { ClientMemory } from '../exec/clients/client-memory.js'
import { ReplyBudget } from '../exec/clients/reply-budget.js'
import { Eviction } from '../memory/eviction.js'
import { CapacitySurvey } from '../memory/capacity-survey.js'
import type { Executor } from '../exec/executor.js'
import { GcWatch } from '../metrics/gc-watch.js'
import { IdleMemory } from '../memory/idle-memory.js'
import { MemoryBudget } from '../memory/memory-budget.js'
import { MemoryBreakdown } from '../memory/memory-breakdown.js'
import { PackingCycle } from '../memory/packing-cycle.js'
import { MemoryGuard } from '../memory/memory-guard.js'
import type { SessionRegistry } from '../exec/clients/session-registry.js'
import type { ServerStats } from '../metrics/stats.js'

export interface MemoryControlHost {
  readonly clock: Clock
  readonly config: Config
  readonly log: Log
  /** Records a LATENCY sample. */
  readonly took: (event: string, ms: number) => void
  readonly stats: ServerStats
  readonly sessions: SessionRegistry
  /** These are made later, and a reload replaces the store. */
  executor(): Executor
  store(): Store
  scripts(): Scripts
  /** False while no key may be evicted. */
  mayEvict(): boolean
}

/** Without checkpoint-dirty-bytes. Unless the budget is large, its own limits start a checkpoint earlier. */
const DIRTY_BYTES_DEFAULT = 512 * 1024 * 1024
/** Unread replies may keep this share of memory-budget, beside the budget, or of the disk space that is left. */
const REPLY_SHARE = 1 / 4
const RANDOM_STEPS = 2 ** 32

/** A number in [0, 1). */
function randomPart(): number {
  return randomBelow(RANDOM_STEPS) / RANDOM_STEPS
}

export class MemoryControl {
  readonly clients: ClientMemory
  readonly replies: ReplyBudget
  readonly guard: MemoryGuard
  readonly budget: MemoryBudget
  readonly capacity: CapacitySurvey
  readonly #host: MemoryControlHost
  readonly #eviction = new Eviction(randomPart)
  readonly #frequencies = new Frequencies(randomPart)
  readonly #collections: GcWatch
  readonly #packing: PackingCycle
  readonly #idle: IdleMemory
  readonly #breakdown: MemoryBreakdown
  #peak = { bytes: -1, atMs: 0 }

  constructor(host: MemoryControlHost) {
    this.#host = host
    this.#collections = new GcWatch(ms => host.took('gc', ms))
    this.#idle = new IdleMemory({
      commands: () => host.stats.commandsProcessed,
      took: ms => host.took('memory-trim', ms),
      nowUs: () => host.clock.monotonicUs(),
    })
    this.clients = new ClientMemory({
      sessions: host.sessions,
      log: host.log,
      evicted: () => host.stats.evictedClients++,
    })
    this.capacity = new CapacitySurvey({
      clock: host.clock,
      keyspace: () => host.executor().keyspace,
      rows: () => host.store(),
      background: work => host.executor().runner.background(work),
      mayRun: () => !host.executor().loading && !host.executor().held && !host.executor().busyClients.active,
    })
    const { values } = host.config
    this.budget = this.#newBudget()
    this.replies = this.#newReplyBudget()
    this.#packing = new PackingCycle({
      clock: host.clock,
      store: () => host.store(),
      keyspace: () => host.executor().keyspace,
      pinnedBytesMax: () => this.budget.plan.pinnedBytes,
      background: work => host.executor().runner.background(work),
      mayRun: () => !host.executor().loading && this.#isBetweenCommands,
    })
    this.#breakdown = new MemoryBreakdown(host.clock)
    this.guard = new MemoryGuard({
      clock: host.clock,
      clients: this.clients,
      eviction: this.#eviction,
      keyspace: () => host.executor().keyspace,
      cache: () => host.store().cache,
      luaBytes: () => host.scripts().memoryBytes,
      mayEvict: () => host.mayEvict() && !host.executor().busyClients.active,
      background: work => host.executor().runner.background(work),
      evict: ({ db, entry }) =>
        host.executor().runner.removals.evict(db, entry.name, values.lazyfreeLazyEviction ? 'UNLINK' : 'DEL'),
      wantCheckpoint: () => host.store().wantCheckpoint(),
      took: host.took,
    })
  }

  #newBudget(): MemoryBudget {
    const host = this.#host
    return new MemoryBudget({
      clock: host.clock,
      settings: host.config.values,
      store: () => host.store(),
      keyspace: () => host.executor().keyspace,
      exemptBytes: () => this.#clientBytes() + host.scripts().memoryBytes,
      mayUnload: () => this.#isBetweenCommands,
      trim: () => this.#idle.trimSoon(),
    })
  }

  #newReplyBudget(): ReplyBudget {
    const host = this.#host
    const bytesMax = (): number => Math.floor(host.config.values.memoryBudget * REPLY_SHARE)
    return new ReplyBudget({
      clock: host.clock,
      bytesMax,
      diskBytesMax: () => {
        const { spareBytes, usage } = host.store().disk
        return Math.min(spareBytes * REPLY_SHARE, usage.usedBytes + bytesMax())
      },
      pinnedBytes: () => host.store().cache.pinnedBytes,
      closing: ({ id, address }, memoryBytes, diskBytes) => {
        host.stats.slowReaderDisconnections++
        const disk = Number.isFinite(diskBytes) ? `${diskBytes} bytes of disk space` : 'the oldest view of the store'
        host.log.warning(
          `Client id=${id} addr=${address} is closed, because it reads too slowly: its replies keep ${memoryBytes} ` +
            `bytes of memory and ${disk}, and all replies together exceed their bound.`,
        )
      },
    })
  }

  get #isBetweenCommands(): boolean {
    const { held, runner } = this.#host.executor()
    return !held && !runner.running && !runner.dead
  }

  #clientBytes(): number {
    if (!this.clients.active) this.clients.noteAll()
    return this.clients.bytes
  }

  /** Enforces the limits from now on. Call once the data is loaded. */
  start(): void {
    const { config } = this.#host
    const { values } = config
    const { guard } = this
    config.follow('maxmemory-policy', policy => {
      this.#eviction.policy = policy
      this.adopt(this.#host.executor().keyspace)
    })
    config.follow('maxmemory-eviction-tenacity', tenacity => (guard.tenacity = tenacity))
    config.follow('maxmemory-samples', samples => (this.#eviction.samples = samples))
    config.follow('maxmemory-evict-grouped-streams', on => (this.#eviction.groupedStreams = on))
    config.follow('lfu-log-factor', factor => (this.#frequencies.logFactor = factor))
    config.follow('lfu-decay-time', minutes => (this.#frequencies.decayMinutes = minutes))
    this.#idle.start()
    this.budget.start()
    this.#packing.start()
    config.onChange('packed-max-bytes', bytes => this.#packing.setBytesMax(bytes))
    for (const name of ['memory-budget', 'page-cache-bytes', 'checkpoint-dirty-bytes', 'maxmemory'] as const) {
      config.onChange(name, () => this.budget.configure())
    }
    guard.bytesMax = values.maxmemory
    guard.clientsMax = values.maxmemoryClients
    config.onChange('maxmemory', bytes => {
      guard.bytesMax = bytes
      guard.clientsMax = values.maxmemoryClients
      this.#host.store().triggers.dirtyBytes = this.dirtyBytesMax
    })
    config.onChange('maxmemory-clients', bytes => (guard.clientsMax = bytes))
    config.follow('latency-monitor-threshold', ms => (this.#collections.on = ms > 0))
    config.onChange('checkpoint-dirty-bytes', () => (this.#host.store().triggers.dirtyBytes = this.dirtyBytesMax))
  }

  /** A keyspace that was just made is used from now on. */
  adopt(keyspace: Keyspace): void {
    const { maxmemoryPolicy } = this.#host.config.values
    keyspace.frequencies = maxmemoryPolicy.endsWith('-lfu') ? this.#frequencies : undefined
    keyspace.directoryMemory.unusedBudgetBytes = () => this.budget.unusedBytes
    this.#eviction.reset()
  }

  /** The dirty bytes that start a checkpoint. They cannot leave memory, so they get half of maxmemory at most. */
  get dirtyBytesMax(): number {
    const { maxmemory, checkpointDirtyBytes } = this.#host.config.values
    const bytes = checkpointDirtyBytes || DIRTY_BYTES_DEFAULT
    return maxmemory === 0 ? bytes : Math.min(bytes, Math.ceil(maxmemory / 2))
  }

  /** Dates the peak of used memory, if there is a new one. */
  notePeak(): void {
    const bytes = this.guard.peakBytes
    if (bytes !== this.#peak.bytes) this.#peak = { bytes, atMs: this.#host.clock.nowMs() }
  }

  infoFields(measureClients: boolean): Record<string, number> {
    const { guard } = this
    const usedBytes = guard.usedBytes(measureClients)
    this.notePeak()
    return {
      used_memory: usedBytes,
      used_memory_peak: guard.peakBytes,
      used_memory_peak_time: Math.floor(this.#peak.atMs / 1000),
      total_eviction_exceeded_time: guard.exceededTotalMs,
      current_eviction_exceeded_time: guard.exceededNowMs,
      // A bare INFO may reuse an older breakdown, but the budget's fields need no measuring and are always current.
      ...this.#budgetFields(),
    }
  }

  #budgetFields(): Record<string, number> {
    const { plan, forcedCollections } = this.budget
    return {
      memory_budget: this.#host.config.values.memoryBudget,
      memory_budget_effective: plan.totalBytes,
      memory_budget_data_limit: plan.dataBytes,
      memory_budget_forced_collections: forcedCollections,
      open_keys: this.#host.executor().keyspace.openKeys,
    }
  }

  breakdown(arrayBuffers: number): Record<string, number> {
    const host = this.#host
    const { cache, packed } = host.store()
    const { keyspace } = host.executor()
    return {
      ...this.#budgetFields(),
      ...this.#breakdown.fields({
        arrayBuffers,
        directory: keyspace.directoryBytes,
        cache: cache.bytesUsed,
        peakHeap: this.budget.peakHeapBytes,
        openValues: cache.heldBytes - packed.arena.usedBytes,
        packed: packed.arena.allocatedBytes,
        clients: this.#clientBytes(),
        lua: host.scripts().memoryBytes,
      }),
    }
  }

  purge(): void {
    this.#idle.purge()
  }

  stop(): void {
    this.capacity.stop()
    this.guard.stop()
    this.replies.stop()
    this.budget.stop()
    this.#packing.stop()
    this.#idle.stop()
    this.#collections.on = false
  }
}

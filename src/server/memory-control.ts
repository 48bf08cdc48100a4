// Builds the parts that manage memory, and connects them with the configuration and the rest of the server.

import { randomBelow } from '../base/random.js'
import type { Store } from '../storage/store.js'
import { Frequencies } from '../keyspace/access.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import { ClientMemory } from '../exec/clients/client-memory.js'
import { ReplyBudget } from '../exec/clients/reply-budget.js'
import { SlowReaders } from '../exec/clients/slow-readers.js'
import type { SlowReadersHost } from '../exec/clients/slow-readers.js'
import type { DataHost } from '../memory/data-host.js'
import { Eviction } from '../memory/eviction.js'
import { CapacitySurvey } from '../memory/capacity-survey.js'
import { GcWatch } from '../metrics/gc-watch.js'
import { IdleMemory } from '../memory/idle-memory.js'
import { MemoryBudget } from '../memory/memory-budget.js'
import { MemoryBreakdown } from '../memory/memory-breakdown.js'
import { PackingCycle } from '../memory/packing-cycle.js'
import { MemoryGuard } from '../memory/memory-guard.js'
import type { ServerParts } from './parts.js'

interface MemoryControlHost extends ServerParts {
  readonly dataset: { readonly store: Store }
  readonly autonomous: { readonly mayEvict: boolean }
}

/** Without checkpoint-dirty-bytes. Unless the budget is large, its own limits start a checkpoint earlier. */
const DIRTY_BYTES_DEFAULT = 512 * 1024 * 1024
/** Unread replies may keep this share of memory-budget, beside the budget. */
const REPLY_SHARE = 1 / 4
/** A view may keep this share of the disk space that is left. The rest is for the checkpoints until it has ended. */
const VIEW_SHARE = 1 / 2
/** LMDB's list of the pages that a view keeps takes memory: about this share of their size. */
const FREE_LIST_SHARE = 1 / 128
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
  readonly #slowReaders: SlowReaders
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
      sessions: host.registry,
      log: host.log,
      evicted: () => host.stats.evictedClients++,
    })
    const data: DataHost = {
      clock: host.clock,
      store: () => host.dataset.store,
      keyspace: () => host.executor.keyspace,
      background: work => host.executor.runner.background(work),
    }
    const { values } = host.config
    this.capacity = new CapacitySurvey({
      ...data,
      mayRun: () => !host.executor.loading && !host.executor.held && !host.executor.busyClients.active,
    })
    this.budget = new MemoryBudget({
      ...data,
      settings: values,
      exemptBytes: () => this.#clientBytes() + host.scripts.memoryBytes,
      mayUnload: () => this.#isBetweenCommands,
      trim: () => this.#idle.trimSoon(),
    })
    this.replies = new ReplyBudget({
      bytesMax: () => Math.floor(values.memoryBudget * REPLY_SHARE),
      pinnedBytes: () => host.dataset.store.cache.pinnedBytes,
    })
    this.#slowReaders = this.#newSlowReaders()
    this.#packing = new PackingCycle({
      ...data,
      pinnedBytesMax: () => this.budget.plan.pinnedBytes,
      mayRun: () => !host.executor.loading && this.#isBetweenCommands,
    })
    this.#breakdown = new MemoryBreakdown(host.clock)
    this.guard = new MemoryGuard({
      ...data,
      clients: this.clients,
      eviction: this.#eviction,
      cache: () => host.dataset.store.cache,
      cleanBytes: () => host.dataset.store.cleanBytes,
      checkpoints: () => host.dataset.store.checkpoints.completed,
      luaBytes: () => host.scripts.memoryBytes,
      mayEvict: () => host.autonomous.mayEvict && !host.executor.busyClients.active,
      evict: ({ db, entry }) =>
        host.executor.runner.removals.evict(db, entry.name, values.lazyfreeLazyEviction ? 'UNLINK' : 'DEL'),
      wantCheckpoint: () => host.dataset.store.wantCheckpoint(),
      took: host.took,
    })
  }

  #newSlowReaders(): SlowReaders {
    const [host, { replies }] = [this.#host, this]
    const readersHost: SlowReadersHost = {
      clock: host.clock,
      stallTimeoutMs: () => host.config.values.replyStallTimeout * 1000,
      diskBytesMax: () => Math.min(host.dataset.store.disk.spareBytes * VIEW_SHARE, replies.bytesMax / FREE_LIST_SHARE),
      closing: ({ id, address }, reason) => {
        host.stats.slowReaderDisconnections++
        host.log.warning(`Client id=${id} addr=${address} is closed, because ${reason}.`)
      },
    }
    return new SlowReaders(readersHost, replies)
  }

  get #isBetweenCommands(): boolean {
    const { held, runner } = this.#host.executor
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
      this.adopt(this.#host.executor.keyspace)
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
      this.#host.dataset.store.triggers.dirtyBytes = this.dirtyBytesMax
    })
    config.onChange('maxmemory-clients', bytes => (guard.clientsMax = bytes))
    config.follow('latency-monitor-threshold', ms => (this.#collections.on = ms > 0))
    config.onChange('checkpoint-dirty-bytes', () => (this.#host.dataset.store.triggers.dirtyBytes = this.dirtyBytesMax))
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
      used_memory_clean: guard.cleanBytes,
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
      open_keys: this.#host.executor.keyspace.openKeys,
    }
  }

  breakdown(arrayBuffers: number): Record<string, number> {
    const host = this.#host
    const { cache, packed } = host.dataset.store
    const { keyspace } = host.executor
    const counted = {
      anon_key_directory: keyspace.directoryBytes,
      anon_page_cache: cache.bytesUsed,
      anon_open_values: cache.heldBytes - packed.arena.usedBytes,
      anon_packed_records: packed.arena.allocatedBytes,
      anon_clients: this.#clientBytes(),
    }
    const measured = this.#breakdown.fields(counted, host.scripts.memoryBytes, arrayBuffers, this.budget.peakHeapBytes)
    return { ...this.#budgetFields(), ...measured }
  }

  purge(): void {
    this.#idle.purge()
  }

  stop(): void {
    this.capacity.stop()
    this.guard.stop()
    this.#slowReaders.stop()
    this.budget.stop()
    this.#packing.stop()
    this.#idle.stop()
    this.#collections.on = false
  }
}

// Enforces memory-budget: gives the store its limits and unloads the values that exceed the plan. It never deletes
// data or refuses a command.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { availableMemory } from '../base/process-limits.js'
import { collectGarbage, collectInSteps } from '../runtime/collector.js'
import { growthPercent, setHeapGrowth } from '../runtime/heap-growth.js'
import { trimHeap } from '../runtime/heap-trim.js'
import { anonymousBytes, heapLimitBytes, heapUsedBytes } from '../runtime/process-memory.js'
import { ARENA_BYTES_MAX } from '../storage/packed/cell-arena.js'
import { BudgetFeedback } from './budget-feedback.js'
import { initialScale, planBudget } from './budget-plan.js'
import type { BudgetPlan, BudgetSettings } from './budget-plan.js'
import type { DataHost } from './data-host.js'

const SAMPLE_MS = 10
/** Far below the budget, the next sample waits as long as memory growing this fast needs to come near it. */
const GROWTH_BYTES_PER_MS = 4 << 20
const IDLE_POLL_MS = 100
/** Polls that measure nothing, between two that do, while the data is unchanged and far below the budget. */
const SKIPPED_POLLS = 9
/** Unloaded in one step, beyond what was loaded since the step before. */
const STEP_BYTES = 512 * 1024
const UNLOAD_CALLS_MAX = 16
/** Cached items examined in one step. When most are dirty, a full pass every few commands would dominate the CPU. */
const SHED_ITEMS_MAX = 1024
/** Data that cannot be unloaded may exceed its limit by this share before writers wait. */
const OVERFLOW_SHARE = 0.15
/** Below this share of the budget, exempt memory is not worth a walk over the clients. */
const EXEMPT_ABOVE = 0.75
const EXEMPT_PAUSE_MS = 100
const GROWTH_PAUSE_MS = 100
/** Child processes together may take this share of the budget. */
export const CHILD_SHARE = 0.5

export interface BudgetHost extends DataHost {
  readonly settings: BudgetSettings
  /** Memory outside the budget, other than the key directory: client buffers and Lua. */
  exemptBytes(): number
  /** False while the store is being replaced or a script is running. */
  mayUnload(): boolean
  trim(): void
}

export class MemoryBudget {
  /** Whether the memory of the process is the server's to control. */
  measuresProcess = false
  plan: BudgetPlan
  peakHeapBytes = 0
  /** The plan that writers are held to. A lower limit in the middle of a checkpoint would stop them until its end. */
  #writersPlan: BudgetPlan
  #cleanedCheckpoints = 0
  readonly #host: BudgetHost
  readonly #feedback: BudgetFeedback
  readonly #heapLimitBytes = heapLimitBytes()
  /** A budget that the machine cannot provide must not take all the room from the key directory. */
  readonly #reservableBytes = availableMemory() / 2
  #sampleAtMs = 0
  #growthAtMs = 0
  #exemptAtMs = 0
  #exemptBytes = 0
  #lastDataBytes = 0
  #childBytes = 0
  #pollsToSkip = 0
  #timer: NodeJS.Timeout | undefined

  constructor(host: BudgetHost) {
    this.#host = host
    this.#feedback = new BudgetFeedback({
      usage: () => this.#usage(),
      heapUsage: () => {
        const bytes = heapUsedBytes()
        this.peakHeapBytes = Math.max(this.peakHeapBytes, bytes)
        return bytes / this.#heapLimitBytes
      },
      trim: () => host.trim(),
      collectInSteps,
      collect: () => {
        // Deleted values stay reachable until their checkpoint.
        host.store().wantCheckpoint()
        return collect()
      },
    })
    this.#restartFeedback()
    this.plan = this.#writersPlan = this.#newPlan(0)
  }

  get forcedCollections(): number {
    return this.#feedback.collections
  }

  /** What the process may still grow by, apart from the key directory. */
  get unusedBytes(): number {
    const usedBytes = anonymousBytes() - this.#host.keyspace().directoryBytes
    return Math.max(Math.min(this.plan.totalBytes, this.#reservableBytes) - usedBytes, 0)
  }

  start(): void {
    this.#timer = setTimeout(() => this.#poll(), IDLE_POLL_MS).unref()
  }

  stop(): void {
    clearTimeout(this.#timer)
    setHeapGrowth(0)
  }

  /** Call when a setting has changed. */
  configure(): void {
    this.#sampleAtMs = this.#pollsToSkip = 0
    this.#restartFeedback()
    this.#applyPlan()
  }

  /** Frees `bytes` of the budget and keeps them free until `run`, which runs a child process, has settled. */
  async withReserved<T>(bytes: number, run: () => Promise<T>): Promise<T> {
    this.#childBytes += bytes
    try {
      await this.#shrinkToPlan()
      return await run()
    } finally {
      this.#childBytes -= bytes
    }
  }

  async #shrinkToPlan(): Promise<void> {
    const host = this.#host
    const hasExcess = (): boolean => host.mayUnload() && this.#excessBytes > 0
    const unload = async (): Promise<void> => {
      // Bounded, since clients may load data as fast as it goes.
      for (let left = this.#excessBytes; left > 0 && hasExcess() && this.#unload(); left -= STEP_BYTES) await nextTurn()
    }
    if (host.mayUnload()) this.#applyPlan()
    await unload()
    // The store reports a failed checkpoint itself.
    if (hasExcess()) await host.store().checkpoint().then(unload, unload)
    if (this.measuresProcess && this.#usage() > 1) await collect()
  }

  /** Call between commands, every few of them. True when there is more to unload. */
  enforce(): boolean {
    this.#pollsToSkip = 0
    const nowMs = this.#host.clock.monotonicUs() / 1000
    if (nowMs >= this.#sampleAtMs) this.#sample(nowMs)
    const store = this.#host.store()
    const keyspace = this.#host.keyspace()
    keyspace.releaseCursors()
    const isStuck = this.#excessBytes > 0 && !this.#unload()
    // An explicit cache size bounds the clean small values too.
    const overCache = store.packed.cleanBytes - (this.#host.settings.pageCacheBytes || Infinity)
    if (overCache > 0) keyspace.unloadPacked(Math.min(overCache, STEP_BYTES))
    const hasMore = keyspace.compactSome() || overCache > STEP_BYTES
    this.#lastDataBytes = this.#dataBytes
    const plan = this.#writersPlan
    const roomBytes = Math.min(plan.dataBytes, plan.openBytes) * OVERFLOW_SHARE
    store.checkMemory(isStuck ? Math.max(this.#excessOver(plan), 0) / roomBytes : 0)
    return hasMore || (!isStuck && this.#excessBytes > 0)
  }

  get #dataBytes(): number {
    const { cache } = this.#host.store()
    return cache.bytesUsed + cache.heldBytes
  }

  get #excessBytes(): number {
    return this.#excessOver(this.plan)
  }

  #excessOver(plan: BudgetPlan): number {
    const { cache, packed } = this.#host.store()
    const { bytesUsed, heldBytes } = cache
    const arenaBytes = packed.arena.usedBytes
    const overHeap = heldBytes - arenaBytes - plan.openBytes
    return Math.max(bytesUsed + heldBytes - plan.dataBytes, overHeap, arenaBytes - ARENA_BYTES_MAX)
  }

  /** False when too little could go. */
  #unload(): boolean {
    const { cache } = this.#host.store()
    let left = Math.min(this.#excessBytes, STEP_BYTES + Math.max(this.#dataBytes - this.#lastDataBytes, 0))
    // Pages above the cache's own limit go first: closing a large value would drop its hot pages too.
    const overLimit = cache.bytesUsed - cache.bytesMax
    if (overLimit > 0) left -= cache.shed(Math.min(left, overLimit), SHED_ITEMS_MAX)
    for (let calls = 0; left > 0 && calls < UNLOAD_CALLS_MAX; calls++) {
      const freed = this.#host.keyspace().unloadSome(left) || cache.unloadParts(left)
      if (freed <= 0) return cache.shed(left, SHED_ITEMS_MAX) >= left
      left -= freed
    }
    return true
  }

  #poll(): void {
    const hasMore = this.#host.mayUnload() && this.#enforceUnlessIdle()
    const isBusy = this.#host.store().checkpoints.running
    this.#timer = setTimeout(() => this.#poll(), hasMore ? 1 : isBusy ? SAMPLE_MS : IDLE_POLL_MS).unref()
  }

  #enforceUnlessIdle(): boolean {
    const isUnchanged = this.#dataBytes === this.#lastDataBytes && !this.#host.store().checkpoints.running
    if (isUnchanged && this.#pollsToSkip-- > 0) return false
    const hasMore = this.enforce()
    if (isUnchanged && !hasMore && this.#feedback.headroom > 0 && this.#excessBytes <= 0) {
      this.#pollsToSkip = SKIPPED_POLLS
    }
    return hasMore
  }

  #sample(nowMs: number): void {
    this.#sampleAtMs = nowMs + SAMPLE_MS
    if (this.measuresProcess) {
      this.#feedback.sample(nowMs, this.#dataBytes > this.plan.dataBytes / 3)
      const roomBytes = this.#feedback.headroom * Math.min(this.plan.totalBytes, this.#heapLimitBytes)
      this.#sampleAtMs = nowMs + Math.min(Math.max(roomBytes / GROWTH_BYTES_PER_MS, SAMPLE_MS), IDLE_POLL_MS)
    }
    this.#applyPlan()
    if (nowMs < this.#growthAtMs) return
    this.#growthAtMs = nowMs + GROWTH_PAUSE_MS
    setHeapGrowth(growthPercent(heapUsedBytes(), this.plan.garbageBytes))
  }

  #usage(): number {
    const bytes = anonymousBytes() - this.#host.keyspace().directoryBytes
    const { totalBytes } = this.plan
    if (bytes < totalBytes * EXEMPT_ABOVE) return bytes / totalBytes
    if (this.#sampleAtMs >= this.#exemptAtMs) {
      this.#exemptAtMs = this.#sampleAtMs + EXEMPT_PAUSE_MS
      this.#exemptBytes = this.#host.exemptBytes()
    }
    return (bytes - this.#exemptBytes) / totalBytes
  }

  #restartFeedback(): void {
    this.#feedback.restart(initialScale(this.#host.settings.memoryBudget, this.#heapLimitBytes))
  }

  #newPlan(directoryBytes: number): BudgetPlan {
    const { scale } = this.#feedback
    const { settings } = this.#host
    const childBytes = Math.min(this.#childBytes, settings.memoryBudget * CHILD_SHARE)
    return planBudget(settings, { heapLimitBytes: this.#heapLimitBytes, directoryBytes, scale, childBytes })
  }

  #applyPlan(): void {
    const plan = (this.plan = this.#newPlan(this.#host.keyspace().directoryBytes))
    const store = this.#host.store()
    if (!store.checkpoints.running || store.cleanedCheckpoints !== this.#cleanedCheckpoints) this.#writersPlan = plan
    this.#cleanedCheckpoints = store.cleanedCheckpoints
    store.limitMemory({ ...plan, pinnedBytes: this.#writersPlan.pinnedBytes })
  }
}

async function collect(): Promise<void> {
  await collectGarbage()
  trimHeap()
}

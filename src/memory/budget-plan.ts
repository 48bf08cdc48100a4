// Divides memory-budget among loaded data, dirty data, checkpoint transactions and garbage.

import type { ConfigValues } from '../config/config.js'
import type { DirtyLimits } from '../storage/checkpoint/dirty-memory.js'

const MIB = 1 << 20
/** Node, compiled code, the young generation, the checkpoint thread and journal buffers. */
const RUNTIME_BYTES = 96 * MIB
/** The HTTP thread and the health index. */
const HTTP_BYTES = 48 * MIB
/** Shares of the rest. They seldom peak together; feedback lowers the first when they do. */
const DATA_SHARE = 0.5
const TRANSACTION_SHARE = 0.27
const GARBAGE_SHARE = 0.15
/** What LMDB may keep for good: little enough for the budget to be lowered to a quarter at run time. */
const RETAINED_SHARE = 0.1
const RETAINED_BYTES_MIN = 100 * MIB
/** Shares of the loaded data. */
const CACHE_SHARE = 0.55
const PINNED_SHARE = 0.9
/** A smaller derived cache starts no extra checkpoints: dirty pages may use the room of open values. */
const CACHE_TRIGGER_BYTES_MIN = 256 * MIB
/** Open values may take this share of V8's old generation, less what the program itself needs. */
const HEAP_SHARE = 0.4
const PROGRAM_HEAP_BYTES = 24 * MIB
const DATA_BYTES_MIN = 8 * MIB
/** Smaller checkpoints would be dominated by their syncs. */
const PINNED_BYTES_MIN = 2 * MIB
/** Pinned memory per byte that checkpoint-dirty-bytes counts, at most. */
const EXPLICIT_DIRTY_FACTOR = 4

export type BudgetSettings = Pick<
  ConfigValues,
  'memoryBudget' | 'pageCacheBytes' | 'checkpointDirtyBytes' | 'maxmemory'
> & { readonly httpPort?: number }

export interface BudgetPlan extends DirtyLimits {
  /** The budget, plus what explicit settings take beyond their shares. */
  readonly totalBytes: number
  /** Cached pages and open values together, dirty or clean. */
  readonly dataBytes: number
  readonly cacheBytes: number
  /** Open values alone, which live on the JavaScript heap. */
  readonly openBytes: number
  /** What the JavaScript heap may grow by between two full collections. */
  readonly garbageBytes: number
}

export interface BudgetConditions {
  /** The limit of V8's old generation. */
  readonly heapLimitBytes: number
  readonly directoryBytes: number
  /** 0 to 1: the part of the data's share that measurements have shown to fit. */
  readonly scale: number
  /** The part of the budget that child processes have. */
  readonly childBytes?: number
}

/** The scale at which the data would fit even if all of it were on the JavaScript heap. */
export function initialScale(budgetBytes: number, heapLimitBytes: number): number {
  return Math.min(1, heapRoom(heapLimitBytes) / ((budgetBytes - RUNTIME_BYTES) * DATA_SHARE))
}

export function planBudget(settings: BudgetSettings, conditions: BudgetConditions): BudgetPlan {
  const { pageCacheBytes, checkpointDirtyBytes, maxmemory } = settings
  const runtimeBytes = RUNTIME_BYTES + (settings.httpPort ? HTTP_BYTES : 0)
  const usable = Math.max(settings.memoryBudget - (conditions.childBytes ?? 0) - runtimeBytes, 2 * DATA_BYTES_MIN)
  const memoryBudget = runtimeBytes + usable
  const share = usable * DATA_SHARE
  const data = Math.max(share * conditions.scale, DATA_BYTES_MIN)
  const openBytes = heapRoom(conditions.heapLimitBytes)
  const transaction = usable * TRANSACTION_SHARE
  // A small explicit value starts checkpoints before the budget would; a large one needs room.
  const explicitDirty = checkpointDirtyBytes > transaction / 2 ? checkpointDirtyBytes * EXPLICIT_DIRTY_FACTOR : 0
  const beyond = (dataBytes: number): number =>
    Math.max(pageCacheBytes - dataBytes * CACHE_SHARE, 0) + Math.max(explicitDirty - dataBytes * PINNED_SHARE, 0)
  const totalBytes = memoryBudget + beyond(share) / DATA_SHARE
  // Dirty data cannot be unloaded, so it must not be what reaches maxmemory.
  const belowMaxmemory = Math.max((maxmemory - conditions.directoryBytes) / 2, maxmemory / 8, PINNED_BYTES_MIN)
  const pinnedMax = Math.min(openBytes * PINNED_SHARE, maxmemory > 0 ? belowMaxmemory : Infinity)
  return {
    totalBytes: Math.floor(totalBytes),
    dataBytes: Math.floor(data + beyond(data)),
    cacheBytes: pageCacheBytes || Math.floor(data * CACHE_SHARE),
    cacheTriggerBytes: pageCacheBytes || Math.max(data * CACHE_SHARE, CACHE_TRIGGER_BYTES_MIN),
    openBytes,
    garbageBytes: Math.floor(usable * GARBAGE_SHARE * conditions.scale),
    pinnedBytes: Math.floor(Math.min(Math.max(data * PINNED_SHARE, explicitDirty), pinnedMax)),
    transactionBytes: Math.floor(Math.max(transaction, explicitDirty)),
    retainedBytes: Math.max(memoryBudget * RETAINED_SHARE, RETAINED_BYTES_MIN, explicitDirty),
  }
}

function heapRoom(heapLimitBytes: number): number {
  return Math.max(Math.floor((heapLimitBytes - PROGRAM_HEAP_BYTES) * HEAP_SHARE), DATA_BYTES_MIN)
}

// The tenants of a group, and the ready set: the sub-queues in the order of their turns.
//
// Invariant, after flush(): a sub-queue is in the ready set exactly when it has members and its tenant was within its
// limits when it last changed. A limit or ORDERBY only suspends a turn: the sub-queue comes back to the same place,
// with what it had left. Everything here follows from journaled changes and their time alone.

import { assert } from '../../../base/assert.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { BufferedMap } from './buffered-map.js'
import { BufferedQueues, LONG_FRONT } from './buffered-queues.js'
import { keyOf, NUMBER_BYTES, numberKey, TREE } from './keys.js'
import { Limit, Tenant } from './tenant.js'
import type { Level } from './tenant.js'
import type { TenantLimits } from './tenant-limits.js'
import { refilledAtMs, tokensLeft, usedAt } from './token-bucket.js'
import type { Weights } from './weights.js'

/** Counters in the policy's state. */
const TURNS = 'turns'
const ARRIVALS = 'arrivals'
const EPOCH = 'tenant-epoch'
const LIMITED = {
  [Limit.InFlight]: 'tenants-at-maxpendingper',
  [Limit.Rate]: 'tenants-at-rateper',
  [Limit.Pause]: 'tenants-paused',
} as const
/** In the policy's state. Effects that were journaled without it are replayed with no turn suspended. */
export const KEEPS_TURNS = 'keeps-turns'

const PEEKED_MAX = 1024

export class Tenants {
  readonly #record: PolicyRecord
  readonly #states: BufferedMap<Tenant>
  readonly #ready: BufferedQueues
  readonly #refills: ItemTree
  readonly #weights: Weights
  readonly #limits: TenantLimits
  /** Since the last flush(), in the order of their first change. */
  #changed: Map<string, Tenant> | undefined
  /** As they are stored. */
  #peeked: Map<string, Tenant> | undefined

  constructor(record: PolicyRecord, weights: Weights, limits: TenantLimits) {
    this.#record = record
    this.#states = new BufferedMap(record.tree(TREE.TENANTS), {
      encode: tenant => tenant.encode(),
      decode: (bytes, key) => Tenant.decode(key, record.counter(EPOCH), bytes),
      memoryBytes: tenant => tenant.memoryBytes,
    })
    this.#ready = new BufferedQueues(record.tree(TREE.READY), LONG_FRONT)
    this.#refills = record.tree(TREE.REFILLS)
    this.#weights = weights
    this.#limits = limits
  }

  get keepsTurns(): boolean {
    return this.#record.value(KEEPS_TURNS) !== undefined
  }

  /** Those with entries, a pause, or a token bucket that is not full. */
  get count(): number {
    return this.#states.count
  }

  get readyCount(): number {
    return this.#ready.count
  }

  /** Tenants that have a deliverable entry and may not take it. */
  limitedCount(limit: keyof typeof LIMITED): number {
    return this.#record.counter(LIMITED[limit])
  }

  /** For reading, and valid until the next change. */
  get(key: string): Tenant {
    return this.#states.get(key) ?? new Tenant(key, this.#record.counter(EPOCH))
  }

  /** As get(), for a tenant that is likely to change next, which then need not be decoded again. */
  peek(key: string): Tenant {
    const tenant = this.#peeked?.get(key) ?? this.get(key)
    if ((this.#peeked ??= new Map()).size < PEEKED_MAX) this.#peeked.set(key, tenant)
    return tenant
  }

  /** The first `max` keys from `key` on. */
  keysFrom(key: string, max: number): string[] {
    return this.#states.keysFrom(key).take(max).toArray()
  }

  /** The names of the ready sub-queues: by priority, then by turn. Nothing may change during the iteration. */
  *ready(): Generator<string, undefined> {
    for (const items = this.#ready.open(''); items.item !== undefined; items.next()) {
      yield items.item.key[0] + items.item.value
    }
  }

  /** Whether the ready set has the sub-queue at its stored place. */
  isPlaced({ key }: Tenant, { level, storedPlace }: Level): boolean {
    const { item } = this.#ready.open('', level + storedPlace)
    return item?.key === level + storedPlace && item.value === key
  }

  get refillCount(): number {
    return this.#refills.count
  }

  hasRefill({ key, refillMs }: Tenant): boolean {
    return this.#refills.has(keyOf(numberKey(refillMs) + key))
  }

  /** Infinity when no tenant is paused and every token bucket is full. */
  get firstRefillMs(): number {
    return this.#refills.first()?.key.readUIntBE(0, NUMBER_BYTES) ?? Infinity
  }

  /** When time alone may free a tenant that has entries; Infinity if none waits for that. */
  get nextReleaseMs(): number {
    return this.limitedCount(Limit.Rate) + this.limitedCount(Limit.Pause) > 0 ? this.firstRefillMs : Infinity
  }

  /** The first `max` tenants for which refresh() is due. */
  refilled(nowMs: number, max: number): string[] {
    const keys: string[] = []
    for (const { key } of this.#refills.from()) {
      if (key.readUIntBE(0, NUMBER_BYTES) > nowMs || keys.push(key.latin1Slice(NUMBER_BYTES)) === max) break
    }
    return keys
  }

  /** The tenant as flush() will store it. */
  change(key: string): Tenant {
    const changed = (this.#changed ??= new Map())
    let tenant = changed.get(key)
    if (tenant === undefined) changed.set(key, (tenant = this.#peeked?.get(key) ?? this.get(key)))
    return tenant
  }

  /** A member has left a sub-queue to be delivered. @param tenant from change() */
  served(tenant: Tenant, levelName: string): void {
    assert(this.#changed?.get(tenant.key) === tenant, 'flush() stores a tenant that was served')
    const level = tenant.level(levelName)
    if (++level.served < this.#weights.of(tenant.key) && (level.count > 0 || this.#isHeldBack(tenant))) return
    level.served = 0
    this.#record.count(TURNS)
    level.place = numberKey(this.#record.counter(TURNS)) + numberKey(0)
  }

  /** Whether a sub-queue of the tenant may be empty only for the moment. */
  #isHeldBack({ waiting }: Tenant): boolean {
    return waiting > 0 && this.#record.settings.orderBy !== undefined && this.keepsTurns
  }

  /** Takes tokens from its bucket. @param tenant from change() */
  charge(tenant: Tenant, tokens: number, nowMs: number): void {
    assert(this.#changed?.get(tenant.key) === tenant, 'flush() stores a tenant that was charged')
    const { rate } = this.#limits.of(tenant.key)
    tenant.used = rate === undefined ? 0 : Math.max(usedAt(tenant, rate, nowMs) + tokens, 0)
    tenant.usedAtMs = nowMs
  }

  /** Brings the tenant up to date with the time and its limits. */
  refresh(key: string, nowMs: number, returnedTokens = 0): void {
    const [tenant, own] = [this.change(key), this.#limits.own(key)]
    this.charge(tenant, -returnedTokens, nowMs)
    this.#setRefill(tenant, 0)
    if (own?.pausedUntil !== undefined && own.pausedUntil <= nowMs) this.#limits.set({ ...own, pausedUntil: undefined })
  }

  get isFlushed(): boolean {
    return this.#changed === undefined
  }

  flush(): void {
    const changed = this.#changed
    if (changed === undefined) return
    this.#changed = this.#peeked = undefined
    for (const tenant of changed.values()) this.#store(tenant)
  }

  #store(tenant: Tenant): void {
    const { pausedUntil, rate, maxPending = Infinity } = this.#limits.of(tenant.key)
    const lacksToken = rate !== undefined && tokensLeft(tenant, rate, tenant.usedAtMs) < 1
    let limit: Limit = lacksToken ? Limit.Rate : Limit.None
    if (pausedUntil !== undefined) limit = Limit.Pause
    else if (tenant.inFlight >= maxPending) limit = Limit.InFlight
    for (const level of tenant.levels) this.#place(tenant, level, level.count > 0 && limit === Limit.None)
    if (tenant.levels.some(isEmpty)) {
      tenant.levels = tenant.levels.filter(({ count, served }) => count > 0 || (served > 0 && this.#isHeldBack(tenant)))
    }
    this.#setLimit(tenant, tenant.levels.every(isEmpty) ? Limit.None : limit)
    if (rate === undefined) tenant.used = 0
    if (pausedUntil !== undefined) this.#setRefill(tenant, pausedUntil)
    else if (rate === undefined || tenant.used === 0) this.#setRefill(tenant, 0)
    else if (lacksToken) this.#setRefill(tenant, refilledAtMs(tenant, rate, 1))
    // The state can be forgotten once the bucket is full.
    else if (tenant.refillMs === 0) this.#setRefill(tenant, refilledAtMs(tenant, rate, rate.count))
    if (tenant.isEmpty) this.#states.delete(tenant.key)
    else this.#states.set(tenant.key, tenant.normalize())
  }

  #place({ key }: Tenant, level: Level, isReady: boolean): void {
    if (!isReady && !this.keepsTurns) {
      level.place = ''
      level.served = 0
    } else if (isReady && level.place === '') {
      // Behind all that wait, but ahead of the one whose turn ended last.
      const record = this.#record
      record.count(ARRIVALS)
      level.place = numberKey(Math.max(record.counter(TURNS) - 1, 0)) + numberKey(record.counter(ARRIVALS))
    }
    const place = isReady ? level.place : ''
    if (place === level.storedPlace) return
    if (isReady) this.#ready.add('', level.level + place, key)
    if (level.storedPlace !== '') this.#ready.delete('', level.level + level.storedPlace)
    level.storedPlace = place
  }

  #setLimit(tenant: Tenant, limit: Limit): void {
    if (limit === tenant.limit) return
    if (tenant.limit !== Limit.None) this.#record.count(LIMITED[tenant.limit], -1)
    if (limit !== Limit.None) this.#record.count(LIMITED[limit])
    tenant.limit = limit
  }

  #setRefill(tenant: Tenant, unixMs: number): void {
    if (unixMs === tenant.refillMs) return
    if (tenant.refillMs > 0) this.#refills.delete(keyOf(numberKey(tenant.refillMs) + tenant.key))
    tenant.refillMs = unixMs
    if (unixMs === 0) return
    this.#refills.set(keyOf(numberKey(unixMs) + tenant.key))
    this.#record.wakeAt(unixMs)
  }

  /** To keep the token buckets it raises the epoch, which voids the rest of each state. A refresh then removes that. */
  clear(keepsBuckets: boolean): void {
    this.#peeked = undefined
    this.#ready.clear()
    this.#states.writeBack()
    if (keepsBuckets && this.#refills.count > 0) this.#record.count(EPOCH)
    else for (const tree of [this.#states, this.#refills]) tree.clear()
    for (const name of Object.values(LIMITED)) this.#record.count(name, -this.#record.counter(name))
  }
}

function isEmpty({ count }: Level): boolean {
  return count === 0
}

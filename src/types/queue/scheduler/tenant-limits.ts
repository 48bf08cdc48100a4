// The limits of a group's tenants: those that XTENANT SET has given one, and else the group's limits per tenant. Like
// weights, its own stay while an inherited FAIRBY is gone, but have no effect. Layout: docs/format/delivery.md.

import type { Rate } from 'millrace-shared/policy-options'
import { ByteReader } from '../../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../../storage/pages/byte-writer.js'
import { tenantRate } from '../delivery/group-policy.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, TREE } from './keys.js'
import { tenantKey } from './route.js'

/** Undefined stands for no limit. */
export interface Limits {
  /** Unix ms. It stays set until the tenant is refreshed after that time. */
  readonly pausedUntil?: number | undefined
  readonly rate?: Rate | undefined
  readonly maxPending?: number | undefined
  readonly maxBacklog?: number | undefined
}

export interface OwnLimits extends Limits {
  /** The tenant, as latin1. */
  readonly value: string
  /** The duration of the pause in ms; undefined if unknown. */
  readonly pausedFor?: number | undefined
}

export function encodeLimits({ value, pausedUntil, pausedFor, rate, maxPending, maxBacklog }: OwnLimits): Buffer {
  const writer = new ByteWriter(56 + value.length)
  writer.sizedText(value)
  for (const number of [pausedUntil, rate?.count, rate?.periodMs, maxPending, maxBacklog]) writer.varint(number ?? 0)
  if (pausedUntil !== undefined && pausedFor !== undefined) writer.varint(pausedFor)
  return writer.done()
}

/** @throws CorruptionError */
export function decodeLimits(bytes: Buffer): OwnLimits {
  const reader = new ByteReader(bytes, 'the limits of a tenant')
  const next = (): number | undefined => reader.varint() || undefined
  const [value, pausedUntil, count, periodMs] = [reader.sizedText(), next(), next(), next()]
  const rate = count === undefined || periodMs === undefined ? undefined : { count, periodMs }
  return {
    value,
    pausedUntil,
    rate,
    maxPending: next(),
    maxBacklog: next(),
    pausedFor: reader.isAtEnd ? undefined : next(),
  }
}

export class TenantLimits {
  readonly #record: PolicyRecord
  readonly #tree: ItemTree
  #shared: (Limits & { readonly policy: GroupPolicy }) | undefined

  constructor(record: PolicyRecord) {
    this.#record = record
    this.#tree = record.tree(TREE.LIMITS)
  }

  /** Tenants whose own limits are in effect. */
  get count(): number {
    return this.#tree.count > 0 && 'fairBy' in this.#record.settings ? this.#tree.count : 0
  }

  /** @param key of a tenant */
  own(key: string): OwnLimits | undefined {
    const bytes = this.count === 0 ? undefined : this.#tree.get(keyOf(key))
    return bytes && decodeLimits(bytes)
  }

  /** Those in effect. */
  of(key: string): Limits {
    const [own, shared] = [this.own(key), this.#sharedLimits()]
    if (own === undefined) return shared
    return {
      pausedUntil: own.pausedUntil,
      rate: own.rate ?? shared.rate,
      maxPending: own.maxPending ?? shared.maxPending,
      maxBacklog: own.maxBacklog ?? shared.maxBacklog,
    }
  }

  /** @param from the tenant key at which to start */
  *all(from = ''): Generator<OwnLimits, undefined> {
    if (this.count > 0) for (const { value } of this.#tree.from(Buffer.from(from, 'latin1'))) yield decodeLimits(value)
  }

  set(own: OwnLimits): void {
    const key = keyOf(tenantKey(own.value))
    if ((own.pausedUntil ?? own.rate ?? own.maxPending ?? own.maxBacklog) === undefined) this.#tree.delete(key)
    else this.#tree.set(key, encodeLimits(own))
  }

  clear(): void {
    this.#tree.clear()
  }

  #sharedLimits(): Limits {
    const policy: GroupPolicy = this.#record.settings
    if (this.#shared?.policy === policy) return this.#shared
    const { maxPendingPer: maxPending, maxBacklogPer: maxBacklog } = policy
    this.#shared = { policy, rate: tenantRate(policy), maxPending, maxBacklog }
    return this.#shared
  }
}

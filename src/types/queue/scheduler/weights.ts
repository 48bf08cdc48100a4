// The weights of a group's tenants: its own, which are in a tree, and else those that its settings inherit.
// Its own stay while an inherited FAIRBY is gone, but do not show.

import { ByteReader } from '../../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../../storage/pages/byte-writer.js'
import { weightsOf } from '../delivery/group-policy.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { ItemTree } from '../policy/item-tree.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, TREE } from './keys.js'
import { tenantKey } from './route.js'

/** In the state. Without it, as in format version 7, the tree may have copies of the inherited weights. */
const OWN_WEIGHTS = 'own-weights'
/** Of the settings' text. It is twice the size of a catalog. */
const PARSED_BYTES_MAX = 2 << 20

type Weight = readonly [value: string, weight: number]

const NONE: ReadonlyMap<string, Weight> = new Map()
const parsed = new Map<string, ReadonlyMap<string, Weight>>()
let parsedBytes = 0

/** By tenant key. All streams under a prefix share the result. */
function inheritedWeights(policy: GroupPolicy): ReadonlyMap<string, Weight> {
  const text = policy.weights
  if (text === undefined) return NONE
  let weights = parsed.get(text)
  if (weights !== undefined) return weights
  if ((parsedBytes += text.length) > PARSED_BYTES_MAX) {
    parsed.clear()
    parsedBytes = text.length
  }
  weights = new Map(Array.from(weightsOf(policy), pair => [tenantKey(pair[0]), pair]))
  parsed.set(text, weights)
  return weights
}

export class Weights {
  readonly #record: PolicyRecord
  readonly #own: ItemTree

  constructor(record: PolicyRecord) {
    this.#record = record
    this.#own = record.tree(TREE.WEIGHTS)
  }

  count(policy: GroupPolicy = this.#record.settings): number {
    return policy.fairBy === undefined ? 0 : this.#own.count + this.#notOverridden(policy).length
  }

  /** Whether its tree may have copies of the inherited weights, which reconfigured() removes. */
  get mayHaveCopies(): boolean {
    return this.#own.count > 0 && this.#record.value(OWN_WEIGHTS) === undefined
  }

  /** @param key of a tenant */
  of(key: string): number {
    return this.setFor(key) ?? 1
  }

  /** As of(); undefined for the default. */
  setFor(key: string, policy: GroupPolicy = this.#record.settings): number | undefined {
    return this.#ownOf(key) ?? inheritedWeights(policy).get(key)?.[1]
  }

  *all(policy: GroupPolicy = this.#record.settings): Generator<Weight, undefined> {
    if (policy.fairBy === undefined) return
    for (const { value } of this.#own.from()) {
      const reader = new ByteReader(value, 'a weight')
      const weight = reader.varint()
      yield [reader.sizedText(), weight]
    }
    yield* this.#notOverridden(policy)
  }

  /** @param value latin1 @param weight undefined returns to the inherited one */
  set(value: string, weight: number | undefined): void {
    const key = keyOf(tenantKey(value))
    if (weight === undefined) return void this.#own.delete(key)
    const writer = new ByteWriter(8 + value.length)
    writer.varint(weight)
    writer.sizedText(value)
    this.#own.set(key, writer.done())
    this.#markOwn()
  }

  /** Its own. */
  clear(): void {
    this.#own.clear()
  }

  /** Call after a change of the settings. */
  reconfigured(before: GroupPolicy): void {
    if (!this.mayHaveCopies) return
    for (const [key, [, weight]] of inheritedWeights(before)) {
      if (this.#ownOf(key) === weight) this.#own.delete(keyOf(key))
    }
    if (this.#own.count > 0) this.#markOwn()
  }

  #markOwn(): void {
    if ('weights' in this.#record.settings) this.#record.setValue(OWN_WEIGHTS, '1')
  }

  #ownOf(key: string): number | undefined {
    const bytes = this.#own.count === 0 ? undefined : this.#own.get(keyOf(key))
    return bytes && new ByteReader(bytes, 'a weight').varint()
  }

  #notOverridden(policy: GroupPolicy): Weight[] {
    const inherited = Array.from(inheritedWeights(policy))
    return inherited.filter(([key]) => this.#ownOf(key) === undefined).map(([, pair]) => pair)
  }
}

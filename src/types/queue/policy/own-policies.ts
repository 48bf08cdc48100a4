// The settings that packed streams have of their own. Equal ones are stored once, and the streams have their number.
// See docs/format/prefixes.md.

import type { Mutable } from 'millrace-shared/mutable'
import { CorruptionError } from '../../../base/errors.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import { sorted } from '../prefix/catalog.js'
import { NO_PROFILE } from '../prefix/membership.js'
import type { Profile } from '../prefix/membership.js'
import { inherit } from '../prefix/resolve.js'
import { isScalars } from './policy-codec.js'
import type { Scalars } from './policy-codec.js'

/** Shared policies are never removed, so that no stream has to be counted against them. */
const SHARED_BYTES_MAX = 64 << 10
const SHARED_TEXT_BYTES_MAX = 1024
/** Of the policies that are not shared. */
const REMEMBERED_BYTES_MAX = 256 << 10

type Content = [settings: Scalars, groups: [string, GroupPolicy][]]
export type StoredOwnPolicies = [shared: string[], streams: [generation: number, count: number][]]

/** It never changes. A group that has had a policy stays listed, without settings. */
export class OwnPolicy {
  static readonly EMPTY = new OwnPolicy({}, new Map())

  /** Equal policies have equal texts. */
  readonly text: string
  #base: Profile | undefined = undefined
  #inEffect: Profile | undefined = undefined

  constructor(
    readonly settings: Scalars,
    readonly groups: ReadonlyMap<string, GroupPolicy>,
  ) {
    const names = [...groups.keys()].sort()
    this.text = JSON.stringify([sorted(settings), names.map(name => [name, sorted(groups.get(name)!)])])
  }

  /** @throws CorruptionError */
  static parse(text: string): OwnPolicy {
    try {
      const [settings, groups] = JSON.parse(text) as Content
      const isGroup = ([name, own]: Content[1][0]): boolean => typeof name === 'string' && isScalars(own)
      if (isScalars(settings) && groups.every(isGroup)) return new OwnPolicy(settings, new Map(groups))
    } catch {
      // Reported below.
    }
    throw new CorruptionError('packed stream has malformed settings')
  }

  /** The settings in effect. @param base undefined outside all prefixes */
  over(base: Profile | undefined): Profile {
    if (this.#inEffect !== undefined && this.#base === base) return this.#inEffect
    const groups = new Map(base?.groups)
    for (const [name, own] of this.groups) groups.set(name, inherit(own, base?.groups.get(name)))
    const settings = inherit(this.settings, base?.settings)
    this.#base = base
    const { number = NO_PROFILE, queues = [], totals = [] } = base ?? {}
    return (this.#inEffect = { number, settings, groups, queues, totals })
  }
}

export class OwnPolicies {
  readonly sharedBytes: number = 0
  readonly #markDirty: () => void
  readonly #shared: OwnPolicy[] = []
  readonly #numbers = new Map<string, number>()
  /** By text, the policies that were lately read from a stream or written to one. */
  readonly #remembered = new Map<string, OwnPolicy>()
  #rememberedBytes = 0
  /** By generation of the key directory, the packed streams that have a policy of their own. */
  readonly #streams = new Map<number, number>()

  /** @param markDirty called before what stored() gives changes */
  constructor(markDirty: () => void) {
    this.#markDirty = markDirty
  }

  /** @throws CorruptionError */
  load([shared, streams]: StoredOwnPolicies): void {
    for (const text of shared) this.#share(OwnPolicy.parse(text))
    for (const [generation, count] of streams) this.#streams.set(generation, count)
  }

  stored(): StoredOwnPolicies {
    return [this.#shared.map(({ text }) => text), [...this.#streams]]
  }

  /** @throws CorruptionError */
  byNumber(number: number): OwnPolicy {
    if (number >= this.#shared.length) throw new CorruptionError(`packed stream has the unknown policy ${number}`)
    return this.#shared[number]
  }

  /** @throws CorruptionError */
  byText(text: string): OwnPolicy {
    return this.#remembered.get(text) ?? this.#remember(OwnPolicy.parse(text))
  }

  /**
   * For a stream that gets this policy; undefined if it has to store the text. A policy is shared from its second use
   * on, so those that name something of one stream, such as its dead letters, do not fill the table.
   */
  numberFor(policy: OwnPolicy): number | undefined {
    const { text } = policy
    const number = this.#numbers.get(text)
    if (number !== undefined) return number
    if (!this.#remembered.has(text)) return void this.#remember(policy)
    if (text.length > SHARED_TEXT_BYTES_MAX || this.sharedBytes + text.length > SHARED_BYTES_MAX) return undefined
    this.#markDirty()
    return this.#share(policy)
  }

  get streamCount(): number {
    return [...this.#streams.values()].reduce((sum, count) => sum + count, 0)
  }

  /** Whether any packed stream of the generation may have a policy of its own. */
  isUsedIn(generation: number): boolean {
    return this.#streams.size > 0 && this.#streams.has(generation)
  }

  /** @param delta -Infinity for all */
  count(generation: number, delta: number): void {
    const count = (this.#streams.get(generation) ?? 0) + delta
    if (count <= 0 && !this.#streams.has(generation)) return
    this.#markDirty()
    if (count > 0) this.#streams.set(generation, count)
    else this.#streams.delete(generation)
  }

  #share(this: Mutable<OwnPolicies>, policy: OwnPolicy): number {
    this.sharedBytes += policy.text.length
    this.#numbers.set(policy.text, this.#shared.length)
    return this.#shared.push(policy) - 1
  }

  #remember(policy: OwnPolicy): OwnPolicy {
    if ((this.#rememberedBytes += policy.text.length) > REMEMBERED_BYTES_MAX) {
      this.#remembered.clear()
      this.#rememberedBytes = policy.text.length
    }
    this.#remembered.set(policy.text, policy)
    return policy
  }
}

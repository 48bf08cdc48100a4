// The profiles of one database: what its prefixes give a key, and how many streams have each.

import type { GroupPolicy } from '../delivery/group-policy.js'
import type { Scalars } from '../policy/policy-codec.js'
import type { AdoptionState } from './adoption-state.js'
import { shapeOf, sorted } from './catalog.js'
import type { Catalog, Definition, GroupDefinition } from './catalog.js'
import { hasOriginUnder, NO_ORIGINS, overlap } from './letter-origins.js'
import type { Profile } from './membership.js'
import { MAX_TOTAL_BYTES } from './prefix-total.js'
import type { ReadyQueue } from './ready-queue.js'
import { inherit, isLetterTarget, overlay } from './resolve.js'
import type { Totals } from './totals.js'

/**
 * Each change that needs a pass can add a profile to a prefix. The streams of the smallest ones are adopted instead.
 */
const UPDATED_PROFILES_MAX = 16

export interface ProfileOwner {
  /** Of all databases, by number. */
  readonly profiles: Map<number, CountedProfile>
  newNumber(): number
  markDirty(): void
}

/** The prefixes that the profiles derive from. */
interface ProfileSource {
  readonly catalog: Catalog
  readonly adoption: AdoptionState
  readonly totals: Totals
  longest(key: string): Definition | undefined
  queue(prefix: string, group: string): ReadyQueue | undefined
}

export interface CountedProfile extends Profile {
  /** Several profiles may have the same. */
  readonly content: string
  /** The longest prefix of its streams. */
  readonly prefix: string
  /** Its streams have been through the orders up to this one. */
  readonly serial: number
  /** Counted streams that have it. */
  streams: number
}

/** What a profile gives its streams. Unlike its number, the JSON of this is the same on a primary and its replicas. */
type ProfileContent = [
  settings: Scalars,
  groups: [string, GroupPolicy][],
  queues: number[],
  prefix: string,
  serial?: number,
  totals?: number[],
]

export type StoredProfile = [number: number, streams: number, content: string]

/** The keys whose longest prefix is one definition. */
interface Branch {
  /** Shortest first. */
  readonly chain: readonly Definition[]
  /** The groups whose dead letters must not come back to them through these keys. */
  readonly senders: readonly GroupDefinition[]
  /** By the prefixes and groups that a dead-letter stream goes without. */
  readonly profiles: Map<string, CountedProfile>
}

export class Profiles {
  readonly #owner: ProfileOwner
  readonly #source: ProfileSource
  readonly #byNumber = new Map<number, CountedProfile>()
  readonly #branches = new Map<Definition, Branch>()
  /** What contentAfterPass() has found under the present catalog. */
  readonly #contentsAfterPass = new Map<CountedProfile, string | undefined>()

  constructor(owner: ProfileOwner, source: ProfileSource) {
    this.#owner = owner
    this.#source = source
  }

  load(stored: readonly StoredProfile[]): void {
    for (const [number, streams, content] of stored) this.#add(number, content).streams = streams
  }

  stored(): StoredProfile[] {
    return Array.from(this.#byNumber.values(), ({ number, streams, content }) => [number, streams, content])
  }

  /** Call when the catalog or its queues change. */
  clearCaches(): void {
    this.#branches.clear()
    this.#contentsAfterPass.clear()
  }

  clearCounts(): void {
    for (const profile of this.#byNumber.values()) profile.streams = 0
  }

  /** Call clearCaches() too. */
  remove(isChosen: (profile: CountedProfile) => boolean): void {
    for (const profile of [...this.#byNumber.values()].filter(isChosen)) {
      this.#byNumber.delete(profile.number)
      this.#owner.profiles.delete(profile.number)
    }
  }

  /** The definitions that apply to a key under a prefix, shortest first. */
  chainOf(key: string): readonly Definition[] {
    return this.#branchOf(key)!.chain
  }

  /** The streams that have adopted the prefix. */
  streamCount(prefix: string): number {
    return this.#byNumber.values().reduce((sum, one) => sum + (one.prefix.startsWith(prefix) ? one.streams : 0), 0)
  }

  /** What the definitions give a stream with this key; undefined if no prefix applies. */
  of(key: string, origins = NO_ORIGINS): CountedProfile | undefined {
    const branch = this.#branchOf(key)
    const skipped = branch?.chain.findIndex(({ prefix }) => !hasOriginUnder(origins, prefix)) ?? -1
    if (branch === undefined || skipped < 0) return undefined
    const excluded = branch.senders
      .filter(({ settings }) => isLetterTarget(this.#source.catalog, settings, key))
      .map(({ name }) => name)
    const variant = skipped + excluded.length === 0 ? '' : JSON.stringify([skipped, excluded])
    let profile = branch.profiles.get(variant)
    if (profile === undefined)
      branch.profiles.set(variant, (profile = this.#resolve(branch.chain.slice(skipped), excluded)))
    return profile
  }

  /** The content that updateAfterPass() will give a profile; undefined if its streams have to be adopted. */
  contentAfterPass(profile: CountedProfile): string | undefined {
    return this.#contentsAfterPass.getOrInsertComputed(profile, ({ prefix, streams }) => {
      const larger = [...this.#byNumber.values()].filter(other => other.prefix === prefix && other.streams >= streams)
      return larger.length > UPDATED_PROFILES_MAX ? undefined : this.#updatedContent(profile, false)
    })
  }

  /**
   * Gives the new values to the streams that a complete pass has left alone, because nothing that they store depends on
   * the old ones. Returns whether there were any.
   */
  updateAfterPass(): boolean {
    this.#owner.markDirty()
    return this.update(({ streams }) => streams > 0, false)
  }

  /** Replaces profiles under their numbers, so that their streams have the present values. False if none differs. */
  update(isChosen: (profile: CountedProfile) => boolean, keepsCheckedValues: boolean): boolean {
    let hasUpdated = false
    for (const profile of [...this.#byNumber.values()].filter(isChosen)) {
      const content = this.#updatedContent(profile, keepsCheckedValues)
      if (content === undefined || content === profile.content) continue
      profile.isReplaced = hasUpdated = true
      this.#add(profile.number, content).streams = profile.streams
      this.#source.adoption.noteUpdate(profile.prefix)
    }
    return hasUpdated
  }

  /**
   * @param chain the definitions that apply, shortest first
   * @param excluded the groups that the streams go without
   */
  #contentOf(chain: readonly Definition[], excluded: readonly string[]): string {
    const groups = new Map<string, GroupPolicy>()
    const queues: number[] = []
    for (const definition of chain) {
      for (const { name, settings } of definition.groups.filter(group => !excluded.includes(group.name))) {
        groups.set(name, overlay(groups.get(name), settings))
        queues.push(this.#source.queue(definition.prefix, name)!.id)
      }
    }
    const inEffect = (defaults: Scalars): Scalars => sorted(inherit({}, defaults))
    const { [MAX_TOTAL_BYTES]: _total, ...defaults } = chain.reduce<Scalars>(
      (all, one) => ({ ...all, ...one.settings }),
      {},
    )
    const totals = chain.flatMap(({ prefix }) => this.#source.totals.of(prefix)?.id ?? [])
    const content: ProfileContent = [
      inEffect(defaults),
      Array.from(groups, ([name, own]) => [name, inEffect(own)]),
      queues,
      chain.at(-1)!.prefix,
    ]
    const serial = Math.max(...chain.map(definition => definition.serial ?? 0))
    if (totals.length > 0) return JSON.stringify([...content, serial, totals])
    return JSON.stringify(serial === 0 ? content : [...content, serial])
  }

  /**
   * The content with the values that the definitions have now. Undefined if more than values and pauses has changed.
   * @param keepsCheckedValues undefined also if one of the CHECKED_SETTINGS has changed
   */
  #updatedContent({ content }: CountedProfile, keepsCheckedValues: boolean): string | undefined {
    const shapeOfContent = (text: string): string => {
      const [settings, groups, ...rest] = JSON.parse(text) as ProfileContent
      const shapes = groups.map(([name, policy]) => [name, shapeOf(policy, keepsCheckedValues)])
      return JSON.stringify([shapeOf(settings, keepsCheckedValues), shapes, rest])
    }
    const [, groups, , longest] = JSON.parse(content) as ProfileContent
    const chain = this.#source.catalog.definitions.filter(({ prefix }) => longest.startsWith(prefix))
    const names = new Set(groups.map(([name]) => name))
    const excluded = chain.flatMap(one => one.groups.map(({ name }) => name)).filter(name => !names.has(name))
    const shape = shapeOfContent(content)
    // A dead-letter stream goes without the first definitions.
    for (let skipped = 0; skipped < chain.length; skipped++) {
      const updated = this.#contentOf(chain.slice(skipped), excluded)
      if (shapeOfContent(updated) === shape) return updated
    }
    return undefined
  }

  #branchOf(key: string): Branch | undefined {
    const longest = this.#source.longest(key)
    return longest && (this.#branches.get(longest) ?? this.#addBranch(longest))
  }

  #addBranch(longest: Definition): Branch {
    const { definitions } = this.#source.catalog
    const chain = definitions.filter(({ prefix }) => longest.prefix.startsWith(prefix))
    const shares = (prefix: string, name: string): boolean =>
      chain.some(one => overlap(one.prefix, prefix) && one.groups.some(group => group.name === name))
    const senders = definitions.flatMap(({ prefix, groups }) =>
      groups.filter(({ name, settings }) => settings.deadLetter !== undefined && shares(prefix, name)),
    )
    const branch = { chain, senders, profiles: new Map() }
    this.#branches.set(longest, branch)
    return branch
  }

  #resolve(chain: readonly Definition[], excluded: readonly string[]): CountedProfile {
    const content = this.#contentOf(chain, excluded)
    for (const profile of this.#byNumber.values()) if (profile.content === content) return profile
    return this.#add(this.#owner.newNumber(), content)
  }

  #add(number: number, content: string): CountedProfile {
    const [settings, groups, queues, prefix, serial = 0, totals = []] = JSON.parse(content) as ProfileContent
    const profile = {
      number,
      settings,
      groups: new Map(groups),
      queues,
      totals,
      content,
      prefix,
      serial,
      streams: 0,
      isReplaced: false,
    }
    this.#byNumber.set(number, profile)
    this.#owner.profiles.set(number, profile)
    return profile
  }
}

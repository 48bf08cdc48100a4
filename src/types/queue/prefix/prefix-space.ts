// The prefixes of one database: its definitions, a ready queue for each group, and what adoption has yet to do.
//
// Invariant: a stream is counted and has a profile with the content that its key gives, unless it is a stray or under a
// changed prefix.

import type { TreeOwner } from '../policy/item-tree.js'
import { decodeCatalog, EMPTY_CATALOG, encodeCatalog, encodeDefinition, haveSameShape } from './catalog.js'
import type { Catalog, Definition, GroupDefinition } from './catalog.js'
import { closestTo, commonPrefix, hasOriginUnder, LETTERS_EXPECTED_FROM, NO_ORIGINS } from './letter-origins.js'
import type { Profile } from './membership.js'
import { contentOf, updatedContent } from './profile-content.js'
import type { ProfileContent } from './profile-content.js'
import { queueKey, ReadyQueue } from './ready-queue.js'
import type { StoredQueue } from './ready-queue.js'
import { isLetterTarget } from './resolve.js'

/** With more, a pass over all keys finds them. */
const UNADOPTED_MAX = 1024
const CHANGED_MAX = 64
/**
 * Each change that needs a pass can add a profile to a prefix. The streams of the smallest ones are adopted instead.
 */
const UPDATED_PROFILES_MAX = 16

export interface SpaceOwner extends TreeOwner {
  /** Of all databases, by id. */
  readonly queues: Map<number, ReadyQueue>
  readonly profiles: Map<number, CountedProfile>
  /** Whether a stream may refer to a profile that does not count it, also one of another database. */
  readonly hasUncounted: boolean
  newNumber(): number
}

export interface CountedProfile extends Profile {
  /** Several profiles may have the same. */
  readonly content: string
  /** The longest prefix of its streams. */
  readonly prefix: string
  /** Counted streams that have it. */
  streams: number
}

export type StoredSpace = [
  catalog: string,
  queues: StoredQueue[],
  profiles: [number: number, streams: number, content: string][],
  changed: string[],
  unadopted: string[],
  hasLostTrack: boolean,
  unchecked?: readonly string[],
]

/** The keys whose longest prefix is one definition. */
interface Branch {
  /** Shortest first. */
  readonly chain: readonly Definition[]
  /** The groups whose dead letters must not come back to them through these keys. */
  readonly senders: readonly GroupDefinition[]
  /** By the prefixes and groups that a dead-letter stream goes without. */
  readonly profiles: Map<string, CountedProfile>
}

/** A group's DEADLETTER that may lie under a prefix of the streams that it serves. */
interface OwnTarget extends GroupDefinition {
  readonly prefix: string
}

/** One walk over the keys. A change does not start it over, but is left to the next. */
export interface Pass {
  cursor: bigint
  /** It has left out a stream: one that it may not change now, or one that needs disk space. */
  hasSkipped: boolean
  lacksRoom: boolean
  /** What has happened since it began. */
  changed: string[]
  hasLostTrack: boolean
}

/** A walk over the keys after options have changed in place. As with a Pass, a later change is left to the next. */
export interface Recheck {
  cursor: bigint
  readonly prefixes: readonly string[]
}

export class PrefixSpace {
  /** Keys that have got a stream which is not adopted yet. */
  readonly unadopted = new Set<string>()
  /** Where the pass over the keys goes on. It starts over after a restart, which changes their order. */
  pass: Pass | undefined
  recheck: Recheck | undefined
  /** All that is left to adopt belongs to another shard at present. */
  isStalled = false
  /** All that is left to adopt would take disk space. */
  needsRoom = false
  readonly #owner: SpaceOwner
  #catalog = EMPTY_CATALOG
  #definitions = new Map<string, Definition>()
  /** Of the prefixes, descending. */
  #lengths: number[] = []
  #branches = new Map<Definition, Branch>()
  /** By wait key, in the order of the catalog. */
  #queues = new Map<string, ReadyQueue>()
  /** By number. */
  readonly #profiles = new Map<number, CountedProfile>()
  /** What contentAfterPass() has found under the present catalog. */
  readonly #contentsAfterPass = new Map<CountedProfile, string | undefined>()
  readonly #queueIdOf = (prefix: string, group: string): number => this.queue(prefix, group)!.id
  #ownTargets: OwnTarget[] = []
  /** Prefixes whose streams may have an outdated profile. Replicas have the same, so they are forgotten all at once. */
  #changed: string[] = []
  /** The part of them that this process has not passed over since. */
  #unvisited: string[] = []
  /** Any stream may be uncounted here, whatever the primary has adopted. */
  #hasLostTrack = false
  #unchecked: readonly string[] = []

  /** @throws CorruptionError */
  constructor(owner: SpaceOwner, stored?: StoredSpace) {
    this.#owner = owner
    if (stored === undefined) return
    const [catalog, queues, profiles, changed, unadopted, hasLostTrack, unchecked = []] = stored
    this.#index(decodeCatalog(catalog), queues.values())
    for (const [number, streams, content] of profiles) this.#addProfile(number, content).streams = streams
    for (const key of unadopted) this.unadopted.add(key)
    this.#changed = this.#unvisited = changed
    this.#hasLostTrack = hasLostTrack
    this.#unchecked = unchecked
  }

  get catalog(): Catalog {
    return this.#catalog
  }

  get queues(): Iterable<ReadyQueue> {
    return this.#queues.values()
  }

  get needsPass(): boolean {
    return this.#changed.length > 0 || this.#hasLostTrack
  }

  /** Prefixes under which this server's tickets and timers may be late, since options have changed in place. */
  get unchecked(): readonly string[] {
    return this.#unchecked
  }

  get hasUncounted(): boolean {
    return this.unadopted.size > 0 || this.#hasLostTrack
  }

  get isAdopting(): boolean {
    return this.needsPass || this.unadopted.size > 0
  }

  /** The pass is complete, but a stream that has moved to another database may still rely on a profile's old values. */
  get awaitsOtherDatabases(): boolean {
    return this.#unvisited.length === 0 && !this.hasUncounted && this.#owner.hasUncounted
  }

  isAdoptingUnder(prefix: string): boolean {
    if (this.#hasLostTrack || this.#unvisited.some(other => overlap(other, prefix))) return true
    return [...this.unadopted].some(key => key.startsWith(prefix))
  }

  /** Whether the stream may need adoption before a write or its timer. */
  mayBeOutdated(key: string): boolean {
    // Earlier releases stored no origins.
    return this.isAdopting || this.expectedOrigin(key) !== undefined
  }

  get isUnused(): boolean {
    return this.#catalog.stamp === 0 && this.#definitions.size === 0 && !this.isAdopting
  }

  definition(prefix: string): Definition | undefined {
    return this.#definitions.get(prefix)
  }

  queue(prefix: string, group: string): ReadyQueue | undefined {
    return this.#queues.get(queueKey(prefix, group))
  }

  /** The longest prefix comes last. */
  queuesOf(key: string, origins = NO_ORIGINS): ReadyQueue[] {
    return this.profileOf(key, origins)?.queues.map(id => this.#owner.queues.get(id)!) ?? []
  }

  /** Whether a stream with this key is under a prefix, or may still think so. */
  covers(key: string): boolean {
    return this.#longest(key) !== undefined || this.awaitsPass(key) || this.unadopted.has(key)
  }

  awaitsPass(key: string): boolean {
    if (this.#changed.length > 0 && this.#changed.some(prefix => key.startsWith(prefix))) return true
    return this.#hasLostTrack && this.#longest(key) !== undefined
  }

  /** As awaitsPass(), unless a pass of this process has been there since. */
  needsVisit(key: string): boolean {
    if (this.#unvisited.some(prefix => key.startsWith(prefix))) return true
    return this.#hasLostTrack && this.#longest(key) !== undefined
  }

  sharesPrefix(a: string, b: string): boolean {
    return this.#longest(commonPrefix(a, b)) !== undefined
  }

  /** Of a key that a prefix group names as its DEADLETTER: the closest prefix that the group serves. */
  expectedOrigin(key: string): string | undefined {
    let origin: string | undefined
    for (const { prefix, name, settings } of this.#ownTargets) {
      if (!isLetterTarget(this.#catalog, settings, key) || !this.sharesPrefix(key, prefix)) continue
      // A nested prefix with this group has work queues too, unless it was made for the letters.
      const nested = this.#branchOf(key)!.chain.findLast(
        one => !one.prefix.startsWith(settings.deadLetter!) && one.groups.some(group => group.name === name),
      )
      origin = closestTo(key, [origin, prefix, nested?.prefix.startsWith(prefix) === true ? nested.prefix : undefined])
    }
    return origin
  }

  /** The streams that have adopted the prefix. */
  streamCount(prefix: string): number {
    let streams = 0
    for (const profile of this.#profiles.values()) if (profile.prefix.startsWith(prefix)) streams += profile.streams
    return streams
  }

  /** What the definitions give a stream with this key; undefined if no prefix applies. */
  profileOf(key: string, origins = NO_ORIGINS): CountedProfile | undefined {
    const branch = this.#branchOf(key)
    const skipped = branch?.chain.findIndex(({ prefix }) => !hasOriginUnder(origins, prefix)) ?? -1
    if (branch === undefined || skipped < 0) return undefined
    const excluded = branch.senders
      .filter(({ settings }) => isLetterTarget(this.#catalog, settings, key))
      .map(({ name }) => name)
    const variant = skipped + excluded.length === 0 ? '' : JSON.stringify([skipped, excluded])
    let profile = branch.profiles.get(variant)
    if (profile === undefined)
      branch.profiles.set(variant, (profile = this.#resolve(branch.chain.slice(skipped), excluded)))
    return profile
  }

  /** As profileOf(), for a stream that is yet to be created. */
  profileOfNew(key: string): CountedProfile | undefined {
    return this.profileOf(key, { [LETTERS_EXPECTED_FROM]: this.expectedOrigin(key) })
  }

  /** Returns the queues that have gone. */
  setCatalog(catalog: Catalog): ReadyQueue[] {
    this.#owner.markDirty()
    const [previous, before, queues] = [this.#catalog, this.#definitions, [...this.queues]]
    this.#index(catalog)
    if (haveSameShape(previous, catalog)) {
      const changed = previous.definitions.filter(
        old => encodeDefinition(old) !== encodeDefinition(this.#definitions.get(old.prefix)!),
      )
      this.#updateProfiles(({ prefix }) => changed.some(old => prefix.startsWith(old.prefix)), true)
      return []
    }
    const hasTarget = (definition?: Definition): boolean =>
      definition?.groups.some(({ settings }) => settings.deadLetter !== undefined) === true
    for (const prefix of new Set([...before.keys(), ...this.#definitions.keys()])) {
      const [old, now] = [before.get(prefix), this.#definitions.get(prefix)]
      if (old !== undefined && now !== undefined && encodeDefinition(old) === encodeDefinition(now)) continue
      this.#noteChange(prefix)
      if (!hasTarget(old) && !hasTarget(now)) continue
      // A target may lie outside the prefix, under a shorter one.
      for (const { settings } of [...(old?.groups ?? []), ...(now?.groups ?? [])]) {
        const { deadLetter } = settings
        if (deadLetter !== undefined && this.#longest(deadLetter) !== undefined) this.#noteChange(deadLetter)
      }
    }
    this.#forgetProfiles()
    const gone = queues.filter(queue => !this.#queues.has(queue.waitKey))
    for (const queue of gone) this.#dropQueue(queue)
    return gone
  }

  /** The content that updateAfterPass() will give a profile; undefined if its streams have to be adopted. */
  contentAfterPass(profile: CountedProfile): string | undefined {
    if (this.#contentsAfterPass.has(profile)) return this.#contentsAfterPass.get(profile)
    const larger = [...this.#profiles.values()].filter(
      ({ prefix, streams }) => prefix === profile.prefix && streams >= profile.streams,
    )
    const content = larger.length > UPDATED_PROFILES_MAX ? undefined : this.#updatedContent(profile, false)
    this.#contentsAfterPass.set(profile, content)
    return content
  }

  /**
   * Gives the new values to the streams that a complete pass has left alone, because nothing that they store depends on
   * the old ones. Returns whether there were any.
   */
  updateAfterPass(): boolean {
    this.#owner.markDirty()
    return this.#updateProfiles(({ streams }) => streams > 0, false)
  }

  /** Replaces profiles under their numbers, so that their streams have the present values. False if none differs. */
  #updateProfiles(isChosen: (profile: CountedProfile) => boolean, keepsCheckedValues: boolean): boolean {
    let hasUpdated = false
    for (const profile of [...this.#profiles.values()].filter(isChosen)) {
      const content = this.#updatedContent(profile, keepsCheckedValues)
      if (content === undefined || content === profile.content) continue
      profile.isReplaced = hasUpdated = true
      this.#addProfile(profile.number, content).streams = profile.streams
      this.#unchecked = withPrefix(this.#unchecked, profile.prefix)
    }
    return hasUpdated
  }

  #updatedContent({ content }: CountedProfile, keepsCheckedValues: boolean): string | undefined {
    return updatedContent(content, this.#catalog.definitions, this.#queueIdOf, keepsCheckedValues)
  }

  endRecheck({ prefixes }: Recheck): void {
    this.#owner.markDirty()
    this.recheck = undefined
    if (prefixes === this.#unchecked) this.#unchecked = []
  }

  addUnadopted(key: string): void {
    this.#owner.markDirty()
    this.isStalled = this.needsRoom = false
    if (this.unadopted.add(key).size <= UNADOPTED_MAX) return
    this.unadopted.clear()
    this.#hasLostTrack = true
    if (this.pass !== undefined) this.pass.hasLostTrack = true
  }

  removeUnadopted(key: string): void {
    if (this.unadopted.size === 0 || !this.unadopted.has(key)) return
    this.#owner.markDirty()
    this.unadopted.delete(key)
  }

  /** After a pass that has left out no stream. Returns whether no other is needed. */
  completePass({ changed, hasLostTrack }: Pass): boolean {
    this.#owner.markDirty()
    this.#unvisited = changed
    this.#hasLostTrack = hasLostTrack
    return changed.length === 0 && !hasLostTrack
  }

  /** @param isOwn this server has made the pass, and not its primary */
  endPass(isOwn: boolean): void {
    this.#owner.markDirty()
    this.#changed = this.#unvisited = []
    this.pass = undefined
    if (isOwn) this.#hasLostTrack = false
    this.#forgetProfiles()
  }

  /** Empties the queues. With new ids they void all marks, so a pass fills them again. */
  rebuild(): void {
    this.#owner.rows.attempt.changes.exempt('prefix-state', () => this.#renewQueues())
    this.#hasLostTrack = true
    this.isStalled = this.needsRoom = false
  }

  /** The database has been emptied. */
  flush(): void {
    this.#renewQueues()
    this.unadopted.clear()
    for (const profile of this.#profiles.values()) profile.streams = 0
    this.endPass(true)
  }

  stored(): StoredSpace {
    return [
      encodeCatalog(this.#catalog),
      Array.from(this.queues, queue => queue.stored()),
      Array.from(this.#profiles.values(), ({ number, streams, content }) => [number, streams, content]),
      this.#changed,
      [...this.unadopted],
      this.#hasLostTrack,
      this.#unchecked,
    ]
  }

  #renewQueues(): void {
    this.#owner.markDirty()
    for (const queue of this.queues) this.#dropQueue(queue)
    this.#queues.clear()
    this.#index(this.#catalog)
    this.pass = undefined
  }

  #dropQueue(queue: ReadyQueue): void {
    queue.drop()
    this.#owner.queues.delete(queue.id)
  }

  #noteChange(prefix: string): void {
    this.#changed = withPrefix(this.#changed, prefix)
    this.#unvisited = withPrefix(this.#unvisited, prefix)
    if (this.pass !== undefined) this.pass.changed = withPrefix(this.pass.changed, prefix)
    this.isStalled = this.needsRoom = false
  }

  #index(catalog: Catalog, stored?: Iterator<StoredQueue, undefined>): void {
    const owner = this.#owner
    const { definitions } = (this.#catalog = catalog)
    this.#definitions = new Map(definitions.map(definition => [definition.prefix, definition]))
    this.#lengths = [...new Set(definitions.map(({ prefix }) => prefix.length))].sort((a, b) => b - a)
    this.#branches = new Map()
    this.#contentsAfterPass.clear()
    this.#ownTargets = definitions.flatMap(({ prefix, groups }) =>
      groups.flatMap(group => {
        const { deadLetter } = group.settings
        const isOwn = deadLetter !== undefined && (this.sharesPrefix(deadLetter, prefix) || overlap(deadLetter, prefix))
        return isOwn ? [{ ...group, prefix }] : []
      }),
    )
    const queues = definitions.flatMap(({ prefix, groups }) =>
      groups.map(({ name, settings }) => {
        const state = stored?.next().value
        const queue =
          this.queue(prefix, name) ?? new ReadyQueue(owner, state?.[0] ?? owner.newNumber(), prefix, name, state)
        queue.pausedUntilMs = settings.pausedUntil ?? 0
        return queue
      }),
    )
    this.#queues = new Map(queues.map(queue => [queue.waitKey, queue]))
    for (const queue of queues) owner.queues.set(queue.id, queue)
  }

  #longest(key: string): Definition | undefined {
    for (const length of this.#lengths) {
      const definition = length <= key.length ? this.#definitions.get(key.slice(0, length)) : undefined
      if (definition !== undefined) return definition
    }
    return undefined
  }

  #branchOf(key: string): Branch | undefined {
    const longest = this.#longest(key)
    return longest && (this.#branches.get(longest) ?? this.#addBranch(longest))
  }

  #addBranch(longest: Definition): Branch {
    const { definitions } = this.#catalog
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
    const content = contentOf(chain, excluded, this.#queueIdOf)
    for (const profile of this.#profiles.values()) if (profile.content === content) return profile
    return this.#addProfile(this.#owner.newNumber(), content)
  }

  #addProfile(number: number, content: string): CountedProfile {
    const [settings, groups, queues, prefix] = JSON.parse(content) as ProfileContent
    const profile = {
      number,
      settings,
      groups: new Map(groups),
      queues,
      content,
      prefix,
      streams: 0,
      isReplaced: false,
    }
    this.#profiles.set(number, profile)
    this.#owner.profiles.set(number, profile)
    return profile
  }

  #forgetProfiles(): void {
    this.#branches.clear()
    this.#contentsAfterPass.clear()
    if (this.#owner.hasUncounted) return
    for (const { number, streams, queues } of this.#profiles.values()) {
      // Streams that were lost to corruption are still counted.
      const isOutdated = !this.isAdopting && (this.isUnused || queues.some(id => !this.#owner.queues.has(id)))
      if (streams > 0 && !isOutdated) continue
      this.#profiles.delete(number)
      this.#owner.profiles.delete(number)
    }
  }
}

function overlap(a: string, b: string): boolean {
  return a.startsWith(b) || b.startsWith(a)
}

/** No item of the result begins with another. */
function withPrefix(prefixes: readonly string[], prefix: string): string[] {
  const all = prefixes.filter(other => !other.startsWith(prefix))
  if (!all.some(other => prefix.startsWith(other))) all.push(prefix)
  return all.length > CHANGED_MAX ? [all.reduce(commonPrefix)] : all
}

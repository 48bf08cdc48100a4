// The prefixes of one database: its definitions, and a ready queue for each group.
//
// Invariant: a stream is counted and has a profile with the content that its key gives, unless it is a stray or under a
// changed prefix.

import type { Mutable } from 'millrace-shared/mutable'
import { AdoptionState } from './adoption-state.js'
import type { AdoptionOwner, StoredAdoption } from './adoption-state.js'
import { decodeCatalog, EMPTY_CATALOG, encodeCatalog, encodeDefinition, haveSameShape } from './catalog.js'
import type { Catalog, Definition, GroupDefinition } from './catalog.js'
import { closestTo, commonPrefix, LETTERS_EXPECTED_FROM, namedSourceOf, NO_ORIGINS, overlap } from './letter-origins.js'
import type { StoredTotal } from './prefix-total.js'
import { Profiles } from './profiles.js'
import type { CountedProfile, ProfileOwner, StoredProfile } from './profiles.js'
import { queueKey, ReadyQueue } from './ready-queue.js'
import type { StoredQueue } from './ready-queue.js'
import { isLetterTarget } from './resolve.js'
import { Totals } from './totals.js'
import type { TotalsOwner } from './totals.js'

export interface SpaceOwner extends TotalsOwner, AdoptionOwner, ProfileOwner {
  /** Of all databases, by id. */
  readonly queues: Map<number, ReadyQueue>
}

export type StoredSpace = [catalog: string, queues: StoredQueue[], profiles: StoredProfile[], ...StoredAdoption]

/** A group's DEADLETTER that may lie under a prefix of the streams that it serves. */
interface OwnTarget extends GroupDefinition {
  readonly prefix: string
}

export class PrefixSpace {
  readonly adoption: AdoptionState
  readonly profiles: Profiles
  readonly totals: Totals
  /** Only setCatalog() changes it. */
  readonly catalog = EMPTY_CATALOG
  readonly #owner: SpaceOwner
  #definitions = new Map<string, Definition>()
  /** Of the prefixes, descending. */
  #lengths: number[] = []
  /** By wait key, in the order of the catalog. */
  #queues = new Map<string, ReadyQueue>()
  #ownTargets: OwnTarget[] = []

  /** @throws CorruptionError */
  constructor(owner: SpaceOwner, stored?: StoredSpace, totals?: readonly StoredTotal[]) {
    this.#owner = owner
    this.adoption = new AdoptionState(owner, key => this.longest(key) !== undefined)
    this.profiles = new Profiles(owner, this)
    this.totals = new Totals(owner)
    if (stored === undefined) return
    const [catalog, queues, profiles, ...adoption] = stored
    this.#index(decodeCatalog(catalog), queues.values(), totals)
    this.profiles.load(profiles)
    this.adoption.load(adoption)
    // During an upgrade of a cluster, an earlier release may have stored the limit without counting.
    if (this.totals.all.length > (totals?.length ?? 0)) this.adoption.loseTrack()
  }

  get queues(): Iterable<ReadyQueue> {
    return this.#queues.values()
  }

  /** Whether the stream may need adoption before a write or its timer. */
  mayBeOutdated(key: string): boolean {
    if (this.adoption.isAdopting) return true
    // Earlier releases stored no origins, or too short ones.
    return this.expectedOrigin(key) !== undefined || (namedSourceOf(key) !== undefined && this.covers(key))
  }

  get isUnused(): boolean {
    return this.catalog.stamp === 0 && this.#definitions.size === 0 && !this.adoption.isAdopting
  }

  definition(prefix: string): Definition | undefined {
    return this.#definitions.get(prefix)
  }

  queue(prefix: string, group: string): ReadyQueue | undefined {
    return this.#queues.get(queueKey(prefix, group))
  }

  /** The longest prefix comes last. */
  queuesOf(key: string, origins = NO_ORIGINS): ReadyQueue[] {
    return this.profiles.of(key, origins)?.queues.map(id => this.#owner.queues.get(id)!) ?? []
  }

  /** Whether a stream with this key is under a prefix, or may still think so. */
  covers(key: string): boolean {
    return this.longest(key) !== undefined || this.adoption.awaitsPass(key) || this.adoption.unadopted.has(key)
  }

  sharesPrefix(a: string, b: string): boolean {
    return this.longest(commonPrefix(a, b)) !== undefined
  }

  /** Of a key that a prefix group names as its DEADLETTER: the closest prefix that the group serves. */
  expectedOrigin(key: string): string | undefined {
    let origin: string | undefined
    for (const { prefix, name, settings } of this.#ownTargets) {
      if (!isLetterTarget(this.catalog, settings, key) || !this.sharesPrefix(key, prefix)) continue
      // A nested prefix with this group has work queues too, unless it was made for the letters.
      const nested = this.profiles
        .chainOf(key)
        .findLast(one => !one.prefix.startsWith(settings.deadLetter!) && one.groups.some(group => group.name === name))
      origin = closestTo(key, [origin, prefix, nested?.prefix.startsWith(prefix) === true ? nested.prefix : undefined])
    }
    return origin
  }

  /** As Profiles.of(), for a stream that is yet to be created. */
  profileOfNew(key: string): CountedProfile | undefined {
    return this.profiles.of(key, { [LETTERS_EXPECTED_FROM]: this.expectedOrigin(key) })
  }

  /** Returns the queues that have gone. */
  setCatalog(catalog: Catalog): ReadyQueue[] {
    this.#owner.markDirty()
    const [previous, before, queues] = [this.catalog, this.#definitions, [...this.queues]]
    this.#index(catalog)
    this.adoption.passPause.reset()
    if (haveSameShape(previous, catalog)) {
      const changed = previous.definitions.filter(
        old => encodeDefinition(old) !== encodeDefinition(this.#definitions.get(old.prefix)!),
      )
      this.profiles.update(({ prefix }) => changed.some(old => prefix.startsWith(old.prefix)), true)
      return []
    }
    for (const prefix of new Set([...before.keys(), ...this.#definitions.keys()])) {
      const [old, now] = [before.get(prefix), this.#definitions.get(prefix)]
      if (old !== undefined && now !== undefined && encodeDefinition(old) === encodeDefinition(now)) continue
      this.adoption.noteChange(prefix)
      // A target may lie outside the prefix, under a shorter one.
      for (const { settings } of [...(old?.groups ?? []), ...(now?.groups ?? [])]) {
        const { deadLetter } = settings
        if (deadLetter !== undefined && this.longest(deadLetter) !== undefined) this.adoption.noteChange(deadLetter)
      }
    }
    this.#takeOrders(previous.serial ?? 0)
    this.#forgetProfiles()
    const gone = queues.filter(queue => !this.#queues.has(queue.waitKey))
    for (const queue of gone) this.#dropQueue(queue)
    return gone
  }

  /** @param knownSerial that of the catalog before */
  #takeOrders(knownSerial: number): void {
    const { adoption } = this
    for (const order of this.catalog.orders ?? []) if (order.serial > knownSerial) adoption.noteOrder(order)
    adoption.orders = adoption.orders.filter(one => one.kind === 'destroy' || this.queue(one.prefix, one.group))
  }

  /** @param isOwn this server has made the pass, and not its primary */
  endPass(isOwn: boolean): void {
    this.#owner.markDirty()
    this.adoption.forgetChanges(isOwn)
    this.#forgetProfiles()
  }

  /** Empties the queues and totals. With new ids they void all marks, so a pass fills them again. */
  rebuild(): void {
    this.#owner.rows.attempt.changes.exempt('prefix-state', () => this.#renewQueues())
    this.adoption.loseTrack()
  }

  /** The database has been emptied. */
  flush(): void {
    this.#renewQueues()
    this.adoption.unadopted.clear()
    this.profiles.clearCounts()
    this.endPass(true)
  }

  stored(): StoredSpace {
    return [
      encodeCatalog(this.catalog),
      Array.from(this.queues, queue => queue.stored()),
      this.profiles.stored(),
      ...this.adoption.stored(),
    ]
  }

  #renewQueues(): void {
    this.#owner.markDirty()
    for (const queue of this.queues) this.#dropQueue(queue)
    this.#queues.clear()
    this.totals.follow(EMPTY_CATALOG)
    this.#index(this.catalog)
  }

  #dropQueue(queue: ReadyQueue): void {
    queue.drop()
    this.#owner.queues.delete(queue.id)
  }

  #index(
    this: Mutable<PrefixSpace>,
    catalog: Catalog,
    stored?: Iterator<StoredQueue, undefined>,
    totals?: readonly StoredTotal[],
  ): void {
    const owner = this.#owner
    const { definitions } = (this.catalog = catalog)
    this.#definitions = new Map(definitions.map(definition => [definition.prefix, definition]))
    this.#lengths = [...new Set(definitions.map(({ prefix }) => prefix.length))].sort((a, b) => b - a)
    this.profiles.clearCaches()
    this.totals.follow(catalog, totals)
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

  longest(key: string): Definition | undefined {
    for (const length of this.#lengths) {
      const definition = length <= key.length ? this.#definitions.get(key.slice(0, length)) : undefined
      if (definition !== undefined) return definition
    }
    return undefined
  }

  #forgetProfiles(): void {
    this.profiles.clearCaches()
    if (this.#owner.hasUncounted) return
    const isGone = (id: number): boolean => !this.#owner.queues.has(id) && !this.#owner.totals.has(id)
    // Streams that were lost to corruption are still counted.
    const isOutdated = ({ queues, totals }: CountedProfile): boolean =>
      !this.adoption.isAdopting && (this.isUnused || [...queues, ...totals].some(isGone))
    this.profiles.remove(profile => profile.streams <= 0 || isOutdated(profile))
  }
}

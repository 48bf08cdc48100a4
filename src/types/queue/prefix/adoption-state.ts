// What adoption has yet to do in one database: the streams and prefixes that wait, and how far its passes have come.

import type { Mutable } from 'millrace-shared/mutable'
import { PassPause } from '../policy/pass-pause.js'
import { commonPrefix, overlap } from './letter-origins.js'
import { withOrder } from './orders.js'
import type { Order } from './orders.js'

/** With more, a pass over all keys finds them. */
const UNADOPTED_MAX = 1024
const CHANGED_MAX = 64

export interface AdoptionOwner {
  /** Whether a stream may refer to a profile that does not count it, also one of another database. */
  readonly hasUncounted: boolean
  markDirty(): void
}

export type StoredAdoption = [
  changed: string[],
  unadopted: string[],
  hasLostTrack: boolean,
  unchecked?: readonly string[],
  orders?: readonly Order[],
]

/** One walk over the keys. A change does not start it over, but is left to the next. */
export interface Pass {
  cursor: bigint
  /** It has left out a stream: one that it may not change now, or one that needs disk space. */
  hasSkipped: boolean
  lacksRoom: boolean
  hasUnreadable: boolean
  /** What has happened since it began. */
  changed: string[]
  hasLostTrack: boolean
}

/** A walk over the keys after options have changed in place. As with a Pass, a later change is left to the next. */
export interface Recheck {
  cursor: bigint
  readonly prefixes: readonly string[]
  /** Prefixes that cover the streams which it could not read. */
  unreadable: string[]
}

export class AdoptionState {
  /** Keys that have got a stream which is not adopted yet. */
  readonly unadopted = new Set<string>()
  /** Where the pass over the keys goes on. It starts over after a restart, which changes their order. */
  pass: Pass | undefined
  recheck: Recheck | undefined
  /** The stream whose many groups are being read before its adoption, and the steps that this has taken. */
  opening: { readonly key: string; readonly turn: number } | undefined = undefined
  readonly passPause = new PassPause()
  readonly recheckPause = new PassPause()
  /** All that is left to adopt belongs to another shard at present. */
  isStalled = false
  /** All that is left to adopt would take disk space. */
  needsRoom = false
  /** Prefixes under which this server's tickets and timers may be late, since options have changed in place. */
  readonly unchecked: readonly string[] = []
  /** Those that a stream under a changed prefix may not have been through. */
  orders: readonly Order[] = []
  /** The stream in which an order is being carried out. Its lookups must not begin another adoption. */
  orderedKey: string | undefined = undefined
  readonly #owner: AdoptionOwner
  readonly #isUnderPrefix: (key: string) => boolean
  /** Prefixes whose streams may have an outdated profile. Replicas have the same, so they are forgotten all at once. */
  #changed: string[] = []
  /** The part of them that this process has not passed over since. */
  #unvisited: string[] = []
  /** Any stream may be uncounted here, whatever the primary has adopted. */
  #hasLostTrack = false

  constructor(owner: AdoptionOwner, isUnderPrefix: (key: string) => boolean) {
    this.#owner = owner
    this.#isUnderPrefix = isUnderPrefix
  }

  load(
    this: Mutable<AdoptionState>,
    [changed, unadopted, hasLostTrack, unchecked = [], orders = []]: StoredAdoption,
  ): void {
    for (const key of unadopted) this.unadopted.add(key)
    this.#changed = this.#unvisited = changed
    this.#hasLostTrack = hasLostTrack
    this.unchecked = unchecked
    this.orders = orders
  }

  stored(): StoredAdoption {
    return [this.#changed, [...this.unadopted], this.#hasLostTrack, this.unchecked, this.orders]
  }

  get needsPass(): boolean {
    return this.#changed.length > 0 || this.#hasLostTrack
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

  awaitsPass(key: string): boolean {
    if (this.#changed.length > 0 && this.#changed.some(prefix => key.startsWith(prefix))) return true
    return this.#hasLostTrack && this.#isUnderPrefix(key)
  }

  /** As awaitsPass(), unless a pass of this process has been there since. */
  needsVisit(key: string): boolean {
    if (this.#unvisited.some(prefix => key.startsWith(prefix))) return true
    return this.#hasLostTrack && this.#isUnderPrefix(key)
  }

  endRecheck(this: Mutable<AdoptionState>, { prefixes, unreadable }: Recheck, nowMs: number): void {
    this.#owner.markDirty()
    this.recheck = undefined
    if (prefixes !== this.unchecked) return
    this.unchecked = unreadable
    if (unreadable.length > 0) this.recheckPause.begin(nowMs)
  }

  /** Leaves a stream that cannot be read now to a later pass. */
  revisit(key: string): void {
    this.#owner.markDirty()
    this.noteChange(key)
    if (this.pass !== undefined) this.pass.hasUnreadable = true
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

  noteChange(prefix: string): void {
    this.#changed = withPrefix(this.#changed, prefix)
    this.#unvisited = withPrefix(this.#unvisited, prefix)
    if (this.pass !== undefined) this.pass.changed = withPrefix(this.pass.changed, prefix)
    this.isStalled = this.needsRoom = false
  }

  noteOrder(order: Order): void {
    this.orders = withOrder(this.orders, order)
    this.noteChange(order.prefix)
  }

  /** Options under the prefix have changed in place. */
  noteUpdate(this: Mutable<AdoptionState>, prefix: string): void {
    this.unchecked = withPrefix(this.unchecked, prefix)
    this.recheckPause.reset()
  }

  /** Every stream under a prefix needs a visit. */
  loseTrack(): void {
    this.#hasLostTrack = true
    this.isStalled = this.needsRoom = false
    this.#abandonPass()
  }

  /** @param isOwn this server has made the pass, and not its primary */
  forgetChanges(isOwn: boolean): void {
    this.#changed = this.#unvisited = []
    this.orders = []
    if (isOwn) this.#hasLostTrack = false
    this.#abandonPass()
  }

  #abandonPass(): void {
    this.pass = undefined
    this.passPause.reset()
  }
}

/** No item of the result begins with another. */
export function withPrefix(prefixes: readonly string[], prefix: string): string[] {
  const all = prefixes.filter(other => !other.startsWith(prefix))
  if (!all.some(other => prefix.startsWith(other))) all.push(prefix)
  return all.length > CHANGED_MAX ? [all.reduce(commonPrefix)] : all
}

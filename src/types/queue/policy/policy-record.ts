// The policy of a stream or a consumer group, with its counters, trees and timer. It is a section of its owner's
// record, and is loaded, copied and dropped with it. Everything but the timer changes only through journaled effects.

import { assert } from '../../../base/assert.js'
import { parseId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import type { Steps } from '../../../base/steps.js'
import type { Row } from '../../../storage/row.js'
import { differ } from '../prefix/catalog.js'
import type { Profile } from '../prefix/membership.js'
import { PrefixRegistry } from '../prefix/prefix-registry.js'
import { inherit, INHERITED, ownSettings } from '../prefix/resolve.js'
import { ItemTree } from './item-tree.js'
import type { Item, TreeOwner } from './item-tree.js'
import { decodePolicy, encodePolicy, TREES_MAX } from './policy-codec.js'
import type { Scalars } from './policy-codec.js'
import { SmallTree } from './small-tree.js'
import type { TextList } from './text-list.js'
import { TIME_MS_MAX, TimerIndex } from './timer-index.js'
import type { TimerTarget } from './timer-index.js'

/** An estimate of its heap memory, without open trees. */
const RECORD_BYTES = 600
/** A policy in pages stores its own settings, and under this name the number of the profile that has the others. */
const PROFILE = 'profile'

export type PolicyOwner = Row & TreeOwner

/** The policy of a packed stream or group. Its owner stores it, and derives its timer. */
export interface PackedPolicy {
  readonly settings: Scalars
  readonly state: Record<string, number | string>
  /** See SmallTree. */
  readonly trees: readonly TextList[]
}

export class PolicyRecord {
  readonly isPacked: boolean
  protected readonly index: TimerIndex | undefined
  protected released = false
  /** What a stream under a prefix stores with its policy, encoded. */
  protected storedMembership: Buffer | undefined
  readonly #owner: TreeOwner
  readonly #target: TimerTarget
  #settings: Scalars = {}
  #profile: Profile | undefined
  /** What encode() makes of these two. */
  #storedSettings: Scalars | undefined
  #state: Record<string, number | string> = {}
  #trees: ItemTree[] = []
  /** Parsed values, by name. */
  #ids: Map<string, { readonly text: string; readonly id: StreamId | undefined }> | undefined
  #dueMs = Infinity
  /** The earliest wakeAt() since the timer's handler began. */
  #requestedMs = Infinity

  /** @param stored for a PolicyOwner, the result of encode() @throws CorruptionError */
  constructor(owner: TreeOwner, target: TimerTarget, stored?: Buffer | PackedPolicy) {
    this.#owner = owner
    this.#target = target
    this.isPacked = stored !== undefined && 'trees' in stored
    if (stored !== undefined && 'trees' in stored) {
      this.#settings = stored.settings
      this.#state = stored.state
      this.#trees = stored.trees.map(items => new SmallTree(owner, items))
      return
    }
    this.index = TimerIndex.of(owner.rows)
    if (stored === undefined) owner.markDirty()
    else {
      const { settings, state, roots, dueMs, membership } = decodePolicy(stored, `object ${owner.object.id}`)
      this.#loadSettings((this.#storedSettings = settings))
      this.#state = state
      this.#trees = roots.map((root, number) => this.#newTree(number, root))
      this.#dueMs = dueMs
      this.storedMembership = membership && Buffer.from(membership)
    }
    owner.rows.cache.heldBytes += RECORD_BYTES
  }

  /** A new object after each change. */
  get settings(): Scalars {
    this.#followProfile()
    return this.#settings
  }

  configure(settings: Scalars): void {
    this.#followProfile()
    this.#owner.markDirty()
    this.#settings = { ...settings }
    this.#storedSettings = undefined
    this.settingsChanged()
  }

  /** Forgets what was derived from the former settings. */
  protected settingsChanged(): void {}

  /** After a prefix's options have changed in place, it gets the settings that loading it again would give. */
  #followProfile(): void {
    if (this.#profile?.isReplaced !== true) return
    this.#loadSettings((this.#storedSettings ??= this.#settingsToStore()))
    this.settingsChanged()
  }

  /** The settings are stored in full unless the profile gives exactly those in effect. */
  #settingsToStore(): Scalars {
    const [settings, defaults] = [this.#settings, this.#defaultsIn(this.#profile)]
    if (defaults === undefined) return settings
    const own = ownSettings(settings)
    return differ(inherit(own, defaults), settings) ? settings : { ...own, [PROFILE]: this.#profile!.number }
  }

  /**
   * The reverse. The profile is gone only if the stream was corrupt while the others left it; adoption then follows.
   * @throws CorruptionError
   */
  #loadSettings(stored: Scalars): void {
    this.#settings = stored
    this.#profile = undefined
    if (stored[PROFILE] === undefined) return
    const { [PROFILE]: number, ...own } = stored
    const profile = PrefixRegistry.of(this.#owner.rows).profiles.get(number as number)
    const defaults = this.#defaultsIn(profile)
    this.#profile = defaults && profile
    if (defaults === undefined) this.#settings = { ...own, [INHERITED]: '' }
    else this.#settings = Object.keys(own).length === 0 ? defaults : inherit(own, defaults)
  }

  #defaultsIn(profile: Profile | undefined): Scalars | undefined {
    return this.#target.groupId === 0 ? profile?.settings : profile?.groups.get(this.#target.groupName)
  }

  /** Names the profile that has its inherited settings, so that it need not store them. Only in pages. */
  share(profile: Profile | undefined): void {
    this.#followProfile()
    if (profile === this.#profile) return
    this.#owner.markDirty()
    this.#profile = profile
    this.#storedSettings = undefined
  }

  get followsDefaults(): boolean {
    return INHERITED in this.settings || this.#profile !== undefined
  }

  get redriven(): number {
    return this.counter('redriven')
  }

  /** Counters and values, which share one namespace. */
  get state(): Scalars {
    return this.#state
  }

  counter(name: string): number {
    const value = this.#state[name]
    return typeof value === 'number' ? value : 0
  }

  count(name: string, delta = 1): void {
    if (delta !== 0) this.setCounter(name, this.counter(name) + delta)
  }

  setCounter(name: string, value: number): void {
    this.#owner.markDirty()
    this.#state[name] = value
  }

  value(name: string): string | undefined {
    const value = this.#state[name]
    return typeof value === 'string' ? value : undefined
  }

  /** A value that is an entry ID. */
  id(name: string): StreamId | undefined {
    const text = this.value(name)
    if (text === undefined) return undefined
    let parsed = (this.#ids ??= new Map()).get(name)
    if (parsed?.text !== text) this.#ids.set(name, (parsed = { text, id: parseId(Buffer.from(text), 0, text.length) }))
    return parsed.id
  }

  setValue(name: string, value: string | undefined): void {
    this.#owner.markDirty()
    if (value === undefined) delete this.#state[name]
    else this.#state[name] = value
  }

  /** The tree is complete until its buffer, if it has one, is used again. */
  tree(number: number): ItemTree {
    assert(number < TREES_MAX, 'a policy has few trees')
    while (this.#trees.length <= number) this.#trees.push(this.#newTree(this.#trees.length))
    this.#trees[number].buffer?.writeBack()
    return this.#trees[number]
  }

  #newTree(number: number, root?: Buffer): ItemTree {
    return this.isPacked ? new SmallTree(this.#owner) : new ItemTree(this.#owner, root, this.hasRandomKeys(number))
  }

  /** The constructor calls it. */
  protected hasRandomKeys(_tree: number): boolean {
    return false
  }

  /** As tree(), for all of them. */
  get trees(): readonly ItemTree[] {
    for (const tree of this.#trees) tree.buffer?.writeBack()
    return this.#trees
  }

  get hasTimer(): boolean {
    return this.#dueMs !== Infinity
  }

  /** Has the handler run at `unixMs` or earlier. Call it wherever a change is applied, so that replay does too. */
  wakeAt(unixMs: number): void {
    if (this.isPacked) return
    if (unixMs < this.#requestedMs) this.#requestedMs = unixMs
    if (unixMs < this.#dueMs) this.#setTimer(unixMs)
  }

  /** Call only if the timer's handler would find nothing to do before the next wakeAt(). */
  cancelTimer(): void {
    this.#setTimer(Infinity)
  }

  /**
   * Runs the handler of the timer that the index has at `indexedMs`, and sets the timer to the time that it returns. A
   * timer with more work queues behind the others that are due. Returns the timer's new time.
   */
  fire(indexedMs: number, nowMs: number, handler: () => number): number {
    assert(!this.isPacked, 'only a policy in pages has a timer of its own')
    this.#requestedMs = Infinity
    const nextMs = handler()
    if (indexedMs !== this.#dueMs) this.index?.move(this.#target, indexedMs, Infinity)
    if (!this.released) this.#setTimer(Math.max(Math.min(nextMs, this.#requestedMs), nowMs))
    return this.#dueMs
  }

  /** Enters its timer in an index that is being rebuilt. */
  reindex(): void {
    if (this.hasTimer) this.index?.ensure(this.#target, this.#dueMs)
  }

  #setTimer(unixMs: number): void {
    const dueMs = unixMs > TIME_MS_MAX ? Infinity : Math.max(Math.ceil(unixMs), 0)
    // Not the owner's markDirty(): moving a timer is not a write to the stream.
    this.#owner.rows.markDirty(this.#owner as PolicyOwner)
    this.index?.reschedule(this.#target, this.#dueMs, dueMs)
    this.#dueMs = dueMs
  }

  encode(): Buffer {
    const roots = this.#trees.map(tree => tree.encodeRoot())
    // Reading may add unused trees, and must not change the encoding.
    while (roots.at(-1)?.length === 0) roots.pop()
    const dueMs = this.isPacked ? 0 : this.#dueMs
    return encodePolicy({
      settings: (this.#storedSettings ??= this.#settingsToStore()),
      state: this.#state,
      roots,
      dueMs,
      membership: this.storedMembership,
    })
  }

  /** As encode(), for another server: with the settings in effect, and without trees or membership. */
  encodePortable(): Buffer {
    const dueMs = this.isPacked ? 0 : this.#dueMs
    return encodePolicy({ settings: this.settings, state: this.#state, roots: [], dueMs })
  }

  /** Frees its memory when the owner is unloaded. */
  release(): void {
    if (this.released) return
    this.released = true
    this.#owner.rows.cache.heldBytes -= RECORD_BYTES
    for (const tree of this.#trees) tree.release()
  }

  /** Deletes its trees and its timer. */
  drop(): void {
    this.#owner.markDirty()
    // A flush may have emptied the index before the owner is freed.
    this.index?.move(this.#target, this.#dueMs, Infinity)
    this.#dueMs = Infinity
    for (const tree of this.#trees) tree.clear()
    this.release()
  }

  /** Takes over all but the trees, and has its timer look for work. */
  copyScalars(source: PolicyRecord): void {
    this.configure(source.settings)
    this.#state = { ...source.#state }
    this.wakeAt(0)
  }

  /**
   * Fills this new record. If both are in pages, it is a repair, which skips corrupt pages.
   * @param salvageStep is called between the changes of a repair
   */
  copyFrom(source: PolicyRecord, salvageStep?: () => void): void {
    this.copyScalars(source)
    for (const [number, tree] of source.trees.entries()) {
      if (source.isPacked || this.isPacked) for (const { key, value } of tree.from()) this.tree(number).set(key, value)
      else this.tree(number).salvageFrom(tree, salvageStep!)
    }
  }

  /** As KeyValue.purge(). */
  *purge(): Steps {
    for (const tree of this.#trees) if (tree.count > 0) yield* tree.purge()
  }

  /** True if all of its trees were read and are intact. @param items names their items in findings */
  check(inspection: Inspection, items: string, visit?: (tree: number, item: Item) => void): boolean {
    return this.#trees.map((tree, i) => tree.check(inspection, items, visit && (item => visit(i, item)))).every(Boolean)
  }

  /** An empty record feeds nothing, like a missing one. */
  digest(feed: (bytes: Uint8Array) => void): void {
    const state = Object.entries(this.#state).filter(([name, value]) => value !== 0 && this.digestsValue(name))
    const scalars = Object.entries(this.settings).concat(state)
    for (const text of scalars.map(pair => pair.join('=')).sort()) feed(Buffer.from(text, 'latin1'))
    for (const [number, tree] of this.trees.entries()) {
      let fed = 0
      for (const { key, value } of tree.count > 0 ? this.itemsToDigest(number) : []) {
        if (fed++ === 0) feed(Buffer.of(number))
        feed(key)
        feed(value)
      }
    }
  }

  /** False for a value of the state in which servers may differ. */
  protected digestsValue(_name: string): boolean {
    return true
  }

  /** The items of a tree in a form that all servers share. None for a tree that only some of them use. */
  protected itemsToDigest(number: number): Iterable<Item> {
    return this.tree(number).from()
  }

  memoryUsage(): number {
    return this.trees.reduce((bytes, tree) => bytes + tree.bytes, RECORD_BYTES)
  }
}

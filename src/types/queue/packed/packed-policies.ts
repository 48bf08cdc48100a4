// The policies of a packed stream. Their settings are its own over those of its prefixes; counters, held entries and
// scheduled entries are in the record's policy section. They are ordinary policy records while a cursor uses them, and
// save() writes them back.

import { assert } from '../../../base/assert.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { StoreObject } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import { packedBound } from '../../key-value.js'
import type { PackedExtension } from '../../stream/extension.js'
import type { StreamGroup } from '../../stream/stream-value.js'
import { GroupDelivery, PAUSED_UNTIL, REFRESH_FROM, REINDEX_FROM, TRIMMED_FROM } from '../delivery/group-delivery.js'
import { needsIndex } from '../delivery/group-policy.js'
import { AGE_MARKS } from '../policy/aging.js'
import { OwnPolicy } from '../policy/own-policies.js'
import type { Scalars } from '../policy/policy-codec.js'
import { PolicyRecord } from '../policy/policy-record.js'
import type { PackedPolicy } from '../policy/policy-record.js'
import type { SmallTree } from '../policy/small-tree.js'
import { StreamPolicy } from '../policy/stream-policy.js'
import type { StreamSettings } from '../policy/stream-policy.js'
import { differ } from '../prefix/catalog.js'
import { HOLDS_LETTERS } from '../prefix/letter-origins.js'
import { MEMBERSHIP, membershipBytes, readMembership, writeMembership } from '../prefix/membership.js'
import type { Membership, Profile } from '../prefix/membership.js'
import { PrefixRegistry } from '../prefix/prefix-registry.js'
import { ownSettings } from '../prefix/resolve.js'
import { INDEXED_TO } from '../scheduler/backlog.js'
import { hasSection, HEADER, sectionOffset } from '../../stream/packed/layout.js'
import { OWN, ownOffset, SECTION, SECTION_FLAG, sectionBytes, stateOffset } from './section.js'
import {
  decodeStates,
  encodeStates,
  findCounter,
  fitsCounter,
  NOT_FOUND,
  readCounter,
  writeCounter,
} from './stored-states.js'
import type { StoredState } from './stored-states.js'

const NO_OBJECT = new StoreObject(0)
const NO_TIMER = { streamId: 0, groupId: 0, groupName: '' }
const NO_SETTINGS: Scalars = {}
const NO_AGREED: readonly Scalars[] = []
const NOTHING = Buffer.alloc(0)
const BUSY_VALUES = [REINDEX_FROM, TRIMMED_FROM, HOLDS_LETTERS, INDEXED_TO, REFRESH_FROM, AGE_MARKS]

interface PoliciesParent {
  readonly rows: Rows
  readonly record: PackedRecord
}

export class PackedPolicies implements PackedExtension<StreamGroup> {
  readonly rows: Rows
  readonly object = NO_OBJECT
  /** That of its prefixes; undefined outside all. */
  base: Profile | undefined
  /** The settings in effect; undefined without a prefix and a policy of its own. */
  profile: Profile | undefined
  readonly #parent: PoliciesParent
  /** As the section has it, and as save() will write it. */
  #storedOwn: OwnPolicy | undefined
  #own: OwnPolicy | undefined
  /** The settings objects of the open records that `#own` is known to agree with. */
  #agreed: readonly Scalars[] = NO_AGREED
  #membership: Membership | undefined
  #stored: StoredState[] | undefined
  #stream: StreamPolicy | undefined
  #groups: Map<string, GroupDelivery> | undefined
  #isDirty = false
  #isRemoved = false

  /** The record must have a policy section. @throws CorruptionError */
  constructor(parent: PoliciesParent) {
    this.#parent = parent
    this.rows = parent.rows
    const registry = PrefixRegistry.of(parent.rows)
    this.base = registry.profiles.get(this.#profileNumber)
    this.#own = this.#storedOwn = (this.#flags & SECTION_FLAG.OWN) === 0 ? undefined : this.#readOwn(registry)
    this.profile = this.#own?.over(this.base) ?? this.base
  }

  /** Gives a record an empty section. */
  static addSection(record: PackedRecord, profile: number): void {
    assert(!hasSection(record), 'a record has at most one policy section')
    const length = SECTION.MEMBERSHIP + MEMBERSHIP.BYTES
    const at = record.splice(sectionOffset(record), 0, length)
    for (let i = 0; i < length; i++) record.bytes[at + i] = 0
    record.view.setUint16(at + SECTION.SECTION_BYTES, length)
    record.view.setUint32(record.at + HEADER.EXTENSION_TAG, profile)
  }

  /** The policies of a replaced profile were saved when the last command ended. */
  get isStale(): boolean {
    return this.#isRemoved || this.base?.isReplaced === true
  }

  get limits(): StreamSettings | undefined {
    return this.profile?.settings
  }

  digest(feed: (bytes: Uint8Array) => void): void {
    this.policy.digest(feed)
  }

  /** It has no counters, and holds no entries. */
  get isEmpty(): boolean {
    return !this.#isDirty && stateOffset(this.#parent.record) === sectionBytes(this.#parent.record)
  }

  /** Once it has a policy of its own it keeps one, perhaps without settings. */
  get hasOwn(): boolean {
    return this.#own !== undefined
  }

  /** From now on the stream, and the group if one is named, can be configured apart from any prefix. */
  makeOwn(group?: string): void {
    const own = this.#own ?? OwnPolicy.EMPTY
    const isNew = group !== undefined && !own.groups.has(group)
    if (own === this.#own && !isNew) return
    this.markDirty()
    this.#setOwn(isNew ? new OwnPolicy(own.settings, new Map(own.groups).set(group, {})) : own)
  }

  removeSection(): void {
    const { record } = this.#parent
    assert(hasSection(record), 'a policy section is removed once')
    record.splice(sectionOffset(record), sectionBytes(record), 0)
    record.view.setUint32(record.at + HEADER.EXTENSION_TAG, 0)
    this.#isRemoved = true
  }

  /** Nothing is scheduled, and no group is paused, holds an entry, keeps a route or has work for its timer. */
  get isQuiet(): boolean {
    return !this.#isDirty && (this.#flags & SECTION_FLAG.BUSY) === 0
  }

  get membership(): Membership {
    const { view } = this.#parent.record
    return (this.#membership ??= readMembership(this.#profileNumber, view, this.#at + SECTION.MEMBERSHIP))
  }

  setMembership(membership: Membership): void {
    const { record } = this.#parent
    const length = membershipBytes(membership.marks.length, membership.share !== undefined)
    const at = this.#resize(SECTION.MEMBERSHIP, ownOffset(record), length)
    writeMembership((this.#membership = membership), record.view, at)
    record.view.setUint32(record.at + HEADER.EXTENSION_TAG, membership.profile)
  }

  /** Groups that are indexed or have pending entries must have been opened: new settings can change their routes. */
  bind(base: Profile | undefined, nowMs: number): void {
    this.base = base
    const profile = (this.profile = this.#own?.over(base) ?? base)
    this.#stream?.configure(profile?.settings ?? NO_SETTINGS)
    for (const [name, delivery] of this.#groups ?? []) delivery.bind(profile?.groups.get(name) ?? {}, this, nowMs)
  }

  get policy(): StreamPolicy {
    return (this.#stream ??= new StreamPolicy(this, this.#contentsOf(null, this.profile?.settings)))
  }

  /** As the same method of `policy`, but without opening the policy. */
  counter(name: string): number {
    if (this.#stream !== undefined) return this.#stream.counter(name)
    const at = this.#findCounter(name)
    if (at !== NOT_FOUND) return readCounter(this.#parent.record.bytes, at)
    return Number(this.#contentsOf(null).state[name] ?? 0)
  }

  /** As the same method of `policy`, but without opening the policy. */
  setCounter(name: string, value: number): void {
    if (this.#stream !== undefined) return this.#stream.setCounter(name, value)
    const { record } = this.#parent
    record.willChange()
    const at = this.#findCounter(name)
    if (at !== NOT_FOUND && fitsCounter(record.bytes, at, value)) {
      this.#stored = undefined
      return writeCounter(record.bytes, at, value)
    }
    const { state, trees } = this.#contentsOf(null)
    this.markDirty()
    this.#stored = [[null, { ...state, [name]: value }, trees], ...this.#states.filter(([of]) => of !== null)]
  }

  #findCounter(name: string): number {
    const { record } = this.#parent
    const [start, from, to] = [this.#at, stateOffset(record), sectionBytes(record)]
    return this.#isDirty || from === to ? NOT_FOUND : findCounter(record.bytes, start + from, start + to, name)
  }

  /** Whether the group has a policy, or once had. */
  has(name: string): boolean {
    if (this.profile?.groups.has(name) === true || this.#groups?.has(name) === true) return true
    return this.#states.some(([stored]) => stored === name)
  }

  ofGroup(group: StreamGroup): GroupDelivery | undefined {
    return this.has(group.name) ? this.delivery(group) : undefined
  }

  /** Creates it if necessary. */
  delivery(group: StreamGroup): GroupDelivery {
    const { name } = group
    let delivery = this.#groups?.get(name)
    if (delivery === undefined) {
      const owner = { rows: this.rows, object: NO_OBJECT, markDirty: () => this.markDirty(name) }
      const record = new PolicyRecord(owner, NO_TIMER, this.#contentsOf(name, this.profile?.groups.get(name)))
      ;(this.#groups ??= new Map()).set(name, (delivery = new GroupDelivery(record, group)))
    }
    return delivery
  }

  observer(group: StreamGroup): GroupDelivery | undefined {
    return this.#groups?.get(group.name) ?? (this.isQuiet ? undefined : this.ofGroup(group))
  }

  isIndexed(group: StreamGroup): boolean {
    const settings = this.profile?.groups.get(group.name)
    return (settings !== undefined && needsIndex(settings)) || this.observer(group)?.isIndexed === true
  }

  holdsBack(name: string): boolean {
    return this.profile?.groups.get(name)?.hold !== 'no'
  }

  onGroupDestroyed(name: string): void {
    this.markDirty()
    this.#groups?.delete(name)
    const groups = new Map(this.#own?.groups)
    if (groups.delete(name)) this.#setOwn(new OwnPolicy(this.#own!.settings, groups))
    this.#stored = this.#states.filter(([stored]) => stored !== name)
  }

  markDirty(group?: string): void {
    this.#parent.record.willChange()
    this.#isDirty = true
    if (group !== undefined) this.#stream?.holdingGroups?.add(group)
  }

  /** Call before the cursor is closed. False, and nothing is written, when the stream has to be promoted instead. */
  save(): boolean {
    if (!this.#isDirty) return true
    const open = new Map<string | null, PolicyRecord>()
    for (const [name, delivery] of this.#groups ?? []) open.set(name, delivery.record)
    if (this.#stream !== undefined) open.set(null, this.#stream)
    if (this.#own !== undefined && !this.#takeOwnSettings(open)) return false
    const states = this.#states.filter(([name]) => !open.has(name))
    for (const [name, policy] of open) {
      const stored = stateOf(name, policy)
      if (stored[2].length + Object.keys(stored[1]).length === 0) continue
      // findCounter() looks only at the first state.
      states.splice(name === null ? 0 : states.length, 0, stored)
    }
    const bytes = states.length === 0 ? NOTHING : encodeStates(states)
    const { record } = this.#parent
    const own = this.#own === this.#storedOwn ? undefined : this.#encodeOwn()
    const [from, to] = [own === undefined ? stateOffset(record) : ownOffset(record), sectionBytes(record)]
    const length = (own?.length ?? 0) + bytes.length
    const growth = length - (to - from)
    if (growth > 0 && record.length + growth > packedBound(this.rows).bytes) return false
    if (own !== undefined && own.length >= OWN.SHARED) return false
    const at = this.#resize(from, to, length)
    if (own !== undefined) record.bytes.set(own, at)
    record.bytes.set(bytes, at + (own?.length ?? 0))
    record.bytes[this.#at + SECTION.FLAGS] =
      (states.some(isBusy) ? SECTION_FLAG.BUSY : 0) | (this.#own === undefined ? 0 : SECTION_FLAG.OWN)
    this.#storedOwn = this.#own
    this.#stored = states
    this.#isDirty = false
    return true
  }

  #setOwn(own: OwnPolicy): void {
    this.#own = own
    this.profile = own.over(this.base)
  }

  /** Takes over what configure() has given the open records. False if no own settings would give them just that. */
  #takeOwnSettings(open: ReadonlyMap<string | null, PolicyRecord>): boolean {
    const inEffect = (name: string | null): Scalars =>
      (name === null ? this.profile!.settings : this.profile!.groups.get(name)) ?? NO_SETTINGS
    const changed: [string | null, PolicyRecord][] = []
    open.forEach((policy, name) => {
      if (policy.settings !== inEffect(name) && !this.#agreed.includes(policy.settings)) changed.push([name, policy])
    })
    if (changed.length === 0) return true
    let { settings } = this.#own!
    const groups = new Map(this.#own!.groups)
    for (const [name, policy] of changed) {
      if (name === null) settings = ownSettings(policy.settings)
      else if (groups.has(name)) groups.set(name, ownSettings(policy.settings))
    }
    const own = new OwnPolicy(settings, groups)
    if (own.text !== this.#own!.text) this.#setOwn(own)
    if (changed.some(([name, policy]) => differ(policy.settings, inEffect(name)))) return false
    this.#agreed = Array.from(open.values(), policy => policy.settings)
    return true
  }

  #encodeOwn(): Buffer {
    const { text } = this.#own!
    const number = PrefixRegistry.of(this.rows).ownPolicies.numberFor(this.#own!)
    const bytes = Buffer.allocUnsafe(OWN.TEXT + (number === undefined ? text.length : 0))
    bytes.writeUInt16BE(number === undefined ? text.length % OWN.SHARED : OWN.SHARED + number)
    if (number === undefined) bytes.latin1Write(text, OWN.TEXT)
    return bytes
  }

  #readOwn({ ownPolicies }: PrefixRegistry): OwnPolicy {
    const { bytes, view } = this.#parent.record
    const at = this.#at + ownOffset(this.#parent.record)
    const own = view.getUint16(at)
    if (own >= OWN.SHARED) return ownPolicies.byNumber(own - OWN.SHARED)
    return ownPolicies.byText(bytes.latin1Slice(at + OWN.TEXT, at + OWN.TEXT + own))
  }

  get #flags(): number {
    return this.#parent.record.bytes[this.#at + SECTION.FLAGS]
  }

  get #at(): number {
    const { record } = this.#parent
    return record.at + sectionOffset(record)
  }

  get #profileNumber(): number {
    const { view, at } = this.#parent.record
    return view.getUint32(at + HEADER.EXTENSION_TAG)
  }

  get #states(): StoredState[] {
    if (this.#stored !== undefined) return this.#stored
    const { record } = this.#parent
    const [start, from, to] = [sectionOffset(record), stateOffset(record), sectionBytes(record)]
    return (this.#stored = from === to ? [] : decodeStates(record.slice(start + from, start + to)))
  }

  #contentsOf(name: string | null, settings = NO_SETTINGS): PackedPolicy {
    const stored = this.#states.find(([other]) => other === name)
    return { settings, state: { ...stored?.[1] }, trees: stored?.[2] ?? [] }
  }

  /** Replaces [from, to) of the section with `length` bytes, and returns where those lie. */
  #resize(from: number, to: number, length: number): number {
    const { record } = this.#parent
    const [start, before] = [sectionOffset(record), sectionBytes(record)]
    const at = record.splice(start + from, to - from, length)
    record.view.setUint16(record.at + start + SECTION.SECTION_BYTES, before + length - (to - from))
    return at
  }
}

function isBusy([, state, trees]: StoredState): boolean {
  return trees.length > 0 || BUSY_VALUES.some(name => name in state) || Number(state[PAUSED_UNTIL]) > 0
}

function stateOf(name: string | null, policy: PolicyRecord): StoredState {
  const trees = policy.trees.map(tree => (tree as SmallTree).items)
  while (trees.at(-1)?.length === 0) trees.pop()
  return [name, policy.state, trees]
}

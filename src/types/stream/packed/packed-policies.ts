// The policies of a packed stream under a prefix. Their settings are its profile's; counters and held entries are in
// the record's prefix section. They are ordinary policy records while a cursor uses them, and save() writes them back.

import { Packr } from 'msgpackr'
import { CorruptionError } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import { StoreObject } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import { packedBound } from '../../key-value.js'
import { GroupDelivery, REFRESH_FROM, REINDEX_FROM, TRIMMED_FROM } from '../delivery/group-delivery.js'
import type { PolicyGroup } from '../delivery/group-delivery.js'
import { needsIndex } from '../delivery/group-policy.js'
import type { Scalars } from '../policy/policy-codec.js'
import { PolicyRecord } from '../policy/policy-record.js'
import type { PackedPolicy } from '../policy/policy-record.js'
import type { SmallTree } from '../policy/small-tree.js'
import { StreamPolicy } from '../policy/stream-policy.js'
import { bindGroup } from '../prefix/binding.js'
import { MEMBERSHIP, membershipBytes, readMembership, writeMembership } from '../prefix/membership.js'
import type { Membership, Profile } from '../prefix/membership.js'
import { PrefixBook } from '../prefix/prefix-book.js'
import { HOLDS_LETTERS } from '../prefix/readiness.js'
import { INDEXED_TO } from '../scheduler/backlog.js'
import { HEADER, SECTION, sectionBytes, sectionOffset } from './layout.js'

/** The name is the group's, or null for the stream. */
type StoredState = [name: string | null, state: Scalars, trees: (readonly string[])[]]

const packr = new Packr({ useRecords: false, variableMapSize: true })
const NO_OBJECT = new StoreObject(0)
const NO_TIMER = { streamId: 0, groupId: 0, groupName: '' }
const NO_SETTINGS: Scalars = {}
const NOTHING = Buffer.alloc(0)
const BUSY_VALUES = [REINDEX_FROM, TRIMMED_FROM, HOLDS_LETTERS, INDEXED_TO, REFRESH_FROM]

interface PoliciesHome {
  readonly rows: Rows
  readonly record: PackedRecord
  readonly length: number
  readonly entryBytes: number
  readonly firstId: StreamId
}

export class PackedPolicies {
  readonly rows: Rows
  readonly object = NO_OBJECT
  readonly cachedFirstId = undefined
  /** Undefined once the stream has left all prefixes. */
  profile: Profile | undefined
  readonly #home: PoliciesHome
  #membership: Membership | undefined
  #stored: StoredState[] | undefined
  #stream: StreamPolicy | undefined
  #groups: Map<string, GroupDelivery> | undefined
  #isDirty = false

  /** The record must have a prefix section. */
  constructor(home: PoliciesHome) {
    this.#home = home
    this.rows = home.rows
    this.profile = PrefixBook.of(home.rows).profiles.get(this.#profileNumber)
  }

  /** Gives a record an empty section. */
  static addSection(record: PackedRecord, profile: number): void {
    const length = SECTION.MEMBERSHIP + MEMBERSHIP.BYTES
    const at = record.splice(sectionOffset(record), 0, length)
    for (let i = 0; i < length; i++) record.bytes[at + i] = 0
    record.view.setUint16(at + SECTION.SECTION_BYTES, length)
    record.view.setUint32(record.at + HEADER.SHARED_POLICY, profile)
  }

  /** Whether nothing is lost without the section. */
  get isEmpty(): boolean {
    return !this.#isDirty && this.#stateOffset === sectionBytes(this.#home.record)
  }

  removeSection(): void {
    const { record } = this.#home
    record.splice(sectionOffset(record), sectionBytes(record), 0)
    record.view.setUint32(record.at + HEADER.SHARED_POLICY, 0)
  }

  get length(): number {
    return this.#home.length
  }

  get entryBytes(): number {
    return this.#home.entryBytes
  }

  /** No group holds an entry, keeps a route or has work for its timer. */
  get isQuiet(): boolean {
    return !this.#isDirty && this.#home.record.bytes[this.#at + SECTION.BUSY] === 0
  }

  get membership(): Membership {
    const { view } = this.#home.record
    return (this.#membership ??= readMembership(this.#profileNumber, view, this.#at + SECTION.MEMBERSHIP))
  }

  setMembership(membership: Membership): void {
    const { record } = this.#home
    const at = this.#resize(SECTION.MEMBERSHIP, this.#stateOffset, membershipBytes(membership.marks.length))
    writeMembership((this.#membership = membership), record.view, at)
    record.view.setUint32(record.at + HEADER.SHARED_POLICY, membership.profile)
  }

  /** Groups that are indexed or have pending entries must have been opened: new settings can change their routes. */
  bind(profile: Profile | undefined, nowMs: number): void {
    this.profile = profile
    this.#stream?.configure(profile?.settings ?? NO_SETTINGS)
    for (const [name, delivery] of this.#groups ?? []) bindGroup(delivery, profile?.groups.get(name) ?? {}, this, nowMs)
  }

  get policy(): StreamPolicy {
    return (this.#stream ??= new StreamPolicy(this, this.#contentsOf(null, this.profile?.settings)))
  }

  /** Whether a prefix gives the group a policy, or once did. */
  has(name: string): boolean {
    if (this.profile?.groups.has(name) === true || this.#groups?.has(name) === true) return true
    return this.#states.some(([stored]) => stored === name)
  }

  /** Creates it if necessary. */
  delivery(name: string, group: PolicyGroup): GroupDelivery {
    let delivery = this.#groups?.get(name)
    if (delivery === undefined) {
      const owner = { rows: this.rows, object: NO_OBJECT, touch: () => this.touch(name) }
      const record = new PolicyRecord(owner, NO_TIMER, this.#contentsOf(name, this.profile?.groups.get(name)))
      ;(this.#groups ??= new Map()).set(name, (delivery = new GroupDelivery(record, group)))
    }
    return delivery
  }

  /** As delivery(), unless it would be told of nothing that matters. */
  observer(name: string, group: PolicyGroup): GroupDelivery | undefined {
    return this.#groups?.get(name) ?? (this.isQuiet || !this.has(name) ? undefined : this.delivery(name, group))
  }

  /** As GroupDelivery.isIndexed, mostly without opening that. */
  isIndexed(name: string, group: PolicyGroup): boolean {
    const settings = this.profile?.groups.get(name)
    return (settings !== undefined && needsIndex(settings)) || this.observer(name, group)?.isIndexed === true
  }

  forget(name: string): void {
    this.touch()
    this.#groups?.delete(name)
    this.#stored = this.#states.filter(([stored]) => stored !== name)
  }

  touch(group?: string): void {
    this.#home.record.willChange()
    this.#isDirty = true
    if (group !== undefined) this.#stream?.holdingGroups?.add(group)
  }

  /** Call before the cursor is closed. False, and nothing is written, when the stream has to be promoted instead. */
  save(): boolean {
    if (!this.#isDirty) return true
    const open = new Map<string | null, PolicyRecord>()
    for (const [name, delivery] of this.#groups ?? []) open.set(name, delivery.record)
    if (this.#stream !== undefined) open.set(null, this.#stream)
    const states = this.#states
      .filter(([name]) => !open.has(name))
      .concat(Array.from(open, ([name, policy]) => stateOf(name, policy)))
      .filter(([, state, trees]) => trees.length + Object.keys(state).length > 0)
    const bytes = states.length === 0 ? NOTHING : packr.pack(states)
    const { record } = this.#home
    const [from, to] = [this.#stateOffset, sectionBytes(record)]
    const growth = bytes.length - (to - from)
    if (growth > 0 && record.length + growth > packedBound(this.rows).bytes) return false
    const at = this.#resize(from, to, bytes.length)
    record.bytes.set(bytes, at)
    const isBusy = states.some(([, state, trees]) => trees.length > 0 || BUSY_VALUES.some(name => name in state))
    record.bytes[this.#at + SECTION.BUSY] = Number(isBusy)
    this.#stored = states
    this.#isDirty = false
    return true
  }

  get #at(): number {
    const { record } = this.#home
    return record.at + sectionOffset(record)
  }

  get #profileNumber(): number {
    const { view, at } = this.#home.record
    return view.getUint32(at + HEADER.SHARED_POLICY)
  }

  /** In the section. */
  get #stateOffset(): number {
    const marks = this.#home.record.bytes[this.#at + SECTION.MEMBERSHIP + MEMBERSHIP.MARKS]
    return SECTION.MEMBERSHIP + membershipBytes(marks)
  }

  get #states(): StoredState[] {
    if (this.#stored !== undefined) return this.#stored
    const { record } = this.#home
    const [start, from, to] = [sectionOffset(record), this.#stateOffset, sectionBytes(record)]
    return (this.#stored = from === to ? [] : decodeStates(record.slice(start + from, start + to)))
  }

  #contentsOf(name: string | null, settings = NO_SETTINGS): PackedPolicy {
    const stored = this.#states.find(([other]) => other === name)
    return { settings, state: { ...stored?.[1] }, trees: stored?.[2] ?? [] }
  }

  /** Replaces [from, to) of the section with `length` bytes, and returns where those lie. */
  #resize(from: number, to: number, length: number): number {
    const { record } = this.#home
    const [start, before] = [sectionOffset(record), sectionBytes(record)]
    const at = record.splice(start + from, to - from, length)
    record.view.setUint16(record.at + start + SECTION.SECTION_BYTES, before + length - (to - from))
    return at
  }
}

function stateOf(name: string | null, policy: PolicyRecord): StoredState {
  const trees = policy.trees.map(tree => (tree as SmallTree).items)
  while (trees.at(-1)?.length === 0) trees.pop()
  return [name, policy.state, trees]
}

/** @throws CorruptionError */
export function decodeStates(bytes: Buffer): StoredState[] {
  try {
    const states = packr.unpack(bytes) as StoredState[]
    if (states.every(([, state, trees]) => typeof state === 'object' && trees.every(Array.isArray))) return states
  } catch {
    // Reported below.
  }
  throw new CorruptionError('packed stream has a malformed policy')
}

// The policy record of a stream: its typed settings, and the timer and sync that a write to the stream calls for. A
// stream also has one when only its groups have policies, because their timers find the key through it.

import type { Mutable } from 'millrace-shared/mutable'
import type { StreamId } from '../../../base/stream-id.js'
import type { Compression } from '../../../native/row-codec.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import type { PagedExtension } from '../../stream/extension.js'
import { JOB_TREE } from '../jobs/job-indexes.js'
import { isReceiptOfChange } from '../jobs/job-receipts.js'
import { JOB_CLAIM_BYTES, JOB_STATE, JobRecords } from '../jobs/job-records.js'
import { isStale, STALE_IDS } from '../jobs/stale-ids.js'
import { decodeMembership, encodeMembership } from '../prefix/membership.js'
import type { Membership } from '../prefix/membership.js'
import type { Crowd } from './crowd.js'
import type { Item, ItemTree, TreeOwner } from './item-tree.js'
import { KeySum } from './key-sum.js'
import type { Scalars } from './policy-codec.js'
import { PolicyRecord } from './policy-record.js'
import type { PackedPolicy, PolicyOwner } from './policy-record.js'
import { dataKeyOf, inlined, SCHEDULE_TREE } from './schedule-data.js'
import type { WriteObserver } from './timer-index.js'

/** Retention waits this long after a write, so that it trims in batches. */
export const RETENTION_DELAY_MS = 100

/** In the state, from when a group is first indexed. */
export const HAS_INDEXED_GROUPS = 'has-indexed-groups'

/** The names are stored. */
export interface StreamSettings {
  readonly maxage?: number
  readonly maxlen?: number
  readonly maxbytes?: number
  /** 'acked' is the default, and is stored only to override a prefix. */
  readonly drop?: 'any' | 'acked'
  readonly maxbacklog?: number
  readonly fsync?: 'always'
  readonly idlettl?: number
  readonly groupttl?: number
  /** 'lz4' is the default. */
  readonly compression?: Compression
}

/** When the policy's timer may have work after a write to a paged stream. Reads no page. */
type DueAfterWrite = (stream: TreeOwner, limits: StreamSettings, nowMs: number) => number

/** A scheduling group, as it was when a search began. */
export interface Candidate {
  readonly number: number
  readonly pendingAtMost: number
  readonly lastDeliveredId: StreamId
}

/** A search for the slowest of many groups. Only its candidates may have a larger backlog than it has found. */
export interface SlowestSearch {
  name: string | undefined
  backlog: number
  readonly candidates: Candidate[]
  /** The stream's length, had no entry gone since the search began. */
  lengthUntrimmed: number
}

export class StreamPolicy extends PolicyRecord implements PagedExtension, WriteObserver {
  /** In pages: no group has more unread and pending entries, and this one had so many. Undefined when unknown. */
  slowest: { readonly name: string | undefined; backlog: number } | undefined = undefined
  /** Under way, for `slowest`. */
  slowestSearch: SlowestSearch | undefined = undefined
  /** The searches that have begun since one gave an answer. */
  slowestAttempts = 0
  /** Entries added since the stream was loaded. */
  additions = 0
  /** Scheduled entries are due, but the stream cannot take them. */
  scheduleBlocked = false
  /** On a full disk: the scheduled entries below this key all repeat, and wait for space. */
  scheduleCursor: Buffer | undefined
  /** The fields of the scheduled entries below this key have been prefetched. */
  schedulePrefetched: Buffer | undefined
  /** Commands that have changed the stream since it was loaded. */
  writes = 0
  retentionPausedUntilMs = 0
  /** See delaysSweep(). */
  sweepDelay: { readonly sinceMs: number; unread: number; changedMs: number } | undefined
  /** The groups that may hold or index entries, so that a write need not ask all; undefined when unknown. */
  holdingGroups: Set<string> | undefined
  /** Likewise, in pages, the groups that may limit the backlog of a tenant. */
  limitingGroups: Set<string> | undefined
  /** Defined while more groups are scheduling than one command may visit. */
  crowd: Crowd | undefined = undefined
  /** Of a stream in pages. */
  readonly membership: Membership | undefined
  readonly #stream: TreeOwner
  readonly #dueAfterWrite: DueAfterWrite | undefined
  #written = false
  #jobs: JobRecords | undefined

  constructor(stream: TreeOwner, stored?: Buffer | PackedPolicy, dueAfterWrite?: DueAfterWrite) {
    super(stream, { streamId: stream.object.id, groupId: 0, groupName: '' }, stored)
    this.#stream = stream
    this.#dueAfterWrite = dueAfterWrite
    this.membership = this.storedMembership && decodeMembership(this.storedMembership)
  }

  /** A paged stream's extension is its policy, where that of a packed stream holds one. */
  get policy(): this {
    return this
  }

  setMembership(membership: Membership | undefined): void {
    // Not the stream's markDirty(): this is no write to it.
    this.#stream.rows.markDirty(this.#stream as PolicyOwner)
    ;(this as Mutable<StreamPolicy>).membership = membership
    this.storedMembership = membership && encodeMembership(membership)
  }

  get limits(): StreamSettings {
    return this.settings
  }

  get compression(): Compression | undefined {
    return this.limits.compression
  }

  get hasIndexedGroups(): boolean {
    return typeof this.state[HAS_INDEXED_GROUPS] === 'string'
  }

  override configure(settings: Scalars): void {
    super.configure(settings)
    // MAXBACKLOG may have blocked it.
    if (this.schedule.count > 0) this.wakeAt(0)
  }

  protected override hasRandomKeys(tree: number): boolean {
    return tree === JOB_TREE.IDS
  }

  protected override settingsChanged(): void {
    this.retentionPausedUntilMs = 0
    this.slowest = this.slowestSearch = undefined
  }

  get schedule(): ItemTree {
    return this.tree(SCHEDULE_TREE.ENTRIES)
  }

  /** The fields of the scheduled entries that hold only a reference. Only in pages. */
  get scheduleData(): ItemTree {
    return this.tree(SCHEDULE_TREE.DATA)
  }

  /** The keys in `schedule` of the named entries, by name. */
  get scheduleNames(): ItemTree {
    return this.tree(SCHEDULE_TREE.NAMES)
  }

  /** Maps the original token of each entry that a clock step has moved to the entry's current key in `schedule`. */
  get movedTokens(): ItemTree {
    return this.tree(SCHEDULE_TREE.MOVED_TOKENS)
  }

  /** Undefined unless the stream keeps job records. */
  get jobs(): JobRecords | undefined {
    return this.state[JOB_STATE.GROUP] === undefined ? undefined : (this.#jobs ??= new JobRecords(this))
  }

  /** The stream is about to change, or one of its groups. @param group its name, if it has a policy */
  noteWrite(group?: string): void {
    if (group !== undefined) {
      this.holdingGroups?.add(group)
      this.limitingGroups?.add(group)
      this.crowd?.written.add(group)
    }
    if (this.#written) return
    this.#written = true
    this.index?.written.push(this)
  }

  onAppended(): void {
    this.additions++
    if (this.slowest !== undefined) this.slowest.backlog++
    if (this.slowestSearch === undefined) return
    this.slowestSearch.backlog++
    this.slowestSearch.lengthUntrimmed++
  }

  onReferencesAdded(): void {
    this.slowest = this.slowestSearch = undefined
  }

  afterWrite(nowMs: number): boolean {
    this.#written = false
    this.writes++
    if (!this.released) {
      this.wakeAt(this.#dueAfterWrite!(this.#stream, this.limits, nowMs))
      this.#claimSpace(this.jobs?.openCount ?? 0)
    }
    return this.limits.fsync !== undefined
  }

  #claimSpace(openJobs: number): void {
    this.#stream.rows.claims?.set(this.#stream.object.id, openJobs * JOB_CLAIM_BYTES)
  }

  override check(inspection: Inspection, items: string, visit?: (tree: number, item: Item) => void): boolean {
    const [references, data] = [new KeySum(), new KeySum()]
    const isAllRead = super.check(inspection, items, (tree, item) => {
      const dataKey = tree === SCHEDULE_TREE.ENTRIES ? dataKeyOf(item) : undefined
      if (dataKey !== undefined) references.add(dataKey)
      if (tree === SCHEDULE_TREE.DATA) data.add(item.key)
      visit?.(tree, item)
    })
    // An unfinished copy may have one of the two trees without the other.
    if (isAllRead && !inspection.beingDropped && !references.equals(data)) {
      inspection.found(
        `the scheduled entries do not match their fields (${references.count} references for ${data.count} items)`,
      )
    }
    return isAllRead
  }

  protected override digestsValue(name: string): boolean {
    return !Object.values<string>(STALE_IDS).includes(name)
  }

  protected override itemsToDigest(number: number): Iterable<Item> {
    const items = this.tree(number).from()
    // VACUUM sweeps stale IDs on one server alone.
    if (number === JOB_TREE.IDS) return items.filter(id => !isStale(this, id.key.latin1Slice(), id.value.latin1Slice()))
    // A command that has found nothing to do must not change the digest.
    if (number === JOB_TREE.RECEIPTS) return items.filter(isReceiptOfChange)
    if (number === SCHEDULE_TREE.ENTRIES) return items.map(item => inlined(this, item))
    return number === SCHEDULE_TREE.DATA ? [] : items
  }

  override drop(): void {
    super.drop()
    this.#claimSpace(0)
    this.index?.deleteLocation(this.#stream.object.id)
  }
}

// Pending entries list (PEL) of a consumer group: one tree of records by ID, and for each consumer a tree of the IDs it
// owns. The latest deliveries are in neither tree yet: see recent-deliveries.ts.
// Invariants: (1) an ID is in the group's tree if and only if it is in exactly its owner's tree, or nobody owns it;
// (2) the owner is a consumer of the group. Whatever may fail (a page to load) comes before the first change.

import { compareIds, formatId, ID_MAX, ID_MIN, nextId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { DescriptorCursor } from '../../../storage/btree/descriptor-cursor.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import type { PageNode, Position } from '../../../storage/btree/ordered-pages.js'
import type { Requests } from '../../../storage/cache/requests.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import { checkTree } from '../../../storage/btree/tree-check.js'
import type { Consumer, ConsumerParent } from '../groups/consumer.js'
import type { Consumers } from '../groups/consumers.js'
import type { Count } from '../count.js'
import type { EntryRun } from '../entries/entry-run.js'
import { appendDelivery, appendRecent } from './pel-delivery.js'
import { LOOSE_PAGES_MAX, oldestFirst } from './pel-oldest.js'
import type { IsGone } from './pel-oldest.js'
import { consumerAt, deliveredMsAt, HELD, PEL_RECORD_BYTES, pelCodec, putPelRecord, RELEASED } from './pel-record.js'
import { IdleSearch, recordsAmong } from './pel-search.js'
import type { EntryLookup, PelMatches, PelSearch } from './pel-search.js'
import { OwnedRead, pelRead, spanOf } from './pel-read.js'
import type { Span, VisitPending } from './pel-read.js'
import { Pending, pendingAt } from './pending.js'
import type { Claimable, Located, PelObserver, Redelivery, Releases } from './pending.js'
import { brokenPel, insertId, insertIdsOf, removeRunOf } from './pel-trees.js'
import type { LongRead } from '../../long-read.js'
import { RecentDeliveries } from './recent-deliveries.js'

type RecordTree = OrderedPages<StreamId, RecordPage>
type RecordNode = PageNode<StreamId, RecordPage>

const REMOVED_AT_ONCE = 4096
const REQUESTED_MAX = 128

export class Pel {
  observer: PelObserver | undefined
  /** Without the recent deliveries. */
  readonly #pages: RecordTree
  readonly #recent: RecentDeliveries<Consumer>
  readonly #parent: ConsumerParent
  readonly #consumers: Consumers
  readonly #releases: Releases
  readonly #onChange: () => void
  /** The page whose bounds became loose last: see tighten(). */
  #loosened: RecordNode | undefined
  /** Counts changes, so that a walk notices that its place is void. */
  #version = 0
  /** The group is dirty then, and its extension must not hear of a write. */
  #isWritingBack = false

  /**
   * @param releases kept up to date; the caller stores it
   * @param onChange called before the root or `releases` changes
   */
  constructor(
    parent: ConsumerParent,
    consumers: Consumers,
    releases: Releases,
    onChange: () => void,
    root: Buffer | undefined,
  ) {
    this.#consumers = consumers
    this.#releases = releases
    this.#onChange = onChange
    this.#parent = parent
    this.#pages = new OrderedPages(parent.rows, parent.object, pelCodec, () => this.#noteChange(), root)
    this.#recent = new RecentDeliveries(parent.rows, () => this.writeBack())
  }

  /** The tree with all records. */
  get #tree(): RecordTree {
    if (this.#recent.count > 0) this.writeBack()
    return this.#pages
  }

  #noteChange(): void {
    if (!this.#isWritingBack) this.#onChange()
  }

  /** Moves the recent deliveries to the trees. That reads nothing, and is no change by the running command. */
  writeBack(): void {
    const [recent, { rows, object }] = [this.#recent, this.#parent]
    if (object.droppedEpoch !== 0) return recent.drain()
    this.#version++
    this.#isWritingBack = true
    rows.misses.blocking(() => {
      recent.drain((owner, at, count, deliveredMs) => {
        appendRecent(this.#pages, owner.ownedPages(), recent.bytes.subarray(at), count, deliveredMs)
      })
    })
    this.#isWritingBack = false
  }

  get count(): number {
    return this.#pages.count + this.#recent.count
  }

  get treeId(): number {
    return this.#pages.treeId
  }

  encodeRoot(): Buffer {
    return this.#tree.encodeRoot()
  }

  /** Lets go of all pages in memory: the group is being dropped. */
  release(): void {
    this.#recent.release()
    this.#pages.release()
  }

  /** Removes everything, as OrderedPages.clear(): what the consumers own is not looked at, and goes as well. */
  clear(): void {
    this.#version++
    this.#recent.release()
    this.#pages.clear()
  }

  /** The records from rank `from` on, a page at a time. */
  *pageBodies(from: number): Generator<Buffer> {
    const tree = this.#tree
    const start = tree.at(from)
    for (let node = start?.node, index = start?.index ?? 0; node !== undefined; node = tree.next(node), index = 0) {
      const body = tree.page(node).encodeBody()
      yield body.subarray(index * PEL_RECORD_BYTES)
    }
  }

  /** As KeyValue.check(), of the records: each must be owned by one consumer, and nobody may own another. */
  check(inspection: Inspection): void {
    const whole = new Set<Consumer>()
    let owned = 0
    for (const consumer of this.#consumers.all()) {
      if (consumer.check(inspection)) whole.add(consumer)
      owned += consumer.pendingCount
    }
    const held = this.count - this.#releases.count
    if (owned !== held) inspection.found(`the consumers own ${owned} pending entries, and ${held} are there`)
    checkTree(this.#tree, inspection, {
      items: 'pending entries',
      show: formatId,
      each: (page, { what }) => {
        for (let i = 0; i < page.count; i++) {
          const { id, owner } = pendingAt(page, i, this.#consumers) as Pending & { owner?: Consumer }
          if (owner !== undefined && whole.has(owner) && owner.owned().find(id) === undefined) {
            inspection.found(`${what} has ${formatId(id)} for consumer '${owner.name}', who does not own it`)
          }
        }
      },
    })
  }

  find(id: StreamId): Located | undefined {
    const [recent, pages] = [this.#recent, this.#pages]
    if (!recent.covers(id)) {
      const place = pages.find(id)
      return place && { row: pendingAt(pages.page(place.node), place.index, this.#consumers), place }
    }
    const index = recent.indexOf(id)
    if (index < 0) return undefined
    const deliveredMs = deliveredMsAt(recent.bytes, index * PEL_RECORD_BYTES + STREAM_ID_BYTES)
    return { row: new Pending(id, recent.ownerAt(index), deliveredMs, 1), place: undefined }
  }

  /** Requests the pages that can have these ascending IDs, or as many as are worth one wait. */
  request(ids: readonly StreamId[], requests: Requests): void {
    const cursor = new DescriptorCursor(this.#pages, requests)
    for (let at = 0; at < ids.length && requests.missingCount < REQUESTED_MAX;) {
      const id = ids[at++]
      if (this.#recent.covers(id) || !cursor.seek(id)) continue
      requests.add(cursor.rows())
      const next = cursor.nextKey
      while (at < ids.length && (next === undefined || compareIds(ids[at], next) < 0)) at++
    }
  }

  /** Whether no page can have any of these IDs. */
  areRecent(ids: StreamIdList): boolean {
    return this.#recent.count > 0 && ids.countBelow(this.#recent.firstId) === 0
  }

  firstId(): StreamId | undefined {
    const node = this.#pages.first()
    if (node !== undefined) return this.#pages.page(node).keyAt(0)
    return this.#recent.count > 0 ? this.#recent.firstId : undefined
  }

  lastId(): StreamId | undefined {
    if (this.#recent.count > 0) return this.#recent.lastId
    const node = this.#pages.last()
    return node && this.#pages.page(node).keyAt(node.count - 1)
  }

  /** No record has a lower ID. Reads nothing. */
  get lowerBound(): StreamId {
    const [block] = this.#pages.blocks
    if (block === undefined) return this.#recent.count > 0 ? this.#recent.firstId : ID_MIN
    return block.body?.nodeIfAny(0)?.resident?.keyAt(0) ?? block.firstKey
  }

  /** No record has a higher ID. Reads nothing. */
  get upperBound(): StreamId {
    if (this.#recent.count > 0) return this.#recent.lastId
    const page = this.#pages.lastIfLoaded()?.resident
    return page?.keyAt(page.count - 1) ?? ID_MAX
  }

  /** False only if no record lies in [start, end]. Reads nothing. */
  mayHave(start: StreamId, end: StreamId): boolean {
    if (this.#recent.covers(end) && compareIds(start, this.#recent.lastId) <= 0) return true
    const page = this.#pages.pageCount === 1 ? this.#pages.lastIfLoaded()?.resident : undefined
    if (page === undefined) return this.#pages.pageCount > 0 && compareIds(this.lowerBound, end) <= 0
    const index = page.lowerBound(start)
    return index < page.count && page.compareAt(index, end) <= 0
  }

  /** Puts the entries of `runs`, ascending, into the PEL of `consumer`, each delivered once, at `nowMs`. */
  deliver(runs: readonly EntryRun[], consumer: Consumer, nowMs: number, firstId = runs[0].firstId): void {
    if (this.#endsBefore(firstId)) {
      if (!this.#addRecent(runs, consumer, nowMs)) {
        const owned = consumer.owned()
        const ownedLast = owned.last()
        if (ownedLast !== undefined) owned.page(ownedLast)
        appendDelivery(this.#tree, owned, runs, nowMs, consumer.number)
      }
      this.#version++
      this.observer?.onDelivered(nowMs)
    } else {
      for (const run of runs) {
        for (let i = 0; i < run.entries; i++) this.set(run.page.keyAt(run.index + i), consumer, nowMs, 1)
      }
      this.tighten()
    }
  }

  #endsBefore(id: StreamId): boolean {
    if (this.#recent.count > 0) return this.#recent.endsBefore(id)
    const last = this.#pages.count === 0 ? undefined : this.lastId()
    return last === undefined || compareIds(last, id) < 0
  }

  /** False if the delivery belongs in the trees. A tree whose descriptors are all in its root is extended unread. */
  #addRecent(runs: readonly EntryRun[], consumer: Consumer, nowMs: number): boolean {
    if (!this.#pages.isInline || !consumer.ownedPages().isInline) return false
    let entries = 0
    for (let i = 0; i < runs.length; i++) entries += runs[i].entries
    if (!this.#recent.reserve(entries)) return false
    this.#onChange()
    this.#parent.rows.markDirty(consumer)
    this.#recent.add(runs, consumer, nowMs)
    return true
  }

  /** Creates or overwrites the record of `id`; true when there was none. Without an owner, the time is its place. */
  set(id: StreamId, owner: Consumer | undefined, deliveredMs: number, deliveries: Count): boolean {
    return this.setAll([{ id, deliveries }], owner, deliveredMs)
  }

  /** As set() for each in turn; true when it has created any. Neighbours with the same owner take one step. */
  setAll(changes: readonly Redelivery[], owner: Consumer | undefined, timeOrPlace: number): boolean {
    let hasCreated = false
    for (let at = 0; at < changes.length;) {
      const found = this.#tree.find(changes[at].id)
      if (found === undefined) this.#insert(changes[at++], owner, timeOrPlace)
      else at += this.#overwrite(found, changes, at, owner, timeOrPlace)
      hasCreated ||= found === undefined
    }
    return hasCreated
  }

  /** As set(), of one that was located. */
  setFound({ row, place }: Located, owner: Consumer, deliveredMs: number, deliveries: Count): void {
    this.#overwrite(place ?? this.#tree.find(row.id)!, [{ id: row.id, deliveries }], 0, owner, deliveredMs)
  }

  /**
   * Makes the bounds of pages tight in which records were made younger: with the pages at hand, rather than by the next
   * search, which would open them for nothing. A page's turn comes when the next one's records change; to be called
   * behind the last of them.
   */
  tighten(): void {
    const node = this.#loosened
    this.#loosened = undefined
    if (node === undefined || node.removed) return
    node.resident?.refreshSummary()
    this.#pages.summaryRefreshed(node)
  }

  /** As set(), of an entry that belongs to nobody from now on; it is the last of those. */
  disown(id: StreamId, deliveries: Count): boolean {
    const isNew = this.set(id, undefined, this.#releases.next, deliveries)
    this.#releases.next++
    return isNew
  }

  /** The held entries, ascending. */
  *held(): Generator<Pending> {
    for (let node = this.#tree.first(); node !== undefined; node = this.#tree.next(node)) {
      const page = this.#tree.page(node)
      for (let i = 0; i < page.count; i++) {
        const at = page.payloadAt(i)
        if (consumerAt(page.bytes, at) === RELEASED && deliveredMsAt(page.bytes, at) === HELD)
          yield pendingAt(page, i, this.#consumers)
      }
    }
  }

  #insert({ id, deliveries }: Redelivery, owner: Consumer | undefined, timeOrPlace: number): void {
    const tree = this.#tree
    this.#version++
    if (owner === undefined) this.#countReleases(1)
    else insertId(owner.owned(), id)
    const node = tree.nodeForInsert(id)
    const page = tree.page(node)
    write(page, page.insert(id), owner, timeOrPlace, deliveries)
    tree.changed(node)
    if (owner !== undefined) this.observer?.onDelivered(timeOrPlace)
  }

  /** Applies changes[from], and those behind it whose records follow with the same owner. Returns how many. */
  #overwrite(
    { node, index }: Position<StreamId, RecordPage>,
    changes: readonly Redelivery[],
    from: number,
    owner: Consumer | undefined,
    timeOrPlace: number,
  ): number {
    const tree = this.#tree
    let page = tree.page(node)
    const number = consumerAt(page.bytes, page.payloadAt(index))
    const max = Math.min(page.count, index + changes.length - from)
    let end = index + 1
    while (end < max && consumerAt(page.bytes, page.payloadAt(end)) === number) {
      if (!page.isAt(end, changes[from + end - index].id)) break
      end++
    }
    this.#version++
    if (number !== (owner?.number ?? RELEASED)) this.#transfer(page, index, end, number, owner)
    page = tree.willChange(node)
    let isLoose = false
    for (let i = index; i < end; i++) {
      const before = deliveredMsAt(page.bytes, page.payloadAt(i))
      write(page, i, owner, timeOrPlace, changes[from + i - index].deliveries)
      // Only what was among the first to be delivered held the bounds down; mostly the page knows who is next.
      isLoose ||= before < timeOrPlace && before >= page.visibleSummary
    }
    tree.changed(node)
    if (owner !== undefined) this.observer?.onDelivered(timeOrPlace)
    if (number === RELEASED && timeOrPlace !== HELD)
      for (let i = index; i < end; i++) this.observer?.onUnheld(changes[from + i - index].id)
    if (isLoose && page.firstVisible(0, page.visibleSummary) === page.count) this.#loosen(node)
    return end - index
  }

  #loosen(node: RecordNode): void {
    if (this.#loosened !== node) this.tighten()
    this.#loosened = node
  }

  /** Takes the IDs of records [from, to) from the consumer with `number`, and gives them to `owner`. */
  #transfer(page: RecordPage, from: number, to: number, number: number, owner: Consumer | undefined): void {
    if (number === RELEASED) this.#countReleases(from - to)
    else for (let at = from; at < to;) at += removeRunOf(this.#consumers.numbered(number).owned(), page, at, to)
    if (owner === undefined) this.#countReleases(to - from)
    else insertIdsOf(owner.owned(), page, from, to)
  }

  #countReleases(count: number): void {
    this.#onChange()
    this.#releases.count += count
  }

  /** False when `id` is not pending. */
  remove(id: StreamId): boolean {
    single.clear()
    single.push(id)
    return this.removeAll(single) === 1
  }

  /**
   * Removes those of `ids` that are pending and returns how many those were. What was delivered together is usually
   * acknowledged together, so what lies side by side in the list and in the PEL is removed by one step.
   */
  removeAll(ids: StreamIdList): number {
    let removed = 0
    let at = 0
    while (at < ids.count) {
      const run = this.#removeRun(ids, at)
      removed += run
      at += Math.max(run, 1)
    }
    return removed
  }

  /** Removes ids[from] and those behind it that follow it in its pages of both trees; 0 when it is not pending. */
  #removeRun(ids: StreamIdList, from: number): number {
    const id = ids.at(from)
    if (this.#recent.covers(id)) return this.#removeRecent(this.#recent.indexOf(id), ids, from)
    const found = this.#pages.find(id)
    if (found === undefined) return 0
    const page = this.#pages.page(found.node)
    const number = consumerAt(page.bytes, page.payloadAt(found.index))
    if (number === RELEASED) return this.#removeReleased(found, id)
    const owned = this.#consumers.numbered(number).ownedPages()
    const foundOwned = owned.find(id)
    if (foundOwned === undefined) throw brokenPel(id)
    const ownedPage = owned.page(foundOwned.node)
    const max = Math.min(ids.count - from, page.count - found.index, ownedPage.count - foundOwned.index)
    let run = 1
    while (run < max && this.#isAt(page, found.index + run, ids, from + run, number)) run++
    if (!ids.equalsAt(from + run - 1, ownedPage.bytes, ownedPage.keyOffsetAt(foundOwned.index + run - 1))) {
      throw brokenPel(ids.at(from + run - 1))
    }
    this.#version++
    owned.willChange(foundOwned.node).removeRange(foundOwned.index, foundOwned.index + run)
    owned.changed(foundOwned.node)
    this.#pages.willChange(found.node).removeRange(found.index, found.index + run)
    this.#pages.changed(found.node)
    if (page.count > 0 && this.#pages.pageCount > 1) this.#loosen(found.node)
    if (this.observer?.tracksOwned === true) for (let i = 0; i < run; i++) this.observer.onRemoved(ids.at(from + i))
    return run
  }

  #removeRecent(index: number, ids: StreamIdList, from: number): number {
    if (index < 0) return 0
    this.#version++
    this.#onChange()
    const run = this.#recent.removeRun(index, ids, from)
    if (this.observer?.tracksOwned === true) for (let i = 0; i < run; i++) this.observer.onRemoved(ids.at(from + i))
    return run
  }

  #removeReleased(found: Position<StreamId, RecordPage>, id: StreamId): number {
    this.#version++
    this.#pages.willChange(found.node).removeRange(found.index, found.index + 1)
    this.#releases.count--
    this.#pages.changed(found.node)
    this.observer?.onRemoved(id)
    return 1
  }

  /** Whether record `index` is that of ids[at], and its owner has this number. */
  #isAt(page: RecordPage, index: number, ids: StreamIdList, at: number, number: number): boolean {
    return (
      ids.equalsAt(at, page.bytes, page.keyOffsetAt(index)) && consumerAt(page.bytes, page.payloadAt(index)) === number
    )
  }

  /** Removes the records with start <= id <= end, whoever owns them; returns how many there were. */
  removeRange(start: StreamId, end: StreamId): number {
    const ids = new StreamIdList()
    let removed = 0
    do {
      ids.clear()
      for (const row of this.idleRange(start, end, Infinity)) {
        ids.push(row.id)
        if (ids.count === REMOVED_AT_ONCE) break
      }
      removed += this.removeAll(ids)
    } while (ids.count === REMOVED_AT_ONCE)
    return removed
  }

  /** Removes everything that `consumer` owns. */
  removeOwned(consumer: Consumer): void {
    const owned = consumer.owned()
    for (let node = owned.first(); node !== undefined; node = owned.next(node)) {
      const ids = owned.page(node)
      for (let i = 0; i < ids.count;) i += removeRunOf(this.#tree, ids, i)
      if (this.observer?.tracksOwned === true) for (let i = 0; i < ids.count; i++) this.observer.onRemoved(ids.keyAt(i))
    }
    this.#version++
    owned.clear()
  }

  /** Reads the pages that removeOwned() changes. @throws CorruptionError */
  loadOwned(consumer: Consumer): void {
    const owned = consumer.ownedPages()
    for (let node = owned.first(); node !== undefined; node = owned.next(node)) {
      const ids = owned.page(node)
      for (let i = 0; i < ids.count;) {
        const holder = this.#pages.nodeFor(ids.keyAt(i))
        if (holder === undefined) return
        const page = this.#pages.page(holder)
        i = Math.max(ids.lowerBound(page.keyAt(page.count - 1)), i + 1)
      }
    }
  }

  /**
   * The entries of [start, end] that were released, or delivered at `deliveredMaxMs` or before, ascending. Pages
   * without any are not read. They may change while they are taken.
   */
  *idleRange(start: StreamId, end: StreamId, deliveredMaxMs: number): Generator<Pending> {
    const tree = this.#tree
    const summaryMax = this.#summaryMax(deliveredMaxMs)
    let from: StreamId | undefined = start
    let loosePages = 0
    while (from !== undefined) {
      let node: RecordNode | undefined = this.#tree.nodeFor(from)
      if (node !== undefined && node.summary > summaryMax) node = tree.nextWithSummaryAtMost(node, summaryMax)
      if (node === undefined || compareIds(node.firstKey, end) > 0) return
      const page = tree.page(node)
      const version = this.#version
      let found = false
      const first = page.lowerBound(from)
      from = undefined
      for (let index = page.firstAtMost(first, summaryMax); index < page.count;) {
        if (page.compareAt(index, end) > 0) return
        const at = page.payloadAt(index)
        if (deliveredMsAt(page.bytes, at) > deliveredMaxMs && consumerAt(page.bytes, at) !== RELEASED) {
          index = page.firstAtMost(index + 1, summaryMax)
          continue
        }
        found = true
        const pending = pendingAt(page, index, this.#consumers)
        yield pending
        if (version !== this.#version) {
          from = nextId(pending.id)
          break
        }
        index = page.firstAtMost(index + 1, summaryMax)
      }
      if (version !== this.#version) continue
      if (!found && first === 0) {
        page.refreshSummary()
        tree.summaryRefreshed(node)
        if (page.summary > summaryMax && ++loosePages === LOOSE_PAGES_MAX) tree.rows.misses.yield()
      }
      from = tree.next(node)?.firstKey
    }
  }

  /** Those of `ids`, which ascend, that are pending. */
  among(ids: readonly StreamId[]): StreamIdList {
    const recent = this.#recent
    const split = ids.findIndex(id => recent.covers(id))
    if (split < 0) return recordsAmong(this.#pages, ids)
    const found = split === 0 ? new StreamIdList() : recordsAmong(this.#pages, ids.slice(0, split))
    for (let i = split; i < ids.length; i++) if (recent.indexOf(ids[i]) >= 0) found.push(ids[i])
    return found
  }

  /** What an XAUTOCLAIM finds. */
  search(query: PelSearch, entries: EntryLookup, intactFrom: StreamId | undefined): PelMatches {
    const summaryMax = this.#summaryMax(query.deliveredMaxMs)
    return new IdleSearch(this.#tree, this.#consumers, entries, query, { summaryMax, intactFrom }).run()
  }

  /**
   * What idleRange() gives for the whole PEL, as it is to be claimed: the released first, in the order they were
   * released in, then what was delivered first. The PEL must not change while they are taken.
   */
  *oldest(deliveredMaxMs: number): Generator<Pending> {
    const query = { deliveredMaxMs, placesEnd: this.#placesEnd, hidden: true }
    for (const { page, index } of oldestFirst(this.#tree, query)) yield pendingAt(page, index, this.#consumers)
  }

  /**
   * As oldest(), of those whose entry is there, with the entry. The others are remembered as passed over, and cost
   * nothing the next time: see unhide().
   * @param entryOf undefined when the stream has no such entry
   */
  *claimable<E>(
    deliveredMaxMs: number,
    entryOf: (id: StreamId) => E | undefined,
    isGone?: IsGone,
  ): Generator<Claimable<E>> {
    const query = { deliveredMaxMs, placesEnd: this.#placesEnd, hidden: false, isGone }
    for (const { page, index } of oldestFirst(this.#tree, query)) {
      const row = pendingAt(page, index, this.#consumers)
      const entry = entryOf(row.id)
      if (entry === undefined) page.hide(index)
      else yield { row, entry }
    }
  }

  /** Nothing that claimable() gives was delivered before, Unix ms; beyond all times when it gives nothing. */
  claimableSinceMs(): number {
    return this.#tree.visibleMin()
  }

  /** IDs that were deleted may come again: claimable() is to look at all of them. */
  unhide(): void {
    this.#tree.unhide(page => page.unhide())
  }

  /** Above the place of every released entry; 0 when there is none. */
  get #placesEnd(): number {
    const { count, next } = this.#releases
    return count > 0 ? next : 0
  }

  /** No page whose summary is above it holds a released entry, or one delivered at `deliveredMaxMs` or before. */
  #summaryMax(deliveredMaxMs: number): number {
    return Math.max(deliveredMaxMs, this.#placesEnd - 1)
  }

  /** See spanOf(): of all records, or of what `consumer` owns. */
  span(start: StreamId, end: StreamId, max: number, consumer: Consumer | undefined): Span {
    return spanOf(consumer === undefined ? this.#tree : consumer.owned(), start, end, max)
  }

  /** At most `max` from rank `from` on, of which there are some, as they are now; ranks are those of span(). */
  longRead(max: number, consumer: Consumer | undefined, from: number): LongRead<VisitPending> {
    if (consumer === undefined) return pelRead(this.#tree, this.#consumers, max, from)
    return new OwnedRead(this.#tree, this.#consumers, consumer.owned(), max, from)
  }

  /** As idleRange(), of what `consumer` owns. A page that holds nothing idle is passed over with all IDs in it. */
  *ownedIdleRange(consumer: Consumer, start: StreamId, end: StreamId, deliveredMaxMs: number): Generator<Pending> {
    const [owned, tree] = [consumer.owned(), this.#tree]
    let from: StreamId | undefined = start
    while (from !== undefined) {
      const position = owned.seek(from)
      if (position === undefined) return
      const ids: RecordPage = owned.page(position.node)
      let id: StreamId = ids.keyAt(position.index)
      if (compareIds(id, end) > 0) return
      const node = tree.nodeFor(id)
      if (node !== undefined && node.summary > deliveredMaxMs) {
        from = tree.nextWithSummaryAtMost(node, deliveredMaxMs)?.firstKey
        continue
      }
      const page = node && tree.page(node)
      let index = page?.indexOf(id) ?? -1
      if (page === undefined || index < 0) throw brokenPel(id)
      // What was delivered together lies side by side in both trees.
      for (let at = position.index, version = this.#version; ;) {
        const row = pendingAt(page, index, this.#consumers)
        id = row.id
        if (row.deliveredMs <= deliveredMaxMs) yield row
        if (version !== this.#version || ++at === ids.count || ++index === page.count) break
        if (!page.isAt(index, ids.keyAt(at)) || page.compareAt(index, end) > 0) break
      }
      from = nextId(id)
    }
  }
}

function write(page: RecordPage, index: number, owner: Consumer | undefined, time: number, deliveries: Count): void {
  putPelRecord(page.bytes, page.payloadAt(index), time, deliveries, owner?.number ?? RELEASED)
  page.written(index)
}

/** The list of remove(). */
const single = new StreamIdList()

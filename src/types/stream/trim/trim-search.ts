// Which entries a trim may remove that spares what groups refer to: the first ones that all groups have come to and
// none has pending, as many as it is to remove.
//
// The entries at the front that no group needs are counted by rank, so a trim of a long acknowledged backlog lists and
// reads none of them.
//
// The others are looked at in chunks, each of which all groups are asked about. While the command rests entries may
// go, and references: at the end those that were found are looked at again wherever something has changed. Of an entry
// that few groups have pending all are known, so that nobody has to be asked again. References that come make the
// search begin anew (see group-search).

import { assert } from '../../../base/assert.js'
import { compareIds, equalIds, ID_MAX, nextId, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { extensionType } from '../extension-type.js'
import { GROUPS_MIN, searchGroups } from '../groups/group-search.js'
import type { GroupSearch } from '../groups/group-search.js'
import { neededAmong, reachOf } from '../groups/unread.js'
import { eachAmong, lowerBoundFrom } from '../id-order.js'
import type { PelState } from '../pel/pending.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'
import type { Trim } from './trim.js'

/** Entries looked at in one go: the fewer are wanted the fewer; the more groups the more, since each costs a look. */
const CHUNK_MIN = 64
const CHUNK_MAX = 512
const CHUNK_MAX_MANY_GROUPS = 65_536
/** So many references of an entry are looked for: when all of them go meanwhile, all groups are asked again. */
const REFERENCES_MAX = 4
/** Pending entries met that take as long as a look at a group. */
const ROWS_PER_GROUP = 64
/** The IDs of one list. A longer one would take too long to grow. */
const LIST_IDS = 65_536

export interface SearchRange {
  /** No entry below is looked at. */
  readonly from: StreamId
  /** The search ends early, once it has looked at about so many entries. It then gives no more than that either. */
  readonly seenMax?: number | undefined
  /** Lets it go on beyond `seenMax`, while it holds so many entries, of which `free` are to go. */
  readonly mayHold?: ((seen: number, free: number) => boolean) | undefined
}

export interface TrimQuery extends SearchRange {
  readonly stream: StreamValue
  readonly trim: Trim
  /** Entries that are added before it is carried out. */
  readonly added: number
}

export interface Trimmable {
  /** So many entries at the front go before those in `free`. They are counted, not listed. */
  readonly leading: number
  /** Ascending, all of them there. */
  readonly free: readonly StreamId[]
  /** How many of `free` are to go at most. */
  readonly removable: number
  /** Entries with a higher ID were not looked at; undefined: none was. */
  readonly end: StreamId | undefined
  /** Where a further search must go on, if this one has ended early. */
  readonly next: StreamId | undefined
}

/** @throws PageMiss when it lasts, from a command that has changed nothing */
export function findTrimmable(query: TrimQuery): Trimmable {
  const { stream, trim, added, from, mayHold } = query
  return searchGroups({
    stream,
    // Among few groups it does where very many entries are pending.
    mayLast: stream.record === undefined,
    name: () => `trim ${JSON.stringify([trim, added, from, mayHold === undefined])}`,
    make: () => new TrimSearch(query),
  }).result()
}

interface Chunk {
  /** Ascending, and their places. */
  ids: StreamId[]
  places: number[]
  readonly groups: Iterator<StreamGroup, undefined>
  /** Whose turn it is; it stays so when it has to be read in parts. */
  group: StreamGroup | undefined
}

/** What a group needs of one chunk. */
interface Needed {
  places: number[]
  /** A range of IDs that holds those entries. It begins right after that of the group's previous chunk. */
  readonly from: StreamId
  readonly to: StreamId
  /** The group's pending entries in the range, or NaN. They can only become fewer, so an equal count is no change. */
  pending: number
}

interface Found {
  readonly chunks: Needed[]
  state: PelState | undefined
}

/** The entries that were looked at, ascending: each has a place. */
class Looked {
  count = 0
  readonly #ids: StreamIdList[] = []
  /** Groups that were found to have it pending. */
  #references: Uint8Array = new Uint8Array(CHUNK_MIN)
  /** 1 where others may have it pending as well, who were not asked; and where the entry is gone. */
  #incomplete: Uint8Array = new Uint8Array(CHUNK_MIN)
  /** Entries nobody has pending, of chunks that are done with. */
  free = 0

  push(id: StreamId): number {
    if (this.count === this.#references.length) {
      this.#references = grown(this.#references)
      this.#incomplete = grown(this.#incomplete)
    }
    if (this.count % LIST_IDS === 0) this.#ids.push(new StreamIdList())
    this.#ids[this.#ids.length - 1].push(id)
    return this.count++
  }

  idAt(place: number): StreamId {
    return this.#ids[Math.floor(place / LIST_IDS)].at(place % LIST_IDS)
  }

  references(place: number): number {
    return this.#references[place]
  }

  /** True when there are so many that no more groups are to be asked. */
  add(place: number, max: number): boolean {
    this.#references[place]++
    if (this.#references[place] < max) return false
    this.#incomplete[place] = 1
    return true
  }

  /** A reference went; true when it was the last one known, and there may be others. */
  subtract(place: number, isThere: (id: StreamId) => boolean): boolean {
    this.#references[place]--
    if (this.#references[place] > 0) return false
    if (!isThere(this.idAt(place))) {
      this.#incomplete[place] = 1
      return false
    }
    if (this.#incomplete[place] === 0) this.free++
    return this.#incomplete[place] === 1
  }

  /** All groups are to be asked again. */
  reopen(place: number): void {
    this.#incomplete[place] = 0
  }

  /** Those which nobody has pending and `isThere`, at most `max`. All others of them are not free any more. */
  takeFree(isThere: (id: StreamId) => boolean, max: number): StreamId[] {
    const free: StreamId[] = []
    this.free = 0
    for (let place = -1; (place = this.#references.indexOf(0, place + 1)) >= 0 && place < this.count;) {
      if (this.#incomplete[place] === 1) continue
      const id = this.idAt(place)
      if (!isThere(id)) {
        this.#incomplete[place] = 1
        continue
      }
      this.free++
      if (free.length < max) free.push(id)
    }
    return free
  }
}

class TrimSearch implements GroupSearch {
  /** No group needs an entry up to here. */
  #finishedId: StreamId | undefined
  #from!: StreamId | undefined
  /** The range's limit has ended the search before `#from`. */
  #isCut = false
  #looked!: Looked
  #found!: Map<StreamGroup, Found>
  #chunk: Chunk | undefined
  #chunkSize!: number
  /** Places of what lost all references that were known. */
  #again!: number[]
  /** Entries of the stream that are gone. */
  #gone!: bigint

  constructor(readonly query: TrimQuery) {
    this.begin()
  }

  begin(): void {
    this.#finishedId = lastFinishedId(this.query)
    this.#from = this.#finishedId === undefined ? this.query.from : nextId(this.#finishedId)
    this.#looked = new Looked()
    this.#found = new Map()
    this.#chunk = undefined
    this.#chunkSize = 0
    this.#again = []
    this.#gone = this.#goneNow
  }

  get #goneNow(): bigint {
    const { entriesAdded, length } = this.query.stream
    return BigInt(entriesAdded) - BigInt(length)
  }

  /** Of few groups all are soon asked again, and one reference is as good as many. */
  get #referencesMax(): number {
    return this.query.stream.groupCount < GROUPS_MIN ? 1 : REFERENCES_MAX
  }

  /** Others may remove entries while the command rests, so these are counted anew. */
  get #leading(): number {
    const { stream } = this.query
    if (this.#finishedId === undefined) return 0
    return Math.min(stream.length - stream.countAfter(this.#finishedId), removableOf(this.query))
  }

  result(): Trimmable {
    const { seenMax = Infinity } = this.query
    const leading = this.#leading
    const removable = removableOf(this.query) - leading
    const free = this.#looked.takeFree(() => true, this.#isCut ? seenMax + 1 : removable)
    const next = !this.#isCut ? undefined : free.length > seenMax ? free.pop() : this.#from
    return { leading, free, removable, end: lastFreeId(this.query), next }
  }

  some(max: number): boolean {
    for (let left = max; left > 0;) {
      if (this.#chunk === undefined) {
        this.#chunk = this.#nextChunk()
        if (this.#chunk === undefined) return false
        left -= this.#chunk.ids.length / ROWS_PER_GROUP
      }
      const chunk = this.#chunk
      const group = chunk.ids.length === 0 ? undefined : (chunk.group ??= chunk.groups.next().value)
      if (group === undefined) {
        for (const place of chunk.places) if (this.#looked.references(place) === 0) this.#looked.free++
        this.#chunk = undefined
        continue
      }
      left -= 1 + this.#look(group, chunk) / ROWS_PER_GROUP
      chunk.group = undefined
    }
    return true
  }

  #nextChunk(): Chunk | undefined {
    const groups = this.query.stream.eachGroup()
    if (this.#again.length > 0) {
      const places = this.#again
      this.#again = []
      for (const place of places) this.#looked.reopen(place)
      return { ids: places.map(place => this.#looked.idAt(place)), places, groups, group: undefined }
    }
    const ids = this.#nextIds()
    if (ids.length === 0) return undefined
    return { ids, places: ids.map(id => this.#looked.push(id)), groups, group: undefined }
  }

  /** The next entries, as many as seem to be needed: the more of them are pending the more. */
  #nextIds(): StreamId[] {
    const { query } = this
    const { count: seen, free } = this.#looked
    const needed = removableOf(query) - this.#leading - free
    const from = this.#from
    this.#isCut = false
    if (needed <= 0 || from === undefined) return []
    const end = lastFreeId(query)
    if (end === undefined || compareIds(from, end) > 0 || compareIds(from, query.stream.lastId) > 0) return []
    const allowed = (query.seenMax ?? Infinity) - seen
    this.#isCut = allowed <= 0 && query.mayHold?.(seen, free) !== true
    if (this.#isCut) return []
    const { stream } = query
    const { groupCount } = stream
    const max = groupCount < GROUPS_MIN ? CHUNK_MAX : Math.min(Math.max(groupCount, CHUNK_MAX), CHUNK_MAX_MANY_GROUPS)
    this.#chunkSize = Math.min(Math.max(needed * 2, this.#chunkSize * 2, CHUNK_MIN), max)
    const count = allowed > 0 ? Math.min(this.#chunkSize, allowed) : this.#chunkSize
    const ids = stream.idsIn(stream.isExtended ? extensionType().pastUnread(stream, from) : from, end, count)
    const last = ids.at(-1)
    if (last !== undefined) this.#from = nextId(last)
    return ids
  }

  /** Notes what `group` has pending of the chunk; returns how much that is. */
  #look(group: StreamGroup, chunk: Chunk): number {
    const pending = neededAmong(group, chunk.ids)
    if (pending.count === 0) return 0
    const found = this.#found.get(group) ?? { chunks: [], state: group.pelState() }
    this.#found.set(group, found)
    const needed = neededAfter(found.chunks.at(-1), group, pending)
    found.chunks.push(needed)
    const enough = new Set<number>()
    let at = 0
    for (let i = 0; i < pending.count; i++) {
      const id = pending.at(i)
      at = lowerBoundFrom(chunk.ids, id, at)
      assert(at < chunk.ids.length && equalIds(chunk.ids[at], id), 'what is pending was asked about')
      const place = chunk.places[at]
      needed.places.push(place)
      if (this.#looked.add(place, this.#referencesMax)) enough.add(at)
    }
    if (enough.size > 0) {
      chunk.ids = chunk.ids.filter((_, i) => !enough.has(i))
      chunk.places = chunk.places.filter((_, i) => !enough.has(i))
    }
    return pending.count
  }

  holds(): boolean {
    const looked = this.#looked
    this.#again = this.#lookAgain()
    if (this.#gone === this.#goneNow) return this.#again.length === 0
    this.#gone = this.#goneNow
    const { free } = looked
    looked.takeFree(id => this.query.stream.has(id), 0)
    return this.#again.length === 0 && looked.free === free
  }

  /** Looks again at what was found pending, where something has changed; gives what has to go through all groups. */
  #lookAgain(): number[] {
    const again: number[] = []
    const isEntry = (id: StreamId): boolean => this.query.stream.has(id)
    for (const [group, found] of this.#found) {
      const now = group.dropped ? undefined : group.pelState()
      if (now !== undefined && now.pel === found.state?.pel && now.version === found.state.version) continue
      for (const needed of changedAmong(group, found.chunks)) {
        const ids = needed.places.map(place => this.#looked.idAt(place))
        const isThere = group.dropped || ids.length === 0 ? [] : eachAmong(ids, neededAmong(group, ids))
        for (const [i, place] of needed.places.entries()) {
          if (isThere[i] !== true && this.#looked.subtract(place, isEntry)) again.push(place)
        }
        needed.places = needed.places.filter((_, i) => isThere[i])
        if (!group.dropped && needed.pending > 0) needed.pending = group.countPending(needed.from, needed.to)
      }
      if (group.dropped) this.#found.delete(group)
      else found.state = group.pelState()
    }
    return again.sort((a, b) => a - b)
  }
}

/** Without places yet. @param ids of the chunk, which the group needs */
function neededAfter(previous: Needed | undefined, group: StreamGroup, ids: StreamIdList): Needed {
  const [first, to] = [ids.at(0), ids.at(ids.count - 1)]
  const follows = previous !== undefined && compareIds(first, previous.to) > 0
  const from = follows ? nextId(previous.to)! : first
  // A few entries are as soon looked at as counted. An indexed group's unread ones may yet become pending.
  const isCounted = follows && ids.count >= CHUNK_MIN && compareIds(to, group.lastDeliveredId) <= 0
  return { places: [], from, to, pending: isCounted ? group.countPending(from, to) : NaN }
}

/** The chunks whose pending entries may have changed, by bisection: a few acknowledgements cost a few looks. */
function changedAmong(group: StreamGroup, chunks: readonly Needed[]): readonly Needed[] {
  if (group.dropped) return chunks
  const pending = chunks.reduce((sum, chunk) => sum + chunk.pending, 0)
  if (pending >= 0 && pending === group.countPending(chunks[0].from, chunks[chunks.length - 1].to)) return []
  if (chunks.length === 1) return chunks
  const half = chunks.length >>> 1
  return changedAmong(group, chunks.slice(0, half)).concat(changedAmong(group, chunks.slice(half)))
}

/** The last entry that may go before the first one that a group needs. Undefined if a search is as cheap. */
function lastFinishedId(query: TrimQuery): StreamId | undefined {
  const { stream, from } = query
  let count = Math.min(removableOf(query), stream.length)
  // Among very many groups only the search lets other clients run.
  if (count <= CHUNK_MAX || stream.groupCount >= GROUPS_MIN || stream.rank(from) > 0) return undefined
  const end = lastFreeId(query)
  count = end === undefined ? 0 : Math.min(count, stream.length - stream.countAfter(end))
  for (const group of count === 0 ? [] : stream.groups()) {
    // Pending entries that were trimmed earlier do not count.
    const [pending] = group.pendingRange(stream.firstId, ID_MAX)
    if (pending !== undefined) count = Math.min(count, stream.rank(pending.id))
    if (group.isIndexed) count = Math.min(count, stream.length - stream.countAfter(group.lastDeliveredId))
  }
  return count === 0 ? undefined : stream.idAtRank(count - 1)
}

function grown(bytes: Uint8Array): Uint8Array {
  const twice = new Uint8Array(bytes.length * 2)
  twice.set(bytes)
  return twice
}

/** How many entries are to go at most. */
function removableOf({ stream, trim, added }: TrimQuery): number {
  const length = stream.length + added
  const wanted = trim.by === 'maxlen' ? Math.max(length - trim.length, 0) : length
  return trim.limit > 0 ? Math.min(wanted, trim.limit) : wanted
}

/** The last ID that all groups have come to and `trim` may take; undefined when there is none. */
function lastFreeId({ stream, trim }: TrimQuery): StreamId | undefined {
  let end: StreamId | undefined = trim.by === 'minid' ? previousId(trim.id) : ID_MAX
  for (const group of stream.eachGroup()) {
    const reach = reachOf(group)
    if (end !== undefined && compareIds(reach, end) < 0) end = reach
  }
  return end
}

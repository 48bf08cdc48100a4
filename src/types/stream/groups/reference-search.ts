// Which of some IDs any group of a stream needs: has pending, or has yet to come to. Among many groups that may take
// steps, and the result is what holds in the last one. For each ID the search knows a witness, a group that needs it.
// If a witness changes, it is asked again; if it no longer needs the ID, so are all groups.

import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { compareIds, formatId, ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ascending, eachAmong } from '../id-order.js'
import type { StreamGroup, StreamValue } from '../stream-value.js'
import type { Stream } from '../stream.js'
import type { GroupFigures } from './group-figures.js'
import { GroupRound } from './group-round.js'
import type { GroupVisitor } from './group-round.js'
import type { ConsumerGroup } from './group.js'
import { hasManyGroups, isAmong } from './many-groups.js'
import type { Among } from './many-groups.js'
import { isUnread, needsAllAfter } from './unread.js'

/** Looking up so many IDs takes about a microsecond. An indexed group takes that long for each. */
const IDS_PER_EFFORT = 8
/** Rounds that are repeated at the usual pace. */
const ROUNDS_UNHURRIED = 3
const NONE = 0

/** A search that spans steps. The generator that makes it disposes of it. */
export class ReferenceSearch implements Disposable {
  #inquiry: Inquiry | undefined = undefined

  /** The IDs that an earlier step has begun to search for, which findNeeded() goes on with. */
  idsIn(stream: StreamValue): readonly StreamId[] | undefined {
    return this.#inquiry?.round.stream === stream ? this.#inquiry.ids : undefined
  }

  /** Takes one step for those IDs, if there are any. False if it needs more, which spares the caller its own work. */
  advance(stream: StreamValue): boolean {
    return this.idsIn(stream) === undefined || this.#inquiry!.run()
  }

  /** See findNeeded(). */
  goOn(stream: Stream, ids: readonly StreamId[], except: string | undefined, among: Among): boolean[] | undefined {
    const inquiry = this.idsIn(stream) === ids ? this.#inquiry! : new Inquiry(stream, ids, except, among)
    if (inquiry !== this.#inquiry) this[Symbol.dispose]()
    const isOver = inquiry.run()
    if (!isOver) {
      inquiry.round.keep()
      this.#inquiry = inquiry
    }
    return isOver ? inquiry.result() : undefined
  }

  [Symbol.dispose](): void {
    this.#inquiry?.round[Symbol.dispose]()
    this.#inquiry = undefined
  }
}

/** As untilDone(), for work that may search. Its first call has no search to keep, and so needs no generator. */
export function untilSearched<A, B>(
  work: (a: A, b: B, search?: ReferenceSearch) => boolean,
  a: A,
  b: B,
): Steps | undefined {
  return work(a, b, undefined) ? undefined : searchOn(work, a, b)
}

function* searchOn<A, B>(work: (a: A, b: B, search: ReferenceSearch) => boolean, a: A, b: B): Steps {
  using search = new ReferenceSearch()
  yield
  while (!(yield* step(() => work(a, b, search))));
}

/**
 * Whether a group needs each of `ids`, which ascend; also such without an entry. Undefined if that takes further steps.
 * @param search keeps the progress for a later call with the same array
 * @param except what the group of this name has pending does not count
 * @throws PageMiss
 */
export function findNeeded(
  stream: StreamValue,
  ids: readonly StreamId[],
  search: ReferenceSearch | undefined,
  except?: string,
  among: Among = 'all',
): boolean[] | undefined {
  if (ids.length === 0) return []
  if (!hasManyGroups(stream)) {
    const groups = stream.groups()
    return neededByFew(among === 'all' ? groups : groups.filter(group => group.holdsBack), ids, except)
  }
  if (search !== undefined) return search.goOn(stream, ids, except, among)
  const inquiry = new Inquiry(stream, ids, except, among)
  return inquiry.run() ? inquiry.result() : undefined
}

/** As findNeeded(), for IDs in any order, and without steps. Gives those that are needed, as text. */
export function referencedAmong(stream: StreamValue, ids: readonly StreamId[]): ReadonlySet<string> {
  using search = new ReferenceSearch()
  const sorted = ascending(ids)
  let isNeeded: boolean[] | undefined
  while (isNeeded === undefined) isNeeded = findNeeded(stream, sorted, search)
  return textsOf(sorted, isNeeded)
}

export function textsOf(ids: readonly StreamId[], isChosen: readonly boolean[]): ReadonlySet<string> {
  return new Set(ids.filter((_, i) => isChosen[i]).map(formatId))
}

function neededByFew(groups: readonly StreamGroup[], ids: readonly StreamId[], except: string | undefined): boolean[] {
  let readByAll = ID_MAX
  for (const group of groups) if (compareIds(needsAllAfter(group), readByAll) < 0) readByAll = needsAllAfter(group)
  let open = ids.filter(id => compareIds(id, readByAll) <= 0)
  for (const group of groups) {
    const isNeeded = open.length === 0 ? undefined : neededBy(group, open, except)
    if (isNeeded !== undefined) open = open.filter((_, i) => !isNeeded[i])
  }
  let at = 0
  return ids.map(id => {
    if (id !== open[at]) return true
    at++
    return false
  })
}

/** Undefined stands for none. */
function neededBy(group: StreamGroup, ids: readonly StreamId[], except?: string): boolean[] | undefined {
  const last = ids[ids.length - 1]
  const pending = group.name !== except && group.mayHavePending(ids[0], last) ? group.pendingAmong(ids) : undefined
  const isPending = pending === undefined || pending.count === 0 ? undefined : eachAmong(ids, pending)
  if (compareIds(last, group.lastDeliveredId) <= 0) return isPending
  return ids.map((id, i) => isPending?.[i] === true || isUnread(group, id))
}

class Inquiry implements GroupVisitor {
  readonly round: GroupRound
  /** For each ID, the number of a group that needs it, or NONE. */
  readonly #witnesses: number[]
  /** The places of the IDs that each witness stands for. */
  readonly #placesOf = new Map<number, number[]>()
  /** The IDs without a witness, and their places. */
  #open: readonly StreamId[] = []
  #places: number[] = []
  /** IDs that have lost their witness during this round, which has not asked all groups about them. */
  #lost = new Set<number>()
  /** The options of a prefix change without a word to its groups, so these are asked in each step. */
  readonly #scheduling = new Set<number>()
  #rounds = 0
  #droppedEpoch: number

  constructor(
    stream: Stream,
    readonly ids: readonly StreamId[],
    private readonly except: string | undefined,
    private readonly among: Among,
  ) {
    this.round = new GroupRound(stream, this)
    this.#witnesses = ids.map(() => NONE)
    this.#droppedEpoch = stream.dropped.epoch
    this.#begin()
  }

  result(): boolean[] {
    return this.#witnesses.map(number => number !== NONE)
  }

  /** One step. */
  run(): boolean {
    const { round } = this
    round.refill()
    for (const number of this.#scheduling) round.repeat(number)
    // No group hears of references that are dropped from all.
    if (this.#droppedEpoch !== round.stream.dropped.epoch) for (const one of this.#placesOf.keys()) round.repeat(one)
    this.#droppedEpoch = round.stream.dropped.epoch
    while (round.run()) {
      if (this.#lost.size === 0) return true
      if (++this.#rounds > ROUNDS_UNHURRIED) round.hurry()
      this.#begin()
    }
    return false
  }

  #begin(): void {
    let [slowest, readByAll] = [NONE, ID_MAX]
    this.round.stream.groupTable.eachFigures(figures => {
      if (!figures.isScheduling && figures.isBefore(readByAll) && isAmong(this.among, figures))
        [slowest, readByAll] = [figures.number, figures.lastDeliveredId]
    })
    this.#findOpen()
    this.#take(slowest, at => compareIds(this.#open[at], readByAll) > 0)
    this.#lost = new Set()
    this.round.begin()
  }

  get isSatisfied(): boolean {
    return this.#open.length === 0
  }

  readonly matters = (figures: GroupFigures): boolean => {
    const last = this.#open.at(-1)
    if (last === undefined || !isAmong(this.among, figures)) return false
    return figures.isBefore(last) || figures.mayHavePending(this.#open[0], last)
  }

  onChanged(number: number): void {
    const places = this.#placesOf.get(number)
    if (places === undefined) return
    this.#placesOf.delete(number)
    for (const place of places) {
      this.#witnesses[place] = NONE
      this.#lost.add(place)
    }
    this.#findOpen()
  }

  visit(group: ConsumerGroup): number {
    const length = isAmong(this.among, group) ? this.#open.length : 0
    if (group.isScheduling && group.followsDefaults) this.#scheduling.add(group.number)
    const isNeeded = length === 0 ? undefined : neededBy(group, this.#open, this.except)
    if (isNeeded !== undefined) this.#take(group.number, at => isNeeded[at])
    return group.isIndexed ? length : length / IDS_PER_EFFORT
  }

  /** @param isNeeded by the index in `#open` */
  #take(number: number, isNeeded: (at: number) => boolean): void {
    const taken = this.#places.filter((_, at) => isNeeded(at))
    if (taken.length === 0) return
    for (const place of taken) {
      this.#witnesses[place] = number
      this.#lost.delete(place)
    }
    this.#placesOf.set(number, taken.concat(this.#placesOf.get(number) ?? []))
    this.#findOpen()
  }

  #findOpen(): void {
    this.#places = [...this.ids.keys()].filter(place => this.#witnesses[place] === NONE)
    this.#open = this.#places.map(place => this.ids[place])
  }
}

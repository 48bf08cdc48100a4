// Loads what an indexed group's next turns need, while the read can still be retried. Tenants' entries are scattered,
// so each turn may need another page. A cold page therefore also gives up the entries of the coming rounds, which then
// wait in the stream's entry cache. A read that has to wait for the device has the pages of later reads fetched too.

import { compareIds, ID_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { PageMiss } from '../../../storage/cache/page-misses.js'
import type { RowRef } from '../../../storage/cache/page-misses.js'
import { Requests } from '../../../storage/cache/requests.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'
import type { Rows } from '../../../storage/rows.js'
import { CACHED_ENTRY_BYTES } from '../../stream/entries/entry-cache.js'
import { hasChunks, mayBeCold, preloadBytes, preloadEntries, preloadLimit } from '../../stream/preload.js'
import { deliveryOf } from '../accessors.js'
import { subQueueOf, tenantOf } from './route.js'
import { Section } from './scheduler.js'
import type { Scheduler } from './scheduler.js'
import type { Turn, Turns } from './turns.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import type { Stream } from '../../stream/stream.js'

const READS_AHEAD = 16
/** Other clients wait while these turns are found. */
const TURNS_AHEAD_MAX = 512
/** Until the entry cache is this full, it takes entries without asking when they are due. */
const UNSELECTED_SHARE = 1 / 4
/** A horizon's limits are found anew after this share of the turns that they cover. */
const RENEWED_SHARE = 1 / 3

/** Returns the turns that a read of `count` entries would take, without changing anything. */
type NextTurns = (count: number) => Turns

const loaders = new WeakMap<Scheduler, TurnLoader>()

/**
 * @param count how many entries the read asks for
 * @returns the read's turns, if it had to find them
 * @throws PageMiss
 */
export function preloadTurns(
  stream: StreamValue,
  scheduler: Scheduler,
  count: number,
  nextTurns: NextTurns,
): Turns | undefined {
  if (!stream.rows.misses.armed) return undefined
  if (hasChunks(stream)) {
    const turns = nextTurns(count)
    preloadEntries(stream, sortedIds(turns.taken))
    return turns
  }
  if (!mayBeCold(stream)) return undefined
  let loader = loaders.get(scheduler)
  if (loader === undefined) loaders.set(scheduler, (loader = new TurnLoader(stream, scheduler)))
  let turns: Turns | undefined
  try {
    // A corrupt page may belong to a later turn, and must then not fail this read.
    stream.rows.misses.gather(1, () => void (turns = loader.load(count, nextTurns)))
  } catch (error) {
    throw error instanceof PageMiss ? error.at(scheduler) : error
  }
  return turns
}

function sortedIds(turns: readonly Turn[]): StreamId[] {
  return turns.map(({ id }) => id).sort(compareIds)
}

/** Estimates which entries the coming rounds deliver. It only decides what is cached, so it may be wrong or stale. */
class Horizon {
  /** For each sub-queue, its first member beyond the horizon. */
  readonly #limits = new Map<string, StreamId>()
  #turnsTaken = 0

  constructor(
    private readonly scheduler: Scheduler,
    private readonly rows: Rows,
  ) {}

  advance(turns: number): void {
    this.#turnsTaken += turns
  }

  /** Whether a member of the sub-queue is likely to be among the next `turns`. Reads nothing from the store. */
  includes(subQueue: string, id: StreamId, turns: number): boolean {
    if (Math.max(this.#turnsTaken, this.#limits.size) > turns * RENEWED_SHARE) {
      this.#limits.clear()
      this.#turnsTaken = 0
    }
    let limit = this.#limits.get(subQueue)
    if (limit === undefined) this.#limits.set(subQueue, (limit = this.#limitOf(subQueue, turns)))
    return compareIds(id, limit) < 0
  }

  #limitOf(subQueue: string, turns: number): StreamId {
    const { tenants, weights, subQueues } = this.scheduler
    const rounds = Math.ceil(turns / Math.max(tenants.readyCount, 1))
    return (
      this.rows.misses.ifResident(() => subQueues.idAt(subQueue, rounds * weights.of(tenantOf(subQueue)))) ?? ID_MAX
    )
  }
}

class TurnLoader {
  #horizon: Horizon | undefined
  /** The number of upcoming turns whose pages were read ahead. */
  #turnsAhead = 0
  /** The sub-queues that the last attempt waited for. */
  #unopened: string[] = []

  constructor(
    private readonly stream: Stream,
    private readonly scheduler: Scheduler,
  ) {}

  load(count: number, nextTurns: NextTurns): Turns {
    const { stream } = this
    // The later turns are unknown yet, and reading ahead holds no entry, so the mean entry is good enough for them.
    const fitting = Math.ceil((preloadBytes(stream.rows) * (stream.length + 1)) / (stream.entryBytes + 1))
    const reach = Math.min(count * READS_AHEAD, TURNS_AHEAD_MAX, fitting)
    this.#openSubQueues()
    const turns = this.#find(count, reach, nextTurns)
    const ids = turns.taken.map(({ id }) => id)
    const own = turns.taken.slice(0, preloadLimit(stream, ids))
    const miss = this.#loadUnread(sortedIds(own.filter(({ section }) => section === Section.Unread)))
    if (miss !== undefined && this.#turnsAhead <= count && reach > count) {
      this.#readAhead(sortedIds(this.#find(reach, reach, nextTurns).taken.slice(count)), reach)
    }
    if (miss !== undefined) throw miss
    preloadEntries(stream, sortedIds(own.filter(({ section }) => section !== Section.Unread)))
    this.#turnsAhead -= own.length
    if (stream.entries.cache.bytes === 0) this.#horizon = undefined
    this.#horizon?.advance(own.length)
    return turns
  }

  /** When one sub-queue is cold, the read loads those of the next `reach` turns together. */
  #find(count: number, reach: number, nextTurns: NextTurns): Turns {
    try {
      return nextTurns(count)
    } catch (error) {
      if (!(error instanceof PageMiss)) throw error
    }
    const names: string[] = []
    for (const name of this.scheduler.tenants.ready()) if (names.push(name) >= reach) break
    this.#unopened = names
    this.#openSubQueues()
    return nextTurns(count)
  }

  #openSubQueues(): void {
    const { tenants, subQueues } = this.scheduler
    const missing: RowRef[] = []
    for (const name of this.#unopened.splice(0)) {
      try {
        // A turn may step onto the next page.
        subQueues.open(name).next()
        tenants.peek(tenantOf(name))
      } catch (error) {
        if (!(error instanceof PageMiss)) throw error
        for (const row of error.rows) missing.push(row)
        this.#unopened.push(name)
      }
    }
    if (this.#unopened.length > 0) throw new PageMiss(missing)
  }

  /** Reads the pages that are at hand, in the order of the stream. Returns the miss of the others. */
  #loadUnread(ids: readonly StreamId[]): PageMiss | undefined {
    const [{ stream }, { backlog }] = [this, this.scheduler]
    const requests = new Requests(stream.rows)
    const cold = ids.filter(id => !backlog.isResident(id))
    for (const id of cold) backlog.request(id, requests)
    if (requests.missingCount > 0) {
      for (const id of ids) stream.entries.request(id, requests)
      return requests.miss
    }
    stream.rows.misses.gather(cold.length, i => void backlog.has(cold[i]))
    for (const id of ids) stream.entries.keep(id, requests, page => this.#dueSoon(page, id))
    return requests.miss
  }

  /** The indexes of the page's entries that are worth keeping. The page was read for `ownId`. */
  #dueSoon(page: WirePage, ownId: StreamId): number[] {
    const { stream, scheduler } = this
    const { bytes, bytesMax } = stream.entries.cache
    const turns = bytesMax / (page.bodyBytes / page.count + CACHED_ENTRY_BYTES)
    const horizon = (this.#horizon ??= new Horizon(scheduler, stream.rows))
    const [own, indexes] = [page.lowerBound(ownId), [] as number[]]
    if (own === page.count) return indexes
    // The read does not wait for a page of the backlog that only other entries need.
    stream.rows.misses.ifResident(() => {
      const level = subQueueOf(scheduler.backlog.routeOf(ownId) ?? '').charCodeAt(0)
      let index = 0
      for (const { id, route } of scheduler.backlog.routesFrom(page.keyAt(0))) {
        while (index < page.count && page.compareAt(index, id) < 0) index++
        if (index === page.count) break
        const subQueue = subQueueOf(route)
        if (!page.isAt(index, id) || !(subQueue.charCodeAt(0) <= level)) continue
        if (bytes < bytesMax * UNSELECTED_SHARE || horizon.includes(subQueue, id, turns)) indexes.push(index)
      }
    })
    return indexes.includes(own) ? indexes : [...indexes, own].sort((a, b) => a - b)
  }

  #readAhead(ids: readonly StreamId[], reach: number): void {
    const { stream, scheduler } = this
    const ahead = new Requests(stream.rows, true)
    const uncached = ids.filter(id => !stream.entries.cache.has(id))
    for (const id of uncached) stream.entries.request(id, ahead)
    for (const id of uncached) scheduler.backlog.request(id, ahead)
    // A page whose index block is still on its way has not been read ahead, so the next miss tries again.
    if (ahead.missingCount === 0) this.#turnsAhead = reach
  }
}

/** Call before the marks of the pending entries `ids` are read or changed. */
export function preloadMarks(group: StreamGroup, ids: readonly StreamId[]): void {
  const marks = mayBeCold(group.stream as StreamValue) ? deliveryOf(group)?.scheduler.marks : undefined
  if (marks !== undefined && marks.count > 0) group.rows.misses.readFirst(ids.length, i => void marks.of(ids[i]))
}

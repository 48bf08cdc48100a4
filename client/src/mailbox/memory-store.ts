// Mailboxes in memory. The rules of retention and replay identity in their plainest form: the other
// two stores answer the same (client/test/mailbox/contract).

import { eraseUser } from './erase-user.js'
import type { TrimMark } from './erase-user.js'
import { checkedEvents, copyOfEvent, DAY_S, expiredBeforeMs, FUTURE_DAYS_MAX, SPAN_DAYS_MAX } from './event-group.js'
import type { EventGroup, MailboxEvent } from './event-group.js'
import { isSameLane } from './lane.js'
import type { MemoryMailboxOptions } from './mailbox-backend.js'
import {
  Conflict,
  CorruptEntry,
  DaySpan,
  ForeignEpoch,
  FutureWindow,
  MailboxError,
  UnknownFormat,
} from './mailbox-error.js'
import { epochOf, formatSeq, logOffsetOf, maxSeq, minSeq, seqAt } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { checkCursor, checkNotAfter, isEmptyRange, pageOf, placeName, truncateEpochs } from './mailbox-store.js'
import type {
  AppendOutcome,
  EraseRequest,
  Erasure,
  FreshOutcome,
  FreshRecord,
  MailboxPlace,
  MailboxStore,
  RangePage,
  RangeRequest,
  Rebuild,
  Retention,
  StoreUpkeep,
} from './mailbox-store.js'
import { MemoryRegistry } from './memory-registry.js'
import type { MemoryShards } from './memory-shards.js'
import { MemoryWatermarks } from './memory-watermarks.js'
import { checkedRetention } from './options.js'

const FORMAT = 4

interface Day {
  readonly expiresAtS: number
  max: MailboxSeq
  readonly groups: Map<MailboxSeq, readonly MailboxEvent[]>
}

/** One mailbox. */
interface Box {
  readonly place: MailboxPlace
  format: number
  readonly days: Map<number, Day>
  gap: MailboxSeq | undefined
  trim: MailboxSeq | undefined
  highest: MailboxSeq | undefined
  /** Scans cover nothing until it has finished. */
  rebuild?: Rebuild | undefined
}

export class MemoryMailboxStore implements MailboxStore, StoreUpkeep {
  readonly upkeep: StoreUpkeep = this
  readonly #shards: MemoryShards
  readonly #options: MemoryMailboxOptions
  readonly #boxes = new Map<string, Box>()

  constructor(shards: MemoryShards, options: MemoryMailboxOptions) {
    this.#shards = shards
    this.#options = { ...options, retentionS: checkedRetention(options.retentionS) }
  }

  async append(group: EventGroup, epoch: number): Promise<AppendOutcome> {
    const checked = checkedEvents(group)
    checkNotAfter(group, epoch)
    this.#shards.fenced(group.shard, epoch)
    return this.#append(group, checked)
  }

  async appendAll(groups: readonly EventGroup[], epoch: number): Promise<(AppendOutcome | MailboxError)[]> {
    groups.forEach(checkedEvents)
    return Promise.all(groups.map(group => this.append(group, epoch).catch(asMailboxError)))
  }

  async materializeFresh(records: readonly FreshRecord[]): Promise<(FreshOutcome | MailboxError)[]> {
    for (const { group, epoch } of records) {
      checkedEvents(group)
      if (epochOf(group.seq) !== epoch) throw new ForeignEpoch(`${placeName(group)}: not of epoch ${epoch}`)
    }
    return records.map(record => {
      try {
        return this.#fresh(record)
      } catch (error) {
        return asMailboxError(error)
      }
    })
  }

  async rangeScan(request: RangeRequest): Promise<RangePage> {
    if (isEmptyRange(request)) return { events: [], covered: request.afterSeq }
    checkCursor(request, await this.promote(request))
    await this.#options.betweenReads?.()
    const box = this.#boxOf(request, false)
    if (box.rebuild) return { events: [], covered: request.afterSeq }
    const groups = [...box.days.values()].flatMap(day => [...day.groups])
    const events = groups
      .filter(([seq]) => seq > request.afterSeq && seq <= request.upTo)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([seq, group]) => group.map(event => ({ ...copyOfEvent(event), seq })))
    checkCursor(request, await this.promote(request))
    return pageOf(events, request, true)
  }

  async promote(place: MailboxPlace): Promise<Retention> {
    const box = this.#boxOf(place, false)
    checkFormat(place, box)
    this.#fold(box)
    return {
      gapBoundary: box.gap,
      trimWatermark: box.trim,
      activeDays: [...box.days.keys()].sort((a, b) => a - b),
    }
  }

  truncateBefore(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined> {
    return truncateEpochs(place, before, this.#truncateEpoch.bind(this))
  }

  async #truncateEpoch(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined> {
    await this.promote(place)
    const box = this.#boxOf(place, false)
    if (box.highest === undefined || logOffsetOf(before) === 0) return box.trim
    const trim = minSeq((before - 1n) as MailboxSeq, box.highest)
    if (box.trim !== undefined && trim <= box.trim) return box.trim
    box.trim = trim
    for (const [number, day] of box.days) {
      for (const seq of day.groups.keys()) if (seq < before) day.groups.delete(seq)
      if (day.max < before) box.days.delete(number)
    }
    return trim
  }

  eraseUser(request: EraseRequest): Promise<Erasure> {
    const registry = new MemoryRegistry(this.#shards, this.#options.clock)
    const watermarks = new MemoryWatermarks(this.#shards)
    return eraseUser({ store: this, registry, watermarks, remove: this.#remove.bind(this) }, request)
  }

  async #remove(place: MailboxPlace, mark: TrimMark | undefined): Promise<boolean> {
    const { highest, gap, rebuild } = this.#boxOf(place)
    this.#boxes.delete(keyOf(place))
    if (mark === undefined) return false
    const had = [highest, gap].map(seq => (seq === undefined ? -1 : logOffsetOf(seq)))
    const trim = seqAt(place.epoch, Math.max(mark.least, had[0], had[1], rebuild ? mark.end : -1))
    if (trim !== undefined) Object.assign(this.#boxOf(place), { trim, highest: trim })
    return trim !== undefined
  }

  async expiredBeforeMs(): Promise<number> {
    return expiredBeforeMs(this.#nowS(), this.#options.retentionS)
  }

  async *places(shard?: number): AsyncIterable<MailboxPlace[]> {
    yield [...this.#boxes.values()].map(box => box.place).filter(place => place.shard === (shard ?? place.shard))
  }

  async removeIfIdle(place: MailboxPlace): Promise<void> {
    const { days, rebuild } = this.#boxOf(place, false)
    const isIdle = days.size === 0 && !rebuild && place.epoch < this.#shards.of(place.shard).epoch
    if (isIdle) this.#boxes.delete(keyOf(place))
  }

  async openRebuild(place: MailboxPlace, ownerEpoch: number, lost?: MailboxSeq): Promise<Rebuild> {
    this.#shards.fenced(place.shard, ownerEpoch)
    const box = this.#boxOf(place)
    const finish = async (): Promise<boolean> => {
      if (this.#boxOf(place, false).rebuild?.finish !== finish) return false
      box.rebuild = undefined
      return true
    }
    box.rebuild = { highest: box.highest, finish }
    if (lost !== undefined) box.gap = maxSeq(box.gap ?? lost, lost)
    box.format = FORMAT
    box.days.clear()
    box.highest = box.trim
    return box.rebuild
  }

  /** For tests: what a store of another format would have left. */
  plantFormat(place: MailboxPlace, format: number): void {
    this.#boxOf(place).format = format
  }

  #fresh(record: FreshRecord): FreshOutcome {
    const { group, epoch, expectedPrevious, dispatchId } = record
    const shard = this.#shards.fenced(group.shard, epoch)
    const offset = logOffsetOf(group.seq)
    if (shard.lanes.every(lane => lane !== undefined && lane.w >= offset)) return 'past'
    const [first] = shard.lanes
    if (shard.lanes.some(lane => !isSameLane(lane, first))) return 'diverged'
    if (first?.w !== expectedPrevious) return 'gap'
    const seen = shard.dispatches.get(dispatchId)
    const isDuplicate = seen === undefined ? shard.earlierDispatches.has(dispatchId) : seen !== offset
    const outcome = isDuplicate ? 'duplicate' : this.#append(group, checkedEvents(group))
    if (!isDuplicate) shard.dispatches.set(dispatchId, offset)
    shard.lanes.fill({ w: offset, floor: first?.floor ?? offset })
    return outcome
  }

  #append(group: EventGroup, { day: dayNumber, events }: ReturnType<typeof checkedEvents>): AppendOutcome {
    const { seq } = group
    const place = `${placeName(group)}: ${formatSeq(seq)}`
    const nowS = this.#nowS()
    if (dayNumber > Math.floor(nowS / DAY_S) + FUTURE_DAYS_MAX) {
      throw new FutureWindow(`${place}: day ${dayNumber} lies more than ${FUTURE_DAYS_MAX} days ahead`)
    }
    const box = this.#boxOf({ shard: group.shard, user: group.user, epoch: epochOf(seq) })
    checkFormat(group, box)
    const expiresAtS = box.days.get(dayNumber)?.expiresAtS ?? dayNumber * DAY_S + this.#options.retentionS
    const home = [...box.days].find(([, { expiresAtS: end, groups }]) => end > nowS && groups.has(seq))
    if (home && home[0] !== dayNumber) throw new Conflict(`${place} lives in another day than ${dayNumber}`)
    if (expiresAtS <= nowS) {
      if (box.trim !== undefined && seq <= box.trim) return 'trimmed'
      this.#fold(box)
      box.gap = box.gap === undefined ? seq : maxSeq(box.gap, seq)
      box.highest = box.highest === undefined ? seq : maxSeq(box.highest, seq)
      return 'expired'
    }
    if (home) {
      const stored = home[1].groups.get(seq)!
      this.#fold(box)
      home[1].groups.set(seq, events.map(copyOfEvent))
      const isSame = stored.length === events.length && stored.every((event, i) => isSameEvent(event, events[i]))
      return isSame ? 'replayed' : 'replaced'
    }
    if (box.trim !== undefined && seq <= box.trim) return 'trimmed'
    if (box.highest !== undefined && seq <= box.highest) {
      throw new CorruptEntry(`${place} is not above ${formatSeq(box.highest)} and has no identity member`)
    }
    checkSpan(place, box, dayNumber, nowS)
    this.#fold(box)
    const target = box.days.getOrInsertComputed(dayNumber, () => ({ expiresAtS, max: seq, groups: new Map() }))
    target.groups.set(seq, events.map(copyOfEvent))
    box.highest = target.max = seq
    return 'appended'
  }

  #fold(box: Box): void {
    for (const [number, day] of box.days) {
      if (day.expiresAtS > this.#nowS()) continue
      box.gap = box.gap === undefined ? day.max : maxSeq(box.gap, day.max)
      box.days.delete(number)
    }
  }

  #nowS(): number {
    return Math.floor(this.#options.clock.nowMs() / 1000)
  }

  #boxOf({ shard, user, epoch }: MailboxPlace, creates = true): Box {
    const place = { shard, user, epoch }
    let box = this.#boxes.get(keyOf(place))
    if (box === undefined) {
      box = { place, format: FORMAT, days: new Map(), gap: undefined, trim: undefined, highest: undefined }
      if (creates) this.#boxes.set(keyOf(place), box)
    }
    return box
  }
}

function keyOf({ shard, epoch, user }: MailboxPlace): string {
  return `${shard}:${epoch}:${user}`
}

function checkFormat(place: { readonly shard: number; readonly user: string }, box: Box): void {
  if (box.format === FORMAT) return
  throw new UnknownFormat(`${placeName(place)}: retention_format_version is not ${FORMAT}`)
}

function checkSpan(place: string, box: Box, day: number, nowS: number): void {
  const active = [...box.days].filter(([, { expiresAtS }]) => expiresAtS > nowS).map(([number]) => number)
  const [low, high] = [Math.min(day, ...active), Math.max(day, ...active)]
  if (high - low > SPAN_DAYS_MAX) throw new DaySpan(`${place}: the active days would be ${low} to ${high}`)
}

function isSameEvent(a: MailboxEvent, b: MailboxEvent): boolean {
  if (a.ordinal !== b.ordinal || a.createdAtMs !== b.createdAtMs) return false
  return a.messageId === b.messageId && a.payload.equals(b.payload)
}

function asMailboxError(error: unknown): MailboxError {
  if (error instanceof MailboxError) return error
  throw error
}

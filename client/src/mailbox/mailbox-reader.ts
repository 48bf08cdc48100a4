// What a service gives its clients: events behind a token, and the next token.
//
// Invariants: nothing above the watermark of the user's lane is given out; a token never steps backwards.

import { setTimeout as sleep } from 'node:timers/promises'
import { systemClock } from 'millrace-shared/clock'
import type { CursorSigner, Cursor } from './cursor.js'
import { lossOf } from './cursor-loss.js'
import type { Segment } from './cursor-loss.js'
import { isRefusal } from './failures.js'
import { laneOf } from './lane.js'
import { CursorExpired, CursorRebased, Malformed, Rebuilding, ShardNotOpen } from './mailbox-error.js'
import type { Mailbox } from './mailbox-backend.js'
import { Gateway } from './mailbox-gateway.js'
import type { GatewayOptions, MailboxGateway, Page, ShardPosition } from './mailbox-gateway.js'
import { beforeEpoch, minSeq, positionIn } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { SCAN_LIMIT_MAX } from './mailbox-store.js'
import type { PullWait, ScannedEvent } from './mailbox-store.js'
import { checkOptions } from './options.js'
import { RegressionCount } from './regression-count.js'
import { historyOf, idOf, placeOf, positionEpoch, resolveCursor, segmentsOf, withEpochId } from './resolve-cursor.js'
import type { Resolution, ShardHistory } from './resolve-cursor.js'
import { highestOf } from './watermarks.js'
import type { ShardWatermarks } from './watermarks.js'

/** How often a waiting pull looks again when the server cannot wait for it. */
const POLL_MS = 50
/** Stands for whichever lane of a shard is furthest ahead. */
const ANY_LANE = -1

export interface Pull {
  readonly events: readonly ScannedEvent[]
  /** To store once the events are applied. */
  readonly token: string
  /** Nothing more lies behind the token now. */
  readonly isCaughtUp: boolean
}

export class MailboxReader {
  readonly #mailbox: Mailbox
  readonly #signer: CursorSigner
  readonly #histories = new Map<number, ShardHistory>()
  readonly regressions = new RegressionCount()

  constructor(mailbox: Mailbox, signer: CursorSigner) {
    this.#mailbox = mailbox
    this.#signer = signer
  }

  /** Must be 0, always. */
  get mailboxSeqRegressionCount(): number {
    return this.regressions.value
  }

  /** The token of a client that has nothing yet: before the oldest event that is kept. `shard`: the user's first. */
  async begin(user: string, shard: number): Promise<string> {
    const history = await this.#reload(shard)
    const first = cursorBefore(history, shard, (history.boundaries[0] ?? history).epoch)
    // Signing checks the user. A pull reports a mailbox that cannot be read.
    const token = this.#signer.sign(user, first)
    const later = await this.#pastLoss(user, history, first).catch(error => {
      if (!isRefusal(error)) throw error
    })
    return later === undefined ? token : this.#signer.sign(user, later)
  }

  /** The cursor before the oldest kept event after `cursor`. Undefined if nothing has been lost since `cursor`. */
  async #pastLoss(user: string, history: ShardHistory, cursor: Cursor): Promise<Cursor | undefined> {
    const { store } = this.#mailbox
    const segments = segmentsOf(history, user, cursor)
    const place = placeOf(history, user, cursor, segments)
    if (place.code === 'CURSOR_REBASED' && place.splitAt !== undefined) {
      const kept = await Promise.all(segments.map(({ epoch }) => store.promote({ shard: cursor.shard, user, epoch })))
      if (kept.every(({ activeDays }) => activeDays.length === 0)) {
        const { shard, shardEpoch } = place.newCursor
        const next = await this.#reload(shard)
        const later = await this.#pastLoss(user, next, cursorBefore(next, shard, shardEpoch))
        if (later !== undefined) return later
      }
    }
    const loss = await lossOf(store, user, cursor, segments)
    return loss && this.#cursorAfter(user, history, cursor.shard, loss.resumeAfter, loss.trimWatermark)
  }

  /** The token of a client that was rebuilt: it has lost nothing behind `seq` (CursorExpired.resumeAfter). */
  async resume(user: string, shard: number, seq: MailboxSeq): Promise<string> {
    if (typeof seq !== 'bigint') throw new Malformed(`a client resumes behind a sequence, not behind ${seq}`)
    const history = await this.#reload(shard)
    const cursor = { ...cursorBefore(history, shard, history.epoch), lastApplied: seq }
    const loss = await lossOf(this.#mailbox.store, user, cursor, segmentsOf(history, user, cursor))
    const knownGap = loss?.resumeAfter === seq ? loss.trimWatermark : seq
    return this.#signer.sign(user, await this.#cursorAfter(user, history, shard, seq, knownGap))
  }

  /** An erasure can reach above the watermark. A cursor must not, since a failover may give those offsets out again. */
  async #cursorAfter(
    user: string,
    history: ShardHistory,
    shard: number,
    seq: MailboxSeq,
    knownGap: MailboxSeq,
  ): Promise<Cursor> {
    const lastApplied = minSeq(seq, (await this.#visible(shard, laneOf(user))).upTo)
    return { ...cursorBefore(history, shard, history.epoch), lastApplied, knownGap }
  }

  /** @throws BadToken, UnknownEpoch */
  async resolve(user: string, token: string): Promise<Resolution> {
    const cursor = this.#signer.verify(user, token)
    return resolveCursor(this.#mailbox.registry, this.#mailbox.store, user, cursor)
  }

  /**
   * Events behind the token, about `limit`. With `wait`, a client that has caught up waits for its next event.
   * @throws CursorExpired: rebuild the client; CursorRebased: store its newCursor and pull again; BadToken,
   * UnknownEpoch; Rebuilding: pull again later
   */
  async pull(user: string, token: string, limit: number, wait?: PullWait): Promise<Pull> {
    if (!(limit >= 1)) throw new Malformed(`the limit of a pull is at least 1, not ${limit}`)
    if (wait !== undefined) return this.#pullWaiting(user, token, limit, wait)
    return this.#signed(user, await this.#page(user, this.#signer.verify(user, token), limit))
  }

  /** Follows many users at once. With `millraceMailbox` it opens one connection to each server. */
  gateway(options: GatewayOptions = {}): MailboxGateway {
    const page = this.#page.bind(this)
    const watermarks = this.#watermarks.bind(this)
    const delivered = (shard: number, seq: MailboxSeq): void => this.regressions.reached(`${shard}:${ANY_LANE}`, seq)
    return new Gateway({ store: this.#mailbox.store, signer: this.#signer, page, watermarks, delivered }, options)
  }

  async #watermarks(shard: number): Promise<ShardPosition> {
    const observe = this.#beforeRead(shard, ANY_LANE)
    const marks = await this.#mailbox.watermarks.read(shard)
    observe(positionIn(marks.epoch, highestOf(marks.lanes)))
    return { ...marks, epochId: await this.#mailbox.registry.epochId(shard, marks.epoch) }
  }

  async #page(user: string, cursor: Cursor, limit: number): Promise<Page> {
    return (await this.#pullLane(user, cursor, limit)) ?? this.#pullSegments(user, cursor, limit)
  }

  #signed(user: string, { events, cursor, isCaughtUp }: Page): Pull {
    return { events, token: this.#signer.sign(user, cursor), isCaughtUp }
  }

  async #pullWaiting(user: string, token: string, limit: number, wait: PullWait): Promise<Pull> {
    checkOptions(wait, ['blockMs', 'client'])
    const { blockMs, client } = wait
    if (!Number.isSafeInteger(blockMs) || blockMs < 1) {
      throw new Malformed(`blockMs is a whole number from 1 to 2^53 - 1, not ${blockMs}`)
    }
    const endUs = systemClock.monotonicUs() + blockMs * 1000
    const leftMs = (): number => Math.ceil((endUs - systemClock.monotonicUs()) / 1000)
    for (let cursor = this.#signer.verify(user, token), polls = 0; ;) {
      const waited = await this.#pullLane(user, cursor, limit, { blockMs: Math.max(leftMs(), 1), client })
      const pull = waited ?? (await this.#pullSegments(user, cursor, limit))
      if (pull.events.length > 0 || !pull.isCaughtUp || leftMs() <= 0) return this.#signed(user, pull)
      // The first such pull may only have brought the cursor to where the server can wait.
      if (waited === undefined && polls++ > 0) await sleep(Math.min(POLL_MS, Math.max(leftMs(), 0)))
      cursor = pull.cursor
    }
  }

  /** One round trip, if the store can do that and the cursor stands in the shard's current epoch. */
  async #pullLane(user: string, cursor: Cursor, limit: number, wait?: PullWait): Promise<Page | undefined> {
    const { store } = this.#mailbox
    const { shard, shardEpoch: epoch, epochId, lastApplied } = cursor
    const history = this.#historyOf(cursor)
    if (store.readLane === undefined || !Number.isInteger(limit) || limit > SCAN_LIMIT_MAX) return undefined
    if (history === undefined || positionEpoch(lastApplied) !== epoch) return undefined
    if (placeOf(history, user, cursor).code !== 'CURRENT') return undefined
    const observe = this.#beforeRead(shard, laneOf(user))
    const page = await store.readLane({ shard, user, epoch, epochId, afterSeq: lastApplied, limit, wait })
    if (page === undefined) return undefined
    const { events, covered, watermark } = page
    observe(watermark)
    if (covered === lastApplied && watermark > covered) throw unfinishedRebuild(shard, user)
    this.#observePage(cursor, events)
    return { events, cursor: { ...cursor, lastApplied: covered }, isCaughtUp: covered >= watermark }
  }

  async #pullSegments(user: string, cursor: Cursor, limit: number): Promise<Page> {
    const { registry, store } = this.#mailbox
    const { shard } = cursor
    const watermark = await this.#visible(shard, laneOf(user))
    const known = this.#historyOf(cursor)
    const history = known?.epoch === watermark.marks.epoch ? known : await this.#reload(shard)
    const segments = segmentsOf(history, user, cursor)
    const resolution = placeOf(history, user, cursor, segments)
    if (resolution.code === 'CURSOR_REBASED' && resolution.readFirst.length === 0) {
      const token = this.#signer.sign(user, await withEpochId(registry, resolution.newCursor))
      throw (await lossOf(store, user, cursor, segments)) ?? new CursorRebased(token, resolution.replayFromSeq)
    }
    const page = await this.#read(user, cursor, segments, watermark.upTo, limit).catch(async (error: unknown) => {
      throw (error instanceof CursorExpired && (await lossOf(store, user, cursor, segments))) || error
    })
    // Only a look after the read shows that it was of this history's data.
    if ((await registry.epochId(shard, history.epoch)) !== idOf(history, history.epoch)) {
      this.#histories.delete(shard)
      return this.#pullSegments(user, cursor, limit)
    }
    const next = { ...page.cursor, epochId: idOf(history, page.cursor.shardEpoch) }
    // Behind a split the new shard comes: the next pull says so.
    return { events: page.events, cursor: next, isCaughtUp: page.isCaughtUp && resolution.code === 'CURRENT' }
  }

  async #read(
    user: string,
    cursor: Cursor,
    segments: readonly Segment[],
    visible: MailboxSeq,
    limit: number,
  ): Promise<Page> {
    const { shard, knownGap } = cursor
    const events: ScannedEvent[] = []
    let { lastApplied } = cursor
    let isCaughtUp = true
    for (const [i, { epoch, upTo = visible }] of segments.entries()) {
      if (events.length >= limit) {
        isCaughtUp = false
        break
      }
      if (upTo > lastApplied) {
        const request = { shard, user, epoch, afterSeq: lastApplied, upTo, limit: limit - events.length, knownGap }
        const page = await this.#mailbox.store.rangeScan(request)
        if (page.covered === lastApplied) throw unfinishedRebuild(shard, user)
        events.push(...page.events)
        lastApplied = page.covered
        if (page.covered < upTo) {
          isCaughtUp = false
          break
        }
      }
      if (i < segments.length - 1) lastApplied = beforeEpoch(segments[i + 1].epoch)
    }
    this.#observePage(cursor, events)
    // On the way to a split a cursor passes epochs that it was not made for.
    const shardEpoch = Math.max(cursor.shardEpoch, positionEpoch(lastApplied))
    return { events, cursor: { ...cursor, shardEpoch, lastApplied }, isCaughtUp }
  }

  /** Up to where a lane is whole, in the epoch of the shard. */
  async #visible(shard: number, lane: number): Promise<{ marks: ShardWatermarks; upTo: MailboxSeq }> {
    const observe = this.#beforeRead(shard, lane)
    const marks = await this.#mailbox.watermarks.read(shard)
    const upTo = positionIn(marks.epoch, marks.lanes[lane]?.w)
    observe(upTo)
    return { marks, upTo }
  }

  #beforeRead(shard: number, lane: number): (watermark: MailboxSeq) => void {
    const observe = this.regressions.beforeRead(`${shard}:${lane}`)
    return watermark => this.#reporting(shard, () => observe(watermark))
  }

  #observePage({ shard, lastApplied }: Cursor, events: readonly ScannedEvent[]): void {
    const seqs = events.map(({ seq }) => seq)
    this.#reporting(shard, () => this.regressions.observePage(lastApplied, seqs))
  }

  /** Tells the server of a regression that `observe` counts. */
  #reporting(shard: number, observe: () => void): void {
    const before = this.regressions.value
    observe()
    if (this.regressions.value > before) void this.#mailbox.registry.noteRegression?.(shard)
  }

  /** The cached history, if it ends with the cursor's epoch. */
  #historyOf({ shard, shardEpoch, epochId }: Cursor): ShardHistory | undefined {
    const known = this.#histories.get(shard)
    return known?.epoch === shardEpoch && idOf(known, shardEpoch) === epochId ? known : undefined
  }

  async #reload(shard: number): Promise<ShardHistory> {
    const history = await historyOf(this.#mailbox.registry, shard)
    if (history.epoch === 0) throw new ShardNotOpen(`shard ${shard}: the shard has had no owner yet`)
    this.#histories.set(shard, history)
    return history
  }
}

function cursorBefore(history: ShardHistory, shard: number, epoch: number): Cursor {
  return { shard, shardEpoch: epoch, epochId: idOf(history, epoch), lastApplied: beforeEpoch(epoch) }
}

function unfinishedRebuild(shard: number, user: string): Rebuilding {
  return new Rebuilding(`shard ${shard}, user ${user}: a rebuild is unfinished`)
}

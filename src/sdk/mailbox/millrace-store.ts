// Mailboxes that the server implements with its mailbox commands, on Millrace only.
//
// A mailbox that another back end wrote stays in its layout, and is read through that back end. So a shard moves over
// at a new epoch, and cursors in earlier epochs read on.

import { Connection } from '../client/connection.js'
import type { Argument } from '../client/connection.js'
import type { RedisClient } from '../client/redis-client.js'
import { appendBatches, freshBatches } from './append-batches.js'
import type { Batch, BatchSettings } from './append-batches.js'
import type { EventGroup } from './event-group.js'
import { laneOf } from './lane.js'
import { CursorExpired, errorFromReply, MailboxError, UnknownFormat } from './mailbox-error.js'
import { MailboxKeys } from './mailbox-keys.js'
import { isUnavailable, MailboxScripts, outcomesOf } from './mailbox-scripts.js'
import { beforeEpoch, logOffsetOf, mailboxSeq, offsetIn, seqAt } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { checkTruncation, isEmptyRange, placeName } from './mailbox-store.js'
import type {
  AppendOutcome,
  DrainRequest,
  Feed,
  FeedListener,
  FeedMember,
  FreshOutcome,
  FreshRecord,
  LanePage,
  LaneRequest,
  LogDrain,
  MailboxPlace,
  MailboxStore,
  RangePage,
  RangeRequest,
  Rebuild,
  Retention,
} from './mailbox-store.js'
import { RedisMailboxStore } from './redis-store.js'
import { startRebuild } from './script-rebuild.js'
import { checkedRetention } from './script-store.js'
import type { StoreOptions } from './script-store.js'
import { ServerDrain } from './server-drain.js'
import { ServerFeed } from './server-feed.js'
import { keyOnServer } from './stream-dispatch-log.js'
import { eventOf, StreamsMailboxStore } from './streams-store.js'
import type { Entry } from './streams-store.js'

type ReadReply = [epoch: number, watermark: number, covered: number, entries: Entry[]] | null
type RetentionReply = [gap: number, trim: number, highest: number, days: number[]]

export class MillraceMailboxStore implements MailboxStore {
  readonly #connection: Connection
  readonly #scripts: MailboxScripts
  readonly #keys: MailboxKeys
  readonly #options: StoreOptions
  readonly #streams: StreamsMailboxStore
  readonly #buckets: MailboxStore
  #hasMaterialize = true

  constructor(client: RedisClient, options: StoreOptions) {
    checkedRetention(options.retentionS)
    this.#connection = Connection.borrow(client)
    this.#scripts = new MailboxScripts(client)
    this.#keys = options.keys ?? new MailboxKeys()
    this.#options = options
    this.#streams = new StreamsMailboxStore(client, options)
    this.#buckets = new RedisMailboxStore(client, options)
  }

  async append(group: EventGroup, epoch: number): Promise<AppendOutcome> {
    const [outcome] = await this.#run<AppendOutcome>(appendBatches([group], epoch, this.#settings), placeName(group))
    if (outcome instanceof MailboxError) throw outcome
    return outcome
  }

  async appendAll(groups: readonly EventGroup[], epoch: number): Promise<(AppendOutcome | MailboxError)[]> {
    return this.#run(appendBatches(groups, epoch, this.#settings), 'mailbox')
  }

  async materializeFresh(records: readonly FreshRecord[]): Promise<(FreshOutcome | MailboxError)[]> {
    if (this.#hasMaterialize) {
      const batches = freshBatches(records, this.#settings, true)
      const replies = await Promise.all(this.#connection.pipelined(() => batches.map(one => this.#materialize(one))))
      if (!replies.some(isUnavailable)) return outcomesOfBatches(batches, replies, 'mailbox')
      this.#hasMaterialize = false
    }
    return this.#run(freshBatches(records, this.#settings, false), 'mailbox')
  }

  openDrain({ log, shard, epoch, movedLanes }: DrainRequest): LogDrain | undefined {
    const logKey = keyOnServer(log, shard, this.#connection.client)
    if (logKey === undefined) return undefined
    const keys = this.#keys
    const ids = [keys.dispatches(shard), keys.earlierDispatches(shard), ...keys.dispatchPeriods(shard)]
    const names = [keys.watermarks(shard), ...ids, logKey, ...this.#keysOf({ shard, epoch, user: '' })]
    const moved = movedLanes.length === 0 ? [] : ['MOVED', movedLanes.length, ...movedLanes]
    return new ServerDrain(this.#connection, logKey, (previous, count) => {
      const args = [epoch, previous, this.#options.retentionS, 'COUNT', count]
      return this.#connection.sendWithKeys('MBDRAIN', names, args, moved, this.#ahead)
    })
  }

  async rangeScan(request: RangeRequest): Promise<RangePage> {
    if (isEmptyRange(request)) return { events: [], covered: request.afterSeq }
    await this.#options.betweenReads?.()
    const { epoch, afterSeq, upTo, limit } = request
    const args = [offsetIn(epoch, afterSeq), logOffsetOf(upTo), 'COUNT', limit]
    try {
      const [covered, entries] = await this.#send<[number, Entry[]]>('MBRANGE', request, args)
      return { events: entries.map(entry => eventOf(entry, request)), covered: positionIn(epoch, covered) }
    } catch (error) {
      return (await this.#earlierStore(error, request)).rangeScan(request)
    }
  }

  async readLane(request: LaneRequest): Promise<LanePage | undefined> {
    const { shard, user, epoch, afterSeq, limit, wait } = request
    await this.#options.betweenReads?.()
    const connection = wait === undefined ? this.#connection : Connection.borrow(wait.client)
    const keys = [...this.#keysOf(request), this.#keys.watermarks(shard), this.#keys.registry(shard)]
    const args: Argument[] = [epoch, laneOf(user), offsetIn(epoch, afterSeq), 'COUNT', limit]
    if (wait !== undefined) args.push('BLOCK', connection.safeBlockMs(wait.blockMs))
    let reply: ReadReply
    try {
      reply = await connection.sendWithKeys<ReadReply>('MBREAD', keys, args, this.#ahead)
    } catch (error) {
      if (typedError(error, request) instanceof MailboxError) return undefined
      throw error
    }
    // The wait has timed out. Read again for the current watermark: a cursor left behind would expire with the log.
    if (reply === null) return this.readLane({ ...request, wait: undefined })
    const [shardEpoch, watermark, covered, entries] = reply
    if (shardEpoch !== epoch) return undefined
    const events = entries.map(entry => eventOf(entry, request))
    return { events, covered: positionIn(epoch, covered), watermark: positionIn(epoch, watermark) }
  }

  openFeed<Member extends FeedMember>(listener: FeedListener<Member>): Feed<Member> {
    return new ServerFeed({ connection: this.#connection, keys: this.#keys, ahead: () => this.#ahead, listener })
  }

  async promote(place: MailboxPlace): Promise<Retention> {
    try {
      const [gap, trim, , activeDays] = await this.#send<RetentionReply>('MBTRIM', place, [])
      return { gapBoundary: seqAt(place.epoch, gap), trimWatermark: seqAt(place.epoch, trim), activeDays }
    } catch (error) {
      return (await this.#earlierStore(error, place)).promote(place)
    }
  }

  /** Only the mailboxes of earlier back ends need it: here a stream expires by itself. */
  placesToSweep(): AsyncIterable<MailboxPlace[]> {
    return this.#streams.placesToSweep()
  }

  async truncateBefore(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined> {
    checkTruncation(place, before)
    try {
      const [, trim] = await this.#send<RetentionReply>('MBTRIM', place, ['BEFORE', logOffsetOf(before)])
      return seqAt(place.epoch, trim)
    } catch (error) {
      return (await this.#earlierStore(error, place)).truncateBefore(place, before)
    }
  }

  async beginRebuild(place: MailboxPlace, ownerEpoch: number): Promise<void> {
    await this.#rebuild(place, ownerEpoch, false, -1)
  }

  async openRebuild(place: MailboxPlace, ownerEpoch: number, lost: MailboxSeq | undefined): Promise<Rebuild> {
    return this.#rebuild(place, ownerEpoch, true, lost === undefined ? -1 : logOffsetOf(lost))
  }

  #rebuild(place: MailboxPlace, ownerEpoch: number, needsFinish: boolean, lostOffset: number): Promise<Rebuild> {
    const { aheadS } = this.#settings
    const request = { place, ownerEpoch, layout: 'commands', aheadS, needsFinish, lostOffset } as const
    return startRebuild(this.#scripts, this.#keys, request)
  }

  get #settings(): BatchSettings {
    return { keys: this.#keys, retentionS: this.#options.retentionS, aheadS: this.#options.clockAheadS?.() ?? 0 }
  }

  get #ahead(): Argument[] {
    return this.#options.clockAheadS === undefined ? [] : ['AHEAD', this.#options.clockAheadS()]
  }

  #keysOf({ shard, epoch, user }: MailboxPlace): [state: string, stream: string] {
    return [this.#keys.meta(shard, epoch, user), this.#keys.stream(shard, epoch, user)]
  }

  async #send<Reply>(name: 'MBRANGE' | 'MBTRIM', place: MailboxPlace, args: readonly Argument[]): Promise<Reply> {
    try {
      return await this.#connection.sendWithKeys<Reply>(name, this.#keysOf(place), place.epoch, args, this.#ahead)
    } catch (error) {
      throw typedError(error, place)
    }
  }

  async #run<Outcome extends string>(batches: readonly Batch[], place: string): Promise<(Outcome | MailboxError)[]> {
    if (batches.length === 0) return []
    const calls = batches.map(({ call }) => call)
    return outcomesOfBatches(batches, await this.#scripts.runAll(calls, place), place)
  }

  /** Resolves with the reply or the error. */
  #materialize({ call: { keys, args } }: Batch): Promise<unknown> {
    return this.#connection
      .sendWithCountedKeys('MBMATERIALIZE', keys, args)
      .catch((error: unknown) => errorFromReply(error, 'mailbox'))
  }

  /** The store of a mailbox in retention format 4. Throws `error` again unless that is about the format. */
  async #earlierStore(error: unknown, place: MailboxPlace): Promise<MailboxStore> {
    if (!(error instanceof UnknownFormat)) throw error
    const hasStream = (await this.#connection.send<number>('EXISTS', this.#keysOf(place)[1])) === 1
    return hasStream ? this.#streams : this.#buckets
  }
}

/** If a whole batch fails, each of its groups gets the batch's error. */
function outcomesOfBatches<Outcome extends string>(
  batches: readonly Batch[],
  replies: readonly unknown[],
  place: string,
): (Outcome | MailboxError)[] {
  return outcomesOf(
    replies.flatMap((reply, i) =>
      Array.isArray(reply)
        ? reply.map(outcome => errorFromReply(outcome, place))
        : Array<unknown>(batches[i].groups).fill(reply),
    ),
  )
}

function typedError(error: unknown, place: MailboxPlace): unknown {
  const expired = error instanceof Error ? /^MBXEXPIRED (\d+)/.exec(error.message) : null
  if (expired === null) return errorFromReply(error, placeName(place))
  return new CursorExpired(mailboxSeq(place.epoch, Number(expired[1])))
}

function positionIn(epoch: number, offset: number): MailboxSeq {
  return seqAt(epoch, offset) ?? beforeEpoch(epoch)
}

// Mailboxes that the server implements with its mailbox commands, on Millrace only.
//
// A mailbox that another back end wrote stays in its layout, and is read through that back end. So a shard moves over
// at a new epoch, and cursors in earlier epochs read on.

import type { Redis } from 'ioredis'
import { Connection } from '../common/connection.js'
import type { Argument } from '../common/connection.js'
import type { WireEntry } from '../common/follow-links.js'
import { selectedDb } from '../common/open-client.js'
import type { RedisClient } from '../common/redis-client.js'
import { requireMillrace } from '../common/server-check.js'
import { appendBatches, freshBatches } from './append-batches.js'
import type { Batch, BatchSettings } from './append-batches.js'
import { dayOf } from './event-group.js'
import type { EventGroup } from './event-group.js'
import { laneOf } from './lane.js'
import type { ServerMailboxOptions } from './mailbox-backend.js'
import { CursorExpired, errorFromReply, MailboxError, UnknownFormat } from './mailbox-error.js'
import { outcomesOf, repliesOfBatch, runScripts } from './mailbox-scripts.js'
import { endOfEpoch, logOffsetOf, mailboxSeq, minSeq, offsetIn, positionIn, seqAt } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { checkCursor, isEmptyRange, placeName } from './mailbox-store.js'
import type {
  AppendOutcome,
  CopyTask,
  Feed,
  FeedListener,
  FeedMember,
  FreshOutcome,
  FreshRecord,
  LanePage,
  LaneRequest,
  LogCopier,
  MailboxPlace,
  MailboxStore,
  RangePage,
  RangeRequest,
  Retention,
} from './mailbox-store.js'
import { RedisMailboxStore } from './redis-store.js'
import type { ScriptStore } from './script-store.js'
import { ServerDrain } from './server-drain.js'
import { ServerFeed } from './server-feed.js'
import { ServerStore } from './server-store.js'
import { keyOnServer } from './stream-dispatch-log.js'
import { eventOf, StreamsMailboxStore } from './streams-store.js'

type ReadReply = [epoch: number, watermark: number, covered: number, entries: WireEntry[]] | null
type RetentionReply = [gap: number, trim: number, highest: number, days: number[]]

export class MillraceMailboxStore extends ServerStore implements MailboxStore {
  protected readonly layout = 'commands'
  readonly #streams: ScriptStore
  readonly #buckets: ScriptStore

  constructor(client: RedisClient, options: ServerMailboxOptions) {
    super(client, options)
    this.#streams = new StreamsMailboxStore(client, options)
    this.#buckets = new RedisMailboxStore(client, options)
  }

  async append(group: EventGroup, epoch: number): Promise<AppendOutcome> {
    const [outcome] = await this.#append([group], epoch, placeName(group))
    if (outcome instanceof MailboxError) throw outcome
    return outcome
  }

  appendAll(groups: readonly EventGroup[], epoch: number): Promise<(AppendOutcome | MailboxError)[]> {
    return this.#append(groups, epoch, 'mailbox')
  }

  async materializeFresh(records: readonly FreshRecord[]): Promise<(FreshOutcome | MailboxError)[]> {
    const { connection } = this
    const batches = freshBatches(records, this.#settings)
    const send = ({ keys, args }: Batch): Promise<unknown> =>
      connection.sendWithCountedKeys('MBMATERIALIZE', keys, args).catch(error => errorFromReply(error, 'mailbox'))
    const replies = await Promise.all(connection.atMostOnce(() => connection.pipelined(() => batches.map(send))))
    return outcomesOf(replies.flatMap((reply, i) => repliesOfBatch(reply, batches[i].groups, 'mailbox')))
  }

  openCopier(task: CopyTask, general: LogCopier): LogCopier | undefined {
    const { log, shard, epoch, movedLanes, options } = task
    const { connection, keys } = this
    const logKey = keyOnServer(log, shard, connection.client)
    // Only this process can evaluate `isHome`.
    if (logKey === undefined || options.isHome !== undefined) return undefined
    const prefixes = this.#keysOf({ shard, epoch, user: '' })
    const names = [keys.watermarks(shard), ...keys.dispatchIds(shard), logKey, ...prefixes]
    const moved = movedLanes.size === 0 ? [] : ['MOVED', movedLanes.size, ...movedLanes]
    return new ServerDrain(task, general, connection, logKey, (previous, count) => {
      const args = [epoch, previous, this.options.retentionS, 'COUNT', count]
      return connection.atMostOnce(() => connection.sendWithKeys('MBDRAIN', names, args, moved, this.#ahead))
    })
  }

  async rangeScan(request: RangeRequest): Promise<RangePage> {
    if (isEmptyRange(request)) return { events: [], covered: request.afterSeq }
    await this.options.betweenReads?.()
    const { epoch, afterSeq, upTo, limit, knownGap = afterSeq } = request
    const gap = knownGap > afterSeq ? ['GAP', logOffsetOf(minSeq(knownGap, endOfEpoch(epoch)))] : []
    const args = [offsetIn(epoch, afterSeq), logOffsetOf(upTo), 'COUNT', limit, ...gap]
    try {
      const [covered, entries] = await this.#send<[number, WireEntry[]]>('MBRANGE', request, args)
      const page = { events: entries.map(entry => eventOf(entry, request)), covered: positionIn(epoch, covered) }
      if (gap.length === 0) return page
      // Below the gap boundary, the stream may still have events of expired days.
      const retention = await this.promote(request)
      checkCursor(request, retention)
      return { ...page, events: page.events.filter(event => retention.activeDays.includes(dayOf(event.createdAtMs))) }
    } catch (error) {
      return (await this.#earlierStore(error, request)).rangeScan(request)
    }
  }

  async readLane(request: LaneRequest): Promise<LanePage | undefined> {
    const { shard, user, epoch, epochId = '', afterSeq, limit, wait } = request
    await this.options.betweenReads?.()
    const connection = wait === undefined ? this.connection : Connection.borrow(wait.client)
    // A client's duplicate() does not keep the database of select().
    if (wait !== undefined && keyspaceOf(connection) !== keyspaceOf(this.connection)) return undefined
    const keys = [...this.#keysOf(request), this.keys.watermarks(shard), this.keys.registry(shard)]
    const args: Argument[] = [epoch, laneOf(user), offsetIn(epoch, afterSeq), 'COUNT', limit, 'ID', epochId]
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
    return new ServerFeed(this.connection, this.keys, () => this.#ahead, listener)
  }

  async promote(place: MailboxPlace): Promise<Retention> {
    try {
      const [gap, trim, , activeDays] = await this.#send<RetentionReply>('MBTRIM', place, []).catch(error => {
        // A replica can tell the same without the write.
        if (String(error?.message).startsWith('READONLY')) return this.#send<RetentionReply>('MBINFO', place, [])
        throw error
      })
      return { gapBoundary: seqAt(place.epoch, gap), trimWatermark: seqAt(place.epoch, trim), activeDays }
    } catch (error) {
      return (await this.#earlierStore(error, place)).promote(place)
    }
  }

  async truncateEpoch(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined> {
    try {
      const [, trim] = await this.#send<RetentionReply>('MBTRIM', place, ['BEFORE', logOffsetOf(before)])
      return seqAt(place.epoch, trim)
    } catch (error) {
      return (await this.#earlierStore(error, place)).truncateEpoch(place, before)
    }
  }

  get #settings(): BatchSettings {
    return { keys: this.keys, retentionS: this.options.retentionS, ahead: this.#ahead }
  }

  get #ahead(): Argument[] {
    return this.options.clockAheadS === undefined ? [] : ['AHEAD', this.options.clockAheadS()]
  }

  #keysOf({ shard, epoch, user }: MailboxPlace): [state: string, stream: string] {
    return [this.keys.meta(shard, epoch, user), this.keys.stream(shard, epoch, user)]
  }

  async #send<Reply>(
    name: 'MBINFO' | 'MBRANGE' | 'MBTRIM',
    place: MailboxPlace,
    args: readonly Argument[],
  ): Promise<Reply> {
    await requireMillrace(this.connection, this.keys.registry(place.shard), 'millraceMailbox', 1)
    try {
      return await this.connection.sendWithKeys<Reply>(name, this.#keysOf(place), place.epoch, args, this.#ahead)
    } catch (error) {
      throw typedError(error, place)
    }
  }

  async #append(
    groups: readonly EventGroup[],
    epoch: number,
    place: string,
  ): Promise<(MailboxError | AppendOutcome)[]> {
    const batches = appendBatches(groups, epoch, this.#settings)
    const calls = batches.map(({ keys, args }) => ({ script: 'append_batch', keys, args }) as const)
    const replies = await runScripts(this.connection.client, calls, place)
    return outcomesOf<AppendOutcome>(replies.flatMap((reply, i) => repliesOfBatch(reply, batches[i].groups, place)))
  }

  /** The store of a mailbox in retention format 4. Throws `error` again unless that is about the format. */
  async #earlierStore(error: unknown, place: MailboxPlace): Promise<ScriptStore> {
    if (!(error instanceof UnknownFormat)) throw error
    const hasStream = (await this.connection.send<number>('EXISTS', this.#keysOf(place)[1])) === 1
    return hasStream ? this.#streams : this.#buckets
  }
}

function typedError(error: unknown, place: MailboxPlace): unknown {
  const expired = error instanceof Error ? /^MBXEXPIRED (\d+)/.exec(error.message) : null
  if (expired === null) return errorFromReply(error, placeName(place))
  return new CursorExpired(mailboxSeq(place.epoch, Number(expired[1])))
}

function keyspaceOf({ client, keyPrefix }: Connection): string {
  return `${selectedDb(client) ?? (client as Redis).options.db ?? 0} ${keyPrefix}`
}

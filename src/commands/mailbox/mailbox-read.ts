// MBRANGE and MBREAD: the events of a mailbox after an offset, in whole groups. MBREAD stops at the watermark of the
// user's lane, and can wait for it to pass an event. Both only read, so a replica can answer them.

import { CorruptionError, ReplyError } from '../../base/errors.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { Reply } from '../../resp/reply.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import { hashAt } from '../hash/hash-store.js'
import { takeBetween } from '../stream/arguments.js'
import { BLOCK_NOT, takeTimeoutMs } from '../stream/read/options.js'
import { replyRange } from '../stream/read/read.js'
import type { Args } from '../table/args.js'
import type { CommandContext, Wait } from '../table/context.js'
import type { Gauges, Threshold } from '../table/session.js'
import { Flag, keysAt } from '../table/spec.js'
import { LANES, Watermarks } from './lane-watermark.js'
import {
  checkAhead,
  defineMailboxCommand,
  eventId,
  lastIdOf,
  offsetOf,
  takeAhead,
  takeEpoch,
  takeOffset,
  takePlace,
} from './mailbox-arguments.js'
import type { Place } from './mailbox-arguments.js'
import { textOf } from './mailbox-state.js'
import { Mailbox, preloadMailbox } from './mailbox.js'

const COUNT_DEFAULT = 100
const COUNT_MAX = 10_000

interface Scan {
  readonly place: Place
  readonly after: number
  readonly count: number
  readonly aheadS: number
  /** The reader knows that events up to this offset may be gone. */
  readonly knownGap?: number
}

interface Read extends Scan {
  readonly watermarksKey: string
  readonly registryKey: string
  readonly lane: number
  readonly epochId: string | undefined
  readonly blockMs: number
}

interface Page {
  /** Every event up to this offset is in the page, or was never there. */
  readonly covered: number
  readonly events: number
}

function takeCount(a: Args): number {
  return a.take('COUNT') ? takeBetween(a, 'COUNT', 1, COUNT_MAX) : COUNT_DEFAULT
}

/** The first `count` events up to `upTo`, but whole groups and at least one. @throws ReplyError MBXEXPIRED */
export function pageOf(
  { state, stream, nowS }: Mailbox,
  { place, after, count, knownGap = after }: Omit<Scan, 'aheadS'>,
  upTo: number,
): Page {
  if (upTo <= after) return { covered: after, events: 0 }
  const lost = Math.max(state.gapAt(nowS), state.trim)
  if (Math.max(after, knownGap) < lost) throw new ReplyError(`MBXEXPIRED ${lost} events up to this offset may be gone`)
  if (state.isRebuilding) return { covered: after, events: 0 }
  if (stream === undefined || state.highest <= after) return { covered: upTo, events: 0 }
  const { epoch } = place
  const start = eventId(epoch, after + 1)
  const end = lastIdOf(epoch, upTo)
  if (stream.mayBeCold) stream.rows.misses.gather(2, i => void (i === 0 ? stream.rank(start) : stream.countAfter(end)))
  const from = stream.rank(start)
  const to = Math.max(stream.length - stream.countAfter(end), from)
  if (to - from <= count) return { covered: upTo, events: to - from }
  const cut = offsetOf(stream.idAtRank(from + count))
  const events = stream.rank(eventId(epoch, cut)) - from || stream.countRange(start, lastIdOf(epoch, cut))
  return { covered: from + events === to ? upTo : offsetOf(stream.idAtRank(from + events - 1)), events }
}

/** The last thing that a command does. */
function writePage(ctx: CommandContext, mailbox: Mailbox | undefined, { place, after }: Scan, page: Page): void {
  ctx.reply.integer(page.covered)
  if (page.events === 0) return ctx.reply.array(0)
  const { epoch } = place
  replyRange(
    ctx,
    mailbox!.stream!,
    { start: eventId(epoch, after + 1), end: lastIdOf(epoch, page.covered) },
    page.events,
  )
}

export const mbrange = defineMailboxCommand<Scan & { readonly upTo: number }>({
  name: 'mbrange',
  arity: -6,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1, 2),
  summary: 'The events of a mailbox between two offsets, in whole groups.',
  complexity: 'O(log N) to find the start, then a copy of the bytes of the events',
  syntax: 'state:0 stream:0 epoch:integer after:integer up-to:integer [COUNT count] [GAP offset] [AHEAD seconds]',
  parse(a) {
    const place = takePlace(a)
    const scan = { place, after: takeOffset(a, 'after'), upTo: takeOffset(a, 'up-to'), count: takeCount(a) }
    const knownGap = a.take('GAP') ? takeOffset(a, 'GAP') : scan.after
    const aheadS = takeAhead(a)
    a.end()
    return { ...scan, knownGap, aheadS }
  },
  run(ctx, scan) {
    checkAhead(ctx, scan.aheadS)
    preloadMailbox(ctx.db, scan.place)
    const mailbox = Mailbox.toRead(ctx, scan.place, scan.aheadS)
    const page = pageOf(mailbox, scan, scan.upTo)
    ctx.reply.array(2)
    writePage(ctx, mailbox, scan, page)
  },
})

/** The lowest watermark at which a reader that has read up to offset `covered` gets a reply. */
function awaitedOffset({ state, stream, nowS }: Mailbox, { place, after }: Scan, covered: number): number {
  if (state.isRebuilding || after < Math.max(state.gapAt(nowS), state.trim)) return covered + 1
  if (stream === undefined || state.highest <= covered) return Infinity
  const rank = stream.rank(eventId(place.epoch, covered + 1))
  return rank < stream.length ? offsetOf(stream.idAtRank(rank)) : Infinity
}

/** Wakes a reader only when its lane's watermark reaches its next event, since every record changes the watermarks. */
class LaneThreshold implements Threshold {
  readonly key: string
  /** Identifies the epoch and the lane. */
  readonly gauge: number
  level = Infinity

  constructor({ watermarksKey, place, lane }: Read) {
    this.key = watermarksKey
    this.gauge = place.epoch * LANES + lane
  }

  /** A change of epoch, or unreadable watermarks, wake every reader. */
  gaugesIn(db: Database): Gauges {
    try {
      const entry = db.findEvenExpired(this.key)
      const marks = new Watermarks(entry?.type === 'hash' ? (entry.value as HashValue) : undefined)
      return gauge => (Math.floor(gauge / LANES) === marks.epoch ? marks.offsetOf(gauge % LANES) : Infinity)
    } catch (error) {
      if (error instanceof ReplyError || error instanceof CorruptionError) return () => Infinity
      throw error
    }
  }
}

/** @throws ReplyError if the epoch's number belongs to another epoch than the reader's, as after a restore */
function requireEpochId(ctx: CommandContext, { registryKey, place, epochId }: Read): void {
  if (epochId === undefined) return
  const registry = hashAt(ctx, registryKey)
  if (epochId === ((registry && textOf(registry, `id:${place.epoch}`)) ?? '')) return
  throw new ReplyError(`MBXNOTOPEN epoch ${place.epoch} has another id`)
}

/** One MBREAD, from its first try until it is answered. */
class LaneRead implements Wait {
  readonly kind = 'stream'
  readonly keys: readonly string[]
  readonly threshold: LaneThreshold
  readonly timeoutMs: number

  constructor(readonly read: Read) {
    this.keys = [read.place.stateKey, read.place.streamKey, read.watermarksKey, read.registryKey]
    this.threshold = new LaneThreshold(read)
    this.timeoutMs = read.blockMs
  }

  /** False, and nothing written, if it may wait and has nothing to tell. */
  answer(ctx: CommandContext, mayWait: boolean): boolean {
    const { read } = this
    const { place, after } = read
    const marks = new Watermarks(hashAt(ctx, read.watermarksKey))
    const watermark = marks.offsetOf(read.lane)
    if (marks.epoch === place.epoch) requireEpochId(ctx, read)
    if (marks.epoch !== place.epoch || (watermark <= after && !mayWait)) {
      return this.#write(ctx, marks, undefined, { covered: after, events: 0 })
    }
    preloadMailbox(ctx.db, place)
    const mailbox = Mailbox.toRead(ctx, place, read.aheadS)
    const page = pageOf(mailbox, read, watermark)
    if (!mayWait || page.events > 0 || page.covered < watermark) return this.#write(ctx, marks, mailbox, page)
    this.threshold.level = awaitedOffset(mailbox, read, page.covered)
    return false
  }

  serve(ctx: CommandContext): boolean {
    return this.answer(ctx, true)
  }

  onTimeout(reply: Reply): void {
    reply.nullArray()
  }

  #write(ctx: CommandContext, marks: Watermarks, mailbox: Mailbox | undefined, page: Page): true {
    ctx.reply.array(4)
    ctx.reply.integer(marks.epoch)
    ctx.reply.integer(marks.offsetOf(this.read.lane))
    writePage(ctx, mailbox, this.read, page)
    return true
  }
}

export const mbread = defineMailboxCommand<Read>({
  name: 'mbread',
  arity: -8,
  flags: Flag.ReadOnly | Flag.Blocking,
  keys: keysAt(['RO', 'access'], 1, 4),
  summary: "The events of a mailbox after an offset and up to its lane's watermark; can wait until there are some.",
  complexity: 'O(log N) to find the start, then a copy of the bytes of the events',
  syntax:
    'state:0 stream:0 watermarks:0 registry:0 epoch:integer lane:integer after:integer [COUNT count] ' +
    '[ID epoch-id] [BLOCK milliseconds] [AHEAD seconds]',
  parse(a) {
    const [stateKey, streamKey, watermarksKey, registryKey] = [a.key(), a.key(), a.key(), a.key()]
    const place = { stateKey, streamKey, epoch: takeEpoch(a) }
    const lane = takeBetween(a, 'lane', 0, LANES - 1)
    const after = takeOffset(a, 'after')
    const count = takeCount(a)
    const epochId = a.take('ID') ? a.text() : undefined
    const blockMs = a.take('BLOCK') ? takeTimeoutMs(a) : BLOCK_NOT
    const aheadS = takeAhead(a)
    a.end()
    return { place, watermarksKey, registryKey, lane, after, count, epochId, blockMs, aheadS }
  },
  run(ctx, options) {
    checkAhead(ctx, options.aheadS)
    const read = new LaneRead(options)
    if (!read.answer(ctx, options.blockMs !== BLOCK_NOT && ctx.mayBlock)) ctx.block(read)
  },
})

// MBFOLLOW: adds mailboxes to the keys that a connection follows, so that XREADFOLLOWED gives what MBREAD would give
// for each. The shard's watermarks are followed too: they release the events above a watermark, and report a new epoch.
//
// Invariant: an idle mailbox that has an event above its position is among the `held` of its shard's follow.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { WireSlice } from '../../types/stream/stream-api.js'
import { requireKeyAccess } from '../acl/implied-access.js'
import { hashAt } from '../hash/hash-store.js'
import { takeBetween } from '../stream/arguments.js'
import { ownerOf, setToExtend, takeClientId } from '../stream/follow/follow.js'
import { State } from '../stream/follow/follow-set.js'
import type { FollowSet } from '../stream/follow/follow-set.js'
import { preloadAfter } from '../stream/follow/stream-follow.js'
import { Source } from '../stream/follow/turn.js'
import type { Turn } from '../stream/follow/turn.js'
import type { ReadBudget } from '../stream/read/budget.js'
import { bytesIn } from '../stream/read/replies.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { Flag } from '../table/spec.js'
import { LANES, Watermarks } from './lane-watermark.js'
import { COUNTED_KEYS, takeKeys } from './mailbox-append.js'
import {
  checkAhead,
  defineMailboxCommand,
  eventId,
  lastIdOf,
  NO_OFFSET,
  takeAhead,
  takeEpoch,
  takeOffset,
} from './mailbox-arguments.js'
import type { Place } from './mailbox-arguments.js'
import { pageOf } from './mailbox-read.js'
import { Mailbox, preloadMailbox } from './mailbox.js'

interface Request {
  readonly watermarksKey: string
  readonly epoch: number
  readonly clientId: number | undefined
  readonly aheadS: number
  readonly positions: readonly (Place & { readonly lane: number; readonly after: number })[]
}

/** @throws ReplyError unless the shard is in this epoch */
function watermarksOf(ctx: CommandContext, key: string, epoch: number): Watermarks {
  const marks = new Watermarks(hashAt(ctx, key))
  marks.requireEpoch(epoch)
  return marks
}

/** The watermarks of a shard. It reports nothing but the error that ends it, such as the end of its epoch. */
class ShardFollow extends Source {
  /** The streams of the mailboxes that wait for the watermarks to move. */
  readonly held = new Set<string>()
  /** That of the last MBFOLLOW. */
  aheadS = 0
  /** Those that a turn has read, until the key changes. */
  #marks: Watermarks | undefined = undefined
  /** Other data may have another epoch of the same number. */
  #isReplaced = false

  constructor(
    set: FollowSet,
    key: string,
    readonly epoch: number,
  ) {
    super(set, key)
  }

  /** @throws ReplyError, PageMiss */
  marks(ctx: CommandContext): Watermarks {
    if (this.#isReplaced) throw new ReplyError('MBXNOTOPEN the data of the shard has been replaced')
    if (this.#marks === undefined || (this.state & State.Behind) !== 0) {
      this.#marks = undefined
      this.#marks = watermarksOf(ctx, this.key, this.epoch)
      this.state &= ~State.Behind
    }
    return this.#marks
  }

  /** The lane's watermark as a turn has last read it. */
  lastSeen(lane: number): number {
    return this.#marks?.offsetOf(lane) ?? NO_OFFSET
  }

  override turn(ctx: CommandContext): undefined {
    for (const key of this.held) {
      const follow = ctx.server.followers.find(this.set, key)
      if (follow !== undefined) this.set.makeReady(follow)
    }
    this.held.clear()
    this.marks(ctx)
  }

  override preload(db: Database): void {
    db.findEvenExpired(this.key)?.value.preload?.()
  }

  override onRemoving(): void {
    this.#isReplaced = true
  }

  override onResynced(): void {
    this.#isReplaced = true
  }
}

/** Its key is the mailbox's stream, which every write to the mailbox signals. */
class MailboxFollow extends Source implements Place {
  /** Its last turn has left no event above `after`, and the mailbox has not changed since. */
  isAtEnd = false

  constructor(
    set: FollowSet,
    streamKey: string,
    readonly stateKey: string,
    readonly shard: ShardFollow,
    readonly lane: number,
    public after: number,
  ) {
    super(set, streamKey)
    this.state = State.Ready
  }

  override get nameBytes(): number {
    return this.key.length + this.stateKey.length
  }

  get streamKey(): string {
    return this.key
  }

  get epoch(): number {
    return this.shard.epoch
  }

  /** An idle follow has no turns, so it makes up here for the records that were for other users. */
  override onReady(): void {
    if (this.isAtEnd) this.after = Math.max(this.after, this.shard.lastSeen(this.lane))
    this.isAtEnd = false
  }

  override turn(ctx: CommandContext): Turn | undefined {
    const { shard } = this
    requireKeyAccess(ctx, 'XREADFOLLOWED', this.stateKey, 'R')
    if (ctx.server.followers.find(this.set, shard.key) !== shard) {
      throw new ReplyError('MBXNOTOPEN the watermarks of the mailbox are no longer followed')
    }
    const watermark = shard.marks(ctx).offsetOf(this.lane)
    try {
      return this.#turnUpTo(ctx, watermark)
    } catch (error) {
      throw error instanceof ReplyError ? new ReplyError(`${error.message}; read up to ${this.after}`) : error
    }
  }

  #turnUpTo(ctx: CommandContext, watermark: number): Turn | undefined {
    const { shard, after } = this
    const mailbox = Mailbox.toRead(ctx, this, shard.aheadS)
    const { covered, events } = pageOf(mailbox, { place: this, after, count: Infinity }, watermark)
    if (covered < watermark) throw new ReplyError('MBXREBUILDING the mailbox is being rebuilt')
    if (mailbox.state.highest > covered) shard.held.add(this.key)
    else if (events === 0) this.isAtEnd = true
    return events === 0 ? undefined : new MailboxTurn(this, mailbox, watermark, events)
  }

  override preload(db: Database, count: number): void {
    preloadMailbox(db, this)
    preloadAfter(db, this.key, lastIdOf(this.epoch, this.after), count)
  }

  // The mailbox's state tells of lost events, so a follow has nothing to note.
  override onRemoving(): void {}
  override onResynced(): void {}
}

class MailboxTurn implements Turn {
  slices: readonly WireSlice[] = []
  readonly hasGap = false
  #covered = 0

  constructor(
    readonly follow: MailboxFollow,
    readonly mailbox: Mailbox,
    readonly watermark: number,
    readonly available: number,
  ) {}

  /** Takes whole groups, and at least one, so it may exceed the budget. */
  read(max: number, budget: ReadBudget): void {
    const { follow, mailbox, watermark, available } = this
    const { epoch, after } = follow
    const stream = mailbox.stream!
    const start = eventId(epoch, after + 1)
    const count = Math.max(stream.countFitting(start, Math.min(max, available), budget.bytesMax), 1)
    const { covered, events } =
      count === available
        ? { covered: watermark, events: count }
        : pageOf(mailbox, { place: follow, after, count }, watermark)
    this.#covered = covered
    this.slices = stream.range(start, lastIdOf(epoch, covered), events).read()
    budget.takes(bytesIn(this.slices))
  }

  commit(): boolean {
    this.follow.after = this.#covered
    this.follow.isAtEnd = this.#covered === this.watermark && this.mailbox.state.highest <= this.#covered
    return this.#covered < this.watermark
  }
}

function parse(a: Args): Request {
  const [watermarksKey, ...keys] = takeKeys(a, 1)
  if (keys.includes(watermarksKey)) throw new ReplyError('MBXMALFORMED a key of the shard is named twice')
  const [epoch, clientId, aheadS] = [takeEpoch(a), takeClientId(a), takeAhead(a)]
  if (!a.take('POSITIONS') || a.remaining !== keys.length) throw new ReplyError(replyErrors.syntax)
  const positions = Array.from({ length: keys.length / 2 }, (_, i) => {
    const lane = takeBetween(a, 'lane', 0, LANES - 1)
    return { stateKey: keys[2 * i], streamKey: keys[2 * i + 1], epoch, lane, after: takeOffset(a, 'after') }
  })
  return { watermarksKey, epoch, clientId, aheadS, positions }
}

function run(ctx: CommandContext, { watermarksKey, epoch, clientId, aheadS, positions }: Request): void {
  checkAhead(ctx, aheadS)
  const { followers } = ctx.server
  const set = setToExtend(ctx, ownerOf(ctx, clientId))
  watermarksOf(ctx, watermarksKey, epoch)
  const found = followers.find(set, watermarksKey)
  // Its mailboxes would never hear of their epoch's end.
  if (found instanceof ShardFollow && found.epoch !== epoch) {
    throw new ReplyError(`MBXFENCED the connection has yet to read the end of epoch ${found.epoch}`)
  }
  const added = positions.filter(({ streamKey }) => followers.find(set, streamKey) === undefined)
  const nameBytes = positions.reduce((sum, { stateKey, streamKey }) => sum + stateKey.length + streamKey.length, 0)
  followers.requireRoom(set, added.length + (found === undefined ? 1 : 0), nameBytes + watermarksKey.length)
  const shard = found instanceof ShardFollow ? found : new ShardFollow(set, watermarksKey, epoch)
  shard.aheadS = aheadS
  if (shard !== found) followers.add(shard)
  for (const { streamKey, stateKey, lane, after } of positions) {
    followers.add(new MailboxFollow(set, streamKey, stateKey, shard, lane, after))
  }
  followers.settle(set)
  ctx.reply.integer(set.size)
}

export const mbfollow = defineMailboxCommand<Request>({
  name: 'mbfollow',
  arity: -9,
  flags: Flag.ReadOnly | Flag.MovableKeys | Flag.NoScript,
  keys: [{ ...COUNTED_KEYS[0], flags: ['RO', 'access'] }],
  summary: 'Adds mailboxes of a shard to the keys that a connection follows; returns how many keys it follows.',
  complexity: 'O(1) for each mailbox',
  syntax:
    'numkeys watermarks:0 state:0 stream:0 [state:0 stream:0 ...] epoch:integer [CLIENT client-id] [AHEAD seconds] ' +
    'POSITIONS lane:integer after:integer [lane:integer after:integer ...]',
  parse,
  run,
})

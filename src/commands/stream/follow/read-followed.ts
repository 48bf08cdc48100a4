// XREADFOLLOWED: the ready keys of the connection's set take turns. A read visits no key that is not ready, and a
// blocked one waits on the set as on a single key.

import { untilDone } from '../../../base/steps.js'
import { CorruptionError, ReplyError, replyErrors, StoreError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import type { Reply } from '../../../resp/reply.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import type { Args } from '../../table/args.js'
import type { CommandContext, Wait } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { COUNT_ALL, takeCount } from '../arguments.js'
import { ReadBudget } from '../read/budget.js'
import { BLOCK_NOT, takeTimeoutMs } from '../read/options.js'
import { writeEntries } from '../read/replies.js'
import { defineFollowCommand } from './follow.js'
import type { Follow, FollowSet } from './follow-set.js'
import type { Followers } from './followers.js'
import type { Source, Turn } from './turn.js'

const COUNT_DEFAULT = 1000
const SIZE_DEFAULT = 1 << 20
/** The reply is not streamed, so it is in memory whole. */
const SIZE_MAX = 64 << 20
const TOO_LARGE = `ERR MAXSIZE must be at most ${SIZE_MAX}`
const NEVER_FOLLOWED = 'NOFOLLOW This connection has never followed a stream. After reconnecting, follow again.'
/** The keys of one reply. More could not be fetched within the retries of one command. */
const TURNS_MAX = 1000
/** How many keys with nothing to report one step visits. A flush or a full sync makes all keys ready. */
const IDLE_VISITS_MAX = 512
const PRELOADED_MIN = 128
const NEXT_STEP_MS = 1
const LOADING_RETRY_MS = 50

interface Options {
  count: number
  sizeMax: number
  blockMs: number
}

function parseOptions(a: Args): Options {
  const options = { count: COUNT_DEFAULT, sizeMax: SIZE_DEFAULT, blockMs: BLOCK_NOT }
  while (a.remaining > 1) {
    if (a.take('COUNT')) options.count = takeCount(a) || COUNT_ALL
    else if (a.take('BLOCK')) options.blockMs = takeTimeoutMs(a)
    else if (a.take('MAXSIZE')) options.sizeMax = a.integer(streamErrors.maxSizeNotPositive)
    else throw new ReplyError(replyErrors.syntax)
  }
  a.end()
  if (options.sizeMax < 1) throw new ReplyError(streamErrors.maxSizeNotPositive)
  if (options.sizeMax > SIZE_MAX) throw new ReplyError(TOO_LARGE)
  return options
}

/** The last report of a key that can no longer be read here. Its reason is a string, since some clients would throw. */
class Dropped implements Turn {
  readonly available = 0
  readonly slices = []
  readonly hasGap = true

  constructor(
    readonly follow: Follow,
    readonly reason: string,
  ) {}

  read(_count: number, budget: ReadBudget): void {
    budget.takes(this.reason.length)
  }

  commit(): boolean {
    return false
  }
}

/** @throws `error`, unless it concerns this key alone */
function droppedFor({ server }: CommandContext, follow: Follow, error: unknown): Dropped {
  if (error instanceof ReplyError) return new Dropped(follow, error.message)
  if (error instanceof CorruptionError) return new Dropped(follow, server.followers.host.corrupt(error, follow.key))
  if (error instanceof StoreError) return new Dropped(follow, `IOERR ${error.message}`)
  throw error
}

function turnOf(ctx: CommandContext, follow: Follow): Turn | undefined {
  const router = ctx.server.cluster?.router
  // The router signals the key again when its slot's handover has ended.
  if (router?.defersWakeup(follow.key) === true) return undefined
  const redirection = router?.keyRefusal(ctx.session, follow.key)
  if (redirection !== undefined) return new Dropped(follow, redirection)
  try {
    requireKeyAccess(ctx, 'XREADFOLLOWED', follow.key, 'R')
    return (follow as Source).turn(ctx)
  } catch (error) {
    return droppedFor(ctx, follow, error)
  }
}

/** After a first miss, fetches the next keys together. @throws PageMiss */
function preload(ctx: CommandContext, set: FollowSet, count: number): void {
  const sources: Source[] = []
  const max = Math.min(Math.max(count, PRELOADED_MIN), TURNS_MAX)
  for (let follow = set.firstReady; follow !== undefined && sources.length < max; follow = follow.next)
    sources.push(follow as Source)
  const share = Math.ceil(count / sources.length)
  ctx.keyspace.rows.misses.gather(sources.length, i => sources[i].preload(ctx.db, share))
}

/** The turns of the first ready keys. Keys with nothing to report become idle on the way. */
function takeTurns(ctx: CommandContext, set: FollowSet, count: number, idleVisitsMax: number): Turn[] {
  if (ctx.keyspace.rows.misses.retrying) preload(ctx, set, count)
  const turns: Turn[] = []
  const max = Math.min(count, TURNS_MAX)
  let idleVisits = 0
  for (let follow = set.firstReady; follow !== undefined && turns.length < max && idleVisits < idleVisitsMax;) {
    const turn = turnOf(ctx, follow)
    const { next } = follow
    if (turn !== undefined) turns.push(turn)
    else {
      set.requeue(follow, false)
      idleVisits++
      if (turns.length === 0) ctx.keyspace.releaseCursors()
    }
    follow = next
  }
  return turns
}

/** Divides `count` equally among the turns, except that none gets more than it wants. Each gets at least one. */
function sharesOf(turns: readonly Turn[], count: number): number[] {
  const shares = turns.map(turn => Math.max(turn.available, 1))
  if (shares.reduce((sum, share) => sum + share) <= count) return shares
  const smallestFirst = shares.map((_, i) => i).sort((a, b) => shares[a] - shares[b] || b - a)
  let left = count
  smallestFirst.forEach((i, done) => {
    shares[i] = Math.min(shares[i], Math.floor(left / (turns.length - done)))
    left -= shares[i]
  })
  return shares
}

/** Reads the turns' entries. Those that the reply's bytes leave out are removed, and stay first in their set. */
function readTurns(ctx: CommandContext, turns: Turn[], { count, sizeMax }: Options): void {
  const shares = sharesOf(turns, count)
  const budget = new ReadBudget(count, ctx.isWoken ? Math.min(sizeMax, ctx.replyRoom) : sizeMax)
  let read = 0
  for (; read < turns.length && !budget.spent; read++) {
    const turn = turns[read]
    budget.begin(turn.follow.key, 2)
    try {
      turn.read(shares[read], budget)
    } catch (error) {
      turns[read] = droppedFor(ctx, turn.follow, error)
    }
  }
  turns.length = read
}

/**
 * Replies if the set has something to report, and says whether it did. It may give up while keys are still ready.
 * @throws PageMiss
 */
function answer(ctx: CommandContext, set: FollowSet, options: Options): boolean {
  if (set.firstReady === undefined) return false
  // A set stays in its database, whichever one the connection has selected since.
  const turns = ctx.inDatabase(set.database, () => {
    const taken = takeTurns(ctx, set, options.count, IDLE_VISITS_MAX)
    if (taken.length > 0) readTurns(ctx, taken, options)
    return taken
  })
  if (turns.length === 0) return false
  const { reply } = ctx
  reply.array(turns.length)
  for (const turn of turns) {
    reply.array(turn instanceof Dropped ? 4 : 3)
    reply.latin1(turn.follow.key)
    writeEntries(reply, turn.slices)
    reply.integer(turn.hasGap ? 1 : 0)
    if (turn instanceof Dropped) reply.latin1(turn.reason)
  }
  const { followers } = ctx.server
  const { size } = set
  for (const turn of turns) {
    if (turn instanceof Dropped) followers.delete(turn.follow)
    else set.requeue(turn.follow, turn.commit())
  }
  if (set.size < size) followers.host.resized(set)
  return true
}

class SetWait implements Wait {
  readonly kind = 'stream'
  readonly keys: readonly string[]
  readonly timeoutMs: number

  constructor(
    readonly followers: Followers,
    readonly set: FollowSet,
    readonly options: Options,
  ) {
    this.keys = [set.waitKey]
    this.timeoutMs = options.blockMs
  }

  get retryMs(): number | undefined {
    if (this.set.firstReady === undefined) return undefined
    return this.followers.host.isLoading() ? LOADING_RETRY_MS : NEXT_STEP_MS
  }

  serve(ctx: CommandContext): boolean {
    return !this.followers.host.isLoading() && answer(ctx, this.set, this.options)
  }

  onTimeout(reply: Reply): void {
    reply.nullArray()
  }
}

/** False if ready keys are left for a further step. */
function readFollowed(ctx: CommandContext, options: Options): boolean {
  const set = ctx.session.followSet
  if (set?.hasFollowed !== true) throw new ReplyError(NEVER_FOLLOWED)
  if (answer(ctx, set, options)) return true
  if (set.firstReady !== undefined) return false
  if (options.blockMs === BLOCK_NOT || !ctx.mayBlock) ctx.reply.nullArray()
  else ctx.block(new SetWait(ctx.server.followers, set, options))
  return true
}

export const xreadfollowed = defineFollowCommand<Options>({
  name: 'xreadfollowed',
  arity: -1,
  flags: Flag.ReadOnly | Flag.Blocking | Flag.NoScript,
  summary: 'New entries and gaps of the streams that the connection follows; can wait until there are some.',
  complexity: 'O(log N) for each stream that has changed, then a copy of the bytes of the entries',
  syntax: '[COUNT count] [MAXSIZE bytes:integer] [BLOCK milliseconds]',
  tips: ['nondeterministic_output'],
  parse: parseOptions,
  run: (ctx, options) => untilDone(readFollowed, ctx, options),
})

// XFOLLOW and XUNFOLLOW: they change the set of streams that a connection follows, which may be another connection.

import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { ReplyError, replyErrors } from '../../../base/errors.js'
import { equalIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Request } from '../../../resp/request.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import type { Session } from '../../table/session.js'
import { Flag, withDefaults } from '../../table/spec.js'
import { keysAfterStreams } from '../arguments.js'
import { ID_DOLLAR, ID_LAST, requireReadId, takeReadId } from '../read/options.js'
import { stepEntries, stepRows } from '../steps.js'
import { FollowSet, State } from './follow-set.js'
import { preloadAfter, StreamFollow } from './stream-follow.js'

const NO_CLIENT = 'ERR no other connection of this user has that ID'
const UNBALANCED = "ERR Unbalanced 'xfollow' list of streams: for each stream key an ID or '$' must be specified."
/** Admission visits the declared keys at every step and retry, so the command checks access to further keys itself. */
const DECLARED_KEYS_MAX = 1024

export const defineFollowCommand = withDefaults({ group: 'stream', since: '8.8.0', servesOwnSlots: true })

/** The keys are the arguments from `keysAt` on. They are read only when needed, since a step uses few of them. */
interface Change {
  readonly clientId: number | undefined
  readonly keysAt: number
  readonly count: number
}

/** The keys of an XFOLLOW that are new to the set. */
interface Added {
  readonly count: number
  readonly nameBytes: number
}

const NONE_ADDED: Added = { count: 0, nameBytes: 0 }

/** Takes `CLIENT id`, if it is there. @throws ReplyError */
export function takeClientId(a: Args): number | undefined {
  return a.take('CLIENT') ? a.integer() : undefined
}

function parseChange(a: Args, argumentsPerKey: number): Change {
  const clientId = takeClientId(a)
  if (!a.take('STREAMS') || a.remaining === 0) throw new ReplyError(replyErrors.syntax)
  if (a.remaining % argumentsPerKey !== 0) throw new ReplyError(UNBALANCED)
  return { clientId, keysAt: a.at, count: a.remaining / argumentsPerKey }
}

/** The connection whose set a command changes. @throws ReplyError */
export function ownerOf({ server, session }: CommandContext, clientId: number | undefined): Session {
  if (clientId === undefined || clientId === session.id) return session
  const other = server.session(clientId)
  // A client that has yet to log in has the default user too.
  const isPeer = other?.authenticated === true && other.account.name === session.account.name
  if (!isPeer || other.closing || other.following === true || other.isPrimary === true) throw new ReplyError(NO_CLIENT)
  return other
}

function setOf(session: Session): FollowSet {
  return (session.followSet ??= new FollowSet(session))
}

/** The owner's set, ready for keys of the selected database. @throws ReplyError */
export function setToExtend({ db }: CommandContext, owner: Session): FollowSet {
  const set = setOf(owner)
  if (set.size === 0) set.database = db.index
  if (set.database === db.index) return set
  throw new ReplyError(`ERR the connection follows streams of database ${set.database}, and cannot follow others`)
}

/** @throws ReplyError */
function idAt({ request }: CommandContext, { keysAt, count }: Change, i: number): StreamId {
  return requireReadId(takeReadId(new Args(request, keysAt + count + i)))
}

/** Checks the keys [from, to) without loading any. @param before those of the earlier steps @throws ReplyError */
function check(ctx: CommandContext, change: Change, from: number, to: number, before: Added): Added {
  const { db, request, server } = ctx
  const owner = ownerOf(ctx, change.clientId)
  const set = setToExtend(ctx, owner)
  let { count: added, nameBytes } = before
  for (let i = from; i < to; i++) {
    const key = request.text(change.keysAt + i)
    if (i >= DECLARED_KEYS_MAX) requireKeyAccess(ctx, 'XFOLLOW', key, 'R')
    const redirection = server.cluster?.router.keyRefusal(owner, key)
    if (redirection !== undefined) throw new ReplyError(redirection)
    if ((db.info(key)?.type ?? 'stream') !== 'stream' && db.peek(key) !== undefined)
      throw new ReplyError(replyErrors.wrongType)
    idAt(ctx, change, i)
    if (server.followers.find(set, key) !== undefined) continue
    added++
    nameBytes += key.length
  }
  server.followers.requireRoom(set, added, nameBytes)
  return { count: added, nameBytes }
}

/** New follows of the keys [from, to). They are in no set yet. @throws PageMiss, CorruptionError */
function followsOf(ctx: CommandContext, set: FollowSet, change: Change, from: number, to: number): StreamFollow[] {
  const { db, request, keyspace, server } = ctx
  const { misses } = keyspace.rows
  const keyAt = (i: number): string => request.text(change.keysAt + i)
  if (misses.retrying) misses.gather(to - from, i => preloadAfter(db, keyAt(from + i), idAt(ctx, change, from + i), 0))
  const follows = new Map<string, StreamFollow>()
  for (let i = from; i < to; i++) {
    const [key, id] = [keyAt(i), idAt(ctx, change, i)]
    const old = server.followers.find(set, key)
    // A follow that stays where it is knows more about gaps than a new one could.
    const stays = old instanceof StreamFollow && id !== ID_DOLLAR && id !== ID_LAST && equalIds(old.position, id)
    if (stays) follows.delete(key)
    else follows.set(key, StreamFollow.at(set, db, key, id))
    keyspace.releaseCursors()
  }
  return [...follows.values()]
}

/** Other commands have run since the keys were checked. A read reports those that have become unreadable. */
function checkAgain({ server, session }: CommandContext, set: FollowSet, follows: readonly StreamFollow[]): void {
  const added = follows.filter(({ key }) => server.followers.find(set, key) === undefined)
  const nameBytes = added.reduce((sum, { key }) => sum + key.length, 0)
  server.followers.requireRoom(set, added.length, nameBytes)
  // A key whose slot has moved gets no further signal.
  for (const follow of follows)
    if (server.cluster?.router.keyRefusal(session, follow.key) !== undefined) follow.state |= State.Ready
}

/** Follows the keys [from, to), and returns the size of the set. */
function follow(ctx: CommandContext, change: Change, from: number, to: number): number {
  const { followers } = ctx.server
  const set = setToExtend(ctx, ownerOf(ctx, change.clientId))
  const follows = followsOf(ctx, set, change, from, to)
  if (to - from < change.count) checkAgain(ctx, set, follows)
  for (const follow of follows) followers.add(follow)
  followers.settle(set)
  ctx.changedSession()
  return set.size
}

/** It checks all keys before it follows any, so that a bad request changes nothing. */
function* followInSteps(ctx: CommandContext, change: Change): Steps {
  const { count } = change
  let [added, size] = [NONE_ADDED, 0]
  for (let from = 0, max = stepEntries(ctx); from < count; from += max) {
    added = yield* step(() => check(ctx, change, from, Math.min(from + max, count), added))
  }
  for (let from = 0, max = stepRows(ctx); from < count; from += max) {
    size = yield* step(() => follow(ctx, change, from, Math.min(from + max, count)))
  }
  ctx.reply.integer(size)
}

function runFollow(ctx: CommandContext, change: Change): Steps | void {
  if (change.count > stepRows(ctx)) return followInSteps(ctx, change)
  check(ctx, change, 0, change.count, NONE_ADDED)
  ctx.reply.integer(follow(ctx, change, 0, change.count))
}

function declaredKeys(request: Request): number[] | undefined {
  const keysAt = request.is(1, 'CLIENT') ? 4 : 2
  if (keysAt >= request.argc || !request.is(keysAt - 1, 'STREAMS')) return undefined
  return Array.from({ length: Math.min((request.argc - keysAt) >> 1, DECLARED_KEYS_MAX) }, (_, i) => keysAt + i)
}

export const xfollow = defineFollowCommand<Change>({
  name: 'xfollow',
  arity: -4,
  flags: Flag.ReadOnly | Flag.MovableKeys | Flag.NoScript,
  keys: keysAfterStreams(['RO', 'access', 'incomplete'], 1, declaredKeys),
  summary: 'Adds streams to those that a connection follows, or moves their positions; returns how many it follows.',
  complexity: 'O(log N) for each stream',
  syntax: '[CLIENT client-id] STREAMS key [key ...] id [id ...]',
  parse: a => parseChange(a, 2),
  run: runFollow,
})

// It declares no keys, so that it works whatever has become of a key, its slot or the user's access to it. Its keys are
// those of the set's database.
export const xunfollow = defineFollowCommand<Change>({
  name: 'xunfollow',
  arity: -3,
  flags: Flag.ReadOnly | Flag.NoScript | Flag.Loading | Flag.Stale,
  summary: 'Removes streams from those that a connection follows; returns how many were removed.',
  complexity: 'O(1) for each stream',
  syntax: '[CLIENT client-id] STREAMS key:string [key:string ...]',
  parse: a => parseChange(a, 1),
  run(ctx, { clientId, keysAt, count }) {
    const { followers } = ctx.server
    const set = setOf(ownerOf(ctx, clientId))
    const { size } = set
    for (let i = 0; i < count; i++) {
      const found = followers.find(set, ctx.request.text(keysAt + i))
      if (found !== undefined) followers.delete(found)
    }
    followers.settle(set)
    ctx.reply.integer(size - set.size)
  },
})

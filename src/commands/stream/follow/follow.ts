// XFOLLOW and XUNFOLLOW: they change the set of streams that a connection follows, which may be another connection.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { equalIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import type { Session } from '../../table/session.js'
import { defineCommand, Flag } from '../../table/spec.js'
import { ID_DOLLAR, ID_LAST, ID_MALFORMED, ID_NEW, takeReadId } from '../read/options.js'
import { stepEntries } from '../steps.js'
import { FollowSet } from './follow-set.js'
import { preloadAfter, StreamFollow } from './stream-follow.js'

const NO_CLIENT = 'ERR no other connection of this user has that ID'
const UNBALANCED = "ERR Unbalanced 'xfollow' list of streams: for each stream key an ID or '$' must be specified."
const STEP_KEYS_MIN = 1024
/** Each step is admitted anew with all its keys, so a longer request has longer steps. */
const STEPS_MAX = 32

export const COMMON = { categories: ['stream'], group: 'stream', since: '8.8.0', servesOwnSlots: true } as const

/** The keys are the arguments from `keysAt` on. They are read only when needed, since a step uses few of them. */
interface Change {
  readonly clientId: number | undefined
  readonly keysAt: number
  readonly count: number
}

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

export function setOf(session: Session): FollowSet {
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
  const id = takeReadId(new Args(request, keysAt + count + i))
  if (id === ID_NEW) throw new ReplyError(streamErrors.newInRead)
  if (id === ID_MALFORMED) throw new ReplyError(streamErrors.invalidId)
  return id
}

/** Checks the keys [from, to) without loading any. @throws ReplyError */
function validate(ctx: CommandContext, owner: Session, change: Change, from: number, to: number): void {
  const { db, request, server } = ctx
  const set = setToExtend(ctx, owner)
  let [added, nameBytes] = [0, 0]
  for (let i = from; i < to; i++) {
    const key = request.text(change.keysAt + i)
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
}

/** Follows all of the keys [from, to), or none. @throws PageMiss, CorruptionError */
function follow(ctx: CommandContext, set: FollowSet, change: Change, from: number, to: number): void {
  const { db, request, keyspace } = ctx
  const { followers } = ctx.server
  const { misses } = keyspace.rows
  const keyAt = (i: number): string => request.text(change.keysAt + i)
  if (misses.retrying) misses.gather(to - from, i => preloadAfter(db, keyAt(from + i), idAt(ctx, change, from + i), 0))
  const follows = new Map<string, StreamFollow>()
  for (let i = from; i < to; i++) {
    const [key, id] = [keyAt(i), idAt(ctx, change, i)]
    const old = followers.find(set, key)
    // A follow that stays where it is knows more about gaps than a new one could.
    const stays = old instanceof StreamFollow && id !== ID_DOLLAR && id !== ID_LAST && equalIds(old.position, id)
    if (stays) follows.delete(key)
    else follows.set(key, StreamFollow.at(set, db, key, id))
    keyspace.releaseCursors()
  }
  for (const one of follows.values()) followers.add(one)
  followers.settle(set)
}

export const xfollow = defineCommand<Change>({
  ...COMMON,
  name: 'xfollow',
  arity: -4,
  flags: Flag.ReadOnly | Flag.MovableKeys | Flag.NoScript,
  keys: [
    { flags: ['RO', 'access'], begin: { keyword: 'STREAMS', startFrom: 1 }, find: { lastKey: -1, step: 1, limit: 2 } },
  ],
  summary: 'Adds streams to those that a connection follows, or moves their positions; returns how many it follows.',
  complexity: 'O(log N) for each stream',
  syntax: '[CLIENT client-id] STREAMS key [key ...] id [id ...]',
  parse: a => parseChange(a, 2),
  run(ctx, change) {
    const { count } = change
    const owner = ownerOf(ctx, change.clientId)
    const from = (ctx.progress as { readonly done: number } | undefined)?.done ?? 0
    const step = stepEntries(ctx) === Infinity ? count : Math.max(STEP_KEYS_MIN, Math.ceil(count / STEPS_MAX))
    const to = Math.min(count, from + step)
    // The first step checks all keys, so that a bad request changes nothing.
    validate(ctx, owner, change, from, from === 0 ? count : to)
    const set = setOf(owner)
    follow(ctx, set, change, from, to)
    if (to < count) ctx.continueWith({ done: to })
    else ctx.reply.integer(set.size)
  },
})

// It declares no keys, so that it works whatever has become of a key, its slot or the user's access to it.
export const xunfollow = defineCommand<Change>({
  ...COMMON,
  name: 'xunfollow',
  arity: -3,
  flags: Flag.ReadOnly | Flag.NoScript | Flag.Loading | Flag.Stale,
  keys: [],
  summary: 'Removes streams from those that a connection follows; returns how many were removed.',
  complexity: 'O(1) for each stream',
  syntax: '[CLIENT client-id] STREAMS key:string [key:string ...]',
  parse: a => parseChange(a, 1),
  run(ctx, { clientId, keysAt, count }) {
    const { followers } = ctx.server
    const set = setOf(ownerOf(ctx, clientId))
    const { size } = set
    for (let i = 0; i < count && set.database === ctx.db.index; i++) {
      const found = followers.find(set, ctx.request.text(keysAt + i))
      if (found !== undefined) followers.delete(found)
    }
    followers.settle(set)
    ctx.reply.integer(size - set.size)
  },
})

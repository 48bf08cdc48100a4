// MQFETCH: confirms deliveries and then fetches, as client/lua/queue/settle.lua does. The reply is that of
// client/lua/queue/fetch.lua, and means that every confirm is done. A refused confirm or an expired lease needs the
// script.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { replyBeforeChange } from '../../resp/reply.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import { settleRemoval } from '../shared/fields-store.js'
import { takeBetween } from '../stream/arguments.js'
import { replyContent } from '../string/string-store.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineMessageCommand, MESSAGES_MAX, takeKeys } from './arguments.js'
import type { Key } from './arguments.js'
import { MESSAGE_FRAMING_BYTES, StorageAccess, wholeNumber } from './storage-access.js'

const KEYS = 7
const LEASE = /"leaseMs":(\d+)/

interface Fetch {
  readonly meta: Key
  readonly queues: Key
  readonly msgs: Key
  readonly idle: Key
  readonly consuming: Key
  readonly confirmed: Key
  readonly deliveries: Key
  readonly queue: string
  readonly count: number
  /** The deliveries to confirm, and the receipt of each. */
  readonly uids: string[]
  readonly receiptsUs: readonly number[]
}

/** Messages that go from one state to another at one time. */
interface Move {
  readonly from: Key
  readonly to: Key
  readonly uids: string[]
  readonly timesUs: readonly number[]
}

function parse(a: Args): Fetch {
  const [meta, queues, msgs, idle, consuming, confirmed, deliveries] = takeKeys(a, KEYS, KEYS)
  const queue = a.text()
  const count = takeBetween(a, 'count', 0, MESSAGES_MAX)
  if (a.remaining % 2 === 1) throw new ReplyError(replyErrors.syntax)
  if (a.remaining > 2 * MESSAGES_MAX) throw new ReplyError(`ERR a fetch takes at most ${MESSAGES_MAX} confirms`)
  // The deliveries to confirm, and the receipt of each.
  const uids: string[] = []
  const receiptsUs: number[] = []
  while (a.remaining > 0) {
    uids.push(a.text())
    receiptsUs.push(a.integer())
  }
  return { meta, queues, msgs, idle, consuming, confirmed, deliveries, queue, count, uids, receiptsUs }
}

function lowestScore(zset: ZsetValue | undefined): number {
  let lowest = Infinity
  zset?.each((_, score) => void (lowest = score), 0, 1)
  return lowest
}

/** Whether each receipt is that of a current delivery, and comes once. */
function areHeld(consuming: ZsetValue | undefined, { uids, receiptsUs }: Fetch): boolean {
  consuming?.readMembers(uids)
  return uids.every((uid, i) => consuming?.scoreOf(uid) === receiptsUs[i]) && new Set(uids).size === uids.length
}

function dueMessages(idle: ZsetValue | undefined, nowUs: number, count: number): string[] {
  const uids: string[] = []
  const due = idle === undefined || count === 0 ? 0 : Math.min(count, idle.countBelowScore(nowUs, true))
  if (due > 0) idle!.each(uid => void uids.push(uid), 0, due)
  return uids
}

/** Reads all that move() changes. Undefined if the user lacks a right. */
function planMove(access: StorageAccess, from: Key, to: Key, uids: string[], atUs: number): Move | undefined {
  const timesUs = uids.map(() => atUs)
  if (uids.length > 0) {
    if (!access.mayCall('zrem', from.text) || !access.mayCall('zadd', to.text)) return undefined
    access.zset(from)?.readMembers(uids)
    access.zset(to)?.readMembers(uids, timesUs)
  }
  return { from, to, uids, timesUs }
}

function move(access: StorageAccess, { from, to, uids, timesUs }: Move): void {
  const { ctx } = access
  if (uids.length === 0) return
  // If corruption interrupts the move, the messages are in both states, and not in neither.
  access.setScores(to, uids, timesUs)
  const zset = access.zset(from)!
  ctx.db.fenced(from.text, () => {
    for (const uid of uids) zset.remove(uid)
    ctx.effect('ZREM', from.text, uids)
  })
  settleRemoval(ctx, from.text, zset, 'z', 'zrem')
}

/** Whether the user could read from a script what replyMessages() shows. */
function mayRead(access: StorageAccess, { idle, msgs, deliveries }: Fetch): boolean {
  return (
    access.mayCall('zrangebyscore', idle.text) &&
    access.mayCall('hmget', msgs.text) &&
    access.mayCall('hmget', deliveries.text)
  )
}

function replyMessages(access: StorageAccess, fetch: Fetch, uids: string[], atUs: number, leaseMs: number): void {
  const { reply } = access.ctx
  const isWaiting = uids.length === 0 && fetch.count > 0
  const dueUs = isWaiting ? lowestScore(access.zset(fetch.idle)) : Infinity
  const [records, deliveries] = [access.hash(fetch.msgs), access.hash(fetch.deliveries)]
  records?.readMembers(uids)
  deliveries?.readMembers(uids)
  replyBeforeChange(reply, () => {
    reply.array(4 + 3 * uids.length)
    reply.latin1(String(atUs))
    reply.integer(0)
    reply.integer(leaseMs)
    reply.integer(dueUs > Number.MAX_SAFE_INTEGER ? -1 : Math.ceil((dueUs - atUs) / 1000))
    for (const uid of uids) {
      reply.latin1(uid)
      const record = records?.get(uid)
      if (record === undefined) reply.nullBulk()
      else replyContent(reply, record)
      const earlier = deliveries?.get(uid)
      if (earlier === undefined) reply.integer(0)
      else replyContent(reply, earlier)
    }
  })
}

function run(ctx: CommandContext, fetch: Fetch): void {
  const access = new StorageAccess(ctx)
  const { meta, idle, consuming, count, uids } = fetch
  const leaseMs = wholeNumber(LEASE.exec(access.field(fetch.queues, fetch.queue) ?? '')?.[1])
  const time = access.readClock(meta)
  const held = access.zset(consuming)
  if (leaseMs === undefined || time === undefined || !areHeld(held, fetch)) return ctx.reply.nullBulk()
  const fetchUs = uids.length > 0 && count > 0 ? time.nowUs + 1 : time.nowUs
  if (count > 0 && lowestScore(held) <= fetchUs - leaseMs * 1000) return ctx.reply.nullBulk()
  const due = dueMessages(access.zset(idle), fetchUs, count)
  const confirming = planMove(access, consuming, fetch.confirmed, uids, time.nowUs)
  const fetching = planMove(access, idle, consuming, due, fetchUs)
  const isAllowed = access.mayCall('hset', meta.text) && (count === 0 || mayRead(access, fetch))
  if (confirming === undefined || fetching === undefined || !isAllowed) return ctx.reply.nullBulk()
  const namedBytes = due.reduce((sum, uid) => sum + uid.length, ctx.request.to - ctx.request.from)
  ctx.reserveEffects(2 * namedBytes + (uids.length + due.length + 2) * MESSAGE_FRAMING_BYTES)
  replyMessages(access, fetch, due, fetchUs, leaseMs)

  access.writeBehind(meta, time)
  if (uids.length + due.length > 0) access.setFields(meta, ['clock'], [String(fetchUs)])
  move(access, confirming)
  move(access, fetching)
}

export const mqfetch = defineMessageCommand<Fetch>({
  name: 'mqfetch',
  arity: -11,
  indexCopies: 1,
  summary: 'Confirms deliveries of the queue library, and then fetches the oldest idle messages.',
  syntax:
    'numkeys meta:0 queues:0 msgs:0 idle:0 consuming:0 confirmed:0 deliveries:0 queue count ' +
    '[uid receipt:integer [uid receipt:integer ...]]',
  parse,
  run,
})

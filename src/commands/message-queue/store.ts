// MQSTORE: client/lua/queue/store.lua as a command, with the same keys, arguments and reply.
//
// Invariant: the producer's sequence is recorded before any queue is written. So if corruption interrupts the command
// in a queue, the producer's next attempt stores nothing twice.

import { allocate } from '../../base/allocation.js'
import { ReplyError } from '../../base/errors.js'
import { counterText } from '../../base/numbers.js'
import type { Request } from '../../resp/request.js'
import type { Content } from '../../types/hashed/fields.js'
import { TEXT_BYTES_MAX } from '../../types/string/string-row.js'
import { publishMessage } from '../connection/pubsub.js'
import { takeBetween } from '../stream/arguments.js'
import { storeContent, stringEntryToWrite, stringOf } from '../string/string-store.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineMessageCommand, MESSAGES_MAX, takeKeys } from './arguments.js'
import type { Key } from './arguments.js'
import { countable, MESSAGE_FRAMING_BYTES, StorageAccess, wholeNumber } from './storage-access.js'

const ROUTES_MAX = 32
const STORAGE_KEYS = 4
const KEYS_BEFORE_ROUTES = 6
const ROUTE_KEYS = 3
/** The script serves a store that writes more. */
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024

/** The messages of a storage or of a queue. `times` is the sorted set that new messages join. */
interface Log {
  readonly msgs: Key
  readonly counter: Key
  readonly times: Key
  readonly channel: string
}

interface Route extends Log {
  readonly queue: string
  readonly verdicts: string
}

interface Store {
  readonly meta: Key
  readonly log: Log
  readonly queues: Key
  readonly watermarks: Key
  readonly producerField: string
  readonly sequence: string
  readonly routes: readonly Route[]
  /** The position of the first body in the request. The others follow it to the end. */
  readonly bodiesAt: number
}

/** The messages that a log will get. */
interface Addition {
  readonly log: Log
  readonly uids: string[]
  readonly timesUs: readonly number[]
  readonly records: readonly Content[]
}

interface Routing {
  /** The queues whose watermark moves, with the messages that they accept, if any. */
  readonly served: readonly { readonly queue: string; readonly addition: Addition | undefined }[]
  /** For each route, the watermark that stays, or undefined if it moves. */
  readonly marks: readonly (string | undefined)[]
  readonly lastUs: number
}

function parse(a: Args): Store {
  const keys = takeKeys(a, STORAGE_KEYS, KEYS_BEFORE_ROUTES + ROUTE_KEYS * ROUTES_MAX)
  const log = { msgs: keys[1], counter: keys[2], times: keys[3], channel: a.text() }
  const [producerField, sequence] = [`p:${a.text()}`, a.text()]
  const count = takeBetween(a, 'numroutes', 0, ROUTES_MAX)
  if (keys.length !== (count === 0 ? STORAGE_KEYS : KEYS_BEFORE_ROUTES + ROUTE_KEYS * count)) {
    throw new ReplyError('ERR numkeys does not match numroutes')
  }
  const routes: Route[] = []
  for (let at = KEYS_BEFORE_ROUTES; at < keys.length; at += ROUTE_KEYS) {
    const [queue, channel, verdicts] = [a.text(), a.text(), a.text()]
    if (routes.some(route => route.queue === queue)) throw new ReplyError('ERR a queue is named twice')
    routes.push({ msgs: keys[at], counter: keys[at + 1], times: keys[at + 2], channel, queue, verdicts })
  }
  if (a.remaining < 1 || a.remaining > MESSAGES_MAX)
    throw new ReplyError(`ERR a store takes 1 to ${MESSAGES_MAX} bodies`)
  // The bodies are the rest of the request.
  return { meta: keys[0], log, queues: keys[4], watermarks: keys[5], producerField, sequence, routes, bodiesAt: a.at }
}

function recordOf(head: string, request: Request, at: number): Content {
  if (head.length + request.lengths[at] <= TEXT_BYTES_MAX) return head + request.text(at)
  const record = allocate(head.length + request.lengths[at])
  record.set(request.bytes(at), record.latin1Write(head))
  return record
}

/** Reads all that add() changes. Undefined if the counter is damaged or the user lacks a right. */
function planAddition(access: StorageAccess, log: Log, records: Content[], firstUs: number): Addition | undefined {
  const { ctx } = access
  const counter = stringEntryToWrite(ctx, ctx.db.expect(log.counter))
  const lastUid = counter === undefined ? 0 : countable(stringOf(counter).int64())
  const mayWrite =
    access.mayCall('incrby', log.counter.text) &&
    access.mayCall('hset', log.msgs.text) &&
    access.mayCall('zadd', log.times.text)
  if (lastUid === undefined || !mayWrite) return undefined
  const uids: string[] = []
  const timesUs: number[] = []
  for (let i = 0; i < records.length; i++) {
    uids.push(counterText(lastUid + 1 + i))
    timesUs.push(firstUs + i)
  }
  access.hash(log.msgs)?.readMembers(uids)
  access.zset(log.times)?.readMembers(uids, timesUs)
  return { log, uids, timesUs, records }
}

function planRouting(access: StorageAccess, store: Store, { uids, timesUs }: Addition): Routing | undefined {
  const { request } = access.ctx
  const served: Routing['served'][number][] = []
  const marks: (string | undefined)[] = []
  let nextUs = timesUs[0] + uids.length
  if (store.routes.length > 0 && !access.mayCall('hget', store.watermarks.text)) return undefined
  for (const route of store.routes) {
    const mark = access.field(store.watermarks, route.queue)
    const markUid = wholeNumber(mark)
    if (mark !== undefined && markUid === undefined) return undefined
    if (markUid !== Number(uids[0]) - 1) {
      marks.push(mark ?? '')
      continue
    }
    marks.push(undefined)
    const records: Content[] = []
    for (let i = 0; i < uids.length; i++) {
      if (route.verdicts[i] === '0') continue
      records.push(recordOf(`${timesUs[i]} ${uids[i]} ${nextUs + records.length}\n`, request, store.bodiesAt + i))
    }
    const addition = records.length > 0 ? planAddition(access, route, records, nextUs) : undefined
    if (records.length > 0 && addition === undefined) return undefined
    served.push({ queue: route.queue, addition })
    nextUs += records.length
  }
  if (served.length > 0 && !access.mayCall('hset', store.watermarks.text)) return undefined
  return { served, marks, lastUs: nextUs - 1 }
}

function add(access: StorageAccess, { log, uids, timesUs, records }: Addition): void {
  const { ctx } = access
  access.setScores(log.times, uids, timesUs)
  access.setFields(log.msgs, uids, records)
  // Readers go by the counter, so they find no message of an addition that corruption has interrupted.
  const counter = ctx.db.expect(log.counter)
  storeContent(ctx, counter, ctx.db.findToWrite(counter), uids[uids.length - 1], true)
  ctx.effect('INCRBY', counter, uids.length)
  ctx.signalModified(counter)
  ctx.notify('$', 'incrby', counter)
}

/** Listeners also poll, so a user without the channel only delays them. */
function notify(access: StorageAccess, channel: string, text: string): void {
  if (access.mayCall('publish', channel)) publishMessage(access.ctx, channel, text)
}

function run(ctx: CommandContext, store: Store): void {
  const access = new StorageAccess(ctx)
  const { request, reply } = ctx
  const { producerField, sequence, routes, bodiesAt } = store
  const count = request.argc - bodiesAt
  const outputBytes = (routes.length + 1) * (request.to - request.from + (count + 2) * MESSAGE_FRAMING_BYTES)
  const time = access.readClock(store.meta)
  const isRepeated = access.field(store.meta, producerField)?.startsWith(`${sequence} `) === true
  if (time === undefined || isRepeated || outputBytes > OUTPUT_BYTES_MAX) return reply.nullBulk()
  const records: Content[] = []
  for (let i = 0; i < count; i++) records.push(recordOf(`${time.nowUs + i}\n`, request, bodiesAt + i))
  const stored = planAddition(access, store.log, records, time.nowUs)
  const routing = stored && planRouting(access, store, stored)
  if (stored === undefined || routing === undefined || !access.mayCall('hset', store.meta.text)) return reply.nullBulk()
  const { served, marks, lastUs } = routing
  const servesAll = served.length > 0 && access.hash(store.queues)?.count === served.length
  ctx.reserveEffects(outputBytes)
  ctx.reserveOutput(outputBytes)

  const [firstUid, lastUid, firstUs] = [stored.uids[0], stored.uids[count - 1], String(time.nowUs)]
  add(access, stored)
  access.setFields(store.meta, ['clock', producerField], [String(lastUs), `${sequence} ${firstUid} ${firstUs}`])
  access.writeBehind(store.meta, time)
  for (const { queue, addition } of served) {
    if (addition !== undefined) add(access, addition)
    access.setFields(store.watermarks, [queue], [lastUid])
  }
  for (const { addition } of served) if (addition) notify(access, addition.log.channel, String(addition.uids.length))
  // Distributors have nothing to do when every queue is served.
  if (!servesAll) notify(access, store.log.channel, lastUid)
  reply.array(2 + 2 * marks.length)
  reply.latin1(firstUid)
  reply.latin1(firstUs)
  for (const mark of marks) {
    reply.integer(mark === undefined ? 1 : 0)
    reply.latin1(mark ?? lastUid)
  }
}

export const mqstore = defineMessageCommand<Store>({
  name: 'mqstore',
  arity: -11,
  summary: 'Stores messages of the queue library, and enqueues them in the queues that are up to date.',
  syntax:
    'numkeys meta:0 msgs:0 counter:0 bytime:0 [key:0 ...] ' +
    'channel producer sequence numroutes argument [argument ...]',
  parse,
  run,
})

// XMACK and XMNACK, which end deliveries in several streams. Each stream is changed, journaled and settled as by a
// command of its own, so the journal and the replicas never see these two commands.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Database } from '../../../keyspace/keyspace.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { preloadMarks } from '../../../types/queue/scheduler/preload-turns.js'
import {
  mayBeCold,
  preloadAcks,
  preloadEntries,
  preloadExistence,
  preloadPending,
} from '../../../types/stream/preload.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag, keysAt } from '../../table/spec.js'
import { defineQueueCommand } from '../define.js'
import { takeDeliveryNumber } from './failures.js'
import type { FailedDelivery } from './failures.js'
import { errorText } from './letter-header.js'
import { takePolicyNumber } from '../policy/group-options.js'
import { acknowledgeJobs } from '../policy/acknowledged.js'
import { noteUse } from '../policy/idle-groups.js'
import { takeId, takeInRange } from '../../stream/arguments.js'
import { openGroup } from '../../stream/groups/preload.js'
import { failDeliveries } from './nack.js'

/** The streams of XMACK, or the failures of XMNACK. All their records are in memory together. */
const ITEMS_MAX = 1000
const FAILURE_WORDS = 5
const BACKOFF = -1

interface Answers<Item> {
  readonly group: string
  readonly streams: { readonly key: string; readonly items: Item[] }[]
}

/** Replies with the sum of what `answer` returns. @throws ReplyError WRONGTYPE before any change */
function answerEach<Item>(
  ctx: CommandContext,
  { streams }: Answers<Item>,
  answer: (key: string, items: Item[]) => number,
): void {
  if (streams.some(({ key }) => (ctx.db.peek(key)?.type ?? 'stream') !== 'stream')) {
    throw new ReplyError(replyErrors.wrongType)
  }
  let count = 0
  for (const { key, items } of streams) {
    count += ctx.db.fenced(key, () => answer(key, items))
    ctx.settlePrefixes()
  }
  ctx.reply.integer(count)
}

function parseAcks(a: Args): Answers<StreamId> {
  const length = takeInRange(a, 'numkeys', 1, ITEMS_MAX)
  if (a.remaining <= length) throw new ReplyError(replyErrors.syntax)
  const streams = Array.from({ length }, () => ({ key: a.key(), items: [] as StreamId[] }))
  const group = a.text()
  for (const { items } of streams) {
    if (a.remaining < 3 || !a.take('IDS')) throw new ReplyError('ERR each key needs IDS, a number and that many IDs')
    for (let left = takeInRange(a, 'numids', 1, a.remaining - 1); left > 0; left--) items.push(takeId(a))
  }
  a.end()
  return { group, streams }
}

function preloadAllAcks(db: Database, { group, streams }: Answers<StreamId>): void {
  db.generation.rows.misses.gather(streams.length, i => {
    const found = openGroup(db, streams[i].key, group)
    if (found !== undefined && mayBeCold(found.stream)) preloadAcks(found.group, StreamIdList.of(streams[i].items))
  })
}

export const xmack = defineQueueCommand<Answers<StreamId>>({
  name: 'xmack',
  arity: -7,
  flags: Flag.Write | Flag.Fast | Flag.MovableKeys | Flag.Frees,
  keys: [{ flags: ['RW', 'update'], begin: { index: 1 }, find: { keyNumIndex: 0, firstKey: 1, step: 1 } }],
  summary: 'Acknowledges pending entries of several streams, with one IDS block for each key, and returns how many.',
  complexity: 'O(log N) per ID',
  syntax: 'numkeys key [key ...] group IDS numids id [id ...] [IDS numids id [id ...] ...]',
  parse: parseAcks,
  preload: preloadAllAcks,
  run(ctx, acks) {
    preloadAllAcks(ctx.db, acks)
    answerEach(ctx, acks, (key, ids) => acknowledgeJobs(ctx, key, acks.group, ids))
  },
})

interface Failures extends Answers<FailedDelivery> {
  readonly consumer: string
}

function parseFailures(a: Args): Failures {
  const failures: Failures = { group: a.text(), consumer: a.text(), streams: [] }
  if (a.remaining % FAILURE_WORDS !== 0) throw new ReplyError(replyErrors.wrongArity('xmnack'))
  if (a.remaining > ITEMS_MAX * FAILURE_WORDS) throw new ReplyError(`ERR XMNACK takes at most ${ITEMS_MAX} failures`)
  while (a.remaining > 0) {
    const [key, id, number] = [a.key(), takeId(a), takeDeliveryNumber(a)]
    const [delayMs, error] = [takePolicyNumber(a, 'the delay', BACKOFF), errorText(a.bytes()) || undefined]
    if (failures.streams.at(-1)?.key !== key) failures.streams.push({ key, items: [] })
    failures.streams.at(-1)!.items.push({ id, number, delayMs: delayMs === BACKOFF ? undefined : delayMs, error })
  }
  return failures
}

function preloadFailures(db: Database, { group, streams }: Failures): void {
  db.generation.rows.misses.gather(streams.length, i => {
    const found = openGroup(db, streams[i].key, group)
    if (found === undefined) return
    const ids = streams[i].items.map(({ id }) => id)
    preloadPending(found.group, ids)
    preloadMarks(found.group, ids)
    const preload = deliveryOf(found.group)?.router.readsFields === true ? preloadEntries : preloadExistence
    preload(found.stream, ids)
  })
}

export const xmnack = defineQueueCommand<Failures>({
  name: 'xmnack',
  arity: -8,
  flags: Flag.Write | Flag.Fast | Flag.Delivers,
  keys: keysAt(['RW', 'update'], 3, -1, FAILURE_WORDS),
  summary: "Fails a consumer's deliveries as XNACK FAIL does, each with its own delay (-1 for the backoff) and reason.",
  complexity: 'O(log N) per ID',
  syntax: 'group consumer key id delivery:integer ms reason [key id delivery:integer ms reason ...]',
  parse: parseFailures,
  preload: preloadFailures,
  run(ctx, failures) {
    preloadFailures(ctx.db, failures)
    answerEach(ctx, failures, (key, items) => {
      const stream = streamToWrite(ctx, key)
      const group = stream?.group(failures.group)
      if (group === undefined) return 0
      const target = { key, stream: stream!, group }
      noteUse(ctx, target)
      return failDeliveries(ctx, target, failures.consumer, items)
    })
  },
})

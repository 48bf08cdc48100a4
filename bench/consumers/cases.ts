// The workloads of plain consumer groups, with no policy and no library. Each one throws if a count is wrong.

import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../harness/client.js'
import type { Figures } from '../harness/figures.js'
import { check, connectAll, metered, payload, saturate, scaled, withProbe } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { withMemoryLeft } from '../harness/memory-holder.js'
import { atRate } from '../harness/open-loop.js'
import { inPasses } from '../harness/passes.js'
import { encode, sendInBatches } from '../harness/wire-client.js'

export interface StalledGroup {
  /** A multiple of PENDING_STEP. */
  readonly pending: number
  /** The memory that is available from the restart on; all of it by default. */
  readonly leaveMib?: number
}

type Entry = [id: string, fields: string[]]
type ReadReply = [key: string, entries: Entry[]][] | null

const WORKERS = 50
const BACKLOG_ENTRIES = 200_000
const LIVE_SECONDS = 10
const ENTRY_BYTES = 200
const BATCH = 100
const BLOCKING_READ = ['COUNT', BATCH, 'BLOCK', 2000, 'STREAMS']
const GATEWAYS = 10
const GATEWAY_RATE = 2000
const FOLLOWED_PER_CALL = 1000
/** A prime, so that consecutive entries go to distant streams. */
const SCATTER = 1_000_003
const PURGE_MS = 500
const STALLED_CONSUMERS = 100
const STALLED_READ_COUNT = 10
const REREADING_CONSUMERS = 10
/** A multiple of this gives each stalled consumer the same number of entries. */
export const PENDING_STEP = STALLED_CONSUMERS * STALLED_READ_COUNT

const idsOf = (entries: readonly Entry[]): string[] => entries.map(([id]) => id)
const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0)

/** Reads one stream. */
async function read(client: Client, ...command: (string | number)[]): Promise<Entry[]> {
  return (await client.call<ReadReply>(...command))?.[0]?.[1] ?? []
}

async function acknowledge(client: Client, key: string, group: string, ids: readonly string[]): Promise<void> {
  check('XACK', await client.call('XACK', key, group, ...ids), ids.length)
}

async function checkPending(client: Client, expected: number): Promise<void> {
  check('XPENDING', (await client.call<unknown[]>('XPENDING', 'q', 'g'))[0], expected)
}

/** The costs include the probe's requests. @param work resolves with the number of messages that it handled */
function measure(context: Context, messages: number, work: () => Promise<number>): Promise<Figures> {
  return withProbe(context, async () => {
    const figures = await metered(context.peer, messages, work)
    check('the number of messages', figures.operations, messages)
    return figures
  })
}

/** Workers empty a backlog. Each reads `count` entries at a time, and acknowledges each with a request of its own. */
export async function oneByOne(context: Context, bytes: number, count: number): Promise<Figures> {
  const messages = scaled(BACKLOG_ENTRIES, context)
  const [admin, ...workers] = await connectAll(context.peer, 1 + WORKERS)
  await admin.call('XGROUP', 'CREATE', 'q', 'g', 0, 'MKSTREAM')
  await saturate(context, messages, (client, i) => client.call('XADD', 'q', '*', 'b', payload(i, bytes)))
  await context.peer.settle()
  const work = async (client: Client, worker: number): Promise<number> => {
    for (let handled = 0; ;) {
      const entries = await read(client, 'XREADGROUP', 'GROUP', 'g', `w${worker}`, 'COUNT', count, 'STREAMS', 'q', '>')
      if (entries.length === 0) return handled
      for (const [id] of entries) await acknowledge(client, 'q', 'g', [id])
      handled += entries.length
    }
  }
  const figures = await measure(context, messages, () => Promise.all(workers.map(work)).then(sum))
  await checkPending(admin, 0)
  return figures
}

/** Waits for the next entries of one reader. It resolves with none if the wait times out. */
type Follower = () => Promise<Entry[]>

/** Gives the key of a feed's nth entry. */
type Feed = (n: number) => string

/** Adds `rate` entries a second to `feeds` in turn. Each follower must get all entries of one feed. */
async function deliverLive(context: Context, rate: number, feeds: Feed[], followers: Follower[]): Promise<Figures> {
  const perFeed = scaled((rate * LIVE_SECONDS) / feeds.length, context)
  const producer = await Client.connect(context.peer.port)
  let isProduced = false
  const produce = async (): Promise<void> => {
    let failure: unknown
    await atRate(rate, perFeed * feeds.length, i => {
      const key = feeds[i % feeds.length](Math.floor(i / feeds.length))
      producer
        .call('XADD', key, 'MAXLEN', '~', 10_000, '*', 'b', payload(i, ENTRY_BYTES))
        .catch(error => (failure ??= error))
    })
    await producer.call('PING')
    isProduced = true
    if (failure !== undefined) throw failure
  }
  const follow = async (next: Follower): Promise<number> => {
    let received = 0
    while (received < perFeed) {
      const wasProduced = isProduced
      const { length } = await next()
      if (length === 0 && wasProduced) break
      received += length
    }
    check('the number of entries of a reader', received, perFeed)
    return received
  }
  return measure(context, perFeed * followers.length, async () => {
    const [counts] = await Promise.all([Promise.all(followers.map(follow)), produce()])
    return sum(counts)
  })
}

/** A light load in which each entry wakes a reader: ten connections follow one stream each with XREAD. */
export async function gatewayFloor(context: Context): Promise<Figures> {
  const readers = await connectAll(context.peer, GATEWAYS)
  const keys = readers.map((_, i) => `s${i}`)
  const followers = readers.map((client, i): Follower => {
    let lastId = '0'
    return async () => {
      const entries = await read(client, 'XREAD', ...BLOCKING_READ, keys[i], lastId)
      lastId = entries.at(-1)?.[0] ?? lastId
      return entries
    }
  })
  const feeds = keys.map(key => () => key)
  return deliverLive(context, GATEWAY_RATE, feeds, followers)
}

/** The JavaScript heap and the clients' memory, after a garbage collection. */
async function heapBytes(client: Client): Promise<number> {
  await client.call('MEMORY', 'PURGE')
  await sleep(PURGE_MS)
  const info = await client.call<string>('INFO', 'memory')
  return sum(Array.from(info.matchAll(/^anon_(?:javascript|clients):(\d+)/gm), ([, bytes]) => Number(bytes)))
}

/** Returns the bytes that a followed stream takes beside its name. */
async function followAll(readers: readonly Client[], keysOf: readonly string[][]): Promise<number> {
  const before = await heapBytes(readers[0])
  for (const [i, keys] of keysOf.entries()) {
    for (let from = 0; from < keys.length; from += FOLLOWED_PER_CALL) {
      const some = keys.slice(from, from + FOLLOWED_PER_CALL)
      check('XFOLLOW', await readers[i].call('XFOLLOW', 'STREAMS', ...some, ...some.map(() => 0)), from + some.length)
    }
  }
  const keys = keysOf.flat()
  return ((await heapBytes(readers[0])) - before - sum(keys.map(key => key.length))) / keys.length
}

/** As gatewayFloor(), with `streams` on each connection. Millrace is told them once, and Redis with every XREAD. */
export async function gatewayFollowed(context: Context, streams: number): Promise<Figures> {
  const readers = await connectAll(context.peer, GATEWAYS)
  const keysOf = readers.map((_, i) => Array.from({ length: streams }, (_, n) => `s${i * streams + n}`))
  const followedBytes = context.peer.name === 'millrace' ? await followAll(readers, keysOf) : NaN
  const followers = readers.map((client, i): Follower => {
    if (context.peer.name === 'millrace') {
      const command = ['XREADFOLLOWED', ...BLOCKING_READ.slice(0, -1)]
      return async () => ((await client.call<ReadReply>(...command)) ?? []).flatMap(([, entries]) => entries)
    }
    const lastIds = new Map(keysOf[i].map(key => [key, '0']))
    return async () => {
      const reply = (await client.call<ReadReply>('XREAD', ...BLOCKING_READ, ...keysOf[i], ...lastIds.values())) ?? []
      for (const [key, entries] of reply) lastIds.set(key, entries.at(-1)![0])
      return reply.flatMap(([, entries]) => entries)
    }
  })
  const feeds = keysOf.map(keys => (n: number) => keys[(n * SCATTER) % streams])
  return { ...(await deliverLive(context, GATEWAY_RATE, feeds, followers)), followedBytes }
}

/** 200 groups follow one stream. A reader sends its next read without waiting for the reply to its XACK. */
export async function manyGroups(context: Context): Promise<Figures> {
  const readers = await connectAll(context.peer, 200)
  await Promise.all(readers.map((client, i) => client.call('XGROUP', 'CREATE', 's', `g${i}`, 0, 'MKSTREAM')))
  let failure: unknown
  const followers = readers.map((client, i): Follower => async () => {
    const entries = await read(client, 'XREADGROUP', 'GROUP', `g${i}`, 'w', ...BLOCKING_READ, 's', '>')
    if (entries.length > 0) acknowledge(client, 's', `g${i}`, idsOf(entries)).catch(error => (failure ??= error))
    return entries
  })
  const figures = await deliverLive(context, 100, [() => 's'], followers)
  await Promise.all(readers.map(client => client.call('PING')))
  if (failure !== undefined) throw failure
  return figures
}

/** Leaves every entry pending, makes the server's caches cold, and runs `recover`. */
async function afterStall(
  { peer, isRepeat }: Context,
  { pending, leaveMib }: StalledGroup,
  recover: (client: Client) => Promise<Figures>,
): Promise<Figures> {
  const admin = await Client.connect(peer.port)
  await admin.call('XGROUP', 'CREATE', 'q', 'g', 0, 'MKSTREAM')
  await sendInBatches(peer.port, pending, 2000, i => [encode('XADD', 'q', `${i + 1}-0`, 'b', payload(i, ENTRY_BYTES))])
  await sendInBatches(peer.port, pending / STALLED_READ_COUNT, 200, i => [
    encode('XREADGROUP', 'GROUP', 'g', `w${i % STALLED_CONSUMERS}`, 'COUNT', STALLED_READ_COUNT, 'STREAMS', 'q', '>'),
  ])
  await checkPending(admin, pending)
  await (isRepeat === true ? peer.dropCaches() : peer.stopCold())
  return withMemoryLeft(leaveMib, async () => {
    if (isRepeat !== true) await peer.start()
    return recover(await Client.connect(peer.port))
  })
}

/** One worker claims all pending entries with XAUTOCLAIM, and acknowledges them. */
export function takeOver(context: Context, group: StalledGroup): Promise<Figures> {
  return afterStall(context, group, async client => {
    const figures = await measure(context, group.pending, async () => {
      let [cursor, claimed] = ['0-0', 0]
      do {
        const claim = ['XAUTOCLAIM', 'q', 'g', 'rescuer', 0, cursor, 'COUNT', BATCH]
        const [next, entries] = await client.call<[string, Entry[]]>(...claim)
        if (entries.length > 0) await acknowledge(client, 'q', 'g', idsOf(entries))
        claimed += entries.length
        cursor = next
      } while (cursor !== '0-0')
      return claimed
    })
    await checkPending(client, 0)
    return figures
  })
}

/** Some of the consumers read their own pending entries again, as at a start. It makes its own passes. */
export function reread(context: Context, group: StalledGroup): Promise<Figures> {
  const perConsumer = group.pending / STALLED_CONSUMERS
  const readHistory = async (client: Client, consumer: string): Promise<number> => {
    const history = ['XREADGROUP', 'GROUP', 'g', consumer, 'COUNT', BATCH, 'STREAMS', 'q']
    let received = 0
    for (let after = '0'; received <= perConsumer;) {
      const entries = await read(client, ...history, after)
      if (entries.length === 0) break
      received += entries.length
      // Kvrocks would repeat the entry that has the given ID, so this ID lies between two entries.
      after = `${parseInt(entries.at(-1)![0])}-1`
    }
    check(`the number of entries of ${consumer}`, received, perConsumer)
    return received
  }
  const pass = async (client: Client, isRepeat: boolean): Promise<Figures> => {
    if (isRepeat) await context.peer.dropCaches()
    return measure(context, perConsumer * REREADING_CONSUMERS, async () => {
      let received = 0
      for (let i = 0; i < REREADING_CONSUMERS; i++) received += await readHistory(client, `w${i}`)
      return received
    })
  }
  return afterStall(context, group, client => inPasses(context.scale, isRepeat => pass(client, isRepeat)))
}

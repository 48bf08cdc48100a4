// The data in the format fixtures, and how it is read back. Changing stateOf() means writing every fixture again.

import type { Redis } from 'ioredis'

const DATABASES = [0, 3, 15]
const FAR_FUTURE_MS = 4_102_444_800_000

const times = (count: number, word: (i: number) => string): string[] => Array.from({ length: count }, (_, i) => word(i))

/** Runs commands whose arguments hold no spaces; returns the last reply. */
export async function run(client: Redis, ...lines: string[]): Promise<unknown> {
  const replies = await Promise.all(
    lines.map(line => line.split(' ')).map(([name, ...args]) => client.call(name, args)),
  )
  return replies.at(-1)
}

/** Every type, small and large. Round 2 changes the keys of round 1 and adds its own. */
export async function writeRound(client: Redis, round: number): Promise<void> {
  const many = (word: (i: number) => string): string => times(600, i => word(round * 1000 + i)).join(' ')
  await run(
    client,
    `SET string${round} text PXAT ${FAR_FUTURE_MS}`,
    `SET long${round} ${'0123456789'.repeat(120_000)}`,
    `SETRANGE long1 70000 round${round}`,
    'INCRBY counter 21',
    `HSET hash a${round} 1 b${round} 2`,
    `HPEXPIREAT hash ${FAR_FUTURE_MS} FIELDS 1 a${round}`,
    `HSET large-hash ${many(i => `field${i} value${i}`)}`,
    `RPUSH list a${round} b${round}`,
    `RPUSH large-list ${many(i => `element-of-a-list-${i}`)}`,
    `SADD integers ${round} 7`,
    `SADD set a${round} b`,
    `SADD large-set ${many(i => `member${i}`)}`,
    'SPOP large-set 3',
    `ZADD zset 1.5 a${round}`,
    `ZADD large-zset ${many(i => `${i} member${i}`)}`,
    `SET moved${round} 1`,
    `MOVE moved${round} 3`,
    'SWAPDB 3 15',
    `XGROUP CREATE empty${round} g $ MKSTREAM`,
  )
  await writeStream(client, round)
  const library = `#!lua name=lib${round}\nredis.register_function('f${round}', function() return ${round} end)`
  await client.call('FUNCTION', 'LOAD', library)
  await client.eval("redis.call('INCR', 'counter') redis.call('LPOP', 'large-list')", 0)
}

async function writeStream(client: Redis, round: number): Promise<void> {
  await run(
    client,
    ...times(1100, i => `XADD stream ${round}-${i} n ${i}`),
    `XGROUP CREATE stream g${round} ${round}-0`,
    `XREADGROUP GROUP g${round} alice COUNT 1050 STREAMS stream >`,
    'XREADGROUP GROUP g1 bob COUNT 5 NOACK STREAMS stream >',
    'XREADGROUP GROUP g1 alice COUNT 3 STREAMS stream 0',
    `XACK stream g${round} ${round}-2 ${round}-4 ${round}-5`,
    `XDEL stream ${round}-8`,
    `XCLAIM stream g${round} bob 0 ${round}-3 RETRYCOUNT 9`,
    `XAUTOCLAIM stream g${round} carol 0 ${round}-7 COUNT 4`,
    `XNACK stream g${round} FAIL IDS 2 ${round}-21 ${round}-20`,
    `XREADGROUP GROUP g${round} dave COUNT 1 CLAIM 60000 STREAMS stream >`,
    'XTRIM stream MAXLEN ~ 10 ACKED',
    `XADD idempotent MAXLEN ~ 100 LIMIT 5 IDMP producer id${round} * n 1`,
    `XADD idempotent IDMP producer id${round} * n 2`,
    `XADD idempotent IDMPAUTO other * n ${round}`,
  )
}

/** The values of some fields of a map reply; a later release may add others. */
function pick(reply: unknown, fields: string): unknown[] {
  const pairs = reply as unknown[]
  return fields.split(' ').map(field => (pairs.includes(field) ? pairs[pairs.indexOf(field) + 1] : 'absent'))
}

/** @param exact with consumers' times and entries-read, which a stream file may lack */
export async function streamOf(client: Redis, key: string, exact = false): Promise<unknown> {
  const info = await run(client, `XINFO STREAM ${key} FULL COUNT 0`)
  const groups = (pick(info, 'groups')[0] as unknown[]).map(group => [
    pick(group, `name last-delivered-id pending ${exact ? 'entries-read' : 'lag'}`),
    (pick(group, 'consumers')[0] as unknown[]).map(consumer =>
      pick(consumer, exact ? 'name seen-time active-time pending' : 'name pending'),
    ),
  ])
  // The releases that wrote the fixtures had these counters only for streams that use idempotence.
  const [added, duplicates] = pick(info, 'iids-added iids-duplicates')
  const counters = added === 0 && duplicates === 0 ? ['absent', 'absent'] : [added, duplicates]
  return [[...pick(info, 'last-generated-id max-deleted-entry-id entries-added entries'), ...counters], groups]
}

async function valueOf(client: Redis, key: string): Promise<unknown> {
  const type = await client.type(key)
  if (type === 'string') return client.get(key)
  if (type === 'list') return client.lrange(key, 0, -1)
  if (type === 'set') return (await client.smembers(key)).sort()
  if (type === 'zset') return run(client, `ZRANGE ${key} 0 -1 WITHSCORES`)
  if (type === 'stream') return streamOf(client, key, true)
  return [await client.hgetall(key), await run(client, `HPEXPIRETIME ${key} FIELDS 3 a1 a2 b1`)]
}

export async function stateOf(client: Redis): Promise<Record<string, unknown>> {
  const state: Record<string, unknown> = {}
  for (const database of DATABASES) {
    await client.select(database)
    for (const key of await client.keys('*')) {
      state[`${database} ${key}`] = [await client.pexpiretime(key), await valueOf(client, key)]
    }
  }
  await client.select(0)
  for (const name of ['f1', 'f2']) state[name] = await run(client, `FCALL ${name} 0`).catch(() => null)
  return state
}

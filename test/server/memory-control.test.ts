// The server's memory from outside: that the figure is near the truth, follows what is done, and is bounded by
// configuration.

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { startInProcess } from '../support/in-process.js'
import '../support/own-process.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

/** Bytes that are really in use. */
async function liveBytes(): Promise<number> {
  // The test runner keeps something for each promise until it is told that the promise was collected.
  for (let i = 0; i < 3; i++) {
    collect()
    await new Promise(resolve => setTimeout(resolve, 10))
  }
  collect()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

/** With the clean data. */
async function usedMemory(ask: (...args: (string | number)[]) => Promise<string>): Promise<number> {
  const { used, clean } = figuresOf(await ask('INFO', 'memory'))
  return used + clean
}

function figuresOf(info: string): { used: number; clean: number } {
  const [used, clean] = [/used_memory:(\d+)/, /used_memory_clean:(\d+)/].map(field => Number(field.exec(info)![1]))
  return { used, clean }
}

t.test('used memory is near what keys and values really take', SLOW, async t => {
  const { connect } = await startInProcess(t, tempDir(t))
  const client = await connect()
  const ask = (...args: (string | number)[]) => client.text(...args)
  const kinds: Record<string, (i: number) => Promise<unknown>> = {
    'short strings': i => ask('SET', `string:${i}`, `value ${i}`),
    'strings that expire': i => ask('SET', `volatile:${i}`, `value ${i}`, 'EX', 10_000),
    'strings of 2,000 bytes': i => ask('SET', `long:${i}`, 'x'.repeat(2000)),
    'small hashes': i => ask('HSET', `hash:${i}`, 'name', `n${i}`, 'city', 'Ghent', 'age', i),
    'small lists': i => ask('RPUSH', `list:${i}`, 'a', 'b', `c${i}`),
    'small sorted sets': i => ask('ZADD', `zset:${i}`, i, 'a', i + 1, 'b'),
    streams: i => ask('XADD', `stream:${i}`, '*', 'field', `value ${i}`),
    'streams that were read': i =>
      Promise.all([ask('XADD', `read:${i}`, '*', 'f', i), ask('XRANGE', `read:${i}`, '-', '+')]),
  }
  for (const [what, make] of Object.entries(kinds)) {
    // What is compiled and cached at first belongs to no key.
    const fill = async (from: number, to: number) => {
      for (let at = from; at < to; at += 200) {
        client.socket.cork()
        const replies = Array.from({ length: 200 }, (_, i) => make(at + i))
        client.socket.uncork()
        await Promise.all(replies)
      }
    }
    await fill(-6000, 0)
    const live = await liveBytes()
    const used = await usedMemory(ask)
    await fill(0, 20_000)
    const really = (await liveBytes()) - live
    const counted = (await usedMemory(ask)) - used
    t.ok(counted > really * 0.6 && counted < really * 1.5, `${what}: ${counted} bytes counted, ${really} in use`)
  }
})

t.test('what is removed counts no more, whichever way it goes', SLOW, async t => {
  const { connect, server } = await startInProcess(t, tempDir(t))
  const client = await connect()
  const ask = (...args: (string | number)[]) => client.text(...args)
  const held = () => server.keyspace.rows.cache.heldBytes + server.keyspace.rows.cache.bytesUsed
  const before = held()
  const fill = async () => {
    await ask('SET', 's', 'x'.repeat(5000), 'EX', 1000)
    await ask('HSET', 'h', ...Array.from({ length: 400 }, (_, i) => `f${i}`))
    await ask('RPUSH', 'l', ...Array.from({ length: 4000 }, (_, i) => `element ${i}`))
    await ask('ZADD', 'z', ...Array.from({ length: 800 }, (_, i) => i))
    await ask('SADD', 'set', 1, 2, 'three')
    await ask('XADD', 'x', '1-1', 'f', 'v')
    await ask('XGROUP', 'CREATE', 'x', 'g', '0')
    await ask('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'x', '>')
  }
  const keys = ['s', 'h', 'l', 'z', 'set', 'x']
  await fill()
  t.ok(held() > before + 50_000)
  await ask('DEL', ...keys)
  t.equal(held(), before, 'DEL of what was never written to the store')
  await fill()
  await ask('SAVE')
  await ask('DEL', ...keys)
  t.equal(held(), before, 'DEL of what is clean')
  await fill()
  await ask('SAVE')
  server.keyspace.rows.cache.shed(Infinity)
  await ask('DEL', ...keys)
  t.equal(held(), before, 'DEL of what has left memory')
  await fill()
  for (const key of keys) await ask('RENAME', key, `${key}2`)
  for (const key of keys) await ask('COPY', `${key}2`, key)
  for (const key of keys) await ask('SET', key, 'over')
  await ask('FLUSHALL')
  while (server.keyspace.lazyFreePending > 0) server.keyspace.lazyFreeSome(100)
  t.equal(held(), before, 'FLUSHALL after RENAME, COPY and SET over each')
})

t.test('a cache under allkeys-lru keeps to its limit, and what is gone is gone after a restart too', SLOW, async t => {
  const dir = tempDir(t)
  const { connect, server } = await startInProcess(t, dir, { maxmemoryPolicy: 'allkeys-lru' })
  const client = await connect()
  const ask = (...args: (string | number)[]) => client.text(...args)
  const limit = (await usedMemory(ask)) + 300_000
  await ask('CONFIG', 'SET', 'maxmemory', limit)
  for (let i = 0; i < 3000; i++) {
    // Only names count for good: values are unloaded.
    await ask('SET', `k${i}`.padEnd(200), 'v'.repeat(100))
    if (i % 500 === 0) t.ok((await usedMemory(ask)) < limit + 4096)
  }
  const evicted = Number(/evicted_keys:(\d+)/.exec(await ask('INFO', 'stats'))![1])
  const size = server.keyspace.database(0).size
  t.equal(evicted + size, 3000)
  t.ok(size > 100 && size < 1500, `${size} keys are left`)
  const names = [...server.keyspace.database(0).scanner.keys()].map(entry => entry.name).sort()
  client.close()
  await server.close({ save: false })
  const again = await startInProcess(t, dir)
  t.same([...again.server.keyspace.database(0).scanner.keys()].map(entry => entry.name).sort(), names)
})

t.test('maxmemory starts checkpoints early: changes take half of it at most', SLOW, async t => {
  const { connect, server } = await startInProcess(t, tempDir(t), { maxmemory: 4_000_000 })
  const client = await connect()
  for (let i = 0; i < 1000; i++) t.equal(await client.text('SET', `k${i % 500}`, 'v'.repeat(5000)), '+OK\r\n')
  t.ok(server.durability.figures()['checkpoints'] > 0)
})

const MAXMEMORY = 4 << 20
const WRITES = {
  'long streams': "'XADD', 'log' .. i % 4, '*', 'row', string.rep('x', 1000)",
  'small streams': "'XADD', 'inbox' .. i % 500, '*', 'row', string.rep('x', 1000)",
  'a hash': "'HSET', 'table', i, string.rep('x', 1000)",
}

for (const [what, write] of Object.entries(WRITES)) {
  t.test(`clean data does not look like full memory, and changes do: ${what}`, async t => {
    const { connect } = await startInProcess(t, tempDir(t), { maxmemory: MAXMEMORY })
    const client = await connect()
    const figures = async () => figuresOf(await client.text('INFO', 'memory'))
    const add = (from: number, count: number) =>
      client.text('EVAL', `for i = ${from}, ${from + count - 1} do redis.call(${write}) end`, 0)
    await add(0, 800)
    t.ok((await figures()).used > 800_000, 'unsaved changes count')
    for (let from = 800; from < 5000; from += 600) await client.text('SAVE').then(() => add(from, 600))
    await client.text('SAVE')
    const { used, clean } = await figures()
    t.ok(used < MAXMEMORY / 4 && clean > MAXMEMORY / 4, 'saved ones do not', { used, clean })

    // No checkpoint ends within one request.
    client.socket.cork()
    const replies = [add(10_000, 5000), client.text('SET', 'k', 'v'), client.text('INFO', 'memory')]
    client.socket.uncork()
    const [, reply, info] = await Promise.all(replies)
    t.match(reply, /^-OOM/)
    t.ok(figuresOf(info).used > MAXMEMORY, 'a server that refuses writes looks full')
  })
}

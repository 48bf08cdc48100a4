// The rows of the benchmark: what is loaded first, what is measured, how many operations that is.

import { createHash } from 'node:crypto'
import type { Fsync } from '../../harness/peer.js'
import { bulk, encode, sendAll, WireClient } from '../../harness/wire-client.js'
import { benchmark, timed, WARM_UP_COMMANDS, warmUpWith } from '../load.js'
import type { Row } from '../load.js'
import { bullmqRows } from './bullmq.js'
import { mailboxRows } from './mailbox.js'
import { typeRows } from './types.js'

export const V16 = 'abcdefghijklmnop'
export const ENTRY = ['field-a-16-bytes', V16, 'field-b-16-bytes', V16] as const
const LOAD_BATCH = 500
/** Enough for all that many streams need of the code, few beside those that are measured. */
const WARM_UP_STREAMS_MAX = 10_000
/** With fewer the first third of the measurement would be that of code half compiled. */
const WARM_UP_ENTRIES = 8 * WARM_UP_COMMANDS

/** Fills `streams` streams with `entries` entries each; IDs 1-0 … entries-0. */
export async function fill(port: number, streams: number, entries: number, name = 'stream'): Promise<void> {
  const client = await WireClient.connect(port)
  const fields = ENTRY.map(bulk).join('')
  const head = `*${3 + ENTRY.length}\r\n${bulk('XADD')}`
  for (let from = 0; from < streams * entries; from += LOAD_BATCH) {
    const to = Math.min(from + LOAD_BATCH, streams * entries)
    let text = ''
    for (let i = from; i < to; i++) {
      text +=
        head + bulk(streams === 1 ? name : `${name}:${i % streams}`) + bulk(`${Math.floor(i / streams) + 1}-0`) + fields
    }
    await client.send(Buffer.from(text, 'latin1'), to - from)
  }
  client.close()
}

function xadd(name: string, clients: number, pipeline: number, fsync: Fsync, operations: number, keys?: number): Row {
  const command = (name: string) => ['XADD', keys === undefined ? name : `${name}:__rand_int__`, '*', ...ENTRY]
  const warmKeys = keys && Math.min(keys, WARM_UP_STREAMS_MAX)
  // At a server's second stream V8 compiles XADD anew, once: that would be measured in place of the first round.
  const warmName = keys === undefined ? 'stream' : 'warm'
  const where = keys === undefined ? 'one stream' : `${keys.toLocaleString('en')} streams`
  return {
    name,
    what: `XADD of two 16-byte fields, ${where}, ${clients} clients, pipeline ${pipeline}, ${fsync}`,
    unit: 'XADD',
    fsync,
    operations,
    needsManyTurns: fsync === 'always' || pipeline === 1,
    warmUp: (port, share) => warmUpWith(port, share, clients, pipeline, command(warmName), warmKeys),
    measure: (port, n) => benchmark(port, n, clients, pipeline, command('stream'), keys),
  }
}

function plain(name: string, pipeline: number, command: string[], operations: number): Row {
  return {
    name,
    what: `${command[0]} of 16 bytes over 100,000 keys, 50 clients, pipeline ${pipeline}, everysec`,
    unit: command[0],
    fsync: 'everysec',
    operations,
    needsManyTurns: pipeline === 1,
    prepare:
      command[0] === 'GET'
        ? async (port, n) => void (await benchmark(port, n, 50, 16, ['SET', 'key:__rand_int__', V16], 100_000))
        : undefined,
    warmUp: (port, share) => warmUpWith(port, share, 50, pipeline, command, 100_000),
    measure: (port, n) => benchmark(port, n, 50, pipeline, command, 100_000),
  }
}

/** @param behind entries that were added after those that are read, and have taken their place in the page cache */
function readGroup(count: number, operations: number, behind = 0): Row {
  const stream = 'stream'
  let warmEntries = 0
  const measure = async (port: number, entries: number, group: string, done = 0) => {
    const read = encode('XREADGROUP', 'GROUP', group, 'worker', 'COUNT', count, 'STREAMS', stream, '>')
    // Made before the clock runs: what the client needs to write IDs says nothing about the server.
    const acks: Buffer[] = []
    for (let first = done + 1; first <= done + entries; first += count) {
      acks.push(encode('XACK', stream, group, ...Array.from({ length: count }, (_, i) => `${first + i}-0`)))
    }
    if (done === 0) await sendAll(port, [encode('XGROUP', 'CREATE', stream, group, '0')])
    return timed(port, entries, async client => {
      for (const ack of acks) {
        await client.send(read, 1)
        await client.send(ack, 1)
      }
    })
  }
  const lag = behind === 0 ? '' : `, ${behind.toLocaleString('en')} entries behind the end of the stream`
  return {
    name: `xreadgroup-${count}-xack${behind === 0 ? '' : '-cold'}`,
    what: `XREADGROUP COUNT ${count}, then one XACK of those IDs${lag}; one client, everysec`,
    unit: 'entry',
    fsync: 'everysec',
    operations,
    // Else a single cost of a tenth of a second decides three of the five rounds.
    needsManyTurns: count === 100,
    prepare(port, n) {
      warmEntries = Math.min(n, WARM_UP_COMMANDS)
      return fill(port, 1, n + behind)
    },
    async warmUp(port, share) {
      for (let i = 0; i * warmEntries < WARM_UP_ENTRIES * share; i++) await measure(port, warmEntries, `warm:${i}`)
    },
    measure: (port, n, done) => measure(port, n, 'group', done),
  }
}

function xrange(count: number, calls: number): Row {
  const entries = 100_000
  const measure = (port: number, n: number) =>
    timed(port, n, async client => {
      for (let i = 0; i < n; i++) {
        const start = 1 + ((i * 7919) % (entries - count))
        await client.send(encode('XRANGE', 'stream', `${start}-0`, '+', 'COUNT', count), 1)
      }
    })
  return {
    name: `xrange-${count}`,
    what: `XRANGE COUNT ${count} at moving places of a stream of 100,000 entries; one client`,
    unit: 'call',
    fsync: 'everysec',
    operations: calls,
    prepare: port => fill(port, 1, entries),
    warmUp: (port, share) => measure(port, Math.ceil(calls * share)),
    measure,
  }
}

/** The watermark of a mailbox shard: read, advance, note the shard, look at it, forget it. */
const WATERMARK = `
local seen = redis.call('HGET', KEYS[1], 'seen') or '0'
local next = redis.call('HINCRBY', KEYS[1], 'next', 1)
redis.call('HSET', KEYS[1], 'seen', ARGV[1])
redis.call('SADD', KEYS[2], ARGV[2])
local shards = redis.call('SCARD', KEYS[2])
redis.call('SREM', KEYS[2], ARGV[2])
return {seen, next, shards}`
/** Cuts a blob into pieces, joins them, adds up bytes. */
const TEXT = `
local blob, pieces, sum = ARGV[1], {}, 0
for i = 1, #blob, 64 do pieces[#pieces + 1] = blob:sub(i, i + 31) end
local joined = table.concat(pieces, ',')
for i = 1, #joined, 16 do sum = sum + joined:byte(i) end
return sum`

function script(name: string, what: string, source: string, operations: number, ...args: (string | number)[]): Row {
  const digest = createHash('sha1').update(source).digest('hex')
  return {
    name,
    what: `EVALSHA: ${what}; 50 clients, pipeline 16, everysec`,
    unit: 'EVALSHA',
    fsync: 'everysec',
    operations,
    needsManyTurns: source === WATERMARK,
    async warmUp(port, share) {
      await sendAll(port, [encode('SCRIPT', 'LOAD', source)])
      await warmUpWith(port, share, 50, 16, ['EVALSHA', digest, ...args.map(String)])
    },
    measure: (port, n) => benchmark(port, n, 50, 16, ['EVALSHA', digest, ...args.map(String)]),
  }
}

const IDLE = 100
/** Of a turn: Redis may need all of its time for one loop, and one of ours would be lost among the costs of a turn. */
const CLAIMING_MS_MIN = 300

export function xautoclaim(busy: number): Row {
  const ids = Array.from({ length: IDLE }, (_, k) => `${busy + 1 + k}-0`)
  const makeIdle = encode('XCLAIM', 'stream', 'group', 'dead', 0, ...ids, 'IDLE', 10_000_000, 'RETRYCOUNT', 1, 'JUSTID')
  const measure = async (port: number, loopsMin: number) => {
    let loops = 0
    const measured = await timed(port, loopsMin, async client => {
      const untilMs = performance.now() + CLAIMING_MS_MIN
      for (; loops < loopsMin || performance.now() < untilMs; loops++) {
        await client.send(makeIdle, 1)
        let cursor = '0-0'
        do {
          await client.send(
            encode('XAUTOCLAIM', 'stream', 'group', 'alive', 5_000_000, cursor, 'COUNT', IDLE, 'JUSTID'),
            1,
          )
          cursor = /^\*3\r\n\$\d+\r\n(\S+)/.exec(client.last.toString('latin1', 0, 64))![1]
        } while (cursor !== '0-0')
      }
    })
    return { ...measured, operations: loops }
  }
  return {
    name: `xautoclaim-${busy}`,
    what: `XAUTOCLAIM loops from 0-0 until ${IDLE} idle rows behind ${busy.toLocaleString('en')} busy ones are claimed`,
    unit: 'loop',
    fsync: 'everysec',
    operations: Math.min(2000, 4e7 / busy),
    needsCheckpoint: true,
    async prepare(port) {
      await fill(port, 1, busy + IDLE)
      const client = await WireClient.connect(port)
      await client.send(encode('XGROUP', 'CREATE', 'stream', 'group', '0'), 1)
      for (let left = busy + IDLE; left > 0; left -= 10_000) {
        await client.send(encode('XREADGROUP', 'GROUP', 'group', 'dead', 'COUNT', 10_000, 'STREAMS', 'stream', '>'), 1)
      }
      client.close()
    },
    // Enough for the compiler, where they do not take seconds each.
    async warmUp(port) {
      for (const untilMs = performance.now() + 5000; performance.now() < untilMs;) await measure(port, 1)
    },
    measure,
  }
}

export const rows: readonly Row[] = [
  xadd('xadd-p16', 50, 16, 'everysec', 2_000_000),
  xadd('xadd-p16-1k-streams', 50, 16, 'everysec', 2_000_000, 1000),
  xadd('xadd-p16-100k-streams', 50, 16, 'everysec', 2_000_000, 100_000),
  // Long enough for several checkpoints, and for ten times what the page cache holds.
  xadd('xadd-p16-100k-streams-long', 50, 16, 'everysec', 10_000_000, 100_000),
  xadd('xadd-p1', 50, 1, 'everysec', 400_000),
  plain('set-p1', 1, ['SET', 'key:__rand_int__', V16], 400_000),
  plain('get-p1', 1, ['GET', 'key:__rand_int__'], 400_000),
  plain('set-p16', 16, ['SET', 'key:__rand_int__', V16], 2_000_000),
  plain('get-p16', 16, ['GET', 'key:__rand_int__'], 2_000_000),
  xadd('xadd-always-p1', 50, 1, 'always', 200_000),
  xadd('xadd-always-p16', 50, 16, 'always', 1_000_000),
  readGroup(100, 500_000),
  readGroup(100, 500_000, 1_000_000),
  readGroup(1000, 1_000_000),
  xrange(100, 20_000),
  xrange(1000, 5_000),
  xautoclaim(1_000),
  xautoclaim(1_000_000),
  script('script-noop', 'return 1', 'return 1', 1_000_000, 0),
  script('script-watermark', 'a watermark in six calls', WATERMARK, 1_000_000, 2, 'mailbox', 'shards', '42', 'shard'),
  script('script-text', 'string work on 1,216 bytes', TEXT, 300_000, 0, 'x'.repeat(1216)),
  ...bullmqRows,
  ...typeRows,
  ...mailboxRows,
]

// Delivery policies: memory, idle CPU and lateness with 1,000,000 policies and 10,000,000 scheduled entries, and the
// cost of a retry policy beside NATS JetStream.
// node --import tsx bench/delivery.ts [--scale 1] [--only timers|queue] [--rounds 3] [--budget 512] [--nats PROGRAM]

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { build } from 'hdr-histogram-js'
import { Redis } from 'ioredis'
import { startServer } from '../test/support/start-server.js'
import type { RunningServer } from '../test/support/start-server.js'
import { measureQueue, millraceBroker, natsBroker, RETRY_POLICY } from './delivery-queue.js'
import { cpuSecondsOf } from './peer.js'
import { encode, WireClient } from './wire-client.js'

const MIB = 2 ** 20
const DAY_MS = 86_400_000
const PIPELINE = 500
const BODY = 'x'.repeat(100)
const DUE_PER_SECOND = 1000

const { values: options } = parseArgs({
  options: {
    scale: { type: 'string', default: '1' },
    only: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    budget: { type: 'string', default: '512' },
    nats: { type: 'string', default: 'nats-server' },
  },
})
const [scale, rounds, budgetMib] = [options.scale, options.rounds, options.budget].map(Number)
if (!(scale > 0 && rounds >= 1 && budgetMib > 0))
  throw new Error('--scale, --rounds and --budget take positive numbers')
if (![undefined, 'timers', 'queue'].includes(options.only)) throw new Error('--only takes timers or queue')
const streams = Math.ceil(1_000_000 * scale)
const seconds = Math.min(Math.max(20 * scale, 5), 20)

function report(name: string, figures: Record<string, number>): void {
  const texts = Object.entries(figures).map(([figure, value]) => `${figure} ${Number(value.toFixed(2))}`)
  console.log(`${name.padEnd(26)} ${texts.join(', ')}`)
}

async function infoField(client: Redis, name: string): Promise<number> {
  return Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(await client.info())![1])
}

async function load(server: RunningServer, count: number, commandsOf: (i: number) => Buffer[]) {
  const client = await WireClient.connect(server.port)
  const [startMs, startCpu] = [performance.now(), cpuSecondsOf(server.pid)]
  for (let i = 0; i < count;) {
    const commands: Buffer[] = []
    while (i < count && commands.length < PIPELINE) for (const command of commandsOf(i++)) commands.push(command)
    await client.send(Buffer.concat(commands), commands.length)
  }
  client.close()
  const perSecond = (count * 1000) / (performance.now() - startMs)
  return { count, perSecond, cpuUs: ((cpuSecondsOf(server.pid) - startCpu) * 1e6) / count }
}

/** Half of the scheduled entries are spread over all streams, and half are in one. */
async function fill(server: RunningServer): Promise<void> {
  const createStream = (i: number): Buffer[] => [
    encode('XGROUP', 'CREATE', `s:${i}`, 'g', 0, 'MKSTREAM'),
    encode('XCFGSET', `s:${i}`, 'MAXAGE', DAY_MS),
    encode('XCFGSET', `s:${i}`, 'GROUP', 'g', 'ACKWAIT', 30_000, 'MAXDELIVER', 5),
    ...[1, 2, 3, 4, 5].map(days => encode('XSCHEDULE', `s:${i}`, 'IN', days * DAY_MS, 'b', BODY)),
  ]
  report('streams, 5 scheduled each', await load(server, streams, createStream))
  const schedule = (i: number): Buffer[] => [encode('XSCHEDULE', 'large', 'IN', DAY_MS + (i % 100) * 3.6e6, 'b', BODY)]
  report('scheduled in one stream', await load(server, 5 * streams, schedule))
}

async function measureIdle(server: RunningServer, client: Redis): Promise<void> {
  while ((await infoField(client, 'delivery_timer_lag_ms')) > 0) await sleep(100)
  await client.save()
  await sleep(seconds * 1000)
  const before = cpuSecondsOf(server.pid)
  await sleep(seconds * 1000)
  const cpuPercent = ((cpuSecondsOf(server.pid) - before) * 100) / seconds
  report('idle', { cpuPercent, timers: await infoField(client, 'delivery_timers') })
}

/**
 * Schedules entries on scattered streams and on the large one, and unloads all streams before the first is due.
 * Lateness is the time in the entry's ID for the former, and the arrival at a blocked reader for the latter.
 */
async function measureLateness(server: RunningServer, client: Redis): Promise<void> {
  const count = Math.min(Math.round(seconds * DUE_PER_SECOND), streams)
  const startMs = Date.now() + 10_000 + seconds * 1000
  const keyOf = (i: number): string => `s:${(i * 1_000_003 * 7919) % streams}`
  const dueMsOf = (i: number): number => startMs + Math.floor((i * 1000) / DUE_PER_SECOND)
  await load(server, count, i => [keyOf(i), 'large'].map(key => encode('XSCHEDULE', key, 'AT', dueMsOf(i), 'b', BODY)))
  await client.call('DEBUG', 'RELOAD')
  if (Date.now() > startMs) throw new Error('entries came due before the setup had ended')
  const [received, added] = [build(), build()]
  await sleep(Math.max(startMs - Date.now() - 500, 0))
  const startCpu = cpuSecondsOf(server.pid)
  const lateMs = (i: number, atMs: number): number => {
    if (atMs < dueMsOf(i)) throw new Error(`entry ${i} came early`)
    return atMs - dueMsOf(i)
  }
  for (let i = 0, last = '0'; i < count;) {
    const [[, entries]] = (await client.xread('BLOCK', 0, 'STREAMS', 'large', last))!
    for ([last] of entries) received.recordValue(lateMs(i++, Date.now()))
  }
  while ((await infoField(client, 'delivery_scheduled_added')) < 2 * count) await sleep(100)
  report('due entries', { count: 2 * count, cpuUs: ((cpuSecondsOf(server.pid) - startCpu) * 1e6) / (2 * count) })
  const ranges = await Promise.all(Array.from({ length: count }, (_, i) => client.xrange(keyOf(i), '-', '+')))
  for (const [i, entries] of ranges.entries()) {
    if (entries.length !== 1) throw new Error(`${keyOf(i)} has ${entries.length} entries`)
    added.recordValue(lateMs(i, parseInt(entries[0][0])))
  }
  for (const [name, late] of Object.entries({ 'late, at a reader': received, 'late, unloaded streams': added })) {
    report(name, { p50Ms: late.getValueAtPercentile(50), p99Ms: late.getValueAtPercentile(99), maxMs: late.maxValue })
  }
}

async function benchTimers(): Promise<void> {
  const args = ['--bind', '127.0.0.1', '--memory-budget', `${budgetMib}mb`, '--enable-debug-command', 'yes']
  const server = await startServer({ args })
  const client = new Redis(server.port, '127.0.0.1', { protocol: 2 })
  let peakBytes = 0
  const sampler = setInterval(() => (peakBytes = Math.max(peakBytes, server.residentBytes())), 50)
  try {
    await fill(server)
    await measureIdle(server, client)
    await measureLateness(server, client)
    const directoryMib = (await infoField(client, 'anon_key_directory')) / MIB
    report('anonymous memory', { peakMib: peakBytes / MIB, budgetMib, directoryMib })
  } finally {
    clearInterval(sampler)
    client.disconnect()
    await server.stop()
  }
}

async function benchQueue(): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    report('queue, no policy', await measureQueue(await millraceBroker([]), seconds))
    report('queue, retry policy', await measureQueue(await millraceBroker(RETRY_POLICY), seconds))
    report('queue, NATS JetStream', await measureQueue(await natsBroker(options.nats), seconds))
  }
}

if (options.only !== 'queue') await benchTimers()
if (options.only !== 'timers') await benchQueue()

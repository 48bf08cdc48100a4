// Delivery policies: memory, idle CPU and lateness with 1,000,000 policies and 10,000,000 scheduled entries, and the
// cost of a retry policy beside NATS JetStream.

import { setTimeout as sleep } from 'node:timers/promises'
import { build } from 'hdr-histogram-js'
import { Redis } from 'ioredis'
import { benchmarkCommand, positive, sectionsOption, whole } from '../harness/options.js'
import { printFigures } from '../harness/output.js'
import { Peer } from '../harness/peer.js'
import { encode, sendInBatches } from '../harness/wire-client.js'
import { measureQueue, millraceBroker, natsBroker, RETRY_POLICY } from './delivery-queue.js'

const MIB = 2 ** 20
const DAY_MS = 86_400_000
const PIPELINE = 500
const BODY = 'x'.repeat(100)
const DUE_PER_SECOND = 1000

const {
  scale,
  only,
  rounds,
  budget: budgetMib,
  nats,
} = benchmarkCommand('delivery')
  .option('--scale <x>', 'multiply the sizes by this', positive, 1)
  .addOption(sectionsOption(['timers', 'queue']))
  .option('--rounds <n>', 'of the queue section', whole, 3)
  .option('--budget <mib>', 'memory-budget in the timers section', whole, 512)
  .option('--nats <program>', 'the NATS server', 'nats-server')
  .parse()
  .opts<{ scale: number; only: string[]; rounds: number; budget: number; nats: string }>()
const streams = Math.ceil(1_000_000 * scale)
const seconds = Math.min(Math.max(20 * scale, 5), 20)

async function infoField(client: Redis, name: string): Promise<number> {
  return Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(await client.info())![1])
}

async function load(server: Peer, count: number, commandsOf: (i: number) => Buffer[]) {
  const [startMs, startCpu] = [performance.now(), server.cpuSeconds()]
  await sendInBatches(server.port, count, PIPELINE, commandsOf)
  const perSecond = (count * 1000) / (performance.now() - startMs)
  return { count, perSecond, cpuUs: ((server.cpuSeconds() - startCpu) * 1e6) / count }
}

/** Half of the scheduled entries are spread over all streams, and half are in one. */
async function fill(server: Peer): Promise<void> {
  const createStream = (i: number): Buffer[] => [
    encode('XGROUP', 'CREATE', `s:${i}`, 'g', 0, 'MKSTREAM'),
    encode('XCFGSET', `s:${i}`, 'MAXAGE', DAY_MS),
    encode('XCFGSET', `s:${i}`, 'GROUP', 'g', 'ACKWAIT', 30_000, 'MAXDELIVER', 5),
    ...[1, 2, 3, 4, 5].map(days => encode('XSCHEDULE', `s:${i}`, 'IN', days * DAY_MS, 'b', BODY)),
  ]
  printFigures('streams, 5 scheduled each', await load(server, streams, createStream))
  const schedule = (i: number): Buffer[] => [encode('XSCHEDULE', 'large', 'IN', DAY_MS + (i % 100) * 3.6e6, 'b', BODY)]
  printFigures('scheduled in one stream', await load(server, 5 * streams, schedule))
}

async function measureIdle(server: Peer, client: Redis): Promise<void> {
  while ((await infoField(client, 'delivery_timer_lag_ms')) > 0) await sleep(100)
  await client.save()
  await sleep(seconds * 1000)
  const before = server.cpuSeconds()
  await sleep(seconds * 1000)
  const cpuPercent = ((server.cpuSeconds() - before) * 100) / seconds
  printFigures('idle', { cpuPercent, timers: await infoField(client, 'delivery_timers') })
}

/**
 * Schedules entries on scattered streams and on the large one, and unloads all streams before the first is due.
 * Lateness is the time in the entry's ID for the former, and the arrival at a blocked reader for the latter.
 */
async function measureLateness(server: Peer, client: Redis): Promise<void> {
  const count = Math.min(Math.round(seconds * DUE_PER_SECOND), streams)
  const startMs = Date.now() + 10_000 + seconds * 1000
  const keyOf = (i: number): string => `s:${(i * 1_000_003 * 7919) % streams}`
  const dueMsOf = (i: number): number => startMs + Math.floor((i * 1000) / DUE_PER_SECOND)
  await load(server, count, i => [keyOf(i), 'large'].map(key => encode('XSCHEDULE', key, 'AT', dueMsOf(i), 'b', BODY)))
  await client.call('DEBUG', 'RELOAD')
  if (Date.now() > startMs) throw new Error('entries came due before the setup had ended')
  const [received, added] = [build(), build()]
  await sleep(Math.max(startMs - Date.now() - 500, 0))
  const startCpu = server.cpuSeconds()
  const lateMs = (i: number, atMs: number): number => {
    if (atMs < dueMsOf(i)) throw new Error(`entry ${i} came early`)
    return atMs - dueMsOf(i)
  }
  for (let i = 0, last = '0'; i < count;) {
    const [[, entries]] = (await client.xread('BLOCK', 0, 'STREAMS', 'large', last))!
    for ([last] of entries) received.recordValue(lateMs(i++, Date.now()))
  }
  while ((await infoField(client, 'delivery_scheduled_added')) < 2 * count) await sleep(100)
  printFigures('due entries', { count: 2 * count, cpuUs: ((server.cpuSeconds() - startCpu) * 1e6) / (2 * count) })
  const ranges = await Promise.all(Array.from({ length: count }, (_, i) => client.xrange(keyOf(i), '-', '+')))
  for (const [i, entries] of ranges.entries()) {
    if (entries.length !== 1) throw new Error(`${keyOf(i)} has ${entries.length} entries`)
    added.recordValue(lateMs(i, parseInt(entries[0][0])))
  }
  for (const [name, late] of Object.entries({ 'late, at a reader': received, 'late, unloaded streams': added })) {
    printFigures(name, {
      p50Ms: late.getValueAtPercentile(50),
      p99Ms: late.getValueAtPercentile(99),
      maxMs: late.maxValue,
    })
  }
}

async function benchTimers(server: Peer): Promise<void> {
  const client = new Redis(server.port, '127.0.0.1', { protocol: 2 })
  try {
    const [, peakBytes] = await server.withPeakMemory(async () => {
      await fill(server)
      await measureIdle(server, client)
      await measureLateness(server, client)
    })
    const directoryMib = (await infoField(client, 'anon_key_directory')) / MIB
    printFigures('anonymous memory', { peakMib: peakBytes / MIB, budgetMib, directoryMib })
  } finally {
    client.disconnect()
  }
}

async function benchQueue(): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    printFigures('queue, no policy', await measureQueue(await millraceBroker([]), seconds))
    printFigures('queue, retry policy', await measureQueue(await millraceBroker(RETRY_POLICY), seconds))
    printFigures('queue, NATS JetStream', await measureQueue(await natsBroker(nats), seconds))
  }
}

if (only.includes('timers')) {
  await Peer.millrace('--memory-budget', `${budgetMib}mb`, '--enable-debug-command', 'yes').use(benchTimers)
}
if (only.includes('queue')) await benchQueue()

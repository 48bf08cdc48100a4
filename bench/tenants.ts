// Fair delivery: a quiet tenant's latency during a flood, the CPU beside a plain group, and memory with many tenants.
// node --import tsx bench/tenants.ts [--scale 1] [--only flood|cpu|memory] [--rounds 3] [--budget 256] [--plot FILE]

import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Redis } from 'ioredis'
import { startServer } from '../test/support/start-server.js'
import type { RunningServer } from '../test/support/start-server.js'
import { MILLRACE, PEER, svg } from './charts.js'
import { measureQueue, millraceBroker } from './delivery-queue.js'
import { cpuSecondsOf } from './peer.js'
import { encode, WireClient } from './wire-client.js'

const FAIR = ['FAIRBY', 'tenant']
const BODY = 'x'.repeat(300)
const PIPELINE = 200
const WORKERS = 4
const QUIET_INTERVAL_MS = 10
/** In the flood, a worker takes this many entries and needs a millisecond for them. */
const FLOOD_BATCH = 10

const { values: options } = parseArgs({
  options: {
    scale: { type: 'string', default: '1' },
    only: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    budget: { type: 'string', default: '256' },
    plot: { type: 'string' },
  },
})
const [scale, rounds, budgetMib] = [options.scale, options.rounds, options.budget].map(Number)
if (!(scale > 0 && rounds >= 1 && budgetMib > 0))
  throw new Error('--scale, --rounds and --budget take positive numbers')
if (![undefined, 'flood', 'cpu', 'memory'].includes(options.only)) throw new Error('--only takes flood, cpu or memory')
const entries = Math.ceil(1_000_000 * scale)

type Entry = [id: string, words: string[]]

function report(name: string, figures: Record<string, number>): void {
  const texts = Object.entries(figures).map(([figure, value]) => `${figure} ${Number(value.toFixed(2))}`)
  console.log(`${name.padEnd(32)} ${texts.join(', ')}`)
}

async function withGroup<T>(policy: string[], args: string[], work: (server: RunningServer) => Promise<T>): Promise<T> {
  const server = await startServer({ args: ['--bind', '127.0.0.1', ...args] })
  const client = new Redis(server.port, '127.0.0.1', { protocol: 2 })
  try {
    await client.xgroup('CREATE', 'q', 'g', 0, 'MKSTREAM')
    if (policy.length > 0) await client.call('XCFGSET', 'q', 'GROUP', 'g', ...policy)
    client.disconnect()
    return await work(server)
  } finally {
    await server.stop()
  }
}

async function fill({ port }: RunningServer, count: number, tenantOf: (i: number) => string): Promise<void> {
  const client = await WireClient.connect(port)
  for (let i = 0; i < count;) {
    const length = Math.min(PIPELINE, count - i)
    const commands = Array.from({ length }, () => encode('XADD', 'q', '*', 'tenant', tenantOf(i++), 'b', BODY))
    await client.send(Buffer.concat(commands), length)
  }
  client.close()
}

/** Until `isDone()`. */
async function work({ port }: RunningServer, batch: number, handle: (read: Entry[]) => unknown, isDone: () => boolean) {
  const worker = async (name: string): Promise<void> => {
    const client = new Redis(port, '127.0.0.1', { protocol: 2 })
    while (!isDone()) {
      const reply = await client.xreadgroup('GROUP', 'g', name, 'COUNT', batch, 'BLOCK', 50, 'STREAMS', 'q', '>')
      if (reply === null) continue
      const [[, read]] = reply as [string, Entry[]][]
      await handle(read)
      await client.call('XACK', ['q', 'g', ...read.map(([id]) => id)])
    }
    client.disconnect()
  }
  await Promise.all(Array.from({ length: WORKERS }, (_, i) => worker(`w${i}`)))
}

/** The quiet tenant's entries: when each was sent, in seconds, and its latency in ms. */
async function flood(server: RunningServer): Promise<[number, number][]> {
  const quiet = new Redis(server.port, '127.0.0.1', { protocol: 2 })
  const points: [number, number][] = []
  const state = { sent: 0, noisy: 0, isSending: true }
  const startMs = performance.now()
  const handle = (read: Entry[]): Promise<void> => {
    for (const [, [, tenant, , sentMs]] of read) {
      if (tenant === 'noisy') state.noisy++
      else points.push([(Number(sentMs) - startMs) / 1000, performance.now() - Number(sentMs)])
    }
    return sleep(1)
  }
  const send = async (): Promise<void> => {
    for (; state.noisy < entries; state.sent++, await sleep(QUIET_INTERVAL_MS)) {
      void quiet.xadd('q', '*', 'tenant', 'quiet', 'sent', performance.now())
    }
    state.isSending = false
  }
  const isDone = (): boolean => !state.isSending && points.length === state.sent
  await Promise.all([send(), work(server, FLOOD_BATCH, handle, isDone), fill(server, entries, () => 'noisy')])
  quiet.disconnect()
  return points.sort((a, b) => a[0] - b[0])
}

async function benchFlood(): Promise<void> {
  const series = []
  for (const [name, policy, color] of [
    ['plain group', [], PEER],
    ['FAIRBY', FAIR, MILLRACE],
  ] as const) {
    const points = await withGroup([...policy], [], flood)
    const sorted = points.map(([, ms]) => ms).sort((a, b) => a - b)
    const at = (share: number): number => sorted[Math.floor((sorted.length - 1) * share)]
    report(`quiet tenant, ${name}`, { p50Ms: at(0.5), p99Ms: at(0.99), maxMs: at(1), seconds: points.at(-1)![0] })
    const slowest = new Map<number, number>()
    for (const [s, ms] of points) slowest.set(Math.floor(s * 4), Math.max(slowest.get(Math.floor(s * 4)) ?? 0, ms))
    const data = Array.from(slowest, ([quarter, ms]) => [quarter / 4, Number(ms.toFixed(2))])
    series.push({ name, data, color, type: 'line' as const, showSymbol: false })
  }
  if (options.plot === undefined) return
  const subtext = `while another adds ${entries.toLocaleString('en')} entries; the slowest of each 250 ms`
  const chart = svg(800, 380, {
    title: { text: 'Latency of a quiet tenant, ms', subtext, left: 10 },
    legend: { top: 10, right: 20 },
    grid: { left: 70, right: 30, top: 70, bottom: 50 },
    xAxis: { type: 'value', name: 'seconds', nameLocation: 'middle', nameGap: 28 },
    yAxis: { type: 'log' },
    series,
  })
  writeFileSync(options.plot, chart)
}

/** Fills the stream and then drains it. Returns the CPU per entry, in µs. */
async function backlog(server: RunningServer, count: number, tenants: number): Promise<number> {
  const startCpu = cpuSecondsOf(server.pid)
  await fill(server, count, i => `t${(i * 7919) % tenants}`)
  let left = count
  await work(
    server,
    100,
    read => (left -= read.length),
    () => left === 0,
  )
  return ((cpuSecondsOf(server.pid) - startCpu) * 1e6) / count
}

async function benchCpu(): Promise<void> {
  const compare = async (name: string, measure: (policy: string[]) => Promise<number>): Promise<void> => {
    const [plainUs, fairUs] = [await measure([]), await measure(FAIR)]
    report(name, { plainUs, fairUs, ratio: fairUs / plainUs })
  }
  const seconds = Math.min(Math.max(20 * scale, 5), 20)
  for (let round = 0; round < rounds; round++) {
    await compare('live queue, 100 tenants', async policy => {
      return (await measureQueue(await millraceBroker(policy, 100), seconds)).cpuUs
    })
    for (const tenants of [10, 1000]) {
      await compare(`backlog, ${tenants} tenants`, policy => withGroup(policy, [], at => backlog(at, entries, tenants)))
    }
  }
}

async function benchMemory(server: RunningServer): Promise<void> {
  let peakBytes = 0
  const sampler = setInterval(() => (peakBytes = Math.max(peakBytes, server.residentBytes())), 50)
  const cpuUs = await backlog(server, 2 * entries, entries).finally(() => clearInterval(sampler))
  report(`${entries} tenants, 2 entries each`, { cpuUs, peakMib: peakBytes / 2 ** 20, budgetMib })
}

if ((options.only ?? 'flood') === 'flood') await benchFlood()
if ((options.only ?? 'cpu') === 'cpu') await benchCpu()
if ((options.only ?? 'memory') === 'memory') {
  await withGroup([...FAIR, 'MAXPENDINGPER', '10'], ['--memory-budget', `${budgetMib}mb`], benchMemory)
}

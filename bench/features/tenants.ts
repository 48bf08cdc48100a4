// Fair delivery: a quiet tenant's latency during a flood, the CPU beside a plain group, and memory with many tenants.

import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { benchmarkCommand, positive, sectionsOption, whole } from '../harness/options.js'
import { printFigures } from '../harness/output.js'
import { Peer } from '../harness/peer.js'
import { MILLRACE, PEER, svg } from '../harness/svg.js'
import { encode, sendAll, sendInBatches } from '../harness/wire-client.js'
import { measureQueue, millraceBroker } from './delivery-queue.js'

const FAIR = ['FAIRBY', 'tenant']
const BODY = 'x'.repeat(300)
const PIPELINE = 200
const WORKERS = 4
const QUIET_INTERVAL_MS = 10
/** In the flood, a worker takes this many entries and needs a millisecond for them. */
const FLOOD_BATCH = 10

const {
  scale,
  only,
  rounds,
  budget: budgetMib,
  plot,
} = benchmarkCommand('tenants')
  .option('--scale <x>', 'multiply the sizes by this', positive, 1)
  .addOption(sectionsOption(['flood', 'cpu', 'memory']))
  .option('--rounds <n>', 'of the cpu section', whole, 3)
  .option('--budget <mib>', 'memory-budget in the memory section', whole, 256)
  .option('--plot <file>', 'draw the flood as SVG')
  .parse()
  .opts<{ scale: number; only: string[]; rounds: number; budget: number; plot?: string }>()
const entries = Math.ceil(1_000_000 * scale)

type Entry = [id: string, words: string[]]

function withGroup<T>(policy: string[], args: string[], work: (server: Peer) => Promise<T>): Promise<T> {
  return Peer.millrace(...args).use(async server => {
    const setup = [encode('XGROUP', 'CREATE', 'q', 'g', 0, 'MKSTREAM')]
    if (policy.length > 0) setup.push(encode('XCFGSET', 'q', 'GROUP', 'g', ...policy))
    await sendAll(server.port, setup)
    return work(server)
  })
}

function fill({ port }: Peer, count: number, tenantOf: (i: number) => string): Promise<void> {
  return sendInBatches(port, count, PIPELINE, i => [encode('XADD', 'q', '*', 'tenant', tenantOf(i), 'b', BODY)])
}

/** Until `isDone()`. */
async function work({ port }: Peer, batch: number, handle: (read: Entry[]) => unknown, isDone: () => boolean) {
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
async function flood(server: Peer): Promise<[number, number][]> {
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
    printFigures(`quiet tenant, ${name}`, { p50Ms: at(0.5), p99Ms: at(0.99), maxMs: at(1), seconds: points.at(-1)![0] })
    const slowest = new Map<number, number>()
    for (const [s, ms] of points) slowest.set(Math.floor(s * 4), Math.max(slowest.get(Math.floor(s * 4)) ?? 0, ms))
    const data = Array.from(slowest, ([quarter, ms]) => [quarter / 4, Number(ms.toFixed(2))])
    series.push({ name, data, color, type: 'line' as const, showSymbol: false })
  }
  if (plot === undefined) return
  const subtext = `while another adds ${entries.toLocaleString('en')} entries; the slowest of each 250 ms`
  const chart = svg(800, 380, {
    title: { text: 'Latency of a quiet tenant, ms', subtext, left: 10 },
    legend: { top: 10, right: 20 },
    grid: { left: 70, right: 30, top: 70, bottom: 50 },
    xAxis: { type: 'value', name: 'seconds', nameLocation: 'middle', nameGap: 28 },
    yAxis: { type: 'log' },
    series,
  })
  writeFileSync(plot, chart)
}

/** Fills the stream and then drains it. Returns the CPU per entry, in µs. */
async function backlog(server: Peer, count: number, tenants: number): Promise<number> {
  const startCpu = server.cpuSeconds()
  await fill(server, count, i => `t${(i * 7919) % tenants}`)
  let left = count
  await work(
    server,
    100,
    read => (left -= read.length),
    () => left === 0,
  )
  return ((server.cpuSeconds() - startCpu) * 1e6) / count
}

async function benchCpu(): Promise<void> {
  const compare = async (name: string, measure: (policy: string[]) => Promise<number>): Promise<void> => {
    const [plainUs, fairUs] = [await measure([]), await measure(FAIR)]
    printFigures(name, { plainUs, fairUs, ratio: fairUs / plainUs })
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

async function benchMemory(server: Peer): Promise<void> {
  const [cpuUs, peakBytes] = await server.withPeakMemory(() => backlog(server, 2 * entries, entries))
  printFigures(`${entries} tenants, 2 entries each`, { cpuUs, peakMib: peakBytes / 2 ** 20, budgetMib })
}

if (only.includes('flood')) await benchFlood()
if (only.includes('cpu')) await benchCpu()
if (only.includes('memory')) {
  await withGroup([...FAIR, 'MAXPENDINGPER', '10'], ['--memory-budget', `${budgetMib}mb`], benchMemory)
}

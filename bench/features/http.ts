// npm run bench -- http: response times with many streams, and what being monitored costs the queue workload.

import { setTimeout as sleep } from 'node:timers/promises'
import type { GroupRanking } from '../../src/http/api.js'
import { Client } from '../harness/client.js'
import { median } from '../harness/figures.js'
import { benchmarkCommand, positive, wholeOrZero } from '../harness/options.js'
import { freePort, Peer } from '../harness/peer.js'
import { measureWorkload } from '../workloads/workloads.js'

const { streams, rounds, seconds } = benchmarkCommand('http')
  .option('--streams <n>', 'streams, each with an entry and a group; 0 skips this part', wholeOrZero, 1_000_000)
  .option('--rounds <n>', 'runs of the queue workload with and without HTTP; 0 skips this part', wholeOrZero, 5)
  .option('--seconds <n>', 'length of each run', positive, 20)
  .parse()
  .opts<{ streams: number; rounds: number; seconds: number }>()

const PATHS = [
  '/metrics',
  '/api/overview',
  '/api/groups',
  '/api/streams?db=0',
  '/api/streams?db=0&search=absent',
  '/api/stream?db=0&stream=stuck',
  '/api/entries?db=0&stream=stuck',
  '/api/group?db=0&stream=stuck&group=g',
]
const REQUESTS = 7
const POLL_MS = 2000
const POLLS_PER_SCRAPE = 2
const port = await freePort()

function newPeer(withHttp: boolean): Peer {
  return withHttp ? Peer.millrace('--http-port', String(port)) : Peer.millrace()
}

async function get(path: string): Promise<string> {
  const reply = await fetch(`http://127.0.0.1:${port}${path}`)
  if (!reply.ok) throw new Error(`${path}: ${reply.status} ${await reply.text()}`)
  return reply.text()
}

function summary(values: number[], digits = 1): string {
  const [middle, least, most] = [median(values), Math.min(...values), Math.max(...values)].map(n => n.toFixed(digits))
  return `${middle} (${least} to ${most})`
}

async function fill(peer: Peer): Promise<void> {
  const client = await Client.connect(peer.port)
  for (let i = 1; i < streams;) {
    const calls: Promise<unknown>[] = []
    for (; i < streams && calls.length < 2000; i++) {
      calls.push(client.call('XADD', `s:${i}`, '*', 'n', i), client.call('XGROUP', 'CREATE', `s:${i}`, 'g', '$'))
    }
    await Promise.all(calls)
  }
  await client.call('XADD', 'stuck', `${Date.now() - 3_600_000}-0`, 'n', 0)
  await client.call('XGROUP', 'CREATE', 'stuck', 'g', 0)
  await client.call('SAVE')
}

async function responseTimes(peer: Peer): Promise<void> {
  await fill(peer)
  await peer.crash()
  await peer.start()
  const [startMs, startCpu] = [performance.now(), peer.cpuSeconds()]
  let ranking: GroupRanking
  while ((ranking = JSON.parse(await get('/api/groups'))).scanning) await sleep(POLL_MS)
  if (ranking.groups[0].stream !== 'stuck') throw new Error('the stuck group was not found')
  const [wall, cpu] = [(performance.now() - startMs) / 1000, peer.cpuSeconds() - startCpu]
  console.log(`${streams} streams: the scan after a restart took ${wall.toFixed(0)} s, ${cpu.toFixed(1)} s of CPU`)
  const times = PATHS.map((): number[] => [])
  for (let round = 0; round < REQUESTS; round++) {
    await sleep(1000)
    for (const [i, path] of PATHS.entries()) {
      const sentMs = performance.now()
      await get(path)
      times[i].push(performance.now() - sentMs)
    }
  }
  for (const [i, path] of PATHS.entries()) console.log(`${path.padEnd(40)} ${summary(times[i])} ms`)
  console.log((await get('/metrics')).match(/^millrace_(open_keys|memory_used_bytes) .*/gm)!.join('\n'))
}

/** Polls as the overview page and Prometheus do, until the server is gone. */
async function watch(): Promise<number> {
  let polls = 0
  try {
    for (; ; polls++, await sleep(POLL_MS)) {
      await get(`/api/overview?sinceMs=${Date.now() - POLL_MS}`)
      await get('/api/groups')
      if (polls % POLLS_PER_SCRAPE === 0) await get('/metrics')
    }
  } catch {
    return polls
  }
}

async function queueCost(): Promise<void> {
  const runs: { withHttp: boolean; figures: Awaited<ReturnType<typeof measureWorkload>> }[] = []
  for (let round = 0; round < rounds; round++) {
    for (const withHttp of [round % 2 === 0, round % 2 !== 0]) {
      await newPeer(withHttp).use(async peer => {
        if (withHttp) await get('/metrics')
        const watching = withHttp ? watch() : Infinity
        runs.push({
          withHttp,
          figures: await measureWorkload('queue', { peer, scale: seconds / 20, phaseSeconds: 120 }),
        })
        if ((await watching) < (seconds * 1000) / POLL_MS / 2) throw new Error('polling failed during the run')
      })
    }
  }
  for (const name of ['perS', 'cpuUs', 'p50Ms', 'p99Ms', 'peakBytes'] as const) {
    const [off, on] = [false, true].map(withHttp =>
      runs.filter(run => run.withHttp === withHttp).map(run => run.figures[name]!),
    )
    console.log(`queue ${name.padEnd(9)} without HTTP ${summary(off, 2)}, with ${summary(on, 2)}`)
  }
}

console.log('Figures are medians, with their ranges.')
if (streams > 0) await newPeer(true).use(responseTimes)
if (rounds > 0) await queueCost()

// npm run bench -- trouble: how long a group in trouble takes to reach the ranking, among many streams under load.

import { setTimeout as sleep } from 'node:timers/promises'
import type { GroupRanking } from '../../src/http/api.js'
import { Client } from '../harness/client.js'
import { benchmarkCommand, positive, whole } from '../harness/options.js'
import { freePort, Peer } from '../harness/peer.js'

const { streams, rate, rounds, prefix } = benchmarkCommand('trouble')
  .option('--streams <n>', 'streams, each with a group that has finished one entry', whole, 1_000_000)
  .option('--rate <n>', 'messages a second, each added to a random stream, read and acknowledged', positive, 10_000)
  .option('--rounds <n>', 'groups that get into trouble, in each way', whole, 5)
  .option('--prefix', 'the streams get their group from a prefix')
  .parse()
  .opts<{ streams: number; rate: number; rounds: number; prefix?: boolean }>()

const STUCK_SECONDS = 5
const POLL_MS = 250
const BATCH = 200
const HOUR_MS = 3_600_000
const httpPort = await freePort()
let lastId = 0

function message(client: Client, key: string): Promise<unknown>[] {
  const id = `${Date.now()}-${++lastId}`
  return [
    client.call('XADD', key, 'MAXLEN', 3, id, 'n', lastId),
    client.call('XREADGROUP', 'GROUP', 'g', 'worker', 'STREAMS', key, '>'),
    client.call('XACK', key, 'g', id),
  ]
}

function createGroup(client: Client, key: string): Promise<unknown> | undefined {
  return prefix ? undefined : client.call('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
}

async function fill(client: Client): Promise<void> {
  if (prefix) await client.call('XPREFIXSET', 's:', 'GROUP', 'g')
  for (let i = 0; i < streams;) {
    const calls: unknown[] = []
    for (; i < streams && calls.length < 4000; i++) {
      calls.push(createGroup(client, `s:${i}`), ...message(client, `s:${i}`))
    }
    await Promise.all(calls)
  }
}

/** Runs the load during `work`, and prints the rate that it reached. */
async function underLoad(peer: Peer, work: (client: Client) => Promise<void>): Promise<void> {
  const [client, other] = [await Client.connect(peer.port), await Client.connect(peer.port)]
  const [startMs, startCpu] = [performance.now(), peer.cpuSeconds()]
  const stop = new AbortController()
  let sent = 0
  const load = async (): Promise<void> => {
    for (; !stop.signal.aborted; sent += BATCH) {
      const keys = Array.from({ length: BATCH }, () => `s:${Math.floor(Math.random() * streams)}`)
      await Promise.all(keys.flatMap(key => message(client, key)))
      const aheadMs = startMs + (sent / rate) * 1000 - performance.now()
      if (aheadMs > 0) await sleep(aheadMs)
    }
  }
  await Promise.all([load(), work(other).finally(() => stop.abort())])
  const [perS, cpuUs] = [(sent / (performance.now() - startMs)) * 1000, ((peer.cpuSeconds() - startCpu) / sent) * 1e6]
  console.log(`  under ${perS.toFixed(0)} messages/s, at ${cpuUs.toFixed(1)} µs of CPU each`)
}

/** Seconds from `sinceMs` until the ranking has the stream as stuck. */
async function appearance(key: string, sinceMs: number): Promise<number> {
  for (; ; await sleep(POLL_MS)) {
    const reply = await fetch(`http://127.0.0.1:${httpPort}/api/groups`)
    if (!reply.ok) throw new Error(`${reply.status} ${await reply.text()}`)
    const { groups } = (await reply.json()) as GroupRanking
    if (groups.some(({ stream, severity }) => stream === key && severity === 'stuck')) {
      return (Date.now() - sinceMs) / 1000
    }
  }
}

/** Each returns the time from which its group is stuck. */
const WAYS: Record<string, (client: Client, key: string) => Promise<number>> = {
  async 'by a command'(client, key) {
    await client.call('XADD', key, `${Date.now() - HOUR_MS}-0`, 'n', 0)
    await createGroup(client, key)
    return Date.now()
  },
  async 'by time alone'(client, key) {
    await client.call('XADD', key, '*', 'n', 0)
    await createGroup(client, key)
    await client.call('XREADGROUP', 'GROUP', 'g', 'dead', 'STREAMS', key, '>')
    return Date.now() + STUCK_SECONDS * 1000
  },
}

function report(what: string, seconds: number[]): void {
  const sorted = seconds.sort((a, b) => a - b).map(value => value.toFixed(1))
  console.log(`${what}: ${sorted[sorted.length >> 1]} s (${sorted[0]} to ${sorted.at(-1)})`)
}

const args = ['--http-port', String(httpPort), '--http-stuck-seconds', String(STUCK_SECONDS)]
await new Peer('millrace', 'everysec', args, process.execPath).use(async peer => {
  console.log(`Time until a stuck group among ${streams} streams is ranked: medians and ranges. The target is 10 s.`)
  await fill(await Client.connect(peer.port))
  let key = ''
  await underLoad(peer, async client => {
    for (const [way, cause] of Object.entries(WAYS)) {
      const seconds: number[] = []
      for (let round = 0; round < rounds; round++) {
        // Rounds must not fall into step with the server's own periods.
        await sleep(Math.random() * 2000)
        key = `s:trouble:${++lastId}`
        seconds.push(await appearance(key, await cause(client, key)))
      }
      report(`stuck ${way}`, seconds)
    }
  })
  await peer.crash()
  await peer.start()
  const readyMs = Date.now()
  await underLoad(peer, async () => report('stuck before a crash, from readiness', [await appearance(key, readyMs)]))
})

// Many listeners on one StreamGateway: its memory while they are idle, and the time from XADD to a listener.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { loadavg } from 'node:os'
import type { Benchmark } from '../harness/benchmark.js'
import { Client } from '../harness/client.js'
import { percentiles } from '../harness/figures.js'
import { atRate } from '../harness/open-loop.js'
import { option, positive, whole } from '../harness/options.js'
import { Peer } from '../harness/peer.js'
import type { GatewaySample } from './gateway-process.js'

const PROCESS = new URL('gateway-process.ts', import.meta.url)
const TEXT = 'x'.repeat(100)
const STEP = 7919
const WARM_UP_S = 3

interface Options {
  readonly listeners: number
  readonly streams: number
  readonly rate: number
  readonly seconds: number
}

async function measure(peer: Peer, { listeners, streams, rate, seconds }: Options): Promise<number[]> {
  const client = await Client.connect(peer.port)
  // A prime step gives each stream the same number of entries, in an order that jumps among them.
  const add = (i: number, at: number) =>
    client.call('XADD', `room:${(i * STEP) % streams}`, '*', 'at', at, 'text', TEXT)
  await Promise.all(Array.from({ length: streams }, (_, i) => add(i, 0)))
  const deliveriesMax = Math.ceil(rate * seconds) * Math.ceil(listeners / streams)
  const child = fork(PROCESS, [peer.port, listeners, streams, deliveriesMax].map(String), {
    execArgv: ['--import=tsx', '--expose-gc'],
  })
  const ended = once(child, 'exit').then(() => Promise.reject(new Error("the gateway's process has ended")))
  const answer = async <Answer>(): Promise<Answer> => (await Promise.race([once(child, 'message'), ended]))[0]

  /** An entry carries the time at which it was due, so a late sender does not hide a delay. */
  async function load(forS: number): Promise<GatewaySample & { addP99Ms: number }> {
    const count = Math.ceil(rate * forS)
    const offsetMs = Number(process.hrtime.bigint()) / 1e6 - performance.now()
    const added: Promise<number>[] = []
    let deliveries = 0
    await atRate(rate, count, (i, dueMs) => {
      added.push(add(i, dueMs + offsetMs).then(() => performance.now() - dueMs))
      deliveries += Math.ceil((listeners - ((i * STEP) % streams)) / streams)
    })
    const addP99Ms = percentiles(await Promise.all(added)).p99Ms
    child.send(deliveries)
    return { ...(await answer<GatewaySample>()), addP99Ms }
  }

  try {
    const { startS, idleBytes } = await answer<{ startS: number; idleBytes: number }>()
    await load(Math.min(WARM_UP_S, seconds))
    const { p50Ms, p99Ms, maxMs, addP99Ms, cpuUs } = await load(seconds)
    return [startS, idleBytes / listeners, p50Ms, p99Ms, maxMs, addP99Ms, cpuUs / (rate * seconds), loadavg()[0]]
  } finally {
    client.close()
    child.kill()
  }
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--listeners <n>', 'spread evenly over the streams', whole, 100_000),
    option('--streams <n>', 'that get entries in turn', whole, 20_000),
    option('--rate <n>', 'entries per second', positive, 10_000),
    option('--seconds <n>', 'of measured load', positive, 30),
  ],
  columns: [
    'start s',
    'bytes per idle listener',
    'p50 ms',
    'p99 ms',
    'max ms',
    'XADD p99 ms',
    'gateway µs per entry',
    'load average',
  ],
  run: (options, output) => Peer.millrace().use(async peer => output.row(...(await measure(peer, options)))),
}

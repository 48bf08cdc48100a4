// npm run bench:half-load [-- --seconds N --only PART]: what clients wait for at half of what a server can do at most.
// First as much as it takes (redis-benchmark, 50 clients, pipeline 1), then half of that rate for so long, whether the
// server keeps up or not: each command counts from the moment when it was due, so a pause counts for all who met it.

import { setTimeout as sleep } from 'node:timers/promises'
import { build as buildHistogram } from 'hdr-histogram-js'
import type { Histogram } from 'hdr-histogram-js'
import { PAIR } from './alternate.js'
import { TAIL_HEAD, tailCells } from './figures.js'
import { benchmark, WARM_UP_COMMANDS } from './load.js'
import { atRate, OpenLoopClient } from './open-loop.js'
import { benchmarkCommand, positive } from './options.js'
import { printHead, printRow } from './output.js'
import { Peer, type Fsync, type PeerName } from './peer.js'
import { encode } from './wire-client.js'

const { seconds, only } = benchmarkCommand('half-load')
  .option('--seconds <n>', 'of each load', positive, 20)
  .option('--only <part>', 'only the loads whose name contains this', '')
  .parse()
  .opts<{ seconds: number; only: string }>()
const CLIENTS = 50
const KEYS = 1000
const VALUE = 'x'.repeat(100)

interface Load {
  readonly name: string
  readonly fsync: Fsync
  /** With redis-benchmark's place for a random key. */
  readonly words: readonly string[]
  /** Has the keys there before. */
  readonly prepare?: readonly string[]
}

const LOADS: readonly Load[] = [
  { name: 'xadd-everysec', fsync: 'everysec', words: ['XADD', 'stream:__rand_int__', '*', 'field', VALUE] },
  { name: 'xadd-always', fsync: 'always', words: ['XADD', 'stream:__rand_int__', '*', 'field', VALUE] },
  { name: 'get', fsync: 'everysec', words: ['GET', 'key:__rand_int__'], prepare: ['SET', 'key:__rand_int__', VALUE] },
]

/** Sends so many commands a second, those of a millisecond together, for so long. */
async function pace(port: number, rate: number, words: readonly string[], ms: number): Promise<Histogram> {
  const latencies = buildHistogram({ highestTrackableValue: 60_000_000 })
  const record = (dueMs: number): void =>
    latencies.recordValue(Math.max(1, Math.round((performance.now() - dueMs) * 1000)))
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => OpenLoopClient.connect(port, record)))
  const commands = Array.from({ length: KEYS }, (_, i) =>
    encode(...words.map(word => word.replace('__rand_int__', String(i).padStart(12, '0')))),
  )
  await atRate(rate, (ms * rate) / 1000, (i, dueMs) =>
    clients[i % CLIENTS].send(commands[(i * 7919) % KEYS], Math.ceil(dueMs)),
  )
  while (clients.some(client => client.isWaiting)) await sleep(1)
  for (const client of clients) client.close()
  return latencies
}

async function run(load: Load, name: PeerName): Promise<void> {
  await new Peer(name, load.fsync).use(async peer => {
    const words = [...load.words]
    if (load.prepare !== undefined) await benchmark(peer.port, 10 * KEYS, CLIENTS, 16, [...load.prepare], KEYS)
    await benchmark(peer.port, WARM_UP_COMMANDS, CLIENTS, 1, words, KEYS)
    const most = await benchmark(peer.port, WARM_UP_COMMANDS, CLIENTS, 1, words, KEYS)
    const rate = Math.round(most.operations / most.seconds / 2)
    await peer.settle()
    await pace(peer.port, rate, words, 1000)
    const before = peer.cpuSeconds()
    const latencies = await pace(peer.port, rate, words, seconds * 1000)
    const cpuUs = ((peer.cpuSeconds() - before) * 1e6) / latencies.totalCount
    printRow(load.name, name, rate * 2, rate, ...tailCells(latencies), cpuUs.toFixed(1))
  })
}

console.log(`At half of the most, 50 clients, pipeline 1, 1,000 keys, values of 100 bytes, ${seconds} s:`)
printHead('load', 'server', 'most /s', 'offered /s', ...TAIL_HEAD, 'CPU µs')
for (const load of LOADS.filter(({ name }) => name.includes(only))) {
  for (const name of PAIR) await run(load, name)
}

// Memory with millions of streams under one prefix: all are ready, the server is killed, and a pool drains them.

import type { Benchmark, Output } from '../harness/benchmark.js'
import { Client } from '../harness/client.js'
import type { Figures } from '../harness/figures.js'
import { check, connectAll, metered, payload, saturate } from '../harness/load-generator.js'
import { option, whole } from '../harness/options.js'
import { Peer } from '../harness/peer.js'
import { openPool, PREFIX } from './prefix-pool.js'

const OPTIONS = 'MAXPENDING 1 ACKWAIT 600000 BACKOFF 1000 60000 MAXDELIVER 5 DEADLETTER dead'.split(' ')
const WORKERS = 4
const READ_COUNT = 100
/** What the key directory may take for each key beside its name. */
const DIRECTORY_BYTES = 64
const MIB = 2 ** 20

interface Options {
  readonly streams: number
  readonly budget: number
  readonly read?: number
}

const keyOf = (i: number): string => PREFIX + String(i).padStart(8, '0')

async function total(peer: Peer, name: string): Promise<unknown> {
  const fields = await (await Client.connect(peer.port)).call<unknown[]>('XPREFIXGET', PREFIX, 'GROUP', 'g')
  return fields[fields.indexOf(name) + 1]
}

async function measure(peer: Peer, { streams, budget, read = streams }: Options, output: Output): Promise<void> {
  const allowedBytes = budget * MIB + streams * (DIRECTORY_BYTES + keyOf(0).length)
  const phase = async (name: string, work: () => Promise<Figures>): Promise<void> => {
    const [{ perS, cpuUs }, peakBytes] = await peer.withPeakMemory(work)
    output.row(name, perS, cpuUs, peakBytes / MIB, allowedBytes / MIB)
    if (peakBytes > allowedBytes) output.fail('The server took more memory than its budget and the key directory.')
  }
  const pool = await openPool(peer, OPTIONS)
  const context = { peer, scale: 1, phaseSeconds: Infinity }
  await phase('add', () => saturate(context, streams, (client, i) => pool.add(client, keyOf(i), '*', payload(i, 100))))
  await peer.end('SIGKILL')
  const startMs = await peer.start()
  check('ready-streams', await total(peer, 'ready-streams'), streams)
  let entries = 0
  const drain = async (client: Client): Promise<void> => {
    for (let count; entries < read && (count = await pool.work(client, READ_COUNT)) > 0;) entries += count
  }
  await phase('read and acknowledge', () =>
    metered(peer, streams, async () => {
      await Promise.all((await connectAll(peer, WORKERS)).map(drain))
      if (entries < read) check('the number of acknowledged entries', entries, streams)
      return entries
    }),
  )
  check('backlog', await total(peer, 'backlog'), streams - entries)
  output.paragraph(`Ready ${Math.round(startMs)} ms after kill -9.`)
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--streams <n>', 'how many', whole, 10_000_000),
    option('--budget <mib>', 'memory-budget in MiB', whole, 512),
    option('--read <n>', 'stop reading after about so many entries', whole),
  ],
  columns: ['phase', 'per s', 'CPU, µs', 'peak, MiB', 'allowed, MiB'],
  run: (options, output) =>
    Peer.millrace('--memory-budget', `${options.budget}mb`).use(peer => measure(peer, options, output)),
}

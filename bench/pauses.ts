// npm run bench:pauses [-- --seconds N --streams N --clients N]: what clients wait for while a server is busy with
// others, under as many writes as it takes: a client that asks PING now and then, on redis-server and on Millrace by
// turns, and what Millrace itself says of its event loop and its pauses. What scans do to others: fairness.ts.
// The loop of this process, which only asks the PINGs, is measured as the server's is: it shows what the machine adds.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { build as buildHistogram } from 'hdr-histogram-js'
import type { Histogram } from 'hdr-histogram-js'
import { LoopDelay } from '../src/metrics/loop-delay.js'
import { PAIR } from './alternate.js'
import { TAIL_HEAD, TAIL_PERCENTILES, tailCells } from './figures.js'
import { benchmarkCommand, positive, whole } from './options.js'
import { printHead, printRow } from './output.js'
import { Peer, type PeerName } from './peer.js'
import { loadGenerator } from './programs.js'
import { callsOf, encode, WireClient } from './wire-client.js'

const { seconds, streams, clients } = benchmarkCommand('pauses')
  .option('--seconds <n>', 'of load on each server', positive, 20)
  .option('--streams <n>', 'that take the writes', whole, 1000)
  .option('--clients <n>', 'that write', whole, 50)
  .parse()
  .opts<{ seconds: number; streams: number; clients: number }>()
const PROBE_PAUSE_MS = 1
const EVENTS_FROM_MS = 5

const histogram = (): Histogram => buildHistogram({ highestTrackableValue: 60_000_000 })
const msOf = (us: number): string => (us / 1000).toFixed(2)

/** Asks until `over` says so, with a pause after each answer. */
async function probe(port: number, over: () => boolean): Promise<Histogram> {
  const client = await WireClient.connect(port)
  const latencies = histogram()
  client.latencies = latencies
  while (!over()) {
    await client.send(encode('PING'), 1)
    await sleep(PROBE_PAUSE_MS)
  }
  client.close()
  return latencies
}

/** Appends to the streams with a pipeline of 16 for so long; resolves with how many. */
async function writeLoad(port: number, ms: number): Promise<number> {
  const words = ['-p', String(port), '-c', String(clients), '-P', '16', '-n', '1000000000', '-r', String(streams), '-q']
  const command = ['XADD', 'stream:__rand_int__', '*', 'field', 'x'.repeat(100)]
  const load = spawn(loadGenerator(), [...words, ...command], { stdio: 'ignore' })
  await sleep(ms)
  load.kill('SIGKILL')
  await once(load, 'exit')
  return callsOf(port, 'xadd')
}

async function underWrites(name: PeerName): Promise<void> {
  await new Peer(name, 'everysec').use(async peer => {
    const admin = await WireClient.connect(peer.port)
    let over = false
    await writeLoad(peer.port, 2000)
    await admin.send(encode('CONFIG', 'RESETSTAT'), 1)
    await admin.send(encode('CONFIG', 'SET', 'latency-monitor-threshold', EVENTS_FROM_MS), 1)
    const control = new LoopDelay()
    control.start()
    const probing = probe(peer.port, () => over)
    const written = await writeLoad(peer.port, seconds * 1000)
    over = true
    control.stop()
    const seen = await probing
    printRow(name, 'PING beside it', `${Math.round(written / seconds)}`, ...tailCells(seen))
    printRow(name, 'a nearly idle loop beside it', '', ...TAIL_PERCENTILES.map(at => msOf(control.percentileUs(at))))
    if (name === 'millrace') {
      await admin.send(encode('INFO', 'stats'), 1)
      const told = (field: string) =>
        msOf(Number(new RegExp(`event_loop_${field}_usec:(\\d+)`).exec(admin.last.toString())?.[1]))
      printRow(
        name,
        'event loop, by INFO',
        '',
        told('delay_p50'),
        told('delay_p99'),
        '',
        told('delay_p9999'),
        told('delay_max'),
      )
      printRow(
        name,
        'its own work, by INFO',
        '',
        told('busy_p50'),
        told('busy_p99'),
        '',
        told('busy_p9999'),
        told('busy_max'),
      )
    }
    await admin.send(encode('LATENCY', 'LATEST'), 1)
    const events = admin.last.toString().matchAll(/\$\d+\r\n([a-z-]+)\r\n:\d+\r\n:\d+\r\n:(\d+)/g)
    const longest = Array.from(events, ([, event, ms]) => `${event} ${ms}`).join(', ')
    console.log(`${name}: longest of the events of ${EVENTS_FROM_MS} ms and more, in ms: ${longest || 'none'}`)
    admin.close()
  })
}

const where = `${streams.toLocaleString('en')} streams`
console.log(`Under as many writes as it takes (XADD, ${clients} clients, pipeline 16, ${where}, everysec):`)
printHead('server', 'who waits', 'XADD/s', ...TAIL_HEAD)
for (const name of PAIR) await underWrites(name)

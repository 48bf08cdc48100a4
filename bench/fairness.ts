// npm run bench:fairness: what clients of a few hot keys wait for, alone and beside others that read through streams
// eight times as large as the page cache. The scanners are stopped and continued by turns, so that both figures are of
// the same seconds of the machine. Their process runs once like any other, when on few cores it also takes time from
// the measuring one, and once at idle priority, as if from another host. Redis has all of the data in memory.

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import { build } from 'hdr-histogram-js'
import type { Histogram } from 'hdr-histogram-js'
import { ENTRY_BYTES, fillCold, SCAN_COUNT } from './cold-scan.js'
import { benchmarkCommand } from './options.js'
import { printHead, printRow } from './output.js'
import { Peer } from './peer.js'
import type { PeerName } from './peer.js'
import { callsOf, encode, sendAll, WireClient } from './wire-client.js'

const HOT_CLIENTS = 4
const HOT_PAUSE_MS = 1
const COLD_BYTES = 512 * 1024 * 1024
const ROUNDS = 8
const ROUND_MS = 500
/** The scanners' process compiles for so long, on threads of its own. */
const WARM_UP_MS = 4000
const SERVERS: readonly (readonly [PeerName, ...string[]])[] = [
  ['redis'],
  ['millrace'],
  ['millrace', '--scan-share-percent', '100'],
]
const SCAN_PROGRAM = fileURLToPath(new URL('cold-scan.ts', import.meta.url))

async function askHot(port: number, ms: number, latencies?: Histogram): Promise<void> {
  const untilMs = performance.now() + ms
  const ask = async (i: number): Promise<void> => {
    const client = await WireClient.connect(port)
    const asked = encode('GET', `hot:${i}`)
    // The first one waits for the connection to be accepted.
    await client.send(asked, 1)
    client.latencies = latencies
    while (performance.now() < untilMs) {
      await sleep(HOT_PAUSE_MS)
      await client.send(asked, 1)
    }
    client.close()
  }
  await Promise.all(Array.from({ length: HOT_CLIENTS }, (_, i) => ask(i)))
}

async function beside({ port, name, flags }: Peer, scanners: number): Promise<void> {
  const args = [...process.execArgv, SCAN_PROGRAM, String(port), String(scanners)]
  const scanning = spawn(process.execPath, args, { stdio: 'inherit' })
  const gone = once(scanning, 'exit')
  try {
    await sleep(WARM_UP_MS)
    await askHot(port, WARM_UP_MS)
    for (const priority of ['other', 'idle']) {
      execFileSync('chrt', ['--all-tasks', `--${priority}`, '--pid', '0', String(scanning.pid)])
      const [alone, together] = [build(), build()]
      const before = await callsOf(port, 'xrange')
      for (let round = 0; round < ROUNDS; round++) {
        scanning.kill('SIGSTOP')
        await askHot(port, ROUND_MS, alone)
        scanning.kill('SIGCONT')
        await askHot(port, ROUND_MS, together)
      }
      const bytes = ((await callsOf(port, 'xrange')) - before) * SCAN_COUNT * ENTRY_BYTES
      const [a, b] = [alone, together].map(latencies => latencies.getValueAtPercentile(99) / 1000)
      const cells = [a.toFixed(2), b.toFixed(2), (b / a).toFixed(1), Math.round(bytes / (ROUNDS * ROUND_MS) / 1000)]
      printRow([name, ...flags].join(' '), scanners, priority === 'idle' ? 'idle' : 'normal', ...cells)
    }
  } finally {
    scanning.kill('SIGKILL')
    await gone
  }
}

benchmarkCommand('fairness').parse()
printHead('server', 'scanners', 'their priority', 'p99 alone, ms', 'beside them', 'factor', 'scanned MB/s')
for (const [name, ...flags] of SERVERS) {
  await new Peer(name, 'everysec', flags).use(async peer => {
    await fillCold(peer.port, COLD_BYTES)
    await sendAll(
      peer.port,
      Array.from({ length: HOT_CLIENTS }, (_, i) => encode('SET', `hot:${i}`, 'x'.repeat(100))),
    )
    await peer.settle()
    for (const scanners of [1, 4]) await beside(peer, scanners)
  })
}

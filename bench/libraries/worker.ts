// npm run bench:worker [-- --rounds N --jobs N --rate N]: 1, 4 and 16 workers of millrace/worker with a completion
// record in a Redis hash, on redis-server and on Millrace by turns, each round a fresh server. Prints jobs per second
// while a backlog is worked off, and latencies from adding to acknowledging at a rate that is no strain.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { alternate, PAIR } from '../harness/alternate.js'
import { percentiles } from '../harness/figures.js'
import { benchmarkCommand, positive, whole } from '../harness/options.js'
import { printHead, printRow } from '../harness/output.js'
import type { Peer } from '../harness/peer.js'
import type { WorkerSample } from './worker-process.js'

const WORKERS = [1, 4, 16]
const PROCESS = fileURLToPath(new URL('worker-process.ts', import.meta.url))

interface Sample {
  perS: number
  p50Ms: number
  p99Ms: number
  cpuUs: number
}

const options = benchmarkCommand('worker')
  .option('--rounds <n>', 'per number of workers', whole, 3)
  .option('--jobs <n>', 'per round', whole, 10_000)
  .option('--rate <n>', 'jobs per second while latency is measured', positive, 1000)
  .parse()
  .opts<{ rounds: number; jobs: number; rate: number }>()
/** Jobs that come before on the same server, so that no compiling of JavaScript is measured. */
const WARM_UP = 60_000
const WARM_UP_RATE = 20_000

async function run(peer: Peer, workers: number, jobs: number, rate: number): Promise<Sample> {
  const args = ['--import', 'tsx', PROCESS, String(peer.port), String(workers), String(jobs), String(rate)]
  const cpuBefore = peer.cpuSeconds()
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  // Asked for at once: its last message is long, and it may be gone when that has been read.
  const exited = once(child, 'exit')
  const heard = await Promise.race([once(child, 'message'), once(child, 'disconnect')])
  if (heard.length === 0) throw new Error("the workers' process ended without its figures")
  const [{ perS, latenciesMs }] = heard as [WorkerSample]
  const cpuUs = ((peer.cpuSeconds() - cpuBefore) * 1e6) / (2 * jobs)
  await exited
  return { perS, cpuUs, ...percentiles(latenciesMs) }
}

printHead('workers', 'server', 'jobs/s', 'ratio', 'p50 ms', 'p99 ms', 'server CPU µs per job')
for (const workers of WORKERS) {
  const of = await alternate(options.rounds, async peer => {
    await run(peer, workers, WARM_UP, WARM_UP_RATE)
    return run(peer, workers, options.jobs, options.rate)
  })
  for (const name of PAIR) {
    const ratio = (of(name, 'perS') / of('redis', 'perS')).toFixed(2)
    const cells = [of(name, 'perS').toFixed(0), ratio, of(name, 'p50Ms').toFixed(1), of(name, 'p99Ms').toFixed(1)]
    printRow(workers, name, ...cells, of(name, 'cpuUs').toFixed(0))
  }
}

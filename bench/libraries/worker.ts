// npm run bench -- worker [--rounds N --jobs N --rate N]: 1, 4 and 16 workers of millrace-client/worker with a
// completion record in a Redis hash, on redis-server and on Millrace by turns, each round a fresh server. Prints jobs
// per second while a backlog is worked off, and latencies from adding to acknowledging at a rate that is no strain.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { alternate, PAIR } from '../harness/alternate.js'
import type { Benchmark } from '../harness/benchmark.js'
import { percentiles } from '../harness/figures.js'
import type { Figures } from '../harness/figures.js'
import { option, positive, whole } from '../harness/options.js'
import { Peer } from '../harness/peer.js'
import type { WorkerSample } from './worker-process.js'

const WORKERS = [1, 4, 16]
const PROCESS = fileURLToPath(new URL('worker-process.ts', import.meta.url))
/** Jobs that come before on the same server, so that no compiling of JavaScript is measured. */
const WARM_UP = 60_000
const WARM_UP_RATE = 20_000

async function measure(peer: Peer, workers: number, jobs: number, rate: number): Promise<Figures> {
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

export const benchmark: Benchmark<{ rounds: number; jobs: number; rate: number }> = {
  options: [
    option('--rounds <n>', 'per number of workers', whole, 3),
    option('--jobs <n>', 'per round', whole, 10_000),
    option('--rate <n>', 'jobs per second while latency is measured', positive, 1000),
  ],
  columns: ['workers', 'server', 'jobs/s', 'ratio', 'p50 ms', 'p99 ms', 'server CPU µs per job'],
  async run({ rounds, jobs, rate }, output) {
    for (const workers of WORKERS) {
      const of = await alternate(PAIR, rounds, side =>
        new Peer(side, 'everysec').use(async peer => {
          await measure(peer, workers, WARM_UP, WARM_UP_RATE)
          return measure(peer, workers, jobs, rate)
        }),
      )
      for (const side of PAIR) {
        const [perS, ...costs] = ['perS', 'p50Ms', 'p99Ms', 'cpuUs'].map(figure => of(side, figure))
        output.row(workers, side, perS, perS / of('redis', 'perS'), ...costs)
      }
    }
  },
}

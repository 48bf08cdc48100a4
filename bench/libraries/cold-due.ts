// Delayed jobs that are only on disk all become due, beside a worker that empties an equally cold backlog.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Benchmark, Output } from '../harness/benchmark.js'
import { Client } from '../harness/client.js'
import { deviceWrittenBytes, flushFileSystem } from '../harness/device.js'
import type { Figures } from '../harness/figures.js'
import { metered } from '../harness/load-generator.js'
import { withMemoryLeft } from '../harness/memory-holder.js'
import { onlyOption, option, positive, whole } from '../harness/options.js'
import { Peer } from '../harness/peer.js'
import { addAll, dataOf, DAY_MS, QUEUE, reminderOf, withLibrary } from './job-libraries.js'
import { drain } from './job-workloads.js'

const DAYS = 30
/** The adds are reported in parts, to show whether they slow down. */
const PARTS = 4
const POLL_MS = 20
const MIB = 2 ** 20

class Server extends Peer {
  #aheadMs = 0

  /** Starts again without cached files, as if it had been down for `ms`. */
  async restartAfter(ms: number): Promise<void> {
    await this.end('SIGTERM')
    this.dropFileCache()
    this.#aheadMs += ms
    await this.start()
  }

  protected override environment(): NodeJS.ProcessEnv {
    const source = encodeURIComponent(`const { now } = Date; Date.now = () => now() + ${this.#aheadMs}`)
    return { ...process.env, NODE_OPTIONS: `--import=data:text/javascript,${source}` }
  }
}

async function costsOf(peer: Peer, work: () => Promise<Figures>): Promise<number[]> {
  flushFileSystem(peer.dir)
  const before = deviceWrittenBytes(peer.dir)
  const [{ perS, cpuUs, operations }, peakBytes] = await peer.withPeakMemory(work)
  flushFileSystem(peer.dir)
  const written = (deviceWrittenBytes(peer.dir) - before) / operations
  return [perS, cpuUs, written, peakBytes / MIB, peer.diskBytes() / MIB]
}

/** The server began when it started, so only the jobs that are still scheduled count. */
async function becomeDue(peer: Peer, count: number): Promise<Figures> {
  const client = await Client.connect(peer.port)
  const scheduled = async (): Promise<number> => count - (await client.call<number>('XLEN', QUEUE))
  const left = await scheduled()
  return metered(peer, left, async () => {
    while ((await scheduled()) > 0) await sleep(POLL_MS)
    return left
  }).finally(() => client.close())
}

async function measure(peer: Server, name: string, scale: number, output: Output): Promise<void> {
  const partJobs = Math.ceil((1_000_000 * scale) / PARTS)
  const count = PARTS * partJobs
  const jobOf = (number: number) => (name === 'plain' ? { data: dataOf(number, 1000) } : reminderOf(number, DAYS))
  const phase = async (title: string, work: () => Promise<Figures>): Promise<void> =>
    output.row(`${name}: ${title}`, ...(await costsOf(peer, work)))
  await withLibrary(peer, async library => {
    for (let part = 0; part < PARTS; part++) {
      const add = () => addAll(library, partJobs, i => jobOf(part * partJobs + i))
      await phase(`add, part ${part + 1}`, () => metered(peer, partJobs, add))
    }
  })
  await peer.restartAfter((DAYS + 1) * DAY_MS)
  if (name === 'delayed') await phase('become due', () => becomeDue(peer, count))
  await withLibrary(peer, library => phase('drain', () => drain(peer, library, count)))
}

export const benchmark: Benchmark<{ only: string[]; scale: number; budget?: number; leave?: number }> = {
  options: [
    onlyOption(['plain', 'delayed']),
    option('--scale <factor>', 'times 1,000,000 jobs of 1 KB', positive, 1),
    option('--budget <mib>', "the server's memory-budget", whole),
    option('--leave <mib>', "take away all memory but this, for the server, the client and the kernel's cache", whole),
  ],
  columns: ['phase', 'jobs/s', 'server µs', 'device bytes a job', 'peak memory MiB', 'disk MiB'],
  run({ only, scale, budget, leave }, output) {
    const flags = budget ? ['--memory-budget', `${budget}mb`] : []
    return withMemoryLeft(leave, async () => {
      for (const name of only) {
        const peer = new Server('millrace', 'everysec', flags, process.execPath)
        await peer.use(() => measure(peer, name, scale, output))
      }
    })
  },
}

// JobQueue beside BullMQ on Redis, and with synced writes also beside BullMQ on PostgreSQL.

import { alternate } from '../harness/alternate.js'
import type { Benchmark } from '../harness/benchmark.js'
import type { Figures } from '../harness/figures.js'
import { executable, onlyOption, option, positive, whole } from '../harness/options.js'
import { fromEmpty } from '../harness/passes.js'
import { Peer } from '../harness/peer.js'
import type { Fsync } from '../harness/peer.js'
import { PostgresServer } from '../harness/postgres.js'
import { findProgram } from '../harness/programs.js'
import { withLibrary } from './job-libraries.js'
import { backlog, life, reminders, results, storm } from './job-workloads.js'
import type { JobWorkload } from './job-workloads.js'

interface Case {
  readonly run: JobWorkload
  readonly jobs: number
  readonly fsync?: Fsync
  /** BullMQ retries as JobQueue does. */
  readonly retries?: boolean
}

const CASES: Record<string, Case> = {
  backlog: { run: backlog, jobs: 100_000 },
  results: { run: results, jobs: 100_000 },
  life: { run: life, jobs: 100_000 },
  'life-synced': { run: life, jobs: 30_000, fsync: 'always' },
  storm: { run: storm, jobs: 100_000, retries: true },
  reminders: { run: reminders(30), jobs: 400_000 },
  'reminders-same-delay': { run: reminders(0), jobs: 400_000 },
}

function serversByLibrary(fsync: Fsync, postgres?: string): Record<string, () => Peer> {
  return {
    BullMQ: () => new Peer('redis', fsync),
    ...(fsync === 'always' && postgres && { 'BullMQ on PostgreSQL': () => new PostgresServer(postgres) }),
    JobQueue: () => new Peer('millrace', fsync),
  }
}

async function measure(peer: Peer, { run, jobs, retries }: Case, scale: number): Promise<Figures> {
  const figures = await fromEmpty({ peer, scale, phaseSeconds: Infinity }, () =>
    withLibrary(peer, library => run(peer, library, Math.ceil(jobs * scale)), retries),
  )
  return { ...figures, clientUs: (1e6 * figures.clientCpuShare) / figures.perS }
}

export const benchmark: Benchmark<{ only: string[]; rounds: number; scale: number; postgres?: string }> = {
  options: [
    onlyOption(Object.keys(CASES)),
    option('--rounds <n>', 'rounds, of which the median counts', whole, 1),
    option('--scale <factor>', 'multiplies the number of jobs', positive, 1),
    option('--postgres <program>', 'the PostgreSQL server, with initdb beside it', executable, findProgram('postgres')),
  ],
  columns: ['workload', 'library', 'jobs/s', 'fresh', 'server µs', 'fresh client µs', 'rate against BullMQ'],
  async run({ only, rounds, scale, postgres }, output) {
    if (only.includes('life-synced') && !postgres) output.paragraph('PostgreSQL is left out: name it with --postgres.')
    for (const name of only) {
      const servers = serversByLibrary(CASES[name].fsync ?? 'everysec', postgres)
      const sides = Object.keys(servers)
      const of = await alternate(sides, rounds, side => servers[side]().use(peer => measure(peer, CASES[name], scale)))
      for (const side of sides) {
        const perS = of(side, 'steadyPerS')
        const others = ['perS', 'steadyCpuUs', 'clientUs'].map(figure => of(side, figure))
        output.row(name, side, perS, ...others, perS / of('BullMQ', 'steadyPerS'))
      }
    }
  },
}

// JobQueue beside BullMQ on Redis, and with synced writes also beside BullMQ on PostgreSQL.

import { median } from '../harness/figures.js'
import type { Figures } from '../harness/figures.js'
import { benchmarkCommand, executable, positive, sectionsOption, whole } from '../harness/options.js'
import { printHead, printRow } from '../harness/output.js'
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

const { only, rounds, scale, postgres } = benchmarkCommand('jobs')
  .addOption(sectionsOption(Object.keys(CASES)))
  .option('--rounds <n>', 'rounds, of which the median counts', whole, 3)
  .option('--scale <factor>', 'multiplies the number of jobs', positive, 1)
  .option('--postgres <program>', 'the PostgreSQL server, with initdb beside it', executable, findProgram('postgres'))
  .parse()
  .opts<{ only: string[]; rounds: number; scale: number; postgres?: string }>()

/** The rates are compared with that of the first. */
function serversFor(fsync: Fsync): [library: string, create: () => Peer][] {
  const servers: ReturnType<typeof serversFor> = [['BullMQ', () => new Peer('redis', fsync)]]
  if (fsync === 'always' && postgres) servers.push(['BullMQ on PostgreSQL', () => new PostgresServer(postgres)])
  return [...servers, ['JobQueue', () => new Peer('millrace', fsync)]]
}

async function measure(peer: Peer, { run, jobs, retries }: Case): Promise<Figures> {
  const figures = await withLibrary(peer, library => run(peer, library, Math.ceil(jobs * scale)), retries)
  return { ...figures, clientUs: (1e6 * figures.clientCpuShare) / figures.perS }
}

if (only.includes('life-synced') && !postgres) console.error('PostgreSQL is left out: name it with --postgres.')
printHead('workload', 'library', 'jobs/s', 'server µs', 'client µs', 'rate against BullMQ')
for (const name of only) {
  const servers = serversFor(CASES[name].fsync ?? 'everysec')
  const sides = servers.map(([library, create]) => ({ library, create, samples: [] as Figures[] }))
  for (let round = 0; round < rounds; round++) {
    for (const { create, samples } of round % 2 === 0 ? sides : sides.toReversed()) {
      samples.push(await create().use(peer => measure(peer, CASES[name])))
    }
  }
  const referencePerS = median(sides[0].samples.map(({ perS }) => perS))
  for (const { library, samples } of sides) {
    const figures = ['perS', 'cpuUs', 'clientUs'].map(figure => median(samples.map(sample => sample[figure])))
    printRow(name, library, ...figures.map(Math.round), (figures[0] / referencePerS).toFixed(1))
  }
}

// Data several times larger than memory: Millrace beside Kvrocks and the limit of the device. See bench/README.md.

import { existsSync, mkdirSync, renameSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '../harness/client.js'
import { randomReadsPerS } from '../harness/device.js'
import type { Figures } from '../harness/figures.js'
import { connectAll, metered, withProbe } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { memInfoMib, withMemoryLeft } from '../harness/memory-holder.js'
import { benchmarkCommand, executable, positive, sectionsOption, whole } from '../harness/options.js'
import { printFigures, table } from '../harness/output.js'
import { Peer } from '../harness/peer.js'
import { findProgram } from '../harness/programs.js'
import { describeConditions, findServers } from '../suite/setup.js'
import type { Server } from '../suite/setup.js'
import { formatNumber } from '../suite/tables.js'
import { datasetsOf } from './datasets.js'
import type { Case, Dataset } from './datasets.js'

interface Options {
  readonly gib: number
  readonly leave: number
  readonly hold: boolean
  readonly budget: number
  readonly seconds: number
  readonly only: readonly string[]
  readonly keep?: string
  readonly kvrocks?: string
  readonly fio?: string
}

const WARM_UP_SHARE = 1 / 3
const GIB = 2 ** 30

const options = benchmarkCommand('beyond-ram')
  .option('--gib <n>', 'size of each dataset', positive, 6)
  .option('--leave <mib>', "memory left for the server, the clients and the kernel's cache", whole, 1800)
  .option('--no-hold', 'take no memory away')
  .option('--budget <mib>', 'memory-budget; Kvrocks gets half as its block cache', whole, 512)
  .option('--seconds <n>', 'of each case; the first third is not counted', positive, 15)
  .addOption(sectionsOption(datasetsOf(GIB).flatMap(({ cases }) => cases.map(({ name }) => name))))
  .option('--keep <dir>', 'keeps the data there, on the same file system, and uses it again in place of a fill')
  .option('--kvrocks <program>', 'the Kvrocks server', executable, findProgram('kvrocks'))
  .option('--fio <program>', 'measures the limit of the device', executable, findProgram('fio'))
  .parse()
  .opts<Options>()
const conditions = describeConditions(tmpdir())
const servers = findServers({ kvrocks: options.kvrocks, peers: options.kvrocks === undefined ? [] : ['kvrocks'] })
const datasets = datasetsOf(options.gib * GIB)
  .map(dataset => ({ ...dataset, cases: dataset.cases.filter(({ name }) => options.only.includes(name)) }))
  .filter(({ cases }) => cases.length > 0)
/** By the title of a case or a dataset, and then by the kind of server. */
const results = new Map<string, Partial<Record<Server['kind'], Figures>>>()
/** What the tables lack, and why. */
const notes: string[] = []

function note(text: string): void {
  console.error(text)
  notes.push(text)
}

function record(title: string, { kind }: Server, figures: Figures): void {
  printFigures(`${kind}: ${title}:`, figures)
  results.set(title, { ...results.get(title), [kind]: figures })
}

function measureDevice(): number | undefined {
  try {
    if (options.fio !== undefined) return randomReadsPerS(options.fio, tmpdir(), options.gib * GIB, options.seconds)
    note('The limit of the device was not measured: fio was not found; --fio names its program.')
  } catch (error) {
    note(`The limit of the device was not measured: fio failed. ${(error as { stderr?: string }).stderr ?? error}`)
  }
  return undefined
}

async function measureCase(context: Context, { connections, depth = 1, run }: Case): Promise<Figures> {
  const { peer } = context
  const clients = await connectAll(peer, connections)
  const state = { operations: 0, isOver: false }
  const repeat = async (client: Client): Promise<void> => {
    while (!state.isOver) {
      const count = await run(client)
      state.operations += count
    }
  }
  const load = Promise.all(clients.flatMap(client => Array.from({ length: depth }, () => repeat(client))))
  /** Goes on until an operation has completed, because the figures are per operation. */
  const runFor = async (share: number): Promise<number> => {
    const before = state.operations
    do await Promise.race([load, sleep(share * options.seconds * 1000)])
    while (state.operations === before)
    return state.operations - before
  }
  try {
    await runFor(WARM_UP_SHARE)
    return await withProbe(context, async () => {
      const readBefore = peer.readBytes()
      const { operations, perS, cpuUs, clientCpuShare } = await metered(peer, 1, () => runFor(1 - WARM_UP_SHARE))
      return { perS, cpuUs, clientCpuShare, readKib: (peer.readBytes() - readBefore) / 1024 / operations }
    })
  } finally {
    state.isOver = true
    await load.finally(() => clients.forEach(client => client.close()))
  }
}

async function measureDataset(dataset: Dataset, server: Server): Promise<void> {
  const flags =
    server.kind === 'millrace'
      ? ['--memory-budget', `${options.budget}mb`]
      : ['--rocksdb.block_cache_size', String(options.budget >> 1)]
  const peer = new Peer(server.kind, 'everysec', flags, server.program)
  const kept = options.keep && join(options.keep, `${dataset.name}-${options.gib}-${server.kind}`)
  const isFilled = kept !== undefined && existsSync(kept)
  if (isFilled) renameSync(kept, peer.dir)
  await peer.use(async () => {
    const context = { peer, scale: 1, phaseSeconds: Infinity }
    const fillSeconds = isFilled ? NaN : await fill(dataset, context)
    await peer.end('SIGTERM')
    peer.dropFileCache()
    const diskGib = peer.diskBytes() / GIB
    const fromCold = async (): Promise<void> => {
      record(dataset.title, server, { fillSeconds, diskGib, restartSeconds: (await peer.start()) / 1000 })
      for (const each of dataset.cases) record(each.title, server, await measureCase(context, each))
    }
    await (options.hold ? withMemoryLeft(options.leave, fromCold) : fromCold())
    if (kept === undefined) return
    await peer.end('SIGTERM')
    mkdirSync(options.keep!, { recursive: true })
    renameSync(peer.dir, kept)
    mkdirSync(peer.dir)
  })
}

/** Resolves with the seconds that it took. */
async function fill(dataset: Dataset, context: Context): Promise<number> {
  const beganMs = performance.now()
  await dataset.fill(context)
  const seconds = (performance.now() - beganMs) / 1000
  await context.peer.settle()
  return seconds
}

const rounded = (value = NaN): string => formatNumber(value)

/** Millrace's figure and that of Kvrocks, for each name. */
function pairs(title: string, ...names: string[]): string[] {
  const { millrace, kvrocks } = results.get(title) ?? {}
  return names.map(name => `${rounded(millrace?.[name])} / ${rounded(kvrocks?.[name])}`)
}

function caseRow({ title }: Case): string[] {
  const { millrace, kvrocks } = results.get(title) ?? {}
  const ratio = millrace && kvrocks ? (millrace.perS / kvrocks.perS).toFixed(2) : '-'
  return [title, rounded(millrace?.perS), rounded(kvrocks?.perS), ratio, ...pairs(title, 'cpuUs', 'readKib', 'p99Ms')]
}

function report(deviceReadsPerS: number | undefined): string {
  const memory = options.hold ? `${options.leave} MiB of memory available` : 'no limit on memory'
  const setup =
    `${options.gib} GiB of data, ${memory}, \`memory-budget ${options.budget}mb\`, ${options.seconds} s a case. ` +
    `${servers.map(({ label }) => label).join('; ')}. Revision ${conditions.revision}, ${conditions.date}. ` +
    `${conditions.machine}, ${conditions.storage}. Pairs are Millrace / Kvrocks.`
  const cases = table(
    ['Case', 'Millrace, per s', 'Kvrocks, per s', 'Ratio', 'CPU, µs each', 'KiB read for each', 'Hot client p99, ms'],
    datasets.flatMap(dataset => dataset.cases.map(caseRow)),
  )
  const device = `The device's limit is ${rounded(deviceReadsPerS)} random reads of 8 KiB a second, 32 at a time.`
  const restarts = table(
    ['Dataset', 'Cold restart, s', 'Fill, s', 'On disk, GiB'],
    datasets.map(({ title }) => [title, ...pairs(title, 'restartSeconds', 'fillSeconds', 'diskGib')]),
  )
  return [`\n${setup}`, cases, ...(deviceReadsPerS === undefined ? [] : [device]), restarts, ...notes].join('\n\n')
}

if (options.kvrocks === undefined) note('Kvrocks was not found; --kvrocks names its program.')
if (options.hold && memInfoMib('SwapTotal') > 0) note('Swap is on, so more memory may have been available.')
const deviceReadsPerS = measureDevice()
for (const dataset of datasets) {
  for (const server of servers) {
    if (dataset.isMillraceOnly === true && server.kind !== 'millrace') continue
    await measureDataset(dataset, server).catch((error: Error) => {
      note(`${server.label} failed with ${dataset.title}: ${error.message}`)
      if (server.kind === 'millrace') process.exitCode = 1
    })
  }
}
console.log(report(deviceReadsPerS))

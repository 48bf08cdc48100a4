// Data several times larger than memory: Millrace beside Kvrocks. See bench/README.md.

import { existsSync, mkdirSync, renameSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Benchmark } from '../harness/benchmark.js'
import type { Client } from '../harness/client.js'
import type { Figures } from '../harness/figures.js'
import { connectAll, metered, withProbe } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { memInfoMib, withMemoryLeft } from '../harness/memory-holder.js'
import { executable, onlyOption, option, positive, whole } from '../harness/options.js'
import { formatNumber, table } from '../harness/output.js'
import { Peer } from '../harness/peer.js'
import { findProgram } from '../harness/programs.js'
import { describeConditions, findServers } from '../suite/setup.js'
import type { Server } from '../suite/setup.js'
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
}

/** By the title of a case or a dataset, and then by the kind of server. */
type Results = Map<string, Partial<Record<Server['kind'], Figures>>>

const WARM_UP_SHARE = 1 / 3
const GIB = 2 ** 30

async function measureCase(context: Context, { connections, depth = 1, run }: Case, seconds: number): Promise<Figures> {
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
    do await Promise.race([load, sleep(share * seconds * 1000)])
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

async function measureDataset(dataset: Dataset, server: Server, options: Options, results: Results): Promise<void> {
  const record = (title: string, figures: Figures): void => {
    const texts = Object.entries(figures).map(([name, value]) => `${name} ${formatNumber(value)}`)
    console.error(`${server.kind}: ${title}: ${texts.join('  ')}`)
    results.set(title, { ...results.get(title), [server.kind]: figures })
  }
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
      record(dataset.title, { fillSeconds, diskGib, restartSeconds: (await peer.start()) / 1000 })
      for (const each of dataset.cases) record(each.title, await measureCase(context, each, options.seconds))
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
function pairs(results: Results, title: string, ...names: string[]): string[] {
  const { millrace, kvrocks } = results.get(title) ?? {}
  return names.map(name => `${rounded(millrace?.[name])} / ${rounded(kvrocks?.[name])}`)
}

function caseRow(results: Results, { title }: Case): (string | number)[] {
  const { millrace, kvrocks } = results.get(title) ?? {}
  const [ours, theirs] = [millrace?.perS ?? NaN, kvrocks?.perS ?? NaN]
  return [title, ours, theirs, ours / theirs, ...pairs(results, title, 'cpuUs', 'readKib', 'p99Ms')]
}

function describeSetup(options: Options, servers: readonly Server[]): string {
  const { revision, date, machine, storage } = describeConditions(tmpdir())
  const memory = options.hold ? `${options.leave} MiB of memory available` : 'no limit on memory'
  return (
    `${options.gib} GiB of data, ${memory}, \`memory-budget ${options.budget}mb\`, ${options.seconds} s a case. ` +
    `${servers.map(({ label }) => label).join('; ')}. Revision ${revision}, ${date}. ` +
    `${machine}, ${storage}. Pairs are Millrace / Kvrocks.`
  )
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--gib <n>', 'size of each dataset', positive, 6),
    option('--leave <mib>', "memory left for the server, the clients and the kernel's cache", whole, 1800),
    option('--no-hold', 'take no memory away'),
    option('--budget <mib>', 'memory-budget; Kvrocks gets half as its block cache', whole, 512),
    option('--seconds <n>', 'of each case; the first third is not counted', positive, 15),
    onlyOption(datasetsOf(GIB).flatMap(({ cases }) => cases.map(({ name }) => name))),
    option('--keep <dir>', 'keeps the data there, on the same file system, and uses it again in place of a fill'),
    option('--kvrocks <program>', 'the Kvrocks server', executable, findProgram('kvrocks')),
  ],
  columns: ['Case', 'Millrace/s', 'Kvrocks/s', 'Ratio', 'CPU, µs each', 'KiB read for each', 'Hot client p99, ms'],
  async run(options, output) {
    const { kvrocks, gib, only, hold } = options
    const servers = findServers({ kvrocks, peers: kvrocks === undefined ? [] : ['kvrocks'] })
    output.paragraph(describeSetup(options, servers))
    if (kvrocks === undefined) output.paragraph('Kvrocks was not found; --kvrocks names its program.')
    if (hold && memInfoMib('SwapTotal') > 0) output.paragraph('Swap is on, so more memory may be available.')
    const datasets = datasetsOf(gib * GIB)
      .map(dataset => ({ ...dataset, cases: dataset.cases.filter(({ name }) => only.includes(name)) }))
      .filter(({ cases }) => cases.length > 0)
    const results: Results = new Map()
    for (const dataset of datasets) {
      for (const server of servers) {
        if (dataset.isMillraceOnly === true && server.kind !== 'millrace') continue
        await measureDataset(dataset, server, options, results).catch((error: Error) => {
          const text = `${server.label} failed with ${dataset.title}: ${error.message}`
          if (server.kind === 'millrace') output.fail(text)
          else output.paragraph(text)
        })
      }
    }
    for (const each of datasets.flatMap(({ cases }) => cases)) output.row(...caseRow(results, each))
    const figures = ['restartSeconds', 'fillSeconds', 'diskGib']
    const rows = datasets.map(({ title }) => [title, ...pairs(results, title, ...figures)])
    output.paragraph(table(['Dataset', 'Cold restart, s', 'Fill, s', 'On disk, GiB'], rows))
  },
}

// npm run bench -- consumers: the server's CPU time for each message of plain consumer groups, beside Redis. Each
// measurement has a fresh server. See bench/README.md.

import { tmpdir } from 'node:os'
import { alternate } from '../harness/alternate.js'
import { UsageError } from '../harness/benchmark.js'
import type { Benchmark, Output } from '../harness/benchmark.js'
import type { Figures } from '../harness/figures.js'
import type { Context } from '../harness/load-generator.js'
import { memInfoMib } from '../harness/memory-holder.js'
import { executable, onlyOption, option, positive, whole, wholeList } from '../harness/options.js'
import { formatNumber } from '../harness/output.js'
import { fromEmpty } from '../harness/passes.js'
import { Peer } from '../harness/peer.js'
import { findProgram, referenceProgram } from '../harness/programs.js'
import { describeConditions, findServers, isValkey } from '../suite/setup.js'
import type { Server } from '../suite/setup.js'
import { gatewayFloor, gatewayFollowed, manyGroups, oneByOne, PENDING_STEP, reread, takeOver } from './cases.js'

interface Options {
  readonly only: readonly string[]
  readonly bytes: readonly number[]
  readonly count: readonly number[]
  readonly followed: readonly number[]
  readonly pending: number
  readonly scale: number
  readonly rounds: number
  readonly leave?: number
  readonly budget?: number
  readonly kvrocks?: string
}

interface Case {
  readonly name: string
  readonly size?: string
  /** Kvrocks runs only these cases. */
  readonly isCold?: boolean
  /** No other server runs this case. */
  readonly isMillraceOnly?: boolean
  readonly makesPasses?: boolean
  run(context: Context): Promise<Figures>
}

/** Millrace's figures. */
interface Result extends Case {
  readonly cpuUs: number
  /** Redis' CPU time over Millrace's. */
  readonly ratio: number
  readonly followedBytes: number
}

const NAMES = ['one-by-one', 'gateway-floor', 'gateway-followed', 'many-groups', 'take-over', 'reread']
/** The servers that can run with less memory than their data takes. */
const ON_DISK = ['millrace', 'kvrocks']
const ENTRY_BYTES_MAX = 2 ** 20
/** Redis is sent all keys of a connection with every read. */
const XREAD_STREAMS_MAX = 10_000
/** In a smaller set, the heap's own changes would hide its bytes. */
const WEIGHED_STREAMS_MIN = 10_000
const NO_FIGURES: Figures = { cpuUs: NaN, steadyCpuUs: NaN, steadyPerS: NaN, p99Ms: NaN }

function casesOf({ bytes, count, followed, pending, leave }: Options): Case[] {
  const sweep = bytes.flatMap(entryBytes =>
    count.map((readCount): Case => ({
      name: 'one-by-one',
      size: `${entryBytes} B, COUNT ${readCount}`,
      run: context => oneByOne(context, entryBytes, readCount),
    })),
  )
  const cold = (name: string, recover: typeof takeOver): Case => ({
    name,
    size: `${pending} pending`,
    isCold: true,
    run: context => recover(context, { pending, leaveMib: ON_DISK.includes(context.peer.name) ? leave : undefined }),
  })
  return [
    ...sweep,
    { name: 'gateway-floor', run: gatewayFloor },
    ...followed.map((streams): Case => ({
      name: 'gateway-followed',
      size: `${streams} streams`,
      isMillraceOnly: streams > XREAD_STREAMS_MAX,
      async run(context) {
        const figures = await gatewayFollowed(context, streams)
        return streams < WEIGHED_STREAMS_MIN ? { ...figures, followedBytes: NaN } : figures
      },
    })),
    { name: 'many-groups', run: manyGroups },
    cold('take-over', takeOver),
    { ...cold('reread', reread), makesPasses: true },
  ]
}

/** Millrace, Redis or else Valkey, and Kvrocks if there is one, in this order. */
function serversOf({ kvrocks }: Options): Server[] {
  const program = findProgram(referenceProgram())
  if (program === undefined) throw new UsageError('Redis was not found; --redis names its program')
  const kind = isValkey(program) ? 'valkey' : 'redis'
  return findServers({ [kind]: program, kvrocks, peers: kvrocks === undefined ? [kind] : [kind, 'kvrocks'] })
}

function peerOf({ kind, program }: Server, { budget }: Options): Peer {
  const flags: string[] = []
  if (budget !== undefined && kind === 'millrace') flags.push('--memory-budget', `${budget}mb`)
  if (budget !== undefined && kind === 'kvrocks') flags.push('--rocksdb.block_cache_size', String(budget >> 1))
  return new Peer(kind, 'everysec', flags, program)
}

/** Prints the row of a case. */
async function compare(each: Case, servers: readonly Server[], options: Options, output: Output): Promise<Result> {
  const title = each.size === undefined ? each.name : `${each.name}, ${each.size}`
  const sides = servers.filter(({ kind }) =>
    kind === 'kvrocks' ? each.isCold : kind === 'millrace' || !each.isMillraceOnly,
  )
  const medianOf = await alternate(sides, options.rounds, server =>
    peerOf(server, options)
      .use(peer => {
        const context = { peer, scale: options.scale, phaseSeconds: Infinity }
        return each.makesPasses === true ? each.run(context) : fromEmpty(context, each.run)
      })
      .catch((error: Error) => {
        const text = `${server.label} failed with ${title}: ${error.message}`
        if (server.kind === 'kvrocks') output.paragraph(text)
        else output.fail(text)
        return NO_FIGURES
      }),
  )
  const figures = (name: string): number[] => sides.map(side => medianOf(side, name))
  const cell = (name: string): string => sides.map(side => formatNumber(medianOf(side, name))).join(' / ')
  const [millrace, redis = NaN, kvrocks = NaN] = figures('steadyCpuUs')
  const ratios = [redis / millrace, kvrocks / millrace]
  output.row(title, cell('steadyCpuUs'), ...ratios, cell('cpuUs'), cell('steadyPerS'), cell('p99Ms'))
  return { ...each, cpuUs: millrace, ratio: redis / millrace, followedBytes: figures('followedBytes')[0] }
}

function describeFollowed({ size, cpuUs, followedBytes }: Result, floor: Result | undefined): string {
  const facts = [
    ...(floor === undefined ? [] : [`a message costs ${formatNumber(cpuUs / floor.cpuUs)} times gateway-floor`]),
    ...(Number.isFinite(followedBytes) ? [`a stream takes ${Math.round(followedBytes)} bytes beside its name`] : []),
  ]
  return facts.length === 0 ? '' : `With ${size} on a connection, ${facts.join(', and ')}.`
}

function describeSetup({ leave, budget }: Options, servers: readonly Server[]): string {
  const { revision, date, machine, storage } = describeConditions(tmpdir())
  return [
    `${servers.map(({ label }) => label).join('; ')}. Revision ${revision}, ${date}. ${machine}, ${storage}.`,
    ...(budget === undefined ? [] : [`Millrace has \`memory-budget ${budget}mb\`.`]),
    ...(leave === undefined ? [] : [`Millrace and Kvrocks restart with ${leave} MiB of memory available.`]),
    "Cells are Millrace / Redis / Kvrocks, and a ratio is a peer's CPU time over Millrace's.",
  ].join(' ')
}

export const benchmark: Benchmark<Options> = {
  options: [
    onlyOption(NAMES),
    option('--bytes <list>', 'entry sizes of one-by-one', wholeList, [300]),
    option('--count <list>', 'COUNTs of one-by-one, each run with each size', wholeList, [1]),
    option('--followed <list>', 'streams on each connection of gateway-followed', wholeList, [1000, 100_000]),
    option('--pending <n>', `entries of take-over and reread, a multiple of ${PENDING_STEP}`, whole, 2_000_000),
    option('--scale <x>', 'multiply the messages of the other cases by this', positive, 1),
    option('--rounds <n>', 'report the median of this many runs', whole, 1),
    option('--leave <mib>', 'memory left to Millrace and Kvrocks, with the file cache, in take-over and reread', whole),
    option('--budget <mib>', 'memory-budget; Kvrocks gets half as its block cache', whole),
    option('--kvrocks <program>', 'the Kvrocks server', executable, findProgram('kvrocks')),
  ],
  columns: [
    'Case',
    'CPU µs a message',
    'Redis ratio',
    'Kvrocks ratio',
    'Fresh CPU µs',
    'Messages/s',
    "Another client's p99, ms",
  ],
  async run(options, output) {
    const { kvrocks, leave } = options
    if (options.pending % PENDING_STEP !== 0) throw new UsageError(`--pending must be a multiple of ${PENDING_STEP}`)
    if (Math.max(...options.bytes) > ENTRY_BYTES_MAX) throw new UsageError(`--bytes must be at most ${ENTRY_BYTES_MAX}`)
    const servers = serversOf(options)
    const cases = casesOf(options).filter(({ name }) => options.only.includes(name))
    output.paragraph(describeSetup(options, servers))
    if (kvrocks === undefined && cases.some(({ isCold }) => isCold)) {
      output.paragraph('Kvrocks was not found; --kvrocks names its program.')
    }
    if (leave !== undefined && memInfoMib('SwapTotal') > 0) {
      output.paragraph('Swap is on, so more memory may be available.')
    }
    const results: Result[] = []
    for (const each of cases) results.push(await compare(each, servers, options, output))
    const floor = results.find(({ name }) => name === 'gateway-floor')
    const followed = results.filter(({ name }) => name === 'gateway-followed')
    for (const text of followed.map(result => describeFollowed(result, floor))) if (text !== '') output.paragraph(text)
    const sweep = results.filter(({ name, ratio }) => name === 'one-by-one' && Number.isFinite(ratio))
    if (sweep.length < 2) return
    const [worst] = sweep.toSorted((a, b) => a.ratio - b.ratio)
    output.paragraph(`The worst ratio of one-by-one is ${formatNumber(worst.ratio)}, with ${worst.size}.`)
  },
}

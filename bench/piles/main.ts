// npm run bench -- piles: what the same backlog costs in few and in many streams. Each point has a fresh server with
// its default settings. After the fill, entries are read and acknowledged one at a time.

import { writeFileSync } from 'node:fs'
import type { Benchmark } from '../harness/benchmark.js'
import { Client } from '../harness/client.js'
import { deviceWrittenBytes, flushFileSystem } from '../harness/device.js'
import type { Figures } from '../harness/figures.js'
import { withProbe } from '../harness/load-generator.js'
import { onlyOption, option, positive, whole, wholeList } from '../harness/options.js'
import { fromEmpty } from '../harness/passes.js'
import { Peer } from '../harness/peer.js'
import { findProgram, referenceProgram } from '../harness/programs.js'
import { WatchedPeer } from '../harness/watched-peer.js'
import { LOADS } from './loads.js'
import type { Pile } from './loads.js'
import { plotOf } from './plot.js'
import type { Point } from './plot.js'

const SERVERS = ['millrace', 'kvrocks', 'redis'] as const
const DRAIN_SECONDS = 10
const COLUMNS = [
  ['steadyPerS', 'adds/s'],
  ['perS', 'fresh adds/s'],
  ['steadyCpuUs', 'CPU µs'],
  ['amplification', 'bytes written per byte'],
  ['maxMs', 'longest wait ms'],
  ['iterationMs', 'longest iteration ms'],
  ['drainPerS', 'reads and acks/s'],
  ['peakMib', 'peak MiB'],
  ['done', 'done'],
] as const

interface Options {
  readonly load: string
  readonly keys: readonly number[]
  readonly bytes: number
  readonly gb: number
  readonly seconds: number
  readonly only: readonly (typeof SERVERS)[number][]
  readonly plot?: string
}

/** The bytes written include a last checkpoint, or what a peer compacts or rewrites until it is idle. */
async function measure(name: string, pile: Pile): Promise<Figures> {
  const [{ peer }, load] = [pile, LOADS[name]]
  await load.prepare?.(pile)
  flushFileSystem(peer.dir)
  const before = deviceWrittenBytes(peer.dir)
  const fill = await withProbe(pile, () => load.fill(pile))
  if (peer.name === 'millrace') await (await Client.connect(peer.port)).call('SAVE')
  else await peer.settle()
  flushFileSystem(peer.dir)
  const amplification = (deviceWrittenBytes(peer.dir) - before) / (fill.operations * pile.entryBytes)
  const drain =
    pile.isRepeat === true ? undefined : await load.drain?.({ ...pile, phaseSeconds: DRAIN_SECONDS }, fill.operations)
  const iterationMs = peer instanceof WatchedPeer ? peer.longestIterationMs : NaN
  return { ...fill, amplification, iterationMs, drainPerS: drain?.perS ?? NaN }
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--load <name>', 'what piles up').choices(Object.keys(LOADS)).default('streams'),
    option('--keys <list>', 'numbers of streams or other keys', wholeList, [10, 2000, 20_000, 200_000]),
    option('--bytes <n>', 'of one entry', whole, 1000),
    option('--gb <n>', 'of all entries', positive, 1),
    option('--seconds <n>', 'the longest time for a fill', positive, 120),
    onlyOption(SERVERS),
    option('--plot <file>', 'write the curves as SVG'),
  ],
  columns: ['server', 'keys', ...COLUMNS.map(([, title]) => title)],
  async run(options, output) {
    const programs = { millrace: process.execPath, kvrocks: 'kvrocks', redis: referenceProgram() }
    const missing = options.only.filter(server => findProgram(programs[server]) === undefined)
    for (const server of missing) output.paragraph(`${programs[server]} is not on the PATH, so it is left out.`)
    const points: Point[] = []
    for (const keys of options.keys) {
      for (const server of options.only.filter(name => !missing.includes(name))) {
        const peer = server === 'millrace' ? WatchedPeer.millrace() : new Peer(server, 'everysec')
        const entries = Math.ceil((options.gb * 1e9) / options.bytes)
        const pile = {
          peer,
          keys,
          entries,
          entryBytes: options.bytes,
          scale: options.gb,
          phaseSeconds: options.seconds,
        }
        const [measured, peakBytes] = await peer.use(() =>
          peer.withPeakMemory(() => fromEmpty(pile, each => measure(options.load, each))),
        )
        const figures: Figures = { ...measured, peakMib: peakBytes / 2 ** 20 }
        points.push({ server, keys, figures })
        output.row(server, String(keys), ...COLUMNS.map(([name]) => figures[name]))
      }
    }
    if (options.plot !== undefined) writeFileSync(options.plot, plotOf(points))
  },
}

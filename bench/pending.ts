// `npm run bench:pending`: what pending entries cost, by how many there are. A server of each kind is filled for each
// size, and they take turns in short slices, since a shared machine's speed changes within seconds. Prints a table,
// and writes it to --out FILE. --rounds N (9), --sizes N,N,… (1000,100000,1000000).

import { writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { PAIR } from './alternate.js'
import { median } from './figures.js'
import type { Row } from './load.js'
import { benchmarkCommand, whole, wholeList } from './options.js'
import { table } from './output.js'
import { Peer } from './peer.js'
import { deliver, pendingRows, SIZES } from './pending-rows.js'
import { fill, xautoclaim } from './rows.js'

const { rounds, sizes, out } = benchmarkCommand('pending')
  .option('--rounds <n>', 'slices per row', whole, 9)
  .option('--sizes <list>', 'numbers of pending entries', wholeList, [...SIZES])
  .option('--out <file>', 'also write the table here')
  .parse()
  .opts<{ rounds: number; sizes: number[]; out?: string }>()
const MEMORY = 'memory'
/** Of a slice: so long that the clock of the kernel, 10 ms, does not tell. */
const SLICE_MS = 400
/** Slices before those that count, in which the server compiles. */
const WARM_SLICES = 2

/** Rows of one size, by their name without it. */
function rowsOf(size: number): Map<string, Row> {
  const rows = pendingRows.filter(row => row.name.endsWith(`-${size}`) && !row.name.startsWith('xautoclaim-1'))
  const named = rows.map(row => [row.name.slice(0, -`-${size}`.length), row] as const)
  return new Map([...named, ['xautoclaim-last', xautoclaim(size - 100)]])
}

/** By row, server and size: CPU microseconds per operation, or bytes per pending entry. */
const samples = new Map<string, number[]>()

function note(row: string, peer: Peer, size: number, figure: number): void {
  const key = `${row} ${peer.name} ${size}`
  samples.set(key, [...(samples.get(key) ?? []), figure])
}

async function prepare(peer: Peer, size: number): Promise<void> {
  await peer.start()
  await fill(peer.port, 1, size)
  await peer.settle()
  const before = peer.rssAnonBytes()
  await deliver(peer.port, size)
  await peer.settle()
  note(MEMORY, peer, size, (peer.rssAnonBytes() - before) / size)
}

/** CPU microseconds per operation. */
async function slice(peer: Peer, row: Row): Promise<number> {
  const [cpu, beganMs] = [peer.cpuSeconds(), performance.now()]
  let done = 0
  while (performance.now() - beganMs < SLICE_MS)
    done += (await row.measure(peer.port, 1 + (done >> 1), done)).operations
  return ((peer.cpuSeconds() - cpu) * 1e6) / done
}

const servers = PAIR.flatMap(name => sizes.map(size => ({ peer: new Peer(name, 'everysec'), size, of: rowsOf(size) })))
try {
  for (const { peer, size } of servers) await prepare(peer, size)
  for (const row of servers[0].of.keys()) {
    process.stderr.write(`${row}\n`)
    for (let round = -WARM_SLICES; round < rounds; round++) {
      for (const { peer, size, of } of servers) {
        const us = await slice(peer, of.get(row)!)
        if (round >= 0) note(row, peer, size, us)
      }
    }
  }
} finally {
  for (const { peer } of servers) await peer.remove()
}

const rows = [...new Set([...samples.keys()].map(key => key.split(' ')[0]))].filter(row => row !== MEMORY)
const figure = (row: string, peer: string, size: number): number =>
  median(samples.get(`${row} ${peer} ${size}`) ?? [NaN])
const shown = (value: number): string => (value >= 100 ? value.toFixed(0) : value.toPrecision(2))
const growth = (row: string, peer: string): string => {
  return (figure(row, peer, sizes[sizes.length - 1]) / figure(row, peer, sizes[0])).toFixed(1)
}
const heads = sizes.map(size => size.toLocaleString('en'))
const lines = [
  table(
    ['row', ...PAIR.flatMap(peer => [...heads.map(head => `${peer} ${head}`), 'growth'])],
    rows.map(row => [
      row,
      ...PAIR.flatMap(peer => [...sizes.map(size => shown(figure(row, peer, size))), `**${growth(row, peer)}**`]),
    ]),
  ),
  '',
  ...PAIR.map(peer => {
    const bytes = sizes.map((size, i) => `${shown(figure(MEMORY, peer, size))} among ${heads[i]}`)
    return `- Anonymous resident memory per pending entry, ${peer}, bytes: ${bytes.join(', ')}.`
  }),
]
const head = [
  '# Pending entries',
  '',
  `Server CPU in microseconds per operation (user + system time of the whole process), medians of ${rounds} rounds;`,
  `${cpus().length} x ${cpus()[0].model}, Node.js ${process.version}; both with an append-only log, everysec. *Growth*`,
  'is the last size by the first. Written by `npm run bench:pending`; the rows are those of `bench/pending-rows.ts`.',
  '',
]
const text = [...head, ...lines, ''].join('\n')
process.stdout.write(text)
if (out !== undefined) writeFileSync(out, text)

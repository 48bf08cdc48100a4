// npm run bench:floor [-- --rounds N]: how much is left to gain at pipeline 1. redis-server, Millrace and a server that
// makes nothing but the system calls (floor.cc) take turns in those rows; prints a table in Markdown.

import { benchmarkCommand, whole } from '../harness/options.js'
import { table } from '../harness/output.js'
import { compare, joined } from './comparison.js'
import { setting } from './report.js'
import { rows } from './rows/rows.js'
import type { Sample } from './sample.js'
import { FULL, sampleAll } from './sampling.js'

const ROWS = ['get-p1', 'set-p1', 'xadd-p1', 'xadd-always-p1']
const SERVERS = ['redis', 'millrace', 'floor'] as const
const HEAD = ['row', 'server', '/s', 'of Redis', 'spread', 'of the floor', 'CPU µs', 'load']

function cells(own: Sample[], redis: Sample[], floor: Sample[]): string[] {
  const against = (peer: Sample[]) => compare({ peer: [joined(peer)], millrace: [joined(own)] })
  const { millrace: figures, throughputRatio } = against(redis)
  return [
    Math.round(figures.perSecond).toLocaleString('en'),
    throughputRatio.toFixed(2),
    `${Math.round(100 * compare({ peer: redis, millrace: own }).throughputRatioSpread)} %`,
    against(floor).throughputRatio.toFixed(2),
    figures.cpuUs.toFixed(1),
    `${Math.round(100 * figures.loadShare)} %`,
  ]
}

const program = benchmarkCommand('floor').option('--rounds <n>', 'rounds per row', whole, 5)
const { rounds } = program.parse().opts<{ rounds: number }>()
const lines: string[][] = []
for (const row of rows.filter(({ name }) => ROWS.includes(name))) {
  const [{ samples }] = await sampleAll([row], SERVERS, rounds, FULL)
  const [redis, , floor] = samples
  for (const [i, server] of SERVERS.entries()) lines.push([row.name, server, ...cells(samples[i], redis, floor)])
}
process.stdout.write(`${setting()}\nFigures of all ${rounds} rounds together.\n\n${table(HEAD, lines)}\n`)

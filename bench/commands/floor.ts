// npm run bench -- floor [--rounds N]: how much is left to gain at pipeline 1. redis-server, Millrace and a server that
// makes nothing but the system calls (floor.cc) take turns in those rows; prints a table in Markdown.

import type { Benchmark } from '../harness/benchmark.js'
import { option, whole } from '../harness/options.js'
import { compare, joined } from './comparison.js'
import { setting } from './report.js'
import { rows } from './rows/rows.js'
import type { Sample } from './sample.js'
import { FULL, sampleAll } from './sampling.js'

const ROWS = ['get-p1', 'set-p1', 'xadd-p1', 'xadd-always-p1']
const SERVERS = ['redis', 'millrace', 'floor'] as const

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

export const benchmark: Benchmark<{ rounds: number }> = {
  options: [option('--rounds <n>', 'rounds per row', whole, 5)],
  columns: ['row', 'server', '/s', 'of Redis', 'spread', 'of the floor', 'CPU µs', 'load'],
  async run({ rounds }, output) {
    output.paragraph(`${setting()}\nFigures of all ${rounds} rounds together.`)
    for (const row of rows.filter(({ name }) => ROWS.includes(name))) {
      const [{ samples }] = await sampleAll([row], SERVERS, rounds, FULL)
      const [redis, , floor] = samples
      for (const [i, server] of SERVERS.entries()) output.row(row.name, server, ...cells(samples[i], redis, floor))
    }
  },
}

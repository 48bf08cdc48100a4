// npm run bench -- pauses: the most CPU time that the server's main thread takes while another client's PING waits,
// for every command of the table on large cold values. Other processes hardly change that figure.

import { Option } from 'commander'
import { lineOf, sampled } from '../../test/fault/bounded-work/requests.js'
import { sweepUnderLimit } from '../../test/fault/bounded-work/under-limit.js'
import { VALUES } from '../../test/fault/bounded-work/values.js'
import type { Benchmark } from '../harness/benchmark.js'
import { positive } from '../harness/options.js'

const PAUSE_MS_MAX = 50
const LINE_CHARACTERS_MAX = 60

interface Options {
  readonly value: readonly string[]
  readonly request: string
  readonly stride: number
  readonly scale: number
}

const NAMES = VALUES.map(({ name }) => name)

export const benchmark: Benchmark<Options> = {
  options: [
    new Option('--value <name...>', 'only these values').choices(NAMES).default(NAMES),
    new Option('--request <regex>', 'only the requests that match, in upper case').default(''),
    new Option('--stride <n>', 'of the variants of a command, send every nth').argParser(positive).default(1),
    new Option('--scale <x>', 'multiply the sizes by this').argParser(positive).default(1),
  ],
  columns: ['value', 'request', 'pause, ms', 'memory, MiB', 'reply'],
  async run(options, output) {
    const pattern = new RegExp(options.request)
    for (const value of VALUES.filter(({ name }) => options.value.includes(name))) {
      const size = Math.ceil(value.sizes[1] * options.scale)
      const outcomes = sweepUnderLimit(value, size, all =>
        sampled(all, options.stride).filter(one => pattern.test(lineOf(one))),
      )
      const others = { count: 0, pauseMs: 0, peakMib: 0 }
      for await (const { request, reply, pauseMs, peakMib } of outcomes) {
        const line = lineOf(request).slice(0, LINE_CHARACTERS_MAX)
        if (pauseMs <= PAUSE_MS_MAX && !reply.startsWith('-OOM')) {
          others.count++
          others.pauseMs = Math.max(others.pauseMs, pauseMs)
          others.peakMib = Math.max(others.peakMib, peakMib)
          continue
        }
        output.row(value.name, line, pauseMs, peakMib, reply.startsWith('-') ? reply.split(' ')[0] : '')
        if (line.startsWith('X') && pauseMs > PAUSE_MS_MAX)
          output.fail(`${line} exceeds ${PAUSE_MS_MAX} ms on ${value.name}`)
      }
      output.row(value.name, `the other ${others.count} requests, at most`, others.pauseMs, others.peakMib, '')
    }
  },
}

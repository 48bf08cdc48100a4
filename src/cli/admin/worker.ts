// millrace worker: a live table of consumer groups, their consumers, lag, pending entries, ages and rates. It only
// reads, so it may run beside anything, on Millrace and on Redis.

import { setTimeout as sleep } from 'node:timers/promises'
import { Connection } from 'millrace-client/internal'
import { systemClock } from 'millrace-shared/clock'
import { streamFigures } from 'millrace-client/worker'
import type { RedisClient, StreamFigures } from 'millrace-client/worker'
import { UsageError } from '../../base/errors.js'
import { printable, printableJson } from '../../base/printable.js'
import { groupRates, groupTable } from './group-table.js'
import { tool } from './tool-arguments.js'
import { CONNECTION_OPTIONS, connectToolToAll, serverTarget, splitUrl } from './tool-connection.js'

const SCAN_COUNT = 1000
const STREAMS_MAX = 100
const HOME_AND_CLEAR = '\x1b[H\x1b[J'

/** @throws UsageError for arguments that make no sense, or a server that does not answer */
export const runWorkerCommand = tool('worker', {
  summary: 'Shows the consumer groups of streams (all streams when none is named) until it is interrupted.',
  ...CONNECTION_OPTIONS,
  '[stream...]': '',
  '-i, --interval <seconds>': { help: 'time between two looks', default: '1' },
  '-n, --count <looks>': 'end after so many looks',
  '--json': 'one JSON object per look, a line each',
}).action(async (args, options, output) => {
  const { url, rest: streams } = splitUrl(args, options.url)
  const intervalMs = number('interval', options.interval, 0.01) * 1000
  const rounds = options.count === undefined ? Infinity : number('count', options.count, 1)
  const target = serverTarget({ ...options, url })
  using redis = await connectToolToAll(target, `the server at ${target.label} did not answer`)
  try {
    let before = { atUs: 0, figures: [] as StreamFigures[] }
    for (let round = 1; round <= rounds; round++) {
      if (round > 1) await sleep(intervalMs)
      const names = streams.length > 0 ? streams : await streamNames(redis)
      const [atUs, figures] = [systemClock.monotonicUs(), await figuresOf(redis, names)]
      const rates = groupRates(before.figures, figures, (atUs - before.atUs) / 1e6)
      if (options.json !== true) output.out(`${rounds === Infinity ? HOME_AND_CLEAR : ''}${groupTable(figures, rates)}`)
      else output.out(`${printableJson(JSON.stringify({ streams: figures, rates: Object.fromEntries(rates) }))}\n`)
      before = { atUs, figures }
    }
  } catch (error) {
    throw new UsageError(`the server at ${target.label} did not answer: ${printable((error as Error).message)}`)
  }
})

function number(name: string, text: string, least: number): number {
  const value = Number(text)
  if (!(value >= least)) throw new UsageError(`--${name} is a number of at least ${least}, not '${text}'`)
  return value
}

async function streamNames(redis: RedisClient): Promise<string[]> {
  const names = new Set<string>()
  for (const node of Connection.borrow(redis).primaries()) {
    for (let cursor = '0'; names.size < STREAMS_MAX;) {
      const [next, keys] = await node.text<[string, string[]]>('SCAN', cursor, 'COUNT', SCAN_COUNT, 'TYPE', 'stream')
      for (const key of keys) names.add(key)
      if ((cursor = next) === '0') break
    }
  }
  return [...names].sort().slice(0, STREAMS_MAX)
}

/** A stream that went away between the two looks, or is none, is left out. */
async function figuresOf(redis: RedisClient, names: readonly string[]): Promise<StreamFigures[]> {
  const found: StreamFigures[] = []
  for (const name of names) {
    try {
      found.push(await streamFigures(redis, name))
    } catch (error) {
      if (!/no such key|WRONGTYPE|NOGROUP/.test((error as Error).message)) throw error
    }
  }
  return found
}

// millrace worker: a live table of consumer groups, their consumers, lag, pending entries, ages and rates. It only
// reads, so it may run beside anything, on Millrace and on Redis.

import { setTimeout as sleep } from 'node:timers/promises'
import { Connection } from 'millrace-client/internal'
import { systemClock } from 'millrace-client/shared/clock'
import { streamFigures } from 'millrace-client/worker'
import type { RedisClient, StreamFigures } from 'millrace-client/worker'
import { UsageError } from '../../base/errors.js'
import { printable, printableJson } from '../../base/printable.js'
import type { ToolOutput, ToolRun } from '../../base/tool.js'
import { groupRates, groupTable } from './group-table.js'
import { parsed, toolCommand } from './tool-arguments.js'
import { addConnectionOptions, connectToolToAll, serverTarget, splitUrl } from './tool-connection.js'
import type { ConnectionFlags } from './tool-connection.js'

interface Options extends ConnectionFlags {
  readonly interval: string
  readonly count?: string
  readonly json?: boolean
}

const SCAN_COUNT = 1000
const STREAMS_MAX = 100
const HOME_AND_CLEAR = '\x1b[H\x1b[J'

/** @throws UsageError for arguments that make no sense, or a server that does not answer */
export const runWorkerCommand: ToolRun = async (argv, output) => {
  const given = parse(argv, output)
  if (given === undefined) return 0
  const { streams, options } = given
  const intervalMs = number('interval', options.interval, 0.01) * 1000
  const rounds = options.count === undefined ? Infinity : number('count', options.count, 1)
  const target = serverTarget(options)
  using redis = await connectToolToAll(target, `the server at ${target.label} did not answer`)
  try {
    let before: Shown | undefined
    for (let round = 1; round <= rounds; round++) {
      if (round > 1) await sleep(intervalMs)
      const names = streams.length > 0 ? streams : await streamNames(redis)
      const now: Shown = { atUs: systemClock.monotonicUs(), streams: await figuresOf(redis, names) }
      output.out(shown(before, now, options.json === true, rounds === Infinity))
      before = now
    }
    return 0
  } catch (error) {
    throw new UsageError(`the server at ${target.label} did not answer: ${printable((error as Error).message)}`)
  }
}

interface Shown {
  readonly atUs: number
  readonly streams: readonly StreamFigures[]
}

function shown(before: Shown | undefined, now: Shown, json: boolean, live: boolean): string {
  const seconds = before === undefined ? 0 : (now.atUs - before.atUs) / 1e6
  const rates = groupRates(before?.streams ?? [], now.streams, seconds)
  if (!json) return `${live ? HOME_AND_CLEAR : ''}${groupTable(now.streams, rates)}`
  return `${printableJson(JSON.stringify({ streams: now.streams, rates: Object.fromEntries(rates) }))}\n`
}

function parse(argv: readonly string[], output: ToolOutput): { streams: string[]; options: Options } | undefined {
  const summary = 'Shows the consumer groups of streams (all streams when none is named) until it is interrupted.'
  const command = addConnectionOptions(toolCommand('worker', summary, output))
    .argument('[stream...]')
    .option('-i, --interval <seconds>', 'time between two looks', '1')
    .option('-n, --count <looks>', 'end after so many looks')
    .option('--json', 'one JSON object per look, a line each')
  if (!parsed(command, argv)) return undefined
  const options = command.opts<Options>()
  const { url, rest } = splitUrl(command.args, options.url)
  return { streams: rest, options: { ...options, url } }
}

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

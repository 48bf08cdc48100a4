// npm run bench -- mailbox: the highest rate at which one server process turns messages into mailboxes within a given
// p99, while every recipient reads its message. Redis and Millrace take turns at rising rates. The load does not wait
// for the server (open loop), so latency counts from when a message was due.

import { SHARDS, USERS } from './load.js'
import type { Layout } from './load.js'
import { measureMailbox } from './unbatched.js'
import type { MailboxFigures } from './unbatched.js'
import { measureMailboxService, SERVICE_CASES } from './service.js'
import type { ServiceCase, ServiceFigures } from './service.js'
import { UsageError } from '../harness/benchmark.js'
import type { Benchmark, Output } from '../harness/benchmark.js'
import { onlyOption, option, positive, wholeList } from '../harness/options.js'
import { Peer } from '../harness/peer.js'
import { referenceProgram } from '../harness/programs.js'

const SERVERS = ['redis', 'millrace'] as const
const RATES = [500, 2_000, 5_000, 10_000, 15_000, 20_000, 30_000]
/** The specified p99 at 10,000 messages/s, which four Redis processes reached. */
const P99_MS = 131.8
const DELIVERED_MIN = 0.99
/** A server that delivers less is not tried at higher rates. */
const DELIVERED_TO_CONTINUE = 0.5

type ServerName = (typeof SERVERS)[number]
type RungFigures = MailboxFigures & Partial<ServiceFigures>

interface Options {
  readonly case: ServiceCase | 'unbatched'
  readonly seconds: number
  readonly rates: readonly number[]
  readonly p99: number
  readonly only: readonly ServerName[]
  readonly layout: Layout
  readonly eachSecond?: boolean
}

/** Each rung has a fresh server, so that the work which one leaves undone does not slow the next. */
function measureRung(options: Options, name: ServerName, rate: number, tables: string[]): Promise<RungFigures> {
  const { case: load, seconds } = options
  if (load === 'unbatched') {
    const layout = name === 'redis' ? 'buckets' : options.layout
    return new Peer(name, 'everysec').use(peer => measureMailbox(peer, layout, rate, seconds))
  }
  const keep = (table: string): void => void tables.push(`${name}, ${rate} messages/s:\n\n${table}`)
  const onEachSecond = options.eachSecond ? keep : undefined
  const server = name === 'millrace' ? Peer.millrace() : new Peer(name, 'everysec', [], referenceProgram())
  return server.use(peer => measureMailboxService(peer, load, { rate, seconds, onEachSecond }))
}

function cellsOf(r: RungFigures): string[] {
  const ms = (value: number): string => (Number.isFinite(value) ? value.toFixed(1) : 'over the end')
  const percent = (share?: number): string => (share === undefined ? '-' : `${(100 * share).toFixed(1)} %`)
  const costs = [percent(r.cpuShare), r.cpuUs?.toFixed(1) ?? '-', percent(r.clientCpuShare)]
  const appends = [r.appendP50Ms, r.appendP99Ms].map(value => (value === undefined ? '-' : ms(value)))
  return [String(r.rate), percent(r.done), ms(r.p50Ms), ms(r.p99Ms), ...costs, ...appends]
}

async function run(options: Options, output: Output): Promise<void> {
  if (options.eachSecond && options.case === 'unbatched') throw new UsageError('--each-second needs another --case')
  const { seconds, p99, only } = options
  output.paragraph(`${options.case}: ${SHARDS} shards, ${USERS} users, one server, everysec, ${seconds} s per rung.`)
  const best = new Map<ServerName, number>()
  const climbing = new Set(only)
  const tables: string[] = []
  for (const rate of options.rates) {
    for (const name of climbing) {
      const found = await measureRung(options, name, rate, tables)
      output.row(name, ...cellsOf(found))
      if (found.p99Ms <= p99 && found.done >= DELIVERED_MIN) best.set(name, Math.max(rate, best.get(name) ?? 0))
      if (found.done < DELIVERED_TO_CONTINUE) climbing.delete(name)
    }
  }
  for (const table of tables) output.paragraph(table)
  output.paragraph(`The highest of these rates with a p99 of at most ${p99} ms and ${100 * DELIVERED_MIN} % delivered:`)
  for (const name of only) output.paragraph(`${name}: ${best.has(name) ? `${best.get(name)} messages/s` : 'none'}`)
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--case <name>', 'the load')
      .choices(['unbatched', ...SERVICE_CASES])
      .default('unbatched'),
    option('--seconds <n>', 'at each rate', positive, 10),
    option('--rates <list>', 'messages per second', wholeList, RATES),
    option('--p99 <ms>', 'the latency that a server must keep', positive, P99_MS),
    onlyOption(SERVERS),
    option('--layout <name>', "Millrace's layout when unbatched").choices(['stream', 'buckets']).default('stream'),
    option('--each-second', 'also print the latency and the costs of each second'),
  ],
  columns: [
    'server',
    'messages/s',
    'delivered',
    'p50 ms',
    'p99 ms',
    'server CPU',
    'CPU µs',
    'client CPU',
    'append p50 ms',
    'append p99 ms',
  ],
  run,
}

// npm run bench -- history: a history far larger than the smallest memory budget is filled, and then kept at its size
// under traffic, with a replica, backups and kills. It shows what grows with the data or with time.

import { execFile } from 'node:child_process'
import { mkdtempDisposable } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Benchmark, Output } from '../harness/benchmark.js'
import { Client } from '../harness/client.js'
import { percentiles } from '../harness/figures.js'
import { option, positive, whole } from '../harness/options.js'
import type { Peer } from '../harness/peer.js'
import { millraceCommand } from '../harness/programs.js'
import { WatchedPeer } from '../harness/watched-peer.js'
import { EVENT_BYTES, History, LONG, SHORT } from './history.js'
import { Traffic } from './traffic.js'

const MIB = 2 ** 20
const FLAGS = ['--memory-budget', '256mb']
const FILL_STEPS = 3
const ROUNDS = 6
/** The rounds that begin with a backup. */
const BACKUP_ROUNDS = [2, 5]
const LOOK_MS = 100

interface Options {
  readonly gb: number
  readonly streams: number
  readonly minutes: number
  readonly rate: number
}

async function infoOf(server: Peer, field: string): Promise<string | undefined> {
  return new RegExp(`^${field}:(.*)\r`, 'm').exec(await server.call('INFO', 'everything'))?.[1]
}

const millrace = (...args: string[]): Promise<unknown> =>
  promisify(execFile)(process.execPath, [...millraceCommand(), ...args])

async function timed(what: string, output: Output, work: () => Promise<unknown>): Promise<void> {
  const beganMs = performance.now()
  await work()
  output.paragraph(`${what} took ${Math.round((performance.now() - beganMs) / 1000)} s.`)
}

async function backUp({ dir }: Peer): Promise<void> {
  await using target = await mkdtempDisposable(join(dir, '..', 'backup-'))
  await millrace('backup', dir, target.path)
}

async function linkUp(replica: Peer): Promise<void> {
  while ((await infoOf(replica, 'master_link_status')) !== 'up') await sleep(LOOK_MS)
}

/** Runs `work`, kills the servers in turn, and prints a row. */
async function step(
  name: string,
  servers: readonly WatchedPeer[],
  output: Output,
  work: () => Promise<number[] | void>,
): Promise<void> {
  const peaks = servers.map(() => 0)
  const sample = (): void => servers.forEach((server, i) => (peaks[i] = Math.max(peaks[i], server.rssAnonBytes())))
  using _sampler = setInterval(sample, LOOK_MS)
  const beganMs = performance.now()
  const { p99Ms, maxMs } = percentiles((await work()) ?? [])
  const seconds = (performance.now() - beganMs) / 1000
  for (const [i, server] of servers.entries()) {
    const [pauseMs, diskGb] = [server.longestIterationMs, server.diskBytes() / 1e9]
    const liveGb = Number(await infoOf(server, 'store_live_bytes')) / 1e9
    await server.end('SIGKILL')
    const restartS = (await server.start(server.port)) / 1000
    const [role, waits] = i === 0 ? ['primary', [p99Ms, maxMs]] : ['replica', [NaN, NaN]]
    output.row(name, seconds, role, peaks[i] / MIB, liveGb, diskGb, restartS, pauseMs, ...waits)
  }
}

/** Returns the keys whose ends or lengths differ. */
async function differences(primary: Peer, replica: Peer, history: History): Promise<string[]> {
  await primary.settle()
  const [ofPrimary, ofReplica] = await Promise.all([primary, replica].map(({ port }) => Client.connect(port)))
  await ofPrimary.call('SET', 'compared', 1)
  await ofPrimary.call('WAIT', 1, 0)
  const ends = async (client: Client, key: string): Promise<string> =>
    JSON.stringify(
      await Promise.all([
        client.call('XLEN', key),
        client.call('XRANGE', key, '-', '+', 'COUNT', 1),
        client.call('XREVRANGE', key, '+', '-', 'COUNT', 1),
      ]),
    )
  const differing: string[] = []
  for (const key of [LONG, ...Array.from({ length: history.shortStreams }, (_, i) => `${SHORT}${i}`)]) {
    const [wanted, got] = await Promise.all([ends(ofPrimary, key), ends(ofReplica, key)])
    if (wanted !== got) differing.push(key)
  }
  return differing
}

async function keep(
  primary: WatchedPeer,
  replica: WatchedPeer,
  history: History,
  options: Options,
  output: Output,
): Promise<void> {
  const traffic = new Traffic(primary, history)
  const client = await Client.connect(primary.port)
  await traffic.createGroups(client)
  await client.call('XCFGSET', LONG, 'MAXBYTES', Math.ceil((options.gb * 1e9 * 2) / 3))
  await client.call('XPREFIXSET', SHORT, 'MAXTOTALBYTES', Math.ceil((options.gb * 1e9) / 3))
  const rounds = async (): Promise<void> => {
    for (let round = 1; round <= ROUNDS; round++) {
      await step(`round ${round}`, [primary, replica], output, async () => {
        await Promise.all([
          sleep((options.minutes * 60_000) / ROUNDS),
          round === 1 && timed('The full sync', output, () => linkUp(replica)),
          BACKUP_ROUNDS.includes(round) && timed('A backup', output, () => backUp(primary)),
        ])
        if (round > 1 && (await infoOf(primary, 'sync_full')) !== '0')
          output.fail('the replica needed another full sync')
        return traffic.waitsMs.splice(0)
      })
    }
    const missing = await traffic.stop()
    if (missing > 0) output.fail(`${missing} deliveries never came`)
  }
  await Promise.all([traffic.run(options.rate), rounds()])
  const counts = Object.entries(traffic.counts).map(([name, count]) => `${Math.round(count)} ${name}`)
  output.paragraph(`Of ${history.last} events: ${counts.join(', ')}.`)
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--gb <n>', 'of the events that are kept', positive, 30),
    option('--streams <n>', 'short streams, which have a third of the events', whole, 20_000),
    option('--minutes <n>', 'of traffic', positive, 60),
    option('--rate <n>', 'new events a second', whole, 1000),
  ],
  columns: [
    'step',
    'seconds',
    'server',
    'peak memory, MiB',
    'stored, GB',
    'files, GB',
    'restart, s',
    'longest pause, CPU ms',
    "a PING's P99, ms",
    'longest',
  ],
  async run(options, output) {
    const history = new History(options.streams)
    const primary = WatchedPeer.millrace(...FLAGS)
    await primary.use(async () => {
      for (let part = 1; part <= FILL_STEPS; part++) {
        const gb = (options.gb * part) / FILL_STEPS
        await step(`fill to ${+gb.toPrecision(3)} GB`, [primary], output, () =>
          history.fill(primary.port, Math.ceil((gb * 1e9) / EVENT_BYTES)),
        )
      }
      const replica = WatchedPeer.millrace(...FLAGS, '--replicaof', primary.host, String(primary.port))
      await replica.use(async () => {
        await keep(primary, replica, history, options, output)
        const differing = await differences(primary, replica, history)
        if (differing.length > 0)
          output.fail(`${differing.length} streams differ on the replica, such as ${differing[0]}`)
      })
      await primary.end('SIGTERM')
      await timed('The check', output, () => millrace('check', primary.dir))
    })
  },
}

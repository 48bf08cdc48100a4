// npm run bench -- cluster: time until writes resume, XADD with three copies beside Redis and JetStream, and what an
// idle node costs. Everything runs on this machine with default settings and a three-member etcd.

import { setTimeout as sleep } from 'node:timers/promises'
import { NodeClient } from '../../test/cluster/client.js'
import { needsEtcd, startCluster, until, withTeardown } from '../../test/cluster/harness.js'
import type { ClusterNode } from '../../test/cluster/harness.js'
import type { Teardown } from '../../test/support/temp-dir.js'
import { median } from '../harness/figures.js'
import { benchmarkCommand, positive, sectionsOption, whole, wholeList } from '../harness/options.js'
import { printHead, printRow } from '../harness/output.js'
import { cpuSecondsOf, rssAnonBytesOf } from '../harness/processes.js'
import { findProgram } from '../harness/programs.js'
import { jetStreamSystem, KEY, millraceSystem, redisSystem } from './systems.js'
import type { System } from './systems.js'

const LAYOUT = { replicas: 2, etcdMembers: 3, etcdArgs: ['--unsafe-no-fsync=false'] }
const LOADS = [
  { clients: 50, pipeline: 16 },
  { clients: 4, pipeline: 256 },
  { clients: 1, pipeline: 1 },
]
/** For the work that a burst leaves behind, which counts as its CPU time. */
const SETTLE_MS = 300
const SECTIONS = { resume: measureResume, xadd: measureXadd, idle: measureIdle }

const command = benchmarkCommand('cluster')
  .addOption(sectionsOption(Object.keys(SECTIONS)))
  .option('--rounds <n>', 'per fault, and per load after one to warm up', whole, 3)
  .option('--seconds <n>', 'of each round of load', positive, 1.5)
  .option('--warm-up <n>', 'seconds of load on each system first', positive, 5)
  .option('--shards <list>', 'cluster sizes for the idle cost', wholeList, [1, 4])
  .option('--idle-seconds <n>', 'how long to measure it', positive, 10)
  .option('--nats <program>', 'the NATS server', 'nats-server')
  .parse()
const options = command.opts()

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)
const rounded = (value: number): string => Math.round(value).toLocaleString('en')

async function measureResume(t: Teardown): Promise<void> {
  const cluster = await startCluster(t, { ...LAYOUT, proxied: true })
  let heal: (() => void) | undefined
  const faults: Record<string, (primary: ClusterNode) => unknown> = {
    'kill -9': primary => primary.kill(),
    SIGSTOP: primary => primary.pause(),
    partition: primary => (heal = cluster.network.partition([primary], [...cluster.nodes, ...cluster.etcd.members])),
    '`cluster failover`': primary => cluster.cli('failover', primary.address),
  }
  printHead('Loss of the primary', 'Writes resume after, median s', 'Longest, s')
  for (const [name, inject] of Object.entries(faults)) {
    const seconds: number[] = []
    while (seconds.length < options.rounds) {
      const [primary, ...replicas] = cluster.nodesOf(await cluster.shardOf(KEY))
      const clients = replicas.map(({ port }) => new NodeClient(port))
      await primary.call('XADD', KEY, '*', 'f', 'v')
      const startMs = performance.now()
      const injected = inject(primary)
      await until('writes resume', () => Promise.any(clients.map(client => client.call('XADD', KEY, '*', 'f', 'v'))))
      seconds.push((performance.now() - startMs) / 1000)
      await injected
      for (const client of clients) client.close()
      heal?.()
      primary.resume()
      await primary.start()
      await cluster.healthy()
    }
    printRow(name, median(seconds).toFixed(2), Math.max(...seconds).toFixed(2))
  }
}

async function runLoad(system: System, { clients, pipeline }: (typeof LOADS)[number], seconds = options.seconds) {
  const producers = await Promise.all(Array.from({ length: clients }, () => system.producer(pipeline)))
  const before = system.pids.map(cpuSecondsOf)
  const startMs = performance.now()
  let entries = 0
  await Promise.all(
    producers.map(async ({ send, close }) => {
      for (; performance.now() - startMs < seconds * 1000; entries += pipeline) await send()
      close()
    }),
  )
  const rate = entries / ((performance.now() - startMs) / 1000)
  const stored = await system.drain()
  if (stored !== entries) throw new Error(`${system.name} acknowledged ${entries} entries and stored ${stored}`)
  await sleep(SETTLE_MS)
  const cpuUs = system.pids.map((pid, i) => ((cpuSecondsOf(pid) - before[i]) / entries) * 1e6)
  return { rate, primaryUs: cpuUs[0], totalUs: sum(cpuUs) }
}

async function measureXadd(t: Teardown): Promise<void> {
  const nats = findProgram(options.nats)
  if (nats === undefined) console.log(`\nJetStream is left out: ${options.nats} was not found.`)
  const cluster = await startCluster(t, LAYOUT)
  const systems = [await millraceSystem(t, cluster), await redisSystem(t)]
  if (nats !== undefined) systems.push(await jetStreamSystem(t, nats))
  const record = async (): Promise<number> => (await cluster.topology()).revisionOf(`shards/${shard.id}`)
  const shard = await cluster.shardOf(KEY)
  const revision = await record()
  for (const system of systems) await runLoad(system, LOADS[0], options.warmUp)
  printHead(
    'Clients × pipeline',
    'Three copies',
    'Entries/s',
    'Range',
    'CPU per entry: primary, µs',
    'All processes, µs',
  )
  for (const load of LOADS) {
    const results = systems.map((): Awaited<ReturnType<typeof runLoad>>[] => [])
    for (let round = 0; round <= options.rounds; round++) {
      for (const [i, system] of systems.entries()) results[i].push(await runLoad(system, load))
    }
    if ((await record()) !== revision) throw new Error('the in-sync set changed during the measurement')
    for (const [i, [, ...rounds]] of results.entries()) {
      const rates = rounds.map(({ rate }) => rate)
      const range = `${rounded(Math.min(...rates))}–${rounded(Math.max(...rates))}`
      const cpu = (['primaryUs', 'totalUs'] as const).map(name => median(rounds.map(one => one[name])).toFixed(1))
      printRow(`${load.clients} × ${load.pipeline}`, systems[i].name, rounded(median(rates)), range, ...cpu)
    }
  }
}

async function measureIdle(): Promise<void> {
  printHead(
    'Idle nodes',
    'Per node: CPU, % of a core',
    'Memory, MiB',
    'etcd requests/s',
    'etcd traffic, B/s',
    'Records, B',
    'Per etcd member: CPU, %',
    'Memory, MiB',
  )
  for (const shards of options.shards) await withTeardown(t => measureIdleCluster(t, shards))
}

async function measureIdleCluster(t: Teardown, shards: number): Promise<void> {
  const cluster = await startCluster(t, { shards, ...LAYOUT, proxied: true })
  const { nodes, etcd } = cluster
  const recordBytes = JSON.stringify([...(await cluster.topology()).records]).length
  await sleep(options.idleSeconds * 300)
  let [requests, bytes] = [0, 0]
  cluster.network.onBytes = (from, to, chunk) => {
    if (!etcd.members.some(({ port }) => port === from || port === to)) return
    bytes += chunk.length
    if (chunk.includes('POST /v3/')) requests++
  }
  const [nodeCost, etcdCost] = await Promise.all(
    [nodes, etcd.members].map(async processes => {
      const mean = (of: (pid: number) => number): number => sum(processes.map(({ pid }) => of(pid!))) / processes.length
      const before = mean(cpuSecondsOf)
      await sleep(options.idleSeconds * 1000)
      return [
        (((mean(cpuSecondsOf) - before) / options.idleSeconds) * 100).toFixed(2),
        rounded(mean(rssAnonBytesOf) / 2 ** 20),
      ]
    }),
  )
  const nodeSeconds = nodes.length * options.idleSeconds
  const traffic = [
    (requests / nodeSeconds).toFixed(1),
    rounded(bytes / nodeSeconds),
    rounded(recordBytes / nodes.length),
  ]
  printRow(nodes.length, ...nodeCost, ...traffic, ...etcdCost)
}

if (needsEtcd.skip) command.error(`error: ${needsEtcd.skip}`)
for (const section of options.only as (keyof typeof SECTIONS)[]) await withTeardown(SECTIONS[section])

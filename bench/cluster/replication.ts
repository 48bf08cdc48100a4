// Time and memory of a full sync of one large stream and of catching up from the backlog, and what one replica adds to
// the primary's CPU time.
// Use an idle machine: sends are batched by time, so a slowed primary makes more of them per command.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { RespClient } from '../../test/support/resp-client.js'
import { benchmark } from '../commands/load.js'
import { benchmarkCommand, whole, wholeOrZero } from '../harness/options.js'
import { printHead, printRow } from '../harness/output.js'
import { Peer } from '../harness/peer.js'
import { cpuSecondsOf, rssAnonBytesOf, sampledWhile } from '../harness/processes.js'

interface Node {
  readonly port: number
  readonly pid: number
  readonly client: RespClient
}

const ENTRY_BYTES = 1000
const ENTRIES_PER_MB = 1e6 / ENTRY_BYTES
/** `share` of --commands in each round. */
const LOADS = [
  { clients: 50, pipeline: 16, share: 1 },
  { clients: 50, pipeline: 1, share: 1 / 4 },
  { clients: 1, pipeline: 1, share: 1 / 16 },
]

const options = benchmarkCommand('replication')
  .option('--mb <n>', 'size of the stream in MB; 0 skips the sync', wholeOrZero, 5000)
  .option('--budget <mib>', 'memory-budget of each server', whole, 512)
  .option('--commands <n>', 'pipelined XADDs per round; 0 skips the CPU comparison', wholeOrZero, 400_000)
  .option('--rounds <n>', 'rounds per load, after one to warm up', whole, 6)
  .parse()
  .opts<{ mb: number; budget: number; commands: number; rounds: number }>()

function withNodes(count: number, use: (nodes: Node[]) => Promise<void>, started: Node[] = []): Promise<void> {
  if (started.length === count) return use(started)
  return Peer.millrace('--memory-budget', `${options.budget}mb`).use(async ({ port, pid }) =>
    withNodes(count, use, [...started, { port, pid, client: await RespClient.connect(port) }]),
  )
}

async function follow(primary: Node, replica: Node): Promise<void> {
  await replica.client.text('REPLICAOF', '127.0.0.1', primary.port)
  await primary.client.text('WAIT', 1, 0)
}

/** Random bytes, which the store cannot compress. */
async function fill({ client }: Node, mb: number): Promise<void> {
  for (let done = 0; done < mb; done++) {
    const bytes = randomBytes(1e6)
    client.socket.cork()
    const replies = Array.from({ length: ENTRIES_PER_MB }, (_, i) =>
      client.text('XADD', 'big', '*', 'f', bytes.subarray(i * ENTRY_BYTES, (i + 1) * ENTRY_BYTES)),
    )
    client.socket.uncork()
    const error = (await Promise.all(replies)).find(reply => reply.startsWith('-'))
    if (error !== undefined) throw new Error(error)
  }
}

async function measureSync(name: string, mb: number, nodes: Node[]): Promise<void> {
  await fill(nodes[0], mb)
  const peaks = nodes.map(({ pid }) => rssAnonBytesOf(pid))
  const cpu = nodes.map(({ pid }) => cpuSecondsOf(pid))
  const sample = (): void => nodes.forEach(({ pid }, i) => (peaks[i] = Math.max(peaks[i], rssAnonBytesOf(pid))))
  const startMs = performance.now()
  await sampledWhile(() => follow(nodes[0], nodes[1]), sample, 20)
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
  const [ours, theirs] = await Promise.all(nodes.map(({ client }) => client.text('XINFO', 'STREAM', 'big')))
  if (ours !== theirs) throw new Error('the replica differs from its primary')
  if (!(await nodes[0].client.text('INFO', 'stats')).includes('sync_full:1\r')) throw new Error('a second full sync')
  const cells = nodes.flatMap(({ pid }, i) => [(cpuSecondsOf(pid) - cpu[i]).toFixed(1), Math.round(peaks[i] / 2 ** 20)])
  printRow(name, mb, seconds, ...cells)
}

/** Two primaries take the same load in turns. The replica changes sides halfway, since no two processes are alike. */
async function measureCpu([first, second, replica]: Node[]): Promise<void> {
  const totals = LOADS.map(() => ({ seconds: [0, 0], commands: 0 }))
  for (const pair of [
    [first, second],
    [second, first],
  ]) {
    await follow(pair[1], replica)
    for (const [i, { clients, pipeline, share }] of LOADS.entries()) {
      const commands = Math.ceil(options.commands * share)
      for (let round = 0; round <= Math.ceil(options.rounds / 2); round++) {
        for (const [replicas, { port, pid, client }] of pair.entries()) {
          const before = cpuSecondsOf(pid)
          await benchmark(port, commands, clients, pipeline, ['XADD', 's:__rand_int__', '*', 'f', 'x'.repeat(100)], 100)
          await client.lines([`WAIT ${replicas} 0`, 'SAVE'])
          await sleep(100)
          if (round > 0) totals[i].seconds[replicas] += cpuSecondsOf(pid) - before
        }
        if (round > 0) totals[i].commands += commands
      }
    }
  }
  printHead('XADD of 100 bytes', 'CPU alone, µs', 'with a replica, µs', 'added')
  for (const [i, { seconds, commands }] of totals.entries()) {
    const cells = seconds.map(total => ((total / commands) * 1e6).toFixed(2))
    const added = ((seconds[1] / seconds[0] - 1) * 100).toFixed(0)
    printRow(`clients ${LOADS[i].clients}, pipeline ${LOADS[i].pipeline}`, ...cells, `${added} %`)
  }
}

if (options.mb > 0) {
  printHead('', 'MB', 'seconds', 'primary: CPU, s', 'peak RssAnon, MiB', 'replica: CPU, s', 'peak RssAnon, MiB')
  await withNodes(2, async nodes => {
    await measureSync('full sync', options.mb, nodes)
    await nodes[1].client.text('REPLICAOF', 'NO', 'ONE')
    await measureSync('from the backlog', Math.min(options.mb, 700), nodes)
  })
}
if (options.commands > 0) await withNodes(3, measureCpu)

// npm run bench -- host: `millrace cluster host` with different numbers of shards, under loads that cost the client
// little. Each host gets the same streams and connections, and the hosts take turns.

import { hashSlot, SLOT_COUNT } from 'millrace-shared/hash-slot'
import { LocalProcess, NODE_READY } from '../../src/cli/cluster/local-process.js'
import { NodeClient } from '../../test/cluster/client.js'
import { needsEtcd, withTeardown } from '../../test/cluster/harness.js'
import { reservePort } from '../../test/support/ports.js'
import { tempDir } from '../../test/support/temp-dir.js'
import type { Teardown } from '../../test/support/temp-dir.js'
import { UsageError } from '../harness/benchmark.js'
import type { Benchmark, Output } from '../harness/benchmark.js'
import { median } from '../harness/figures.js'
import { option, positive, whole, wholeList } from '../harness/options.js'
import { formatNumber } from '../harness/output.js'
import { cpuSecondsOf, ownCpuSeconds } from '../harness/processes.js'
import { millraceCommand } from '../harness/programs.js'
import { encode, WireClient } from '../harness/wire-client.js'

const PAYLOAD = 'x'.repeat(100)
const BATCH = 200
const STREAMS_PER_SHARD = 4
const QUEUE_SCRIPT = `
for _ = 1, ${BATCH} do redis.call('XADD', KEYS[1], 'MAXLEN', '~', 10000, '*', 'payload', ARGV[1]) end
local entries = redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', ${BATCH}, 'STREAMS', KEYS[1], '>')[1][2]
for _, entry in ipairs(entries) do redis.call('XACK', KEYS[1], 'g', entry[1]) end
return #entries`

/** What a connection sends at a time. Each request handles BATCH entries. */
const LOADS: Record<string, (key: string) => { bytes: Buffer; commands: number }> = {
  'Add, read and acknowledge in a script': key => ({
    bytes: encode('EVAL', QUEUE_SCRIPT, 1, key, PAYLOAD),
    commands: 1,
  }),
  'Pipelined `XADD`': key => ({
    bytes: Buffer.concat(Array(BATCH).fill(encode('XADD', key, 'MAXLEN', '~', 10_000, '*', 'payload', PAYLOAD))),
    commands: BATCH,
  }),
}

interface Options {
  readonly shards: readonly number[]
  readonly rounds: number
  readonly seconds: number
}

interface RunningHost {
  readonly shards: number
  readonly pid: number
  readonly streams: readonly { readonly key: string; readonly client: WireClient }[]
}

/** One key in each of `count` equal ranges of slots. */
function spreadKeys(count: number): string[] {
  return Array.from({ length: count }, (_, range) => {
    for (let n = 0; ; n++) if (Math.floor((hashSlot(`s${n}`) * count) / SLOT_COUNT) === range) return `s${n}`
  })
}

async function startHost(t: Teardown, shards: number, keys: readonly string[]): Promise<RunningHost> {
  const port = await reservePort(shards)
  const args = ['--dir', tempDir(t), '--shards', String(shards), '--bind', '127.0.0.1', '--port', String(port)]
  const host = new LocalProcess(
    'the host',
    [process.execPath, ...millraceCommand(), 'cluster', 'host', ...args],
    NODE_READY,
  )
  t.teardown(() => host.kill('SIGTERM'))
  await host.start()
  const streams = keys.map(async key => {
    const owner = port + Math.floor((hashSlot(key) * shards) / SLOT_COUNT)
    const setup = new NodeClient(owner)
    await setup.call('XGROUP', 'CREATE', key, 'g', '$', 'MKSTREAM').finally(() => setup.close())
    const client = await WireClient.connect(owner)
    t.teardown(() => client.close())
    return { key, client }
  })
  return { shards, pid: host.pid!, streams: await Promise.all(streams) }
}

async function runRound({ pid, streams }: RunningHost, load: (typeof LOADS)[string], options: Options) {
  const [serverBefore, clientBefore, startMs] = [cpuSecondsOf(pid), ownCpuSeconds(), performance.now()]
  let entries = 0
  await Promise.all(
    streams.map(async ({ key, client }) => {
      const { bytes, commands } = load(key)
      for (; performance.now() - startMs < options.seconds * 1000; entries += BATCH) await client.send(bytes, commands)
    }),
  )
  const seconds = (performance.now() - startMs) / 1000
  const [serverCores, clientCores] = [cpuSecondsOf(pid) - serverBefore, ownCpuSeconds() - clientBefore]
  return { rate: entries / seconds, serverCores: serverCores / seconds, clientCores: clientCores / seconds }
}

async function measure(t: Teardown, options: Options, output: Output): Promise<void> {
  const keys = spreadKeys(STREAMS_PER_SHARD * Math.max(...options.shards))
  const hosts: RunningHost[] = []
  for (const shards of options.shards) hosts.push(await startHost(t, shards, keys))
  for (const [name, load] of Object.entries(LOADS)) {
    const results = hosts.map((): Awaited<ReturnType<typeof runRound>>[] => [])
    for (let round = 0; round <= options.rounds; round++) {
      for (const [i, host] of hosts.entries()) results[i].push(await runRound(host, load, options))
    }
    const rates = results.map(rounds => rounds.slice(1).map(({ rate }) => rate))
    for (const [i, [, ...rounds]] of results.entries()) {
      const range = `${formatNumber(Math.min(...rates[i]))}–${formatNumber(Math.max(...rates[i]))}`
      const ratio = (median(rates[i]) / median(rates[0])).toFixed(2)
      const cores = (['serverCores', 'clientCores'] as const).map(part =>
        median(rounds.map(one => one[part])).toFixed(2),
      )
      output.row(name, hosts[i].shards, median(rates[i]), range, ratio, ...cores)
    }
  }
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--shards <list>', 'the hosts to compare', wholeList, [1, 2]),
    option('--rounds <n>', 'per load, after one to warm up', whole, 5),
    option('--seconds <n>', 'of each round', positive, 3),
  ],
  columns: ['Load', 'Shards', 'Entries/s', 'Range', 'Ratio', 'Cores: host', 'Cores: client'],
  async run(options, output) {
    if (needsEtcd.skip) throw new UsageError(needsEtcd.skip)
    await withTeardown(t => measure(t, options, output))
  },
}

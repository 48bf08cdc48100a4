// npm run bench -- backlog: how fast one Worker empties a backlog under each delivery option. Each case has a fresh
// server with its default settings. After an outage, the server has restarted and the jobs are only on disk.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import type { Benchmark } from '../harness/benchmark.js'
import { Client } from '../harness/client.js'
import type { Figures } from '../harness/figures.js'
import { check, metered, payload, saturate, scaled, withProbe } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { withMemoryLeft } from '../harness/memory-holder.js'
import { onlyOption, option, positive, whole } from '../harness/options.js'
import { fromEmpty } from '../harness/passes.js'
import { Peer } from '../harness/peer.js'
import type { Drain } from './backlog-process.js'

interface Case {
  readonly jobs: number
  readonly jobBytes: number
  readonly tenants: number
  readonly isCold: boolean
  /** Options of the group, besides POLICY. */
  readonly policy?: string
  /** Each tenant has a stream of its own. */
  readonly hasPrefix?: boolean
  readonly failsEvery?: number
}

const POLICY = 'ACKWAIT 30000 MAXDELIVER 5 BACKOFF 100 1000 DEADLETTER dead'
const PRIORITIES = 7
const WARM: Case = { jobs: 200_000, jobBytes: 300, tenants: 1000, isCold: false }
const OUTAGE: Case = { jobs: 1_500_000, jobBytes: 1000, tenants: 20_000, isCold: true }
const CASES: Readonly<Record<string, Case>> = {
  plain: WARM,
  fair: { ...WARM, policy: 'FAIRBY tenant' },
  ordered: { ...WARM, policy: 'ORDERBY tenant' },
  priority: { ...WARM, policy: 'PRIORITYBY priority' },
  failing: { ...WARM, failsEvery: 10 },
  prefix: { ...WARM, hasPrefix: true },
  'outage-plain': OUTAGE,
  'outage-fair': { ...OUTAGE, policy: 'FAIRBY tenant' },
  'outage-ordered': { ...OUTAGE, policy: 'ORDERBY tenant' },
  'outage-prefix': { ...OUTAGE, hasPrefix: true },
}

/** Scatters the numbers, so that tenants do not arrive in the order of their turns. */
function hashOf(n: number): number {
  const mixed = Math.imul(n ^ (n >>> 16), 0x85ebca6b)
  return Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35) >>> 8
}

async function fill(context: Context, { jobs, jobBytes, tenants, policy, hasPrefix }: Case): Promise<void> {
  const admin = await Client.connect(context.peer.port)
  const configure = hasPrefix ? ['XPREFIXSET', 'q:'] : ['XCFGSET', 'q']
  if (!hasPrefix) await admin.call('XGROUP', 'CREATE', 'q', 'g', 0, 'MKSTREAM')
  await admin.call(...configure, 'GROUP', 'g', ...POLICY.split(' '), ...(policy?.split(' ') ?? []))
  await admin.call(...configure, 'MAXLEN', 0)
  await saturate(context, jobs, (client, n) => {
    const tenant = `t${hashOf(n) % tenants}`
    const fields = ['n', n, 'tenant', tenant, 'priority', hashOf(n) % PRIORITIES, 'body', payload(n, jobBytes)]
    return client.call('XADD', hasPrefix ? `q:${tenant}` : 'q', '*', ...fields)
  })
}

async function measure(context: Context, full: Case, seconds: number, leaveMib?: number): Promise<Figures> {
  const { peer } = context
  const { jobBytes, hasPrefix, failsEvery = 0 } = full
  const jobs = scaled(full.jobs, context)
  await fill(context, { ...full, jobs, tenants: scaled(full.tenants, context) })
  const worker = fork(new URL('backlog-process.ts', import.meta.url))
  const exited = once(worker, 'exit').then(([code]) => check("the worker's exit code", code, 0))
  const nextMessage = async (): Promise<number> => (await Promise.race([once(worker, 'message'), exited]))![0]
  await nextMessage()
  if (full.isCold) await (context.isRepeat === true ? peer.dropCaches() : peer.stopCold())
  const source = hasPrefix ? { prefix: 'q:' } : { key: 'q' }
  const drain = (): Promise<number> => {
    worker.send({ port: peer.port, source, jobs, failsEvery, seconds } satisfies Drain)
    return nextMessage()
  }
  const run = async (): Promise<Figures> => {
    if (full.isCold && context.isRepeat !== true) await peer.start()
    const bytesBefore = peer.readBytes()
    const figures = await withProbe(context, () => metered(peer, jobs, drain))
    const amplification = (peer.readBytes() - bytesBefore) / (figures.operations * jobBytes)
    await exited
    return { ...figures, amplification }
  }
  return full.isCold ? withMemoryLeft(leaveMib, run) : run()
}

export const benchmark: Benchmark<{ only: string[]; scale: number; seconds: number; whole?: true; leave?: number }> = {
  options: [
    onlyOption(Object.keys(CASES)),
    option('--scale <x>', 'multiply the numbers of jobs and of tenants by this', positive, 1),
    option('--seconds <n>', 'measure only the beginning of a longer drain', positive, 20),
    option('--whole', 'measure until the backlog is empty').conflicts('seconds'),
    option('--leave <mib>', 'after an outage, leave this much memory to the server and the file cache', whole),
  ],
  columns: [
    'case',
    'jobs/s',
    'share of plain',
    'fresh jobs/s',
    'server µs',
    'bytes read per byte',
    'p50 ms',
    'p99 ms',
    'done',
  ],
  async run(options, output) {
    const rates = new Map<Case, number>()
    const seconds = options.whole ? 0 : options.seconds
    for (const [name, one] of Object.entries(CASES)) {
      if (!options.only.includes(name)) continue
      const { steadyPerS, steadyCpuUs, perS, amplification, p50Ms, p99Ms, done } = await Peer.millrace().use(peer =>
        fromEmpty({ peer, scale: options.scale, phaseSeconds: Infinity }, each =>
          measure(each, one, seconds, options.leave),
        ),
      )
      rates.set(one, steadyPerS)
      const plain = rates.get(one.isCold && one !== OUTAGE ? OUTAGE : WARM) ?? NaN
      output.row(name, steadyPerS, steadyPerS / plain, perS, steadyCpuUs, amplification, p50Ms, p99Ms, done)
    }
  },
}

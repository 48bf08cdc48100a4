// The commands of npm run bench, apart from the default run and `report`.

import type { Benchmark } from '../harness/benchmark.js'

interface Entry {
  readonly summary: string
  /** Only the chosen benchmark is loaded, so that the others' payloads and libraries are not in the client's heap. */
  load(): Promise<{ benchmark: Benchmark }>
}

export const BENCHMARKS: Readonly<Record<string, Entry>> = {
  nvme: { summary: 'this host and its device, with a report', load: () => import('../nvme/main.js') },
  jobs: { summary: 'JobQueue beside BullMQ', load: () => import('../libraries/job-queue.js') },
  'cold-due': { summary: 'delayed jobs that become due on disk', load: () => import('../libraries/cold-due.js') },
  backlog: { summary: 'a backlog under each delivery option', load: () => import('../libraries/backlog.js') },
  'beyond-ram': { summary: 'data several times larger than memory', load: () => import('../beyond-ram/main.js') },
  piles: { summary: 'the same backlog in few and in many streams', load: () => import('../piles/main.js') },
  consumers: { summary: 'plain consumer groups beside Redis', load: () => import('../consumers/main.js') },
  mailbox: { summary: 'mailbox delivery at rising rates', load: () => import('../mailbox/main.js') },
  prefix: { summary: 'the memory bound with millions of streams', load: () => import('../workloads/prefix-memory.js') },
  cluster: { summary: 'the time of a failover', load: () => import('../cluster/failover.js') },
  host: { summary: 'one shard against several on this machine', load: () => import('../cluster/host.js') },
  commands: { summary: 'single commands and the regression check', load: () => import('../commands/main.js') },
  floor: { summary: 'unpipelined commands against bare system calls', load: () => import('../commands/floor.js') },
  'long-commands': {
    summary: 'delays caused by very large values',
    load: () => import('../commands/long-commands.js'),
  },
  worker: { summary: 'millrace/worker, end to end', load: () => import('../libraries/worker.js') },
}

/** A name for a question that part of another benchmark answers. */
export interface Alias {
  readonly name: string
  /** The subject of the sentence that announces the run. */
  readonly question: string
  /** The arguments of npm run bench, to which the user's own are appended. */
  readonly runs: string
  /** These options are accepted, so that command lines with them still run, but the benchmark has no use for them. */
  readonly ignores?: readonly string[]
}

/** An alias must not take the machine's memory unasked, so it passes --no-hold. */
const COLD_REPLAY = 'beyond-ram --only replay --gib 2 --no-hold'

export const ALIASES: readonly Alias[] = [
  {
    name: 'queue',
    question: 'The throughput of millrace/queue',
    runs: '--only queue-batched queue-each queue-work queue-filter queue-body-filter queue-single',
    ignores: ['--rounds <n>', '--messages <n>'],
  },
  {
    name: 'pending',
    question: 'The cost of pending entries',
    runs: 'commands --row xpending-summary xautoclaim xreadgroup-claim xackdel delconsumer',
    ignores: ['--sizes <list>'],
  },
  {
    name: 'memory',
    question: 'Memory with millions of entries',
    runs: 'nvme --only restart --out bench-results/memory',
    ignores: ['--entries <n>', '--peers <name...>', '--minutes <n>'],
  },
  {
    name: 'half-load',
    question: 'Latency below the highest rate',
    runs: '--only latency',
    ignores: ['--seconds <n>', '--only <part>'],
  },
  {
    name: 'pauses',
    question: "Another client's latency under full write load",
    runs: '--only capped',
    ignores: ['--seconds <n>', '--streams <n>', '--clients <n>'],
  },
  { name: 'fairness', question: "A hot client's latency during cold reads", runs: COLD_REPLAY },
  { name: 'cold-range', question: 'The speed of XRANGE from disk', runs: COLD_REPLAY, ignores: ['--mib <n>'] },
]

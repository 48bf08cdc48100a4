// The commands of npm run bench, apart from the default run and `report`.

/** Each program parses its own options. Its path is relative to bench/. */
export const BENCHMARKS: readonly [name: string, file: string, summary: string][] = [
  ['commands', 'commands/main.ts', 'single commands, growth curves and the regression check'],
  ['floor', 'commands/floor.ts', 'unpipelined commands against a server that makes only the system calls'],
  ['beyond-ram', 'beyond-ram/main.ts', 'data several times larger than memory, beside Kvrocks and the device'],
  ['piles', 'piles/main.ts', 'the same backlog in few and in many streams, beside Kvrocks and Redis'],
  ['mailbox', 'mailbox/main.ts', 'mailbox delivery at rising rates'],
  ['worker', 'libraries/worker.ts', 'millrace/worker, end to end'],
  ['backlog', 'libraries/backlog.ts', 'a Worker empties a backlog under each delivery option, and after an outage'],
  ['jobs', 'libraries/job-queue.ts', 'JobQueue beside BullMQ: a backlog, results, whole lives, failures and delays'],
  ['cold-due', 'libraries/cold-due.ts', 'a million delayed jobs are added, and become due when they are only on disk'],
  ['delivery', 'features/delivery.ts', 'delivery policies and scheduled entries'],
  ['tenants', 'features/tenants.ts', 'fair delivery: latency during a flood, CPU and memory'],
  ['prefix', 'features/prefix.ts', 'memory with millions of streams under one prefix'],
  ['import', 'features/import.ts', 'importing and exporting an RDB file'],
  ['http', 'features/http.ts', 'response times of the console and metrics, and their cost to a queue'],
  ['trouble', 'features/trouble.ts', 'how long a stuck group among 1,000,000 streams takes to be ranked'],
  ['directory', 'features/directory.ts', 'startup time and memory with many expiring keys'],
  ['long-commands', 'features/long-commands.ts', 'how long a command on a very large value delays other clients'],
  ['replication', 'cluster/replication.ts', 'full sync, catch-up and the cost of a replica'],
  ['cluster', 'cluster/main.ts', 'failover time, XADD with three copies, and the cost of a node'],
  ['host', 'cluster/host.ts', 'one shard against several on the cores of this machine'],
]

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
    runs: '--only queue-batched queue-each queue-work queue-single',
    ignores: ['--rounds <n>', '--messages <n>'],
  },
  {
    name: 'pending',
    question: 'The cost of pending entries',
    runs: 'commands --row xpending-summary xautoclaim xreadgroup-claim xackdel delconsumer',
    ignores: ['--sizes <list>'],
  },
  { name: 'memory', question: 'Memory with millions of entries', runs: '--only restart', ignores: ['--entries <n>'] },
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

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
  history: { summary: '30 GB under traffic for an hour, with kills', load: () => import('../history/main.js') },
  piles: { summary: 'the same backlog in few and in many streams', load: () => import('../piles/main.js') },
  consumers: { summary: 'plain consumer groups beside Redis', load: () => import('../consumers/main.js') },
  replayers: { summary: 'many slow replays beside a worker', load: () => import('../consumers/replayers.js') },
  mailbox: { summary: 'mailbox delivery at rising rates', load: () => import('../mailbox/main.js') },
  gateway: { summary: 'many listeners on one StreamGateway', load: () => import('../libraries/gateway.js') },
  prefix: { summary: 'the memory bound with millions of streams', load: () => import('../workloads/prefix-memory.js') },
  tools: { summary: 'millrace write and read, on a large file', load: () => import('../workloads/event-tools.js') },
  cluster: { summary: 'the time of a failover', load: () => import('../cluster/failover.js') },
  host: { summary: 'one shard against several on this machine', load: () => import('../cluster/host.js') },
  commands: { summary: 'single commands and the regression check', load: () => import('../commands/main.js') },
  floor: { summary: 'unpipelined commands against bare system calls', load: () => import('../commands/floor.js') },
  'long-commands': {
    summary: 'delays caused by very large values',
    load: () => import('../commands/long-commands.js'),
  },
  pauses: { summary: 'the CPU time for which each command delays others', load: () => import('../commands/pauses.js') },
  worker: { summary: 'millrace-client/worker, end to end', load: () => import('../libraries/worker.js') },
}

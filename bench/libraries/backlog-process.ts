// The worker of the `backlog` benchmark. It has a process of its own, so that its handlers do not delay the probe.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'millrace-client'
import { check } from '../harness/load-generator.js'

export interface Drain {
  readonly port: number
  readonly source: { readonly key: string } | { readonly prefix: string }
  readonly jobs: number
  /** One job in this many fails on its first attempt. 0 for none. */
  readonly failsEvery: number
  /** 0 for no limit. */
  readonly seconds: number
}

const POLL_MS = 20
/** Longer than the group's ACKWAIT. */
const STALL_MS = 60_000

process.send!('ready')
const [{ port, source, jobs, failsEvery, seconds }] = (await once(process, 'message')) as [Drain]
const deadlineMs = performance.now() + (seconds || Infinity) * 1000
const successes = new Uint8Array(jobs)
const counts = { done: 0, repeated: 0 }
const worker = await Worker.start({
  redis: { host: '127.0.0.1', port },
  ...source,
  group: 'g',
  async handler({ fields, attempt }) {
    const n = Number(fields.n)
    if (attempt === 1 && n % failsEvery === 0) throw new Error(`job ${n} has failed`)
    counts[successes[n]++ === 0 ? 'done' : 'repeated']++
  },
})
for (let stalledMs = 0; counts.done < jobs && performance.now() < deadlineMs;) {
  const { done } = counts
  await sleep(POLL_MS)
  stalledMs = counts.done === done ? stalledMs + POLL_MS : 0
  if (stalledMs > STALL_MS) throw new Error(`the queue has stalled after ${done} of ${jobs} jobs`)
}
process.send!(counts.done)
await worker.stop()
check('the number of jobs that succeeded twice', counts.repeated, 0)
process.disconnect!()

// The JobQueue `q` on a controlled clock. Plain commands stand in for its worker, so a test sees exactly what is due.

import type { Test } from 'tap'
import { pairsOf } from '../../src/common/replies.js'
import { JobQueue } from '../../src/delivery/index.js'
import type { JobOptions, JobQueueOptions } from '../../src/delivery/index.js'
import type { TimerFixture } from '../../../test/server/delivery/timer-fixture.js'

export class OptionRig {
  queue!: JobQueue
  readonly #entryIds = new Map<string, string>()

  constructor(
    readonly t: Test,
    readonly f: TimerFixture,
  ) {}

  get address() {
    return { host: '127.0.0.1', port: this.f.server.tcpPort }
  }

  open(options: JobQueueOptions = {}, name = 'q'): JobQueue {
    const queue = new JobQueue(name, { redis: this.address, ...options })
    this.t.teardown(() => queue.close({ graceMs: 0 }))
    return (this.queue = queue)
  }

  /** Opens the queue, and adds a job for each ID, with its first letter as the tenant. */
  async start(options: JobQueueOptions, ids: string, more: JobOptions = {}): Promise<void> {
    await this.open(options).addMany(ids.split(' ').map(id => ({ id, data: id, tenant: id[0], ...more })))
  }

  /** Lets time pass, takes all jobs that are due, and returns their IDs. */
  async take(afterMs = 0, group = 'workers'): Promise<string> {
    this.f.pass(afterMs)
    const reply = await this.f.run(`XREADGROUP GROUP ${group} c COUNT 100 STREAMS q >`)
    const entries = (reply as [string, [string, string[]][]][] | null)?.[0][1] ?? []
    const jobs = entries.map(([entryId, words]) => [new Map(pairsOf(words)).get('job')!, entryId])
    for (const [id, entryId] of jobs) this.#entryIds.set(id, entryId)
    return jobs.map(([id]) => id).join(' ')
  }

  async finish(ids: string): Promise<void> {
    for (const id of ids.split(' ')) await this.f.run(`XACK q workers ${this.#entryIds.get(id)}`)
  }

  async fail(id: string, mode = 'FAIL', reason?: string): Promise<void> {
    await this.f.run(`XNACK q workers ${mode} IDS 1 ${this.#entryIds.get(id)}${reason ? ` REASON ${reason}` : ''}`)
  }

  async state(id: string, afterMs = 0): Promise<string | undefined> {
    this.f.pass(afterMs)
    return (await this.queue.get(id))?.state
  }

  /** The IDs of the jobs whose entries are still in the stream. */
  stored(afterMs: number): Promise<string> {
    this.f.pass(afterMs)
    return this.f.contents('q')
  }
}

export type OptionCase = (t: Test, rig: OptionRig) => Promise<void>

/** The cases share a server, and each begins without data. */
export async function runCases(t: Test, f: TimerFixture, cases: Readonly<Record<string, OptionCase>>): Promise<void> {
  for (const [name, run] of Object.entries(cases)) {
    await f.run('FLUSHALL')
    await t.test(name, t => run(t, new OptionRig(t, f)))
  }
}

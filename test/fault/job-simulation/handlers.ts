// The application's handlers. They follow each job's plan, record their runs, and are written in many ways.

import type { Entry } from '../../../client/src/delivery/index.js'
import type { Seeded } from '../../support/seeded.js'
import type { Job, Run } from './jobs.js'
import { time } from './virtual-time.js'

interface Scene {
  readonly random: Seeded
  readonly jobs: readonly Job[]
  addChild(parent: Job, fields: object): void
  note(event: string, detail?: string): void
}

export class Handlers {
  readonly #running = new Set<Run>()
  /** Handlers that wait for the same promise resume one after another, without a timer in between. */
  #loaded: Promise<void> | undefined

  constructor(
    readonly scene: Scene,
    readonly worker: string,
  ) {}

  get isIdle(): boolean {
    return this.#running.size === 0
  }

  /** The grace period of a stop has ended. */
  giveUp(): void {
    for (const run of this.#running) run.end = 'interrupted'
  }

  single() {
    const handler = async (entry: Entry, signal: AbortSignal) => {
      const [result] = await this.#run([entry], signal)
      if (result instanceof Error) throw result
      return result
    }
    return this.scene.random.pick([handler, handler.bind(null), (...args) => handler(...args)])
  }

  batch() {
    const { random } = this.scene
    return async (entries: Entry[], signal: AbortSignal) => {
      if (random.chance(0.5)) entries.sort((a, b) => Number(b.fields.n) - Number(a.fields.n))
      const results = await this.#run(entries, signal)
      const promised = () =>
        entries.map(async (_, i) => (results[i] instanceof Error ? Promise.reject(results[i]) : results[i]))
      return random.pick([() => entries.map((_, i) => results[i]), promised, () => Promise.allSettled(promised())])()
    }
  }

  /** A batch takes the time of its first job. */
  async #run(entries: Entry[], signal: AbortSignal): Promise<unknown[]> {
    const jobs = entries.map(({ fields }) => this.scene.jobs[Number(fields.n)])
    const runs = entries.map(({ attempt }): Run => ({ worker: this.worker, attempt }))
    jobs.forEach((job, i) => {
      this.scene.note('run', `${this.worker} job ${job.n}`)
      this.#running.add(runs[i])
      if (job.runs.push(runs[i]) === 1 && job.plan.hasChild) this.scene.addChild(job, { ...entries[i].fields })
    })
    const { waitMs, computeMs, obeysSignal } = jobs[0].plan
    if (computeMs > 0 && waitMs > 0) await (this.#loaded ??= time.sleep(20).then(() => (this.#loaded = undefined)))
    time.compute(computeMs + 0.01)
    const aborted = new Promise(resolve => obeysSignal && signal.addEventListener('abort', resolve))
    if (waitMs > 0) await Promise.race([time.sleep(waitMs), aborted])
    return jobs.map((job, i) => {
      const fails = job.count('failed') < job.plan.failures
      this.#running.delete(runs[i])
      runs[i].end ??= obeysSignal && signal.aborted ? 'interrupted' : fails ? 'failed' : 'succeeded'
      if (runs[i].end === 'interrupted') return 'stopped early'
      return fails ? new Error(`failure ${job.n}`) : `result ${job.n}`
    })
  }
}

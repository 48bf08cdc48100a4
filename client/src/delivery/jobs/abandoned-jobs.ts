// Asks the server for the jobs that have died because their workers fell silent. The server gives each of them to one
// of the workers that ask.

import { randomUUID } from 'node:crypto'
import type { Answers } from '../answers.js'
import { isPassing, lacksSpace } from '../error-kinds.js'
import type { JobListener } from './job-run.js'
import { detailsOf } from './job-views.js'
import { isMissingQueue } from './queue-setup.js'

const POLL_MS = 1000

type Page = [cursor: string, hasMore: number, jobs: unknown[][]]

export class AbandonedJobs<Data, Result> {
  #cursor = '0'
  /** It stays until a reply has arrived, so that a resend gets the jobs of a lost reply. */
  #token = randomUUID()
  #timer: NodeJS.Timeout | undefined
  #isStopped = false
  #hasReported = false

  constructor(
    private readonly answers: Answers,
    private readonly key: string,
    private readonly listener: JobListener<Data, Result>,
  ) {
    this.#pollIn(0)
  }

  /** A worker's stop still waits for the request in flight. */
  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  #pollIn(ms: number): void {
    if (this.#isStopped) return
    this.#timer = setTimeout(() => {
      if (this.listener.wants('abandoned')) this.answers.track(this.#poll())
      else this.#pollIn(POLL_MS)
    }, ms).unref()
  }

  async #poll(): Promise<void> {
    let page: Page = [this.#cursor, 0, []]
    try {
      page = await this.answers.commands.connection.request(node =>
        node.textWithKey<Page>('XJOBABANDONED', this.key, this.#token, this.#cursor),
      )
      this.#token = randomUUID()
    } catch (thrown) {
      // The worker's reads report an outage or a missing queue.
      const error = thrown as Error
      const isLasting = !isPassing(error) && !isMissingQueue(error) && !lacksSpace(error)
      if (isLasting && !this.#hasReported) this.answers.report(error)
      this.#hasReported ||= isLasting
    }
    const [cursor, hasMore, jobs] = page
    this.#cursor = cursor
    this.#pollIn(hasMore === 1 ? 0 : POLL_MS)
    for (const job of jobs) this.listener.abandoned(detailsOf(job))
  }
}

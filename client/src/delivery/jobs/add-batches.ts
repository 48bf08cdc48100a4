// Sends the adds of one tick as one XJOBADD. The server recognizes a resend only if it is the same command, so a batch
// whose reply was lost stays together.

import { ReplyError } from 'ioredis'
import type { Argument } from '../../common/connection.js'
import type { Call } from './call.js'
import type { EncodedJob } from './job-fields.js'
import type { OnceToken } from './once-token.js'
import type { QueueCalls } from './queue-calls.js'

/** For each job: 1 if it is new, 0 if its ID is taken, or the text of a refusal. */
type Replies = (number | Buffer)[]

interface Batch {
  readonly token: OnceToken
  readonly args: Argument[]
  jobs: number
  characters: number
  /** Undefined after a failure, until the first of the batch's calls runs again. */
  replies: Promise<Replies> | undefined
}

/** Where an add is while the server may have run its batch. */
export interface BatchPlace {
  batch: Batch | undefined
  index: number
}

/** These keep one command to a few milliseconds of the server. */
const JOBS_MAX = 128
const CHARACTERS_MAX = 128 << 10

export class AddBatches {
  /** The batch that has not been sent yet. */
  #open: Batch | undefined
  #inFlight = 0

  constructor(private readonly calls: QueueCalls) {}

  /** Resolves with whether the job is new. @param place the same object for each run of the call */
  async send(call: Call, place: BatchPlace, job: EncodedJob, words: readonly Argument[]): Promise<boolean> {
    if (!call.hasLostWrite || place.batch === undefined) {
      place.batch = this.#append(job, words)
      place.index = place.batch.jobs - 1
      // The application may go on to compute for long, which must not delay an occasional job.
      if (this.#inFlight === 0 && call.plan.series === undefined) this.calls.route.flush()
    }
    const { batch, index } = place
    const reply = (await call.writeBy(() => (batch.replies ??= this.#request(batch)), batch.token))[index]
    if (typeof reply === 'number') return reply === 1
    call.hasLostWrite = false
    throw Object.assign(new ReplyError(reply.toString()), { command: { name: 'XJOBADD', args: [this.calls.key] } })
  }

  #append(job: EncodedJob, words: readonly Argument[]): Batch {
    const characters = job.data.length + (job.tenant?.length ?? 0) + (job.orderKey?.length ?? 0)
    const open = this.#open
    const fits = open !== undefined && open.jobs < JOBS_MAX && open.characters + characters <= CHARACTERS_MAX
    const batch = fits ? open : this.#begin()
    if (job.reusesId) batch.args.push('REUSE')
    if (job.maxDeliver !== undefined) batch.args.push('MAXDELIVER', job.maxDeliver)
    batch.args.push(job.delayMs, words.length / 2, ...words)
    batch.jobs++
    batch.characters += characters
    return batch
  }

  #begin(): Batch {
    const token = this.calls.tokens.next()
    const batch: Batch = { token, args: [...token.words, 'JOBS'], jobs: 0, characters: 0, replies: undefined }
    batch.replies = new Promise((resolve, reject) =>
      this.calls.route.defer(() => {
        this.#open = undefined
        this.#request(batch).then(resolve, reject)
      }),
    )
    return (this.#open = batch)
  }

  #request(batch: Batch): Promise<Replies> {
    const replies = this.calls.route.send(node => node.sendWithKeys<Replies>('XJOBADD', [this.calls.key], batch.args))
    this.#inFlight++
    replies.then(
      () => this.#inFlight--,
      () => {
        this.#inFlight--
        batch.replies = undefined
      },
    )
    return replies
  }
}

// Builds the copies of a replicated journal record ahead of it. A record is applied without a pause, which a long COPY
// needs. So its steps run first, and the COPY of the record only catches up with the effects before it.

import { unlessCorrupt } from '../../base/errors.js'
import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import type { Request } from '../../resp/request.js'
import { Stream } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'
import { CopyJob } from './copy-job.js'

/** A smaller stream is copied in the record. */
const SMALL_BYTES = 64 * 1024

const jobsByContext = new WeakMap<CommandContext, CopyJob[]>()

/** The caller disposes of the result. */
export function takePreparedCopy(ctx: CommandContext, source: Stream): CopyJob | undefined {
  const jobs = jobsByContext.get(ctx) ?? []
  const at = jobs.findIndex(job => job.source === source)
  return at < 0 ? undefined : jobs.splice(at, 1)[0]
}

export class PreparedCopies {
  readonly #ctx: CommandContext
  readonly #sources: { readonly database: number; readonly key: string }[] = []
  readonly #jobs: CopyJob[] = []

  /** @param ctx the context in which the effects will run */
  constructor(ctx: CommandContext) {
    this.#ctx = ctx
    jobsByContext.set(ctx, this.#jobs)
  }

  get isEmpty(): boolean {
    return this.#jobs.length === 0
  }

  /** False unless the effect copies a paged stream. */
  add(database: number, request: Request): boolean {
    if (!request.is(0, 'COPY') || request.argc < 3) return false
    const key = request.text(1)
    const entry = this.#ctx.keyspace.database(database).findEvenExpired(key)
    if (entry?.type !== 'stream' || entry.isPacked) return false
    this.#sources.push({ database, key })
    return true
  }

  /** Builds those that were added. A corrupt source is left to its COPY to report. */
  *steps(): Steps {
    for (let source; (source = this.#sources.shift()) !== undefined;) {
      const { database, key } = source
      const job = this.#ctx.inDatabase(database, () => new CopyJob(this.#ctx, key))
      this.#jobs.push(job)
      while (!(yield* step(() => unlessCorrupt(() => this.#advance(job), undefined) ?? this.#giveUp(job))));
    }
  }

  /** Adds again those that were built and have been given up, as by a purge. True if there are any. */
  addLost(): boolean {
    for (const job of this.#jobs.filter(({ source }) => source === undefined)) {
      this.#sources.push(job)
      this.#giveUp(job)
    }
    return this.#sources.length > 0
  }

  /** Frees those that no COPY has taken. */
  clear(): void {
    this.#sources.length = 0
    for (const job of this.#jobs.splice(0)) job[Symbol.dispose]()
  }

  #advance(job: CopyJob): boolean {
    const { keyspace } = this.#ctx
    const stream = keyspace.database(job.database).findEvenExpired(job.key)?.value
    if (!(stream instanceof Stream)) return this.#giveUp(job)
    if (job.source !== stream && stream.memoryUsage() < SMALL_BYTES) return this.#giveUp(job)
    const isComplete = job.advance(this.#ctx, stream)
    job.keep()
    keyspace.rows.noteOutput?.(job.storedBytes)
    return isComplete
  }

  #giveUp(job: CopyJob): true {
    job[Symbol.dispose]()
    this.#jobs.splice(this.#jobs.indexOf(job), 1)
    return true
  }
}

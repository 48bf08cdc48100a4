// Adds jobs on a server of 1.3.0, which has no ONCE token. If a resent add finds a record, the record's time and the
// job's fields tell whether the lost request has made that record.

import type { Argument } from '../../client/connection.js'
import { isPassing, lacksSpace } from '../errors.js'
import type { Call } from './call.js'
import type { EncodedJob } from './job-fields.js'
import { readRecord } from './job-lookup.js'
import { RUNNING_MAX } from './queue-calls.js'

const REMEMBERED_IDS = 2 * RUNNING_MAX
/** A record that is older than this cannot be mistaken for a new one by its time. */
const RECENT_MS = 1000
const CLOCK_SAMPLES = 3
/** The most by which the rates of two clocks differ. */
const DRIFT = 0.0005

/** A lower bound of the server's time minus the monotonic clock. Infinity if the user may not read that time. */
async function clockOffsetMs(call: Call): Promise<number> {
  let offsetMs = -Infinity
  try {
    for (let i = 0; i < CLOCK_SAMPLES; i++) {
      const info = await call.read(node => node.text<string>('INFO', 'server'))
      offsetMs = Math.max(offsetMs, Number(/server_time_usec:(\d+)/.exec(info)?.[1]) / 1000 - performance.now())
    }
    return offsetMs
  } catch (error) {
    if (isPassing(error as Error)) throw error
    return Infinity
  }
}

export class LegacyAdds {
  /** A ring of the last IDs that were reported as new, and when. No second call claims the same record. */
  readonly #newIds: string[] = []
  readonly #newMs: number[] = []
  #newCount = 0
  #offsetMs: Promise<number> | undefined

  constructor(private readonly key: string) {}

  /** Resolves with whether the job is new. */
  async send(call: Call, job: EncodedJob, words: readonly Argument[]): Promise<boolean> {
    const { id } = job
    let refusal: unknown
    try {
      const reply = await call.write(node => node.sendWithKeys('XJOBADD', [this.key], job.delayMs, words))
      if (Number(reply) === 1) return this.#asNew(job)
    } catch (error) {
      refusal = error
    }
    if (refusal === undefined && !job.hasOwnId) return true
    const mayBeOwn = call.hasLostWrite && (refusal === undefined || lacksSpace(refusal as Error))
    if (mayBeOwn && (await this.#matchesRecord(call, id, words)) && !this.#isClaimed(call, id)) return this.#asNew(job)
    if (refusal !== undefined) throw refusal
    return false
  }

  #asNew({ id, hasOwnId }: EncodedJob): true {
    if (hasOwnId) {
      const at = this.#newCount++ % REMEMBERED_IDS
      this.#newIds[at] = id
      this.#newMs[at] = performance.now()
    }
    return true
  }

  #isClaimed(call: Call, id: string): boolean {
    return this.#newIds.some((other, i) => other === id && this.#newMs[i] > call.lostWriteMs! - RECENT_MS)
  }

  /** Retention may have deleted the fields, and then the time alone decides. */
  async #matchesRecord(call: Call, id: string, words: readonly Argument[]): Promise<boolean> {
    const [record, fields, offsetMs] = await Promise.all([
      call.read(node => readRecord(node, this.key, id)),
      call.read(node => node.sendWithKeys<Buffer[] | null>('XJOBFIELDS', [this.key], id)),
      (this.#offsetMs ??= clockOffsetMs(call).finally(() => (this.#offsetMs = undefined))),
    ])
    const sentMs = call.lostWriteMs!
    const earliestMs = Math.floor(sentMs + offsetMs - DRIFT * (performance.now() - sentMs))
    if (record === undefined || !(record.added >= earliestMs)) return false
    if (fields === null) return true
    return fields.length === words.length && fields.every((word, i) => word.equals(Buffer.from(String(words[i]))))
  }
}

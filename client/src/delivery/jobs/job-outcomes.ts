// Finds out what the server has stored for each attempt of a worker. Where the reply to an outcome may not tell that,
// a read of the records follows the outcome in the same write.

import { JOBS_READ_MAX } from 'millrace-shared/job-limits'
import type { Connection } from '../../common/connection.js'
import type { AnswerObserver, Answers } from '../answers.js'
import { Ended } from '../consumer-commands.js'
import type { EndReply } from '../consumer-commands.js'
import type { Delivery } from '../delivery.js'
import { isRefusal } from '../error-kinds.js'
import { isJobId } from './job-fields.js'
import { readRecords } from './job-lookup.js'
import type { StoredJob } from './job-lookup.js'
import type { JobListener, JobRun, OutcomeEvent } from './job-run.js'
import { isMissingQueue } from './queue-setup.js'

type Run = JobRun<unknown, unknown>

/** The server cuts an error at a character, and to no fewer bytes than this. */
const CUT_ERROR_BYTES_MIN = 61

function runOf(delivery: Delivery): Run {
  return delivery.report as Run
}

/** @param reply undefined if it was lost */
function noteReply(deliveries: readonly Delivery[], reply: EndReply | undefined): void {
  for (const [i, delivery] of deliveries.entries()) {
    const code = Array.isArray(reply) ? reply[i] : undefined
    if (delivery.report === undefined || (code ?? reply) === 0) continue
    const run = runOf(delivery)
    run.isTaken ||= code !== undefined || reply === deliveries.length || undefined
    run.isDone ||= code === Ended.Stored && delivery.verdict === 'succeeded'
    run.isCancelled ||= code === Ended.Cancelled
  }
}

function eventsOfSuccess(delivery: Delivery, record: StoredJob): OutcomeEvent[] {
  const { isTaken, result } = runOf(delivery)
  if (record.state === 'cancelled') return []
  // After a rewind the server takes an acknowledgement, but keeps the first result.
  const stored = record.result ?? ''
  const hasResult = 'result-lost' in record || stored === result || stored === Buffer.from(result).toString()
  return record.state === 'done' && hasResult && (isTaken ?? record.attempt === delivery.number)
    ? ['completed']
    : ['lost']
}

function eventsOfFailure(delivery: Delivery, { state, attempt, error = '' }: StoredJob): OutcomeEvent[] {
  const { number, hasFailedForGood } = delivery
  const reason = Buffer.from(delivery.failure!.options.reason ?? '').toString()
  const hasError = error === reason || (Buffer.byteLength(error) >= CUT_ERROR_BYTES_MIN && reason.startsWith(error))
  const isLatest = attempt === number
  // The error of a cancelled job may be that of an earlier attempt, even from before a retry().
  if (state === 'cancelled' && isLatest) return []
  const matches = isLatest ? hasError && state !== 'done' : hasError || error !== 'timeout'
  const isDead = state === 'dead' && isLatest
  if (!(runOf(delivery).isTaken ?? matches)) return isDead ? ['lost', 'dead'] : ['lost']
  // A dead job that has been retried since counts its attempts anew.
  const wasDead = hasFailedForGood && (attempt < number || (isLatest && state !== 'waiting'))
  return isDead || wasDead ? ['failed', 'dead'] : ['failed']
}

function eventsOf(delivery: Delivery): OutcomeEvent[] {
  const { record, isTaken, isDone } = runOf(delivery)
  if (isDone) return ['completed']
  const hasSucceeded = delivery.verdict === 'succeeded'
  if (record?.entry === delivery.id) return (hasSucceeded ? eventsOfSuccess : eventsOfFailure)(delivery, record)
  // The entry has no job ID, or its record has expired or was removed or replaced.
  if (isTaken !== true) return []
  return hasSucceeded ? ['completed'] : delivery.hasFailedForGood ? ['failed', 'dead'] : ['failed']
}

export class JobOutcomes<Data, Result> implements AnswerObserver {
  constructor(
    private readonly answers: Answers,
    private readonly key: string,
    private readonly listener: JobListener<Data, Result>,
  ) {}

  get followsSuccesses(): boolean {
    return this.listener.wants('completed') || this.listener.wants('lost')
  }

  sent(deliveries: readonly Delivery[], reply: Promise<EndReply>): void {
    reply.then(
      ended => noteReply(deliveries, ended),
      (error: Error) => isRefusal(error) || noteReply(deliveries, undefined),
    )
    const { connection, resends } = this.answers.commands
    if (deliveries.every(({ state, mayMeetNext }) => state === 'acking' && !mayMeetNext)) return
    const wanted = deliveries.filter(this.#isWanted).map(runOf)
    // A redirection could let the read overtake the answer.
    if (wanted.length === 0 || connection.current.isCluster) return
    const isInOrder = (): boolean => this.answers.commands.resends === resends
    const isRead = Promise.all([reply, this.#read(wanted)]).then(isInOrder, () => false)
    for (const run of wanted) run.isRecordRead = isRead
  }

  async ended(deliveries: readonly Delivery[]): Promise<void> {
    const wanted = deliveries.filter(delivery => delivery.state === 'settled' && this.#isWanted(delivery))
    const runs = wanted.map(runOf).filter(({ isDone }) => !isDone)
    if (!(await Promise.all(new Set(runs.map(run => run.isRecordRead)))).every(Boolean)) {
      for (const run of runs) run.record = undefined
      try {
        await this.answers.ask(() => this.#read(runs))
      } catch (error) {
        if (!isRefusal(error as Error) || isMissingQueue(error)) return
        this.answers.report(error)
      }
    }
    for (const delivery of wanted) {
      for (const event of eventsOf(delivery)) {
        if (event === 'completed') delivery.report!.completed()
        else this.listener.emit(event, delivery.report as JobRun<Data, Result>)
      }
    }
  }

  readonly #isWanted = ({ report, verdict, failure, lease }: Delivery): boolean => {
    const { listener } = this
    if (report === undefined || lease === 'cancelled' || (report as Run).isCancelled) return false
    if (verdict === 'succeeded') return this.followsSuccesses
    if (failure === undefined || failure.options.mode === 'silent') return false
    return listener.wants('failed') || listener.wants('dead') || listener.wants('lost')
  }

  #read(all: readonly Run[]): Promise<unknown> {
    const runs = all.filter(({ id }) => isJobId(id))
    const readPage = async (node: Connection, index: number): Promise<void> => {
      const page = runs.slice(index * JOBS_READ_MAX, (index + 1) * JOBS_READ_MAX)
      const ids = page.map(({ id }) => id)
      for (const [i, record] of (await readRecords(node, this.key, ids)).entries()) page[i].record = record
    }
    const pages = { length: Math.ceil(runs.length / JOBS_READ_MAX) }
    return this.answers.commands.connection.request(node => Promise.all(Array.from(pages, (_, i) => readPage(node, i))))
  }
}

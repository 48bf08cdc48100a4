// Sets, deletes and lists the named schedules of a JobQueue.

import { UsageError } from 'millrace-shared/usage-error'
import { JOB_ID_BYTES_MAX } from 'millrace-shared/job-limits'
import { checkNames } from '../../common/call-checks.js'
import { namedSchedules, timeArguments } from '../schedules.js'
import type { DueTime, NamedSchedule, Repeat } from '../schedules.js'
import { withActiveTrace } from '../tracing.js'
import { DATA_FIELD, encodeNewJob, isJobId, jobWords, ROUTING_OPTIONS } from './job-fields.js'
import type { JobDefaults, JobOptions } from './job-fields.js'
import { decodeValue } from './job-values.js'
import type { QueueCalls } from './queue-calls.js'

export interface JobSchedule<Data> extends Pick<NamedSchedule, 'name' | 'everyMs' | 'cron' | 'timeZone' | 'overlap'> {
  readonly dueAt: Date
  readonly data: Data
}

export interface JobScheduleOptions extends Pick<JobOptions, 'name' | 'priority' | 'tenant' | 'orderKey'> {
  /** With 'skip', no run is added while the job of the last run is open. The default is 'allow'. */
  overlap?: 'allow' | 'skip' | undefined
}

/** The server appends `@` and a time to it, for the ID of each run. */
const NAME_BYTES_MAX = JOB_ID_BYTES_MAX - 16

export class JobSchedules<Data> {
  constructor(
    private readonly calls: QueueCalls,
    private readonly defaults: JobDefaults,
  ) {}

  /** @throws UsageError */
  async set(name: string, when: DueTime | Repeat, data: Data, options: JobScheduleOptions): Promise<Date> {
    checkNames(options, [...ROUTING_OPTIONS, 'name', 'overlap'])
    const { overlap = 'allow', ...routing } = options
    if (overlap !== 'allow' && overlap !== 'skip') throw new UsageError("overlap must be 'allow' or 'skip'")
    const flags = overlap === 'skip' ? ['NOOVERLAP'] : []
    if (typeof name !== 'string') throw new UsageError('the name of a schedule must be a string')
    if (!isJobId(name, NAME_BYTES_MAX)) throw new UsageError(`the name of a schedule has 1 to ${NAME_BYTES_MAX} bytes`)
    const job = encodeNewJob(data, { ...routing, id: name }, this.defaults)
    const { time, repeats } = timeArguments(when)
    const trace = repeats ? [] : withActiveTrace([])
    const reply = await this.calls.write((token, { fields }) => {
      const args = [...token.words, 'NAME', name, ...flags, ...time, ...jobWords(job, fields), ...trace]
      return node => node.textWithKey<string>('XSCHEDULE', this.calls.key, args)
    }, name)
    return new Date(Number.parseInt(reply))
  }

  async delete(name: string): Promise<boolean> {
    const deleted = await this.calls.write(
      token => node => node.textWithKey('XUNSCHEDULE', this.calls.key, token.words, 'NAME', name),
      name,
    )
    return deleted === 1
  }

  async *list(): AsyncGenerator<JobSchedule<Data>> {
    const all = namedSchedules(this.calls.key, send => this.calls.run({ kind: 'read', run: call => call.read(send) }))
    for await (const { name, dueMs, everyMs, cron, timeZone, overlap, fields } of all) {
      const data = decodeValue(fields[DATA_FIELD]) as Data
      yield { name, dueAt: new Date(dueMs), everyMs, cron, timeZone, ...(overlap && { overlap }), data }
    }
  }
}

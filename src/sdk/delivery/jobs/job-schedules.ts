// Sets, deletes and lists the named schedules of a JobQueue.

import { UsageError } from '../../../base/errors.js'
import { JOB_ID_BYTES_MAX } from '../../../base/job-limits.js'
import { namedSchedules, timeArguments } from '../schedules.js'
import type { DueTime, NamedSchedule, Repeat } from '../schedules.js'
import { withActiveTrace } from '../tracing.js'
import type { Call } from './call.js'
import {
  checkOptions,
  checkRouting,
  DATA_FIELD,
  encodeNewJob,
  isJobId,
  jobWords,
  ROUTING_OPTIONS,
} from './job-fields.js'
import type { JobDefaults, JobOptions } from './job-fields.js'
import { decodeValue } from './job-values.js'
import { onceOrElse } from './once-or-else.js'
import type { QueueCalls } from './queue-calls.js'
import { needsLaterServer } from './queue-setup.js'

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
    private readonly key: string,
    private readonly defaults: JobDefaults,
  ) {}

  /** @throws UsageError */
  set(name: string, when: DueTime | Repeat, data: Data, options: JobScheduleOptions): Promise<Date> {
    checkOptions(options, [...ROUTING_OPTIONS, 'name', 'overlap'])
    const { overlap = 'allow', ...routing } = options
    if (overlap !== 'allow' && overlap !== 'skip') throw new UsageError("overlap must be 'allow' or 'skip'")
    const flags = overlap === 'skip' ? ['NOOVERLAP'] : []
    if (typeof name !== 'string') throw new UsageError('the name of a schedule must be a string')
    if (!isJobId(name, NAME_BYTES_MAX)) throw new UsageError(`the name of a schedule has 1 to ${NAME_BYTES_MAX} bytes`)
    const job = encodeNewJob(data, { ...routing, id: name }, this.defaults)
    const { time, repeats } = timeArguments(when)
    const trace = repeats ? [] : withActiveTrace([])
    let before: string | undefined
    const store = onceOrElse<string>(this.calls.tokens.next(), {
      send: (node, once, { layout }) => {
        const args = ['NAME', name, ...flags, ...time, ...jobWords(job, layout.fields), ...trace]
        return node.textWithKey('XSCHEDULE', this.key, once, args)
      },
      otherwise: async (call, write) => {
        // XSCHEDULE would create a plain stream in place of a queue that was deleted.
        await call.read(node => node.textWithKey('XJOBENDED', this.key, '$'))
        // A delay that is sent again would count from then.
        const token = time[0] === 'IN' ? await this.#tokenOf(call, name) : undefined
        if (!call.hasLostWrite) before = token
        return token !== undefined && token !== before ? token : write()
      },
    })
    const run = async (call: Call): Promise<Date> => {
      if (overlap === 'skip' && call.layout.isLegacy) throw needsLaterServer("overlap: 'skip'")
      checkRouting(job, call.layout.fields)
      return new Date(Number.parseInt(await store(call)))
    }
    return this.calls.run({ kind: 'write', subjects: [name], setsUp: true, run })
  }

  delete(name: string): Promise<boolean> {
    const remove = onceOrElse<boolean>(this.calls.tokens.next(), {
      send: async (node, once) => (await node.textWithKey('XUNSCHEDULE', this.key, once, 'NAME', name)) === 1,
      otherwise: async (call, write) => (await write()) || call.hasLostWrite,
    })
    const run = async (call: Call): Promise<boolean> =>
      (call.hasLostWrite || (await this.#tokenOf(call, name)) !== undefined) && remove(call)
    return this.calls.run({ kind: 'change', subjects: [name], run })
  }

  async *list(): AsyncGenerator<JobSchedule<Data>> {
    const all = namedSchedules(this.key, send => this.calls.run({ kind: 'read', run: call => call.read(send) }))
    for await (const { name, dueMs, everyMs, cron, timeZone, overlap, fields } of all) {
      const data = decodeValue(fields[DATA_FIELD]) as Data
      yield { name, dueAt: new Date(dueMs), everyMs, cron, timeZone, ...(overlap && { overlap }), data }
    }
  }

  async #tokenOf(call: Call, name: string): Promise<string | undefined> {
    const rows = await call.read(node => node.sendWithKeys<[token: Buffer][]>('XSCHEDULED', [this.key], 'NAME', name))
    return rows[0]?.[0].toString()
  }
}

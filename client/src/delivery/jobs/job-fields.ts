// Checks a new job, and turns it into the fields of an entry.

import { randomUUID } from 'node:crypto'
import { systemClock } from 'millrace-shared/clock'
import { UsageError } from 'millrace-shared/usage-error'
import { JOB_ID_BYTES_MAX } from 'millrace-shared/job-limits'
import { QUEUE_ID_FIELD, QUEUE_POLICY } from 'millrace-shared/queue-defaults'
import type { Argument } from '../../common/connection.js'
import { checkWhole, DELAY_MS_MAX } from '../arguments.js'
import { encodeValue } from './job-values.js'
import type { Encoding } from './job-values.js'

export interface JobOptions {
  /** Adding an ID that is taken adds nothing. At most 256 bytes; a UUID by default. */
  readonly id?: string | undefined
  /** An ID is taken while it has a record ('recorded', the default), or only until its job ends ('unfinished'). */
  readonly unique?: 'recorded' | 'unfinished' | undefined
  /** The kind of job, for handlers and filters. At most 1,024 bytes. */
  readonly name?: string | undefined
  /** Replaces the queue's number of attempts. */
  readonly maxDeliver?: number | undefined
  readonly delayMs?: number | undefined
  /** From 0, the default, to 255. Higher ones run first. */
  readonly priority?: number | undefined
  /** Tenants take turns. */
  readonly tenant?: string | undefined
  /** Jobs with the same key run one at a time, in order. */
  readonly orderKey?: string | undefined
}

export interface NewJob<Data> extends JobOptions {
  readonly data: Data
}

/** The options of a queue that apply only to the process that passes them. */
export interface JobDefaults extends Pick<JobOptions, 'unique'> {
  /** 'json' stores what JSON.stringify() writes. The default, 'auto', also keeps types such as Date and Buffer. */
  readonly encoding?: Encoding | undefined
}

/** The names of the fields, which are those that the queue's policy has. */
export interface JobFieldNames extends Readonly<Record<'id' | Routing, string>> {
  /** The options for which the policy reads no field. */
  readonly unused: readonly Routing[]
}

/** A job as it was when the application handed it over. */
export interface EncodedJob extends Pick<JobOptions, Routing | 'name' | 'maxDeliver'> {
  readonly id: string
  readonly hasOwnId: boolean
  readonly reusesId: boolean
  readonly delayMs: number
  readonly data: string
}

type Routing = (typeof ROUTING_OPTIONS)[number]

export const DATA_FIELD = 'data'
export const NAME_FIELD = 'name'
export const DEFAULT_FIELDS: JobFieldNames = {
  id: QUEUE_ID_FIELD,
  priority: QUEUE_POLICY.priorityBy,
  tenant: QUEUE_POLICY.fairBy,
  orderKey: QUEUE_POLICY.orderBy,
  unused: [],
}
export const ROUTING_OPTIONS = ['priority', 'tenant', 'orderKey'] as const
export const JOB_OPTION_NAMES = ['id', 'delayMs', ...ROUTING_OPTIONS, 'name', 'maxDeliver', 'unique']
const ROUTED_BY = { priority: 'priorityBy', orderKey: 'orderBy' } as const
const PRIORITY_MAX = 255
const NAME_BYTES_MAX = 1024
const ATTEMPTS_MAX = 2 ** 31 - 1

let lastIdTime = { ms: -1, text: '' }

/** A UUID of version 7. It begins with the time, so new jobs share the pages of the server's index. */
function newJobId(): string {
  const ms = systemClock.nowMs()
  if (ms !== lastIdTime.ms) {
    const hex = ms.toString(16).padStart(12, '0')
    lastIdTime = { ms, text: `${hex.slice(0, 8)}-${hex.slice(8)}-7` }
  }
  return lastIdTime.text + randomUUID().slice(15)
}

/** Whether a job can have this ID. UTF-8 would give different IDs with lone surrogates the same bytes. */
export function isJobId(id: string, bytesMax = JOB_ID_BYTES_MAX): boolean {
  if (typeof id !== 'string') throw new UsageError('the ID of a job must be a string')
  return id !== '' && Buffer.byteLength(id) <= bytesMax && !/\p{Cs}/u.test(id)
}

/** @throws UsageError */
export function checkUnique(unique: JobOptions['unique'] = 'recorded'): void {
  if (unique !== 'recorded' && unique !== 'unfinished')
    throw new UsageError("unique must be 'recorded' or 'unfinished'")
}

/** @throws UsageError */
export function encodeNewJob(data: unknown, options: JobOptions, defaults: JobDefaults = {}): EncodedJob {
  const { id, delayMs = 0, priority, tenant, orderKey, name, maxDeliver, unique = defaults.unique } = options
  if (id !== undefined && !isJobId(id)) throw new UsageError(`id must have 1 to ${JOB_ID_BYTES_MAX} bytes of UTF-8`)
  if (typeof delayMs !== 'number' || !(delayMs <= DELAY_MS_MAX))
    throw new UsageError(`delayMs must be a number up to ${DELAY_MS_MAX}`)
  if (priority !== undefined) checkWhole('priority', priority, PRIORITY_MAX, 0)
  if ([tenant, orderKey].some(text => text !== undefined && typeof text !== 'string'))
    throw new UsageError('tenant and orderKey must be strings')
  if (name !== undefined && (typeof name !== 'string' || !isJobId(name, NAME_BYTES_MAX)))
    throw new UsageError(`name must have 1 to ${NAME_BYTES_MAX} bytes of UTF-8`)
  if (maxDeliver !== undefined) checkWhole('maxDeliver', maxDeliver, ATTEMPTS_MAX)
  checkUnique(unique)
  return {
    id: id ?? newJobId(),
    hasOwnId: id !== undefined,
    reusesId: id !== undefined && unique === 'unfinished',
    name,
    maxDeliver,
    delayMs: Math.max(Math.ceil(delayMs), 0),
    data: encodeValue(data, 'data', Infinity, defaults.encoding),
    priority,
    tenant,
    orderKey,
  }
}

/** @throws UsageError if an option of the job cannot take effect in a queue with these fields */
export function checkRouting(job: EncodedJob, names: JobFieldNames): void {
  for (const option of ROUTING_OPTIONS) {
    const value = job[option]
    if (value === undefined) continue
    // A tenant has an effect without fairness too, because handlers can read it.
    if (names.unused.includes(option) && value !== 0 && option !== 'tenant') {
      throw new UsageError(`${option} would have no effect, because the queue's ${ROUTED_BY[option]} is not set`)
    }
    checkField(job, names, option, names[option])
  }
  if (job.name !== undefined) checkField(job, names, 'name', NAME_FIELD)
}

function checkField(job: EncodedJob, names: JobFieldNames, option: Routing | 'name', field: string): void {
  const value = String(job[option])
  const conflicts = (other: 'id' | Routing): boolean => names[other] === field && String(job[other] ?? value) !== value
  if (field === DATA_FIELD || conflicts('id') || ROUTING_OPTIONS.some(conflicts)) {
    throw new UsageError(`${option} cannot be stored, because the field '${field}' has another value of the job`)
  }
}

/** Names and values in turn. @throws UsageError as checkRouting() */
export function jobWords(job: EncodedJob, names: JobFieldNames): Argument[] {
  checkRouting(job, names)
  const words: Argument[] = [names.id, job.id, DATA_FIELD, job.data]
  for (const option of ROUTING_OPTIONS) if (job[option] !== undefined) words.push(names[option], job[option])
  if (job.name !== undefined) words.push(NAME_FIELD, job.name)
  return words
}

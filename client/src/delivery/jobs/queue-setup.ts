// Checks the options of a JobQueue, and has the server set the queue up with them.

import { isDeepStrictEqual } from 'node:util'
import { inMs } from 'millrace-shared/durations'
import type { Duration } from 'millrace-shared/durations'
import { UsageError } from 'millrace-shared/usage-error'
import { KEEP_MS_DEFAULT, KEEP_MS_MAX, KEEP_MS_MIN } from 'millrace-shared/job-limits'
import { GROUP_OPTIONS, policyArguments, STREAM_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupOptions, StreamOptions } from 'millrace-shared/policy-options'
import { NOT_FOR_QUEUES, QUEUE_GROUP } from 'millrace-shared/queue-defaults'
import { checkDefined, checkNames } from '../../common/call-checks.js'
import type { Connection } from '../../common/connection.js'
import { asError } from '../../common/events.js'
import { checkTarget } from '../../common/redis-client.js'
import type { RedisTarget } from '../../common/redis-client.js'
import { pairsOf } from '../../common/replies.js'
import { checkWhole } from '../arguments.js'
import { statusOf } from '../policies.js'
import { checkUnique, DEFAULT_FIELDS, ROUTING_OPTIONS } from './job-fields.js'
import type { JobDefaults, JobFieldNames } from './job-fields.js'

export interface JobQueueOptions
  extends
    JobDefaults,
    Partial<Omit<GroupOptions<Duration>, (typeof NOT_FOR_QUEUES)[number]>>,
    Partial<Omit<StreamOptions<Duration>, (typeof NOT_FOR_QUEUES)[number]>> {
  /** An ioredis client, which stays open, or its options, or a URL. The default is 127.0.0.1:6379. */
  readonly redis?: RedisTarget | undefined
  /** How long a record stays after its job has ended (one day). */
  readonly keepMs?: Duration | undefined
  /** How long a dead job stays. By default, and with null, it stays until it is retried or removed. */
  readonly keepDeadMs?: Duration | null | undefined
  /** The consumer group ('workers'). */
  readonly group?: string | undefined
}

/** How the queue is set up on the server. */
export interface QueueLayout {
  readonly group: string
  readonly fields: JobFieldNames
}

const POLICY_OPTIONS = { ...GROUP_OPTIONS, ...STREAM_OPTIONS }
const QUEUE_OPTION_NAMES = [
  'redis',
  'keepMs',
  'keepDeadMs',
  'unique',
  'encoding',
  'group',
  ...Object.keys(POLICY_OPTIONS).filter(name => !NOT_FOR_QUEUES.some(out => out === name)),
]
/** A client that may not change a queue, or not at present, can still use one that exists. */
const MAY_NOT_WRITE = /^(NOPERM|READONLY|MISCONF|NOREPLICAS) /
const OTHER_GROUP = /^ERR the queue (belongs to the group .*)/

/** @throws UsageError */
export function checkQueueOptions(options: JobQueueOptions): void {
  checkNames(options, QUEUE_OPTION_NAMES)
  checkDefined(options, ['filter'])
  const { redis = {}, keepMs, keepDeadMs, encoding = 'auto', group = QUEUE_GROUP } = options
  checkTarget(redis)
  checkWhole('keepMs', inMs('keepMs', keepMs) ?? KEEP_MS_DEFAULT, KEEP_MS_MAX, KEEP_MS_MIN)
  checkWhole('keepDeadMs', inMs('keepDeadMs', keepDeadMs) ?? KEEP_MS_MAX, KEEP_MS_MAX, KEEP_MS_MIN)
  checkUnique(options.unique)
  if (encoding !== 'auto' && encoding !== 'json') throw new UsageError("encoding must be 'auto' or 'json'")
  if (typeof group !== 'string') throw new UsageError('group must be a string')
}

/** An option with its durations as the server replies them. */
function withMs(name: string, value: unknown): unknown {
  if (name.endsWith('Ms')) return inMs(name, value)
  if (!['backoff', 'rate', 'ratePer'].includes(name) || value === null) return value
  return Object.fromEntries(Object.entries(value as object).map(([part, one]) => [part, withMs(part, one)]))
}

/** Reads what `XCFGSET key QUEUE` would reply. Undefined unless the queue exists, and has these options already. */
async function lookUp(connection: Connection, name: string, options: JobQueueOptions): Promise<string[] | undefined> {
  const ofRecords = await connection.textWithKey<string[] | null>('XJOBINFO', name)
  if (ofRecords === null) return undefined
  const { group, keep, keepdead = null } = Object.fromEntries(pairsOf(ofRecords))
  const [ofStream, ofGroup] = await Promise.all([
    connection.textWithKey<string[]>('XCFGGET', name),
    connection.textWithKey<string[]>('XCFGGET', name, 'GROUP', group),
  ])
  const policy = { ...statusOf(ofStream, STREAM_OPTIONS), ...statusOf(ofGroup, GROUP_OPTIONS) }
  const stored = Object.entries({ ...policy, group, keepMs: keep, keepDeadMs: keepdead })
  const isKept = ([option, value]: [string, unknown]): boolean => {
    const given = options[option as keyof JobQueueOptions]
    return given === undefined || isDeepStrictEqual(withMs(option, given), value)
  }
  return stored.every(isKept) ? [...ofRecords, ...ofGroup] : undefined
}

async function sendSetUp(connection: Connection, name: string, options: JobQueueOptions): Promise<string[]> {
  const policy = Object.entries(options).filter(([option]) => Object.hasOwn(POLICY_OPTIONS, option))
  const args = policyArguments(POLICY_OPTIONS, Object.fromEntries(policy))
  if (options.group !== undefined) args.push('GROUP', options.group)
  if (options.keepMs !== undefined) args.push('KEEP', inMs('keepMs', options.keepMs))
  if (options.keepDeadMs !== undefined) args.push('KEEPDEAD', inMs('keepDeadMs', options.keepDeadMs) ?? 'NONE')
  try {
    return await connection.textWithKey<string[]>('XCFGSET', name, 'QUEUE', args)
  } catch (error) {
    const { message } = asError(error)
    const conflict = OTHER_GROUP.exec(message)
    if (conflict !== null) throw new UsageError(`the queue '${name}' ${conflict[1]}`)
    const found = MAY_NOT_WRITE.test(message) ? await lookUp(connection, name, options) : undefined
    if (found === undefined) throw error
    return found
  }
}

/** Creates whatever the queue lacks, and sets the options that were given. */
export async function setUpQueue(connection: Connection, name: string, given: JobQueueOptions): Promise<QueueLayout> {
  const options = { ...given, keepMs: given.keepMs === null ? KEEP_MS_DEFAULT : given.keepMs }
  if (typeof given.deadLetter === 'string') options.deadLetter = connection.keyPrefix + given.deadLetter
  const reply = Object.fromEntries(pairsOf(await sendSetUp(connection, name, options)))
  const routing = { priority: reply.priorityby, tenant: reply.fairby, orderKey: reply.orderby }
  const unused = ROUTING_OPTIONS.filter(option => routing[option] === null)
  for (const option of unused) routing[option] = DEFAULT_FIELDS[option]
  return { group: reply.group, fields: { id: reply.field, ...routing, unused } }
}

/** Whether the queue does not exist on the server, yet or any more. */
export function isMissingQueue(error: unknown): boolean {
  return /^(NOJOBS|NOGROUP) /.test(asError(error).message)
}

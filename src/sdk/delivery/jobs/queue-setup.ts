// Checks the options of a JobQueue, and has the server set the queue up with them.

import { UsageError } from '../../../base/errors.js'
import { KEEP_MS_DEFAULT, KEEP_MS_MAX, KEEP_MS_MIN } from '../../../base/job-limits.js'
import { GROUP_OPTIONS, STREAM_OPTIONS } from '../../../base/policy-options.js'
import type { GroupOptions, StreamOptions } from '../../../base/policy-options.js'
import { NOT_FOR_QUEUES, QUEUE_GROUP } from '../../../base/queue-defaults.js'
import type { Connection } from '../../client/connection.js'
import { asError } from '../../client/events.js'
import { checkTarget } from '../../client/redis-client.js'
import type { RedisTarget } from '../../client/redis-client.js'
import { pairsOf } from '../../client/replies.js'
import { checkWhole } from '../arguments.js'
import { isRefusal } from '../errors.js'
import { checkOptions, checkUnique, DEFAULT_FIELDS, ROUTING_OPTIONS } from './job-fields.js'
import type { JobDefaults, JobFieldNames } from './job-fields.js'
import { argumentsFor, recordSettings, setUpByScript } from './scripted-setup.js'
import type { SetUpOptions } from './scripted-setup.js'

export interface JobQueueOptions
  extends
    JobDefaults,
    Partial<Omit<GroupOptions, (typeof NOT_FOR_QUEUES)[number]>>,
    Partial<Omit<StreamOptions, (typeof NOT_FOR_QUEUES)[number]>> {
  /** An ioredis client, which stays open, or its options, or a URL. The default is 127.0.0.1:6379. */
  readonly redis?: RedisTarget | undefined
  /** How long a record stays after its job has ended (one day). */
  readonly keepMs?: number | undefined
  /** How long a dead job stays. By default, and with null, it stays until it is retried or removed. */
  readonly keepDeadMs?: number | null | undefined
  /** The consumer group ('workers'). */
  readonly group?: string | undefined
}

/** How the queue is set up on the server. */
export interface QueueLayout {
  readonly group: string
  readonly fields: JobFieldNames
  /** The server is of release 1.3.0, which has neither ONCE tokens nor the commands that count and scan jobs. */
  readonly isLegacy: boolean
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
/** What a server without `XCFGSET key QUEUE` replies. */
const UNKNOWN_FORM = /^ERR (no such key|syntax error|unknown command)/
/** A client that may not change a queue, or not at present, can still use one that exists. */
const MAY_NOT_WRITE = /^(NOPERM|READONLY|MISCONF|NOREPLICAS) /
const OTHER_GROUP = /^ERR the queue (belongs to the group .*)/

/** @throws UsageError */
export function checkQueueOptions(options: JobQueueOptions): void {
  checkOptions(options, QUEUE_OPTION_NAMES)
  const { redis = {}, keepMs, keepDeadMs, encoding = 'auto', group = QUEUE_GROUP } = options
  checkTarget(redis)
  checkWhole('keepMs', keepMs ?? KEEP_MS_DEFAULT, KEEP_MS_MAX, KEEP_MS_MIN)
  checkWhole('keepDeadMs', keepDeadMs ?? KEEP_MS_MAX, KEEP_MS_MAX, KEEP_MS_MIN)
  checkUnique(options.unique)
  if (encoding !== 'auto' && encoding !== 'json') throw new UsageError("encoding must be 'auto' or 'json'")
  if (typeof group !== 'string') throw new UsageError('group must be a string')
}

export function needsLaterServer(feature: string, release = '1.3.0'): UsageError {
  return new UsageError(`${feature} needs a Millrace server later than ${release}`)
}

export function isUnknownCommand({ message }: Error): boolean {
  return message.startsWith('ERR unknown command')
}

/** For a client that may not set the queue up. Even a denial shows that the server knows the command. */
async function lacksCounts(connection: Connection, name: string): Promise<boolean> {
  const error = await connection.textWithKey('XJOBCOUNTS', name).then(() => undefined, asError)
  if (error !== undefined && !isRefusal(error)) throw error
  return error !== undefined && isUnknownCommand(error)
}

async function sendSetUp(
  connection: Connection,
  name: string,
  options: SetUpOptions & Pick<JobQueueOptions, 'keepDeadMs'>,
): Promise<{ words: string[]; isLegacy: boolean }> {
  const { keepDeadMs } = options
  const args = argumentsFor(POLICY_OPTIONS, options)
  if (options.group !== undefined) args.push('GROUP', options.group)
  if (options.keepMs !== undefined) args.push('KEEP', options.keepMs)
  if (keepDeadMs !== undefined) args.push('KEEPDEAD', keepDeadMs ?? 'NONE')
  try {
    return {
      words: await connection.textWithKey<string[]>('XCFGSET', name, 'QUEUE', args),
      isLegacy: false,
    }
  } catch (error) {
    const { message } = asError(error)
    const conflict = OTHER_GROUP.exec(message)
    if (conflict !== null) throw new UsageError(`the queue '${name}' ${conflict[1]}`)
    const settings = MAY_NOT_WRITE.test(message) ? await recordSettings(connection, name) : null
    if (settings === null && !UNKNOWN_FORM.test(message)) throw error
    const isLegacy = settings === null || (await lacksCounts(connection, name))
    if (keepDeadMs !== undefined && keepDeadMs !== (settings?.keepdead ?? null))
      throw isLegacy ? needsLaterServer('keepDeadMs') : error
    return { words: await setUpByScript(connection, name, options), isLegacy }
  }
}

/** Creates whatever the queue lacks, and sets the options that were given. */
export async function setUpQueue(connection: Connection, name: string, given: JobQueueOptions): Promise<QueueLayout> {
  const options = { ...given, keepMs: given.keepMs === null ? KEEP_MS_DEFAULT : given.keepMs }
  if (typeof given.deadLetter === 'string') options.deadLetter = connection.keyPrefix + given.deadLetter
  const { words, isLegacy } = await sendSetUp(connection, name, options)
  const reply = Object.fromEntries(pairsOf(words))
  const routing = { priority: reply.priorityby, tenant: reply.fairby, orderKey: reply.orderby }
  const unused = ROUTING_OPTIONS.filter(option => routing[option] === null)
  for (const option of unused) routing[option] = DEFAULT_FIELDS[option]
  return { group: reply.group, fields: { id: reply.field, ...routing, unused }, isLegacy }
}

/** Whether the queue does not exist on the server, yet or any more. */
export function isMissingQueue(error: unknown): boolean {
  return /^(NOJOBS|NOGROUP) /.test(asError(error).message)
}

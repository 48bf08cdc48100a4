// Creates the stream, the group and the policy of a JobQueue. Defaults are set once, in the same step that turns the
// records on, so they never replace what another process or an operator has set or cleared.

import { UsageError } from '../../../base/errors.js'
import { KEEP_MS_DEFAULT, KEEP_MS_MAX, KEEP_MS_MIN } from '../../../base/job-limits.js'
import { fieldsOfOption, GROUP_OPTIONS, policyArguments, STREAM_OPTIONS } from '../../../base/policy-options.js'
import type { GroupOptions, OptionTable, StreamOptions } from '../../../base/policy-options.js'
import type { Argument, Connection } from '../../client/connection.js'
import { asError } from '../../client/events.js'
import { checkTarget } from '../../client/redis-client.js'
import type { RedisTarget } from '../../client/redis-client.js'
import { pairsOf } from '../../client/replies.js'
import { checkWhole } from '../arguments.js'
import { inCamelCase, statusOf } from '../policies.js'
import { inSlotOf } from '../slot-suffix.js'
import { checkOptions, DEFAULT_FIELDS } from './job-fields.js'
import type { JobFieldNames } from './job-fields.js'

export interface JobQueueOptions
  extends
    Partial<Omit<GroupOptions, (typeof LEFT_OUT)[number]>>,
    Partial<Omit<StreamOptions, (typeof LEFT_OUT)[number]>> {
  /** An ioredis client, which stays open, or its options, or a URL. The default is 127.0.0.1:6379. */
  readonly redis?: RedisTarget | undefined
  /** How long a record stays after its job has ended (one day). */
  readonly keepMs?: number | undefined
  /** The consumer group ('workers'). */
  readonly group?: string | undefined
}

/** How the queue is set up on the server. */
export interface QueueLayout {
  readonly group: string
  readonly fields: JobFieldNames
}

/** A pause is state, a queue with tenants needs no lookahead, and an idle expiry would delete an operator's policy. */
const LEFT_OUT = ['pauseMs', 'lookAhead', 'idleTtlMs'] as const
const POLICY_NAMES = Object.keys({ ...GROUP_OPTIONS, ...STREAM_OPTIONS })
const QUEUE_OPTION_NAMES = [
  'redis',
  'keepMs',
  'group',
  ...POLICY_NAMES.filter(name => !LEFT_OUT.some(out => out === name)),
]
const DEFAULT_GROUP = 'workers'
/** Finished entries stay for the console to show, while the stream is smaller than this. */
const FINISHED_BYTES = 256 << 20

const GROUP_DEFAULTS: Partial<GroupOptions> = {
  ackWaitMs: 30_000,
  maxDeliver: 5,
  backoff: { minMs: 1000, maxMs: 60_000 },
  consumerTtlMs: 3_600_000,
  fairBy: DEFAULT_FIELDS.tenant,
  priorityBy: DEFAULT_FIELDS.priority,
  orderBy: DEFAULT_FIELDS.orderKey,
}

/** A group that was in use before keeps its finished entries, since somebody may want them. */
const CREATE = `
local key, group, field, keep, bytes = KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4]
if redis.call('XJOBINFO', key) then return end
local created = redis.pcall('XGROUP', 'CREATE', key, group, '0', 'MKSTREAM')
if created.err and not created.err:find('^BUSYGROUP') then return created end
local function settings(...)
  local list, map = redis.call('XCFGGET', key, ...), {}
  for i = 1, #list, 2 do map[list[i]] = list[i + 1] end
  return map
end
local set = settings('GROUP', group)
for _, default in ipairs(cjson.decode(ARGV[5])) do
  if not set[default[1]] then redis.call('XCFGSET', key, 'GROUP', group, unpack(default, 2)) end
end
set = settings()
if not (set.maxage or set.maxlen or set.maxbytes) and set.drop == 'acked' and (created.ok or set.bytes == 0) then
  if bytes ~= '' then redis.call('XCFGSET', key, 'MAXAGE', keep, 'MAXBYTES', bytes) end
end
redis.call('XJOBSET', key, group, field, 'KEEP', keep)`

function argumentsFor<Options>(table: OptionTable<Options>, options: object): Argument[] {
  const own = Object.entries(options).filter(([name]) => Object.hasOwn(table, name))
  return policyArguments(table, Object.fromEntries(own) as Partial<Options>)
}

/** @throws UsageError */
export function checkQueueOptions(options: JobQueueOptions): void {
  checkOptions(options, QUEUE_OPTION_NAMES)
  const { redis = {}, keepMs = KEEP_MS_DEFAULT, group = DEFAULT_GROUP } = options
  checkTarget(redis)
  checkWhole('keepMs', keepMs, KEEP_MS_MAX, KEEP_MS_MIN)
  if (typeof group !== 'string') throw new UsageError('group must be a string')
}

/** On a cluster, digits at its end put it in the stream's slot. It begins with the stream's name, for ACL patterns. */
function defaultDeadLetter({ keyPrefix, isCluster }: Connection, name: string): string {
  const key = keyPrefix + name
  return isCluster && !/^[^{]*\{[^}]+\}/.test(key) ? inSlotOf(key, `${key}:dead:`) : `${key}:dead`
}

async function create(connection: Connection, name: string, options: JobQueueOptions): Promise<void> {
  const { group = DEFAULT_GROUP, keepMs = KEEP_MS_DEFAULT, maxAgeMs, maxLen, maxBytes, drop } = options
  const all = { ...GROUP_DEFAULTS, deadLetter: defaultDeadLetter(connection, name) }
  const defaults = Object.entries(all).map(([option, value]) => {
    const given = options[option as keyof JobQueueOptions]
    const [[shownAs]] = fieldsOfOption(GROUP_OPTIONS[option as keyof GroupOptions], null)
    return [shownAs, ...policyArguments(GROUP_OPTIONS, { [option]: given === undefined ? value : given }).map(String)]
  })
  const hasRetention = drop === 'any' || [maxAgeMs, maxLen, maxBytes].some(limit => limit !== undefined)
  const args = [group, DEFAULT_FIELDS.id, keepMs, hasRetention ? '' : FINISHED_BYTES, JSON.stringify(defaults)]
  await connection.sendAround('EVAL', [CREATE, 1], Buffer.from(connection.keyPrefix + name), args)
}

async function recordSettings(connection: Connection, name: string) {
  const reply = await connection.textWithKey<string[] | null>('XJOBINFO', name).catch((error: Error) => {
    if (!error.message.startsWith('ERR unknown command')) throw error
    throw new UsageError('JobQueue needs a Millrace server that has job records')
  })
  return reply && inCamelCase<{ group: string; field: string; keep: number }>(pairsOf(reply))
}

/** Creates the queue if it is missing, and sets the options that were given. */
export async function setUpQueue(connection: Connection, name: string, given: JobQueueOptions): Promise<QueueLayout> {
  const { deadLetter, keepMs } = given
  const options = typeof deadLetter === 'string' ? { ...given, deadLetter: connection.keyPrefix + deadLetter } : given
  let settings = await recordSettings(connection, name)
  while (settings === null) {
    await create(connection, name, options)
    settings = await recordSettings(connection, name)
  }
  const { group, field, keep } = settings
  if ((options.group ?? group) !== group) throw new UsageError(`the queue '${name}' belongs to the group '${group}'`)
  const [ofGroup, ofStream] = [argumentsFor(GROUP_OPTIONS, options), argumentsFor(STREAM_OPTIONS, options)]
  if (ofGroup.length > 0) await connection.textWithKey('XCFGSET', name, 'GROUP', group, ofGroup)
  if (ofStream.length > 0) await connection.textWithKey('XCFGSET', name, ofStream)
  if (keepMs !== undefined && keepMs !== keep)
    await connection.textWithKey('XJOBSET', name, group, field, 'KEEP', keepMs)
  const reply = await connection.textWithKey<string[]>('XCFGGET', name, 'GROUP', group)
  const { priorityBy, fairBy, orderBy } = statusOf<GroupOptions, GroupOptions>(reply, GROUP_OPTIONS)
  const { priority, tenant, orderKey } = DEFAULT_FIELDS
  return {
    group,
    fields: { id: field, priority: priorityBy ?? priority, tenant: fairBy ?? tenant, orderKey: orderBy ?? orderKey },
  }
}

/** Whether the queue does not exist on the server, yet or any more. */
export function isMissingQueue(error: unknown): boolean {
  return /^(NOJOBS|NOGROUP) /.test(asError(error).message)
}

// Sets a queue up without `XCFGSET key QUEUE`, which a 1.3.0 server lacks. A script sets the defaults once, in the same
// step that turns the records on, so they never replace what another process or an operator has set or cleared.

import { UsageError } from '../../../base/errors.js'
import { KEEP_MS_DEFAULT } from '../../../base/job-limits.js'
import { fieldsOfOption, GROUP_OPTIONS, policyArguments, STREAM_OPTIONS } from '../../../base/policy-options.js'
import type { GroupOptions, OptionTable, StreamOptions } from '../../../base/policy-options.js'
import {
  deadLetterSuffix,
  QUEUE_BYTES,
  QUEUE_GROUP,
  QUEUE_ID_FIELD,
  QUEUE_POLICY,
} from '../../../base/queue-defaults.js'
import type { Argument, Connection } from '../../client/connection.js'
import { pairsOf } from '../../client/replies.js'
import { inCamelCase } from '../policies.js'

/** `deadLetter` includes the key prefix. */
export interface SetUpOptions extends Partial<GroupOptions & StreamOptions> {
  readonly group?: string | undefined
  readonly keepMs?: number | undefined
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

export function argumentsFor<Options>(table: OptionTable<Options>, options: object): Argument[] {
  const own = Object.entries(options).filter(([name]) => Object.hasOwn(table, name))
  return policyArguments(table, Object.fromEntries(own) as Partial<Options>)
}

async function create(connection: Connection, name: string, options: SetUpOptions): Promise<void> {
  const { group = QUEUE_GROUP, keepMs = KEEP_MS_DEFAULT, maxAgeMs, maxLen, maxBytes, drop } = options
  const key = connection.keyPrefix + name
  const deadLetter = key + deadLetterSuffix(Buffer.from(key).toString('latin1'), connection.isCluster)
  const all = { ...QUEUE_POLICY, deadLetter }
  const defaults = Object.entries(all).map(([option, value]) => {
    const given = options[option as keyof SetUpOptions]
    const [[shownAs]] = fieldsOfOption(GROUP_OPTIONS[option as keyof GroupOptions], null)
    return [shownAs, ...policyArguments(GROUP_OPTIONS, { [option]: given === undefined ? value : given }).map(String)]
  })
  const hasRetention = drop === 'any' || [maxAgeMs, maxLen, maxBytes].some(limit => limit !== undefined)
  const args = [group, QUEUE_ID_FIELD, keepMs, hasRetention ? '' : QUEUE_BYTES, JSON.stringify(defaults)]
  await connection.sendAround('EVAL', [CREATE, 1], Buffer.from(key), args)
}

/** Null if the queue does not exist. */
export async function recordSettings(connection: Connection, name: string) {
  const reply = await connection.textWithKey<string[] | null>('XJOBINFO', name).catch((error: Error) => {
    if (!error.message.startsWith('ERR unknown command')) throw error
    throw new UsageError('JobQueue needs a Millrace server that has job records')
  })
  return reply && inCamelCase<{ group: string; field: string; keep: number; keepdead?: number }>(pairsOf(reply))
}

/** Resolves with the fields that `XCFGSET key QUEUE` would reply, among others. */
export async function setUpByScript(connection: Connection, name: string, options: SetUpOptions): Promise<string[]> {
  const { keepMs } = options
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
  return ['group', group, 'field', field, ...reply]
}

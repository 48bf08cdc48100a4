// The stream effects that Redis lacks, or would run differently, as commands with the same result.
// Each function returns undefined for an effect that needs no change.

import { formatId, getId, ID_MIN, parseId } from '../base/stream-id.js'
import type { StreamId } from '../base/stream-id.js'
import { idAt } from '../commands/stream/arguments.js'
import { DELIVERED } from '../commands/stream/groups/outcomes.js'
import { RELEASED_OWNER } from '../rdb/rdb-dialect.js'
import type { Request } from '../resp/request.js'
import { getCount } from '../types/stream/count.js'
import { firstIdText } from '../types/stream/entries/entry-run.js'
import { argumentsOf, streamOf, streamOptions } from './command-parts.js'
import type { Command, Effect } from './command-parts.js'
import { acknowledgedTrim } from './relayed-to-redis.js'
import { hasManyGroups } from '../types/stream/groups/many-groups.js'

/** A larger delivery is repeated by the replica, on its own clock. */
const LISTED_IDS_MAX = 100_000

/** XTRIM with DELREF for servers that lack it. The IDs are gone here by the time the effect is translated. */
const TRIM_WITH_REFERENCES = `local key, by, limit = KEYS[1], ARGV[1], ARGV[2]
local left, from, to = redis.call('XLEN', key), '-', '+'
if by == 'MAXLEN' then left = left - limit else to = '(' .. limit end
local groups = redis.call('XINFO', 'GROUPS', key)
while left > 0 and to ~= '(0-0' do
local ids = redis.call('XRANGE', key, from, to, 'COUNT', math.min(left, 500))
if #ids == 0 then break end
for i, entry in ipairs(ids) do ids[i] = entry[1] end
for _, group in ipairs(groups) do redis.call('XACK', key, group[2], unpack(ids)) end
left, from = left - #ids, '(' .. ids[#ids]
end
return redis.call('XTRIM', key, by, limit)`

export function addOrTrim(effect: Effect): Command[] | undefined {
  const { request, db, dialect } = effect
  const { trim, policy, idempotence, end } = streamOptions(request)
  if (policy.length + idempotence.length === 0) return undefined
  const key = request.bytes(1)
  const stream = streamOf(request, db)
  if (idempotence.length > 0 && stream?.idempotence.lastWasDuplicate === true) return []
  const commands: Command[] = []
  // Without IDMP: the replica's window may close later than ours, and would then swallow a new entry.
  if (request.is(0, 'XADD')) commands.push(['XADD', key, ...argumentsOf(request, end)])
  const [, producer, idempotentId] = idempotence
  if (idempotentId !== undefined && dialect.idempotence)
    commands.push(['XIDMPRECORD', key, producer, idempotentId, request.bytes(end)])
  if (trim.length === 0) return commands
  const policyName = policy[0]?.toString().toUpperCase()
  if (policyName === 'ACKED' && stream !== undefined) return [...commands, acknowledgedTrim(key, stream, dialect)]
  const dropsReferences = policyName === 'DELREF' && stream?.groupCount !== 0
  // DELREF is older than idempotence.
  if (!dropsReferences || dialect.idempotence)
    return [...commands, ['XTRIM', key, ...trim, ...(dropsReferences ? policy : [])]]
  const by = trim[0].toString().toUpperCase()
  const limit = trim[trim.length - 1]
  const threshold = by === 'MAXLEN' ? limit : formatId(parseId(limit, 0, limit.length)!)
  return [...commands, ['EVAL', TRIM_WITH_REFERENCES, 1, key, by, threshold]]
}

export function delivery({ request, db, nowMs }: Effect): Command[] {
  const [, key, group, consumer, outcome] = argumentsOf(request)
  const lastId = getId(outcome, DELIVERED.LAST_ID)
  const count = Number(getCount(outcome, DELIVERED.COUNT))
  const read = getCount(outcome, DELIVERED.ENTRIES_READ)
  const advance = ['XGROUP', 'SETID', key, group, formatId(lastId), 'ENTRIESREAD', read < 0 ? -1 : read]
  if (outcome[DELIVERED.NO_ACK] === 1) return [advance]
  if (count > LISTED_IDS_MAX)
    return [['XREADGROUP', 'GROUP', group, consumer, 'COUNT', count, 'STREAMS', key, '>'], advance]
  const ids =
    count === 1
      ? [formatId(lastId)]
      : streamOf(request, db)!
          .range(ID_MIN, lastId, count, 'backwards')
          .read()
          .toReversed()
          .flatMap(run => Array.from(run.singly(), firstIdText))
  return [['XCLAIM', key, group, consumer, 0, ...ids, 'TIME', nowMs, 'RETRYCOUNT', 1, 'FORCE', 'JUSTID'], advance]
}

/** XDELEX and XACKDEL. Removing what was already absent is harmless, so the present state is enough. */
export function deletion({ request, db, dialect }: Effect): Command[] | undefined {
  const acknowledges = request.is(0, 'XACKDEL')
  const { ids, dropsReferences } = idBlock(request, acknowledges ? 3 : 2)
  if (dropsReferences && dialect.idempotence) return undefined
  const key = request.bytes(1)
  const stream = streamOf(request, db)!
  const deleted = ids.filter(id => !stream.has(id))
  const commands: Command[] = acknowledges ? [['XACK', key, request.bytes(2), ...ids.map(formatId)]] : []
  if (deleted.length === 0) return commands
  for (const group of dropsReferences ? stream.eachGroup() : []) {
    // Asking would make each of many groups catch up, and stay loaded.
    const gone = hasManyGroups(stream) ? deleted : deleted.filter(id => group.pending(id) === undefined)
    if (gone.length > 0) commands.push(['XACK', key, group.name, ...gone.map(formatId)])
  }
  return [...commands, ['XDEL', key, ...deleted.map(formatId)]]
}

/** Without XNACK, a released entry becomes one that has been idle since 1970. */
export function release({ request, db, dialect }: Effect): Command[] | undefined {
  if (dialect.releasedEntries) return undefined
  const group = streamOf(request, db)?.group(request.text(2))
  const claim = ['XCLAIM', request.bytes(1), request.bytes(2), RELEASED_OWNER, 0]
  return idBlock(request, 4).ids.flatMap(id => {
    const pending = group?.pending(id)
    return pending === undefined
      ? []
      : [[...claim, formatId(id), 'TIME', 0, 'RETRYCOUNT', pending.deliveries, 'FORCE', 'JUSTID']]
  })
}

/** Reads `IDS count id ...` among the options of a command that has succeeded. */
function idBlock(request: Request, from: number): { ids: StreamId[]; dropsReferences: boolean } {
  const found = { ids: [] as StreamId[], dropsReferences: false }
  for (let i = from; i < request.argc; i++) {
    if (request.is(i, 'DELREF')) found.dropsReferences = true
    if (!request.is(i, 'IDS')) continue
    found.ids = Array.from({ length: Number(request.text(++i)) }, () => idAt(request, ++i)!)
  }
  return found
}

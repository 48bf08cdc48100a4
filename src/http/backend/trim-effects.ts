// What a deletion of a stream's oldest entries means to others: the groups that need them, and dead letters among them.

import { compareIds, nextId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { takeHeader } from '../../commands/queue/delivery/letter-header.js'
import { jobsOfGroup } from '../../types/queue/accessors.js'
import { wordsOf } from '../../types/queue/delivery/entry-fields.js'
import { isAmong } from '../../types/stream/groups/many-groups.js'
import type { Among } from '../../types/stream/groups/many-groups.js'
import { isUnread, needsAllAfter } from '../../types/stream/groups/unread.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { Holder, Holders, Name } from '../api.js'
import { openGroup } from '../health/observation.js'
import { stepwise } from '../health/stream-reader.js'
import type { Task } from '../health/stream-reader.js'
import { sharedClockMs } from '../messages.js'
import { bytesToName, toName } from '../names.js'
import { entriesIn, higher, lower } from './positions.js'

const NAMED_MAX = 10
const SEARCH_MS = 2000
const IDS_PER_STEP = 256
const SAMPLES = 64
const SAMPLED_BYTES_MAX = 16 << 20

/**
 * The streams whose dead letters this one holds. Any stream may be a group's DEADLETTER, or have been one, so only its
 * entries can tell. It reads the ends and samples between them.
 */
export function* letterOrigins(stream: StreamValue): Task<Name[]> {
  const origins = new Set<Name>()
  const shares = [0, 1, ...Array.from({ length: SAMPLES - 1 }, (_, i) => (i + 1) / SAMPLES)]
  const ranks = new Set(shares.map(share => Math.round(share * (stream.length - 1))))
  let bytes = 0
  for (const rank of ranks) {
    if (bytes > SAMPLED_BYTES_MAX || origins.size === NAMED_MAX) break
    const entry = rank >= 0 && rank < stream.length ? stream.get(stream.idAtRank(rank)) : undefined
    const header = entry && takeHeader(wordsOf(entry))
    if (header !== undefined) origins.add(bytesToName(header.stream))
    bytes += entry?.bytesOf(1) ?? 0
    yield
  }
  return [...origins]
}

function* holderOf(stream: StreamValue, name: string, last: StreamId, untilMs: number): Task<Holder | undefined> {
  let group = yield* openGroup(stream, name)
  if (group === undefined || stream.length === 0 || compareIds(last, stream.firstId) < 0) return undefined
  const [passed, after] = [lower(needsAllAfter(group), last), nextId(needsAllAfter(group))]
  const known = { group: toName(name), pending: group.countPending(stream.firstId, last) }
  const isQueue = jobsOfGroup(stream, group) !== undefined
  let unread = after === undefined ? 0 : entriesIn(stream, last, after).count
  // An indexed group has read only some of the entries that it has looked at.
  let from = nextId(group.lastDeliveredId)
  while (group !== undefined && from !== undefined && compareIds(from, passed) <= 0 && sharedClockMs() < untilMs) {
    const ids = stream.idsIn(higher(from, stream.firstId), passed, IDS_PER_STEP)
    for (const id of ids) if (isUnread(group, id)) unread++
    from = ids.length < IDS_PER_STEP ? undefined : nextId(ids.at(-1)!)
    yield
    group = yield* openGroup(stream, name)
  }
  return unread + known.pending > 0 ? { ...known, unread, isQueue } : undefined
}

/** The groups that have not finished some entry up to `last`. Undefined if there are none. */
export function* holdersUpTo(
  stream: StreamValue,
  last: StreamId,
  areSpared: boolean,
  among: Among,
): Task<Holders | undefined> {
  const untilMs = sharedClockMs() + SEARCH_MS
  const mostFirst = (a: Holder, b: Holder): number => b.unread + b.pending - a.unread - a.pending
  const all = yield* stepwise(stream, () => stream.eachGroupLazily())
  let [groups, total]: [Holder[], number] = [[], 0]
  for (let next = all.next(); next.done !== true && sharedClockMs() < untilMs; next = all.next()) {
    const holder = isAmong(among, next.value) ? yield* holderOf(stream, next.value.name, last, untilMs) : undefined
    if (holder !== undefined) [groups, total] = [[...groups, holder].sort(mostFirst).slice(0, NAMED_MAX), total + 1]
    yield
  }
  const isPartial = sharedClockMs() >= untilMs
  return total > 0 || isPartial ? { areSpared, groups, others: total - groups.length, isPartial } : undefined
}

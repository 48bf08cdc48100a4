// The routes that trim a stream, and that tell beforehand what a trim or a retention limit would delete. Every limit
// becomes the last ID that may go, so entries that a trim spares never cost newer ones their place.

import { compareIds, formatId, ID_MIN, idOf, nextId, previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { excessEntries } from '../../types/queue/policy/retention.js'
import type { StreamSettings } from '../../types/queue/policy/stream-policy.js'
import { finishedAtLeast, hasManyGroups, lowestReach } from '../../types/stream/groups/many-groups.js'
import { findNeeded, ReferenceSearch } from '../../types/stream/groups/reference-search.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { Affected, TrimRequest } from '../api.js'
import { copiedOffsetOf } from '../health/mailbox-shards.js'
import { stepwise } from '../health/stream-reader.js'
import type { Task } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import { sharedClockMs } from '../messages.js'
import { fromName } from '../names.js'
import { joinSpans, NOTHING, spanOf } from '../spans.js'
import { refuseMailboxStream } from './actions.js'
import { readStream } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import { idFrom } from './paging.js'
import { entriesIn, higher, lower, positionIn, PREVIEW_MS } from './positions.js'

const IDS_PER_STEP = 512
const LOG_NOTE =
  'This is a mailbox’s log. The records that its owner has not copied yet stay. A rebuild cannot restore the events ' +
  'of deleted ones.'

/** ID_MIN, which no entry has, for none. */
const lastOf = (stream: StreamValue, count: number): StreamId => (count > 0 ? stream.idAtRank(count - 1) : ID_MIN)

/** The last ID that may go. @throws HttpError */
function boundOf(ctx: RequestContext, stream: StreamValue, input: TrimRequest): { last: StreamId; note?: string } {
  const { db, maxLen, minId, lastId } = input
  const key = fromName(input.stream)
  const limits = [
    maxLen !== undefined && lastOf(stream, stream.length - maxLen),
    minId !== undefined && (previousId(positionIn(stream, minId)) ?? ID_MIN),
  ].filter(id => id !== false)
  if (limits.length === 0) throw new HttpError('bad-request', 'Give maxLen or minId.')
  const last = lower(limits.reduce(higher), lastId === undefined ? stream.lastId : idFrom(lastId))
  const offset = copiedOffsetOf(ctx.reader, db, key, stream)
  if (offset === undefined) {
    refuseMailboxStream(key)
    return { last }
  }
  return { last: lower(last, idOf(Math.max(offset, 0))), note: LOG_NOTE }
}

/** The next of the entries in [from, last] that no group needs. It reads only entries that some group may need. */
function finishedFrom(
  stream: StreamValue,
  from: StreamId,
  last: StreamId,
  search: ReferenceSearch,
): { span: Affected; next?: StreamId } {
  if (!search.advance(stream)) return { span: NOTHING, next: from }
  const end = lower(lowestReach(stream), last)
  if (compareIds(from, end) > 0) return { span: NOTHING }
  const earlier = search.idsIn(stream)
  const isResumed = earlier !== undefined && compareIds(from, earlier[0]) <= 0
  const start = isResumed ? earlier[0] : lower(firstSuspect(stream, from, end), end)
  const ids = isResumed ? earlier : stream.idsIn(start, end, IDS_PER_STEP)
  const isNeeded = findNeeded(stream, ids, search)
  if (isNeeded === undefined) return { span: NOTHING, next: from }
  const free = ids.filter((_, i) => !isNeeded[i]).map(formatId)
  return {
    span: joinSpans(entriesIn(stream, previousId(start), from), spanOf(free)),
    next: ids.length < IDS_PER_STEP ? undefined : nextId(ids.at(-1)!),
  }
}

/** No group needs an entry from `from` up to before it. */
function firstSuspect(stream: StreamValue, from: StreamId, end: StreamId): StreamId {
  if (hasManyGroups(stream)) {
    const finished = finishedAtLeast(stream)
    return finished === 0 ? from : higher(from, stream.idAtRank(finished - 1))
  }
  const suspects = stream.groups().flatMap(group => {
    const [pending] = group.pendingRange(from, end)
    return [pending?.id, group.isIndexed ? higher(from, group.lastDeliveredId) : undefined]
  })
  return suspects.filter(id => id !== undefined).reduce(lower, end)
}

function* finishedUpTo(stream: StreamValue, last: StreamId): Task<Affected> {
  const untilMs = sharedClockMs() + PREVIEW_MS
  using search = new ReferenceSearch()
  let found = NOTHING
  for (let from: StreamId | undefined = ID_MIN; from !== undefined; yield) {
    if (sharedClockMs() > untilMs)
      return { ...found, note: 'The search stopped early, so a further trim may find more.' }
    const start: StreamId = from
    const { span, next } = yield* stepwise(stream, () => finishedFrom(stream, start, last, search))
    found = joinSpans(found, span)
    from = next
  }
  const hasSpared = found.lastId !== null && stream.countRange(ID_MIN, idFrom(found.lastId)) > found.count
  return hasSpared ? { ...found, note: 'Earlier entries go too if they are acknowledged before you confirm.' } : found
}

export const trimHandlers = {
  '/api/trim-preview'(ctx, input) {
    const key = fromName(input.stream)
    ctx.client.require(input.db, ['XRANGE', key, '-', '+'])
    return readStream(ctx, input.db, key, function* (stream) {
      const { last, note } = boundOf(ctx, stream, input)
      return { note, ...(input.ackedOnly ? yield* finishedUpTo(stream, last) : entriesIn(stream, last)) }
    })
  },

  '/api/retention-preview'(ctx, { db, maxLen, maxBytes, maxAgeMs, ...input }) {
    const { client, reader } = ctx
    const key = fromName(input.stream)
    client.require(db, ['XRANGE', key, '-', '+'])
    return readStream(ctx, db, key, function* (stream) {
      const base: StreamSettings = queuesOf(reader.keyspace.database(db)).prefixes?.profiles.of(key)?.settings ?? {}
      const [maxage, drop] = [maxAgeMs ?? base.maxage, input.drop ?? base.drop]
      const limits = { maxlen: maxLen ?? base.maxlen, maxbytes: maxBytes ?? base.maxbytes, maxage, drop }
      const last = lastOf(stream, excessEntries(stream, limits, reader.nowMs() - (maxage ?? Infinity)))
      return drop === 'any' ? entriesIn(stream, last) : yield* finishedUpTo(stream, last)
    })
  },

  async '/api/trim'(ctx, input) {
    const [db, key] = [input.db, fromName(input.stream)]
    ctx.client.require(db, ['XTRIM', key, 'MAXLEN', 0])
    const { last } = await readStream(ctx, db, key, stream => stepwise(stream, () => boundOf(ctx, stream, input)))
    const kept = nextId(last)
    const limit = kept === undefined ? ['MAXLEN', 0] : ['MINID', formatId(kept)]
    return { count: await ctx.client.count(db, ['XTRIM', key, ...limit, ...(input.ackedOnly ? ['ACKED'] : [])]) }
  },
} satisfies Partial<Handlers>

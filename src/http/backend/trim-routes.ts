// The routes that trim a stream, and that tell beforehand what a trim or a retention limit would delete. Every limit
// becomes the last ID that may go, so entries that a trim spares never cost newer ones their place. The preview of a
// trim returns the runs of entries that it has counted, and the trim takes nothing outside them.

import { compareIds, formatId, ID_MIN, idOf, nextId, previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { excessEntries } from '../../types/queue/policy/retention.js'
import type { StreamSettings } from '../../types/queue/policy/stream-policy.js'
import { finishedAtLeast, hasManyGroups, isAmong, lowestReach } from '../../types/stream/groups/many-groups.js'
import type { Among } from '../../types/stream/groups/many-groups.js'
import { findNeeded, ReferenceSearch } from '../../types/stream/groups/reference-search.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import type { Affected, IdRun, TrimPreview, TrimRequest } from '../api.js'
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
import { holdersUpTo, letterOrigins } from './trim-effects.js'

const IDS_PER_STEP = 512
/** With those of one more step, they fit into the body of a request. */
const RUNS_MAX = 8192
const IDS_PER_DELETION = 4096
/** One request goes on with a trim for this long. */
const TRIM_MS = 2000
const LOG_NOTE =
  'This is a mailbox’s log. The records that its owner has not copied yet stay. A rebuild cannot restore the events ' +
  'of deleted ones.'

/** ID_MIN, which no entry has, for none. */
const lastOf = (stream: StreamValue, count: number): StreamId => (count > 0 ? stream.idAtRank(count - 1) : ID_MIN)

/** The last ID that may go. @throws HttpError */
function boundOf(ctx: RequestContext, stream: StreamValue, input: TrimRequest): { last: StreamId; note?: string } {
  const { db, maxLen, minId } = input
  const key = fromName(input.stream)
  const limits = [
    maxLen !== undefined && lastOf(stream, stream.length - maxLen),
    minId !== undefined && (previousId(positionIn(stream, minId)) ?? ID_MIN),
  ].filter(id => id !== false)
  if (limits.length === 0) throw new HttpError('bad-request', 'Give maxLen or minId.')
  const last = lower(limits.reduce(higher), stream.lastId)
  const offset = copiedOffsetOf(ctx.reader, db, key, stream)
  if (offset === undefined) {
    refuseMailboxStream(key)
    return { last }
  }
  return { last: lower(last, idOf(Math.max(offset, 0))), note: LOG_NOTE }
}

/**
 * The next of the entries in [from, last] that no group needs, with an empty span for each other one. It reads only
 * entries that some group may need.
 */
function finishedFrom(
  stream: StreamValue,
  from: StreamId,
  last: StreamId,
  search: ReferenceSearch,
  among: Among,
): { spans: Affected[]; next?: StreamId } {
  if (!search.advance(stream)) return { spans: [], next: from }
  const end = lower(lowestReach(stream, among), last)
  if (compareIds(from, end) > 0) return { spans: [] }
  const earlier = search.idsIn(stream)
  const isResumed = earlier !== undefined && compareIds(from, earlier[0]) <= 0
  const start = isResumed ? earlier[0] : lower(firstSuspect(stream, from, end, among), end)
  const ids = isResumed ? earlier : stream.idsIn(start, end, IDS_PER_STEP)
  const isNeeded = findNeeded(stream, ids, search, undefined, among)
  if (isNeeded === undefined) return { spans: [], next: from }
  const each = ids.map((id, i) => (isNeeded[i] ? NOTHING : spanOf([formatId(id)])))
  const front = entriesIn(stream, previousId(start), from)
  return {
    spans: front.count > 0 ? [front, ...each] : each,
    next: ids.length < IDS_PER_STEP ? undefined : nextId(ids.at(-1)!),
  }
}

/** No group needs an entry from `from` up to before it. */
function firstSuspect(stream: StreamValue, from: StreamId, end: StreamId, among: Among): StreamId {
  if (hasManyGroups(stream)) {
    const finished = finishedAtLeast(stream, among)
    return finished === 0 ? from : higher(from, stream.idAtRank(finished - 1))
  }
  const suspects = stream.groups().flatMap(group => {
    if (!isAmong(among, group)) return []
    const [pending] = group.pendingRange(from, end)
    return [pending?.id, group.isIndexed ? higher(from, group.lastDeliveredId) : undefined]
  })
  return suspects.filter(id => id !== undefined).reduce(lower, end)
}

function* finishedUpTo(stream: StreamValue, last: StreamId, among: Among): Task<TrimPreview> {
  const untilMs = sharedClockMs() + PREVIEW_MS
  using search = new ReferenceSearch()
  const runs: [first: string, last: string][] = []
  let [found, isInRun] = [NOTHING, false]
  for (let from: StreamId | undefined = ID_MIN; from !== undefined; yield) {
    if (sharedClockMs() > untilMs || runs.length >= RUNS_MAX)
      return { ...found, runs, note: 'The search stopped early, so a further trim may find more.' }
    const start: StreamId = from
    const { spans, next } = yield* stepwise(stream, () => finishedFrom(stream, start, last, search, among))
    for (const span of spans) {
      if (span.count > 0) runs.push([isInRun ? runs.pop()![0] : span.firstId!, span.lastId!])
      ;[found, isInRun] = [joinSpans(found, span), span.count > 0]
    }
    from = next
  }
  return { ...found, runs }
}

function allUpTo(stream: StreamValue, last: StreamId): TrimPreview {
  const all = entriesIn(stream, last)
  return { ...all, runs: all.count === 0 ? [] : [[all.firstId!, all.lastId!]] }
}

/** Who else is concerned. The names of groups are only for a user who may list them. */
function* effectsOf(
  { client }: RequestContext,
  { key, stream }: { key: string; stream: StreamValue },
  last: StreamId,
  spares: { readonly unfinished: boolean; readonly letters: boolean },
  among: Among = 'all',
): Task<Pick<Affected, 'holders' | 'letters'>> {
  const origins = yield* letterOrigins(stream)
  const seesGroups = client.may(['XINFO', 'GROUPS', key])
  return {
    letters: origins.length > 0 ? { origins, areSpared: spares.letters } : undefined,
    holders: seesGroups ? yield* holdersUpTo(stream, last, spares.unfinished, among) : undefined,
  }
}

/** Deletes the beginning of a run. Returns how many entries went, and what is left of the run. */
async function trimRun(
  ctx: RequestContext,
  input: TrimRequest,
  run: IdRun,
  bound: StreamId,
): Promise<[number, IdRun[]]> {
  const [db, key, first, last] = [input.db, fromName(input.stream), idFrom(run[0]), lower(idFrom(run[1]), bound)]
  const policy = input.ackedOnly ? ['ACKED'] : []
  const ids = await readStream(ctx, db, key, stream =>
    stepwise(stream, () => (stream.rank(first) === 0 ? 'front' : stream.idsIn(first, last, IDS_PER_DELETION))),
  )
  if (ids === 'front') {
    const kept = nextId(last)
    const limit = kept === undefined ? ['MAXLEN', 0] : ['MINID', formatId(kept)]
    return [await ctx.client.count(db, ['XTRIM', key, ...limit, ...policy]), []]
  }
  if (ids.length === 0) return [0, []]
  // XTRIM would also take the earlier entries that have been acknowledged since the preview.
  const answers = await ctx.client.run(db, ['XDELEX', key, ...policy, 'IDS', ids.length, ...ids.map(formatId)])
  const next = ids.length < IDS_PER_DELETION ? undefined : nextId(ids.at(-1)!)
  return [answers.filter(answer => answer === 1).length, next === undefined ? [] : [[formatId(next), run[1]]]]
}

export const trimHandlers = {
  '/api/trim-preview'(ctx, input) {
    const [key, { ackedOnly = false }] = [fromName(input.stream), input]
    ctx.client.require(input.db, ['XRANGE', key, '-', '+'])
    return readStream(ctx, input.db, key, function* (stream) {
      const { last, note } = boundOf(ctx, stream, input)
      const effects = yield* effectsOf(ctx, { key, stream }, last, { unfinished: ackedOnly, letters: ackedOnly })
      if (effects.letters?.areSpared === true) return { ...NOTHING, runs: [], letters: effects.letters }
      return { note, ...effects, ...(ackedOnly ? yield* finishedUpTo(stream, last, 'all') : allUpTo(stream, last)) }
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
      const spares = { unfinished: drop !== 'any', letters: false }
      const effects = yield* effectsOf(ctx, { key, stream }, last, spares, spares.unfinished ? 'holding' : 'all')
      const { runs: _runs, ...affected } =
        drop === 'any' ? allUpTo(stream, last) : yield* finishedUpTo(stream, last, 'holding')
      return { ...effects, ...affected }
    })
  },

  async '/api/trim'(ctx, input) {
    const [db, key] = [input.db, fromName(input.stream)]
    ctx.client.require(db, ['XTRIM', key, 'MAXLEN', 0])
    const last = await readStream(ctx, db, key, function* (stream) {
      const bound = yield* stepwise(stream, () => boundOf(ctx, stream, input))
      // Nobody has acknowledged a letter that waits for its redrive.
      return input.ackedOnly && (yield* letterOrigins(stream)).length > 0 ? ID_MIN : bound.last
    })
    const runs: IdRun[] = (input.runs ?? [[formatId(ID_MIN), formatId(last)] as const]).toReversed()
    const untilMs = sharedClockMs() + TRIM_MS
    let count = 0
    while (runs.length > 0) {
      const [deleted, left] = await trimRun(ctx, input, runs.pop()!, last)
      count += deleted
      runs.push(...left)
      if (sharedClockMs() > untilMs) break
    }
    return runs.length === 0 ? { count } : { count, rest: runs.toReversed() }
  },
} satisfies Partial<Handlers>

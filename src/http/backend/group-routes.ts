// The routes that change what a group will deliver and to whom, with their previews. Each checks first that the change
// still means what the user saw.

import { compareIds, formatId, ID_MIN, previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { jobsOfGroup } from '../../types/queue/accessors.js'
import { reachOf } from '../../types/stream/groups/unread.js'
import type { StreamGroup, StreamValue } from '../../types/stream/stream-api.js'
import type { GroupRef, SeenDelivery } from '../api.js'
import { openGroup } from '../health/observation.js'
import { HttpError } from '../http-error.js'
import { fromName } from '../names.js'
import { notFound, readStream } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import { idFrom } from './paging.js'
import { entriesIn, positionIn } from './positions.js'

function readGroup<T>(
  ctx: RequestContext,
  input: GroupRef,
  use: (stream: StreamValue, group: StreamGroup) => T,
): Promise<T> {
  return readStream(ctx, input.db, fromName(input.stream), function* (stream) {
    return use(stream, (yield* openGroup(stream, fromName(input.group))) ?? notFound('group'))
  })
}

/** The last delivered ID that makes the group read from `from` on. @throws HttpError */
function rewoundId(stream: StreamValue, group: StreamGroup, from: string): StreamId {
  if (jobsOfGroup(stream, group) !== undefined) {
    throw new HttpError(
      'refused',
      'A job queue cannot be rewound, because ended jobs would run again. Retry them instead.',
    )
  }
  const id = previousId(positionIn(stream, from)) ?? ID_MIN
  if (compareIds(id, group.lastDeliveredId) <= 0) return id
  throw new HttpError('refused', "That is after the group's position, so unread entries could be skipped.")
}

/**
 * A minimum idle time that stops XCLAIM if a worker claims the entry first; undefined if one has done so. It is half
 * the present idle time, since the clock of commands may be a little behind.
 */
function idleMsIfUnchanged(group: StreamGroup, seen: SeenDelivery, nowMs: number): number | undefined {
  const row = group.pending(idFrom(seen.id))
  // XCLAIM would drop an entry without a payload.
  if (row === undefined || !group.hasEntry(row.id) || Number(row.deliveries) !== seen.deliveries) return undefined
  if (row.owner === undefined) return seen.consumer === null ? Number.MAX_SAFE_INTEGER : undefined
  return seen.consumer !== null && row.ownerName === fromName(seen.consumer)
    ? Math.floor(row.idleMs(nowMs) / 2)
    : undefined
}

export const groupHandlers = {
  '/api/rewind-preview'(ctx, input) {
    ctx.client.require(input.db, ['XINFO', 'GROUPS', fromName(input.stream)])
    return readGroup(ctx, input, (stream, group) => {
      rewoundId(stream, group, input.from)
      const isInOrder = compareIds(reachOf(group), group.lastDeliveredId) === 0
      const note = isInOrder ? undefined : 'The group delivers out of order, so some of these are still unread.'
      return { ...entriesIn(stream, reachOf(group), idFrom(input.from)), note }
    })
  },

  async '/api/rewind'(ctx, input) {
    const command = ['XGROUP', 'SETID', fromName(input.stream), fromName(input.group)] as const
    ctx.client.require(input.db, [...command, 0])
    const lastDeliveredId = formatId(
      await readGroup(ctx, input, (stream, group) => rewoundId(stream, group, input.from)),
    )
    await ctx.client.run(input.db, [...command, lastDeliveredId])
    return { lastDeliveredId }
  },

  async '/api/release'({ client }, { db, stream, group, entries }) {
    const command = ['XNACK', fromName(stream), fromName(group), 'SILENT', 'IDS'] as const
    client.require(db, [...command, 1, 0])
    const optionsOf = ({ consumer, deliveries }: SeenDelivery): (string | number)[] => {
      const isNumbered = deliveries > 0 && Number.isSafeInteger(deliveries)
      return ['OWNER', fromName(consumer!), ...(isNumbered ? ['DELIVERY', deliveries] : [])]
    }
    const owned = entries.filter(({ consumer }) => consumer !== null)
    let count = 0
    for (const batch of Map.groupBy(owned, seen => JSON.stringify(optionsOf(seen))).values())
      count += await client.count(db, [...command, batch.length, ...batch.map(({ id }) => id), ...optionsOf(batch[0])])
    return { count }
  },

  async '/api/hand-over'(ctx, { to, entries, ...input }) {
    const { client, reader } = ctx
    const command = ['XCLAIM', fromName(input.stream), fromName(input.group), fromName(to)] as const
    client.require(input.db, [...command, 0, 0])
    const idleTimes = await readGroup(ctx, input, (stream, group) => {
      if (jobsOfGroup(stream, group) !== undefined) {
        throw new HttpError('refused', 'The workers of a job queue take no jobs from others. Release the jobs instead.')
      }
      if (group.consumer(fromName(to)) === undefined) notFound('consumer')
      const isOwn = ({ consumer }: SeenDelivery): boolean => consumer !== null && fromName(consumer) === fromName(to)
      // A claim by the owner would only make the entry look fresh.
      if (entries.every(isOwn)) throw new HttpError('refused', 'That consumer is the present owner. Choose another.')
      return entries.map(seen => (isOwn(seen) ? undefined : idleMsIfUnchanged(group, seen, reader.nowMs())))
    })
    let count = 0
    for (const [i, idleMs] of idleTimes.entries()) {
      if (idleMs !== undefined)
        count += (await client.run(input.db, [...command, idleMs, entries[i].id, 'JUSTID'])).length
    }
    return { count }
  },
} satisfies Partial<Handlers>

// The routes that page through the dead letters of a group, and of a prefix group.

import { originsOf } from '../../commands/queue/delivery/dead-letters.js'
import { HEADER, originalWords, takeHeader } from '../../commands/queue/delivery/letter-header.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import { deliveryOf } from '../../types/queue/accessors.js'
import { fieldOf, wordsOf } from '../../types/queue/delivery/entry-fields.js'
import type { WireSlice } from '../../types/stream/entries/entry-run.js'
import { letterTargetOf } from '../../types/queue/prefix/resolve.js'
import type { DeadLetter, FieldSearch, Name, Page, Paging, SearchPage } from '../api.js'
import { openGroup } from '../health/observation.js'
import { HttpError } from '../http-error.js'
import { bytesToName, fromName, NAME_BYTES_MAX, toName } from '../names.js'
import { notFound, PAGE_ITEMS, readStream } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import { readEntries } from './entry-pages.js'
import { fieldsOf, REPLY_BYTES_MAX } from './paging.js'
import { IN_LIST } from './payloads.js'
import type { FieldReader } from './payloads.js'
import { conditionsOf, rangeOf } from './selection.js'

/** The most dead-letter streams that one page reads. */
const SOURCES_MAX = 50
const EMPTY: Page<DeadLetter> = { items: [], next: null }

/** The stream that would get a letter back, and the FAIRBY field of its group. */
interface Recipient {
  readonly stream: Name
  readonly fairBy: string | undefined
}

interface LetterQuery {
  readonly db: number
  /** The key of the dead-letter stream. */
  readonly source: string
  readonly group: string
  /** Undefined if the query excludes letters from `origin`, which is a letter's `dead.stream`. */
  recipientOf(origin: Buffer): Recipient | undefined
}

/** The letter's `dead.error`, or null if the worker gave no reason. @param fields positioned after the header */
function takeError(entry: WireSlice, fields: FieldReader): string | null {
  const words = wordsOf(entry)
  const header = takeHeader(words)!
  // An error is followed by at least one field of the entry.
  const next = [words.next().value, words.next().value, words.next().value].filter(word => word !== undefined)
  if (originalWords(header, next).length === next.length) return null
  return fields.next()[1].toString('utf8', 0, IN_LIST.valueBytes) || null
}

function letterOf(id: string, entry: WireSlice, query: LetterQuery): DeadLetter | undefined {
  const fields = fieldsOf(entry)
  if (fields.remaining < HEADER.length) return undefined
  const header = HEADER.map(() => fields.next())
  if (header.some(([name], i) => bytesToName(name) !== HEADER[i])) return undefined
  const [origin, originalId, group, consumer, deliveries, reason] = header.map(([, value]) => value)
  const recipient = group.equals(Buffer.from(query.group, 'latin1')) ? query.recipientOf(origin) : undefined
  if (recipient === undefined) return undefined
  const error = takeError(entry, fields)
  const tenant = recipient.fairBy === undefined ? undefined : fieldOf(entry, recipient.fairBy)
  return {
    id,
    storedIn: toName(query.source),
    stream: recipient.stream,
    originalId: bytesToName(originalId),
    consumer: bytesToName(consumer),
    deliveries: Number(bytesToName(deliveries)) || 0,
    reason: bytesToName(reason),
    error,
    tenant: tenant === undefined || tenant.length > NAME_BYTES_MAX ? null : bytesToName(tenant),
    ...fields.rest(IN_LIST),
  }
}

async function readLetters(
  ctx: RequestContext,
  query: LetterQuery,
  paging: Paging & FieldSearch,
): Promise<SearchPage<DeadLetter>> {
  const { db, source: key } = query
  ctx.client.require(db, ['XRANGE', key, '-', '+'])
  const itemOf = (id: string, entry: WireSlice): DeadLetter | undefined => letterOf(id, entry, query)
  const list = { db, key, range: rangeOf({}), backwards: false, conditions: conditionsOf(paging), itemOf }
  return (await readEntries(ctx, list, paging)) ?? EMPTY
}

/** The cursor of a prefix group's letters is an ID, a space and the name of a dead-letter stream. */
function parseCursor(cursor = '0-0 '): { afterId: string; from: string } {
  const at = cursor.indexOf(' ')
  if (at < 0) throw new HttpError('bad-request', 'The cursor is not valid.')
  return { afterId: cursor.slice(0, at), from: fromName(cursor.slice(at + 1)) }
}

export const letterHandlers = {
  async '/api/dead-letters'(ctx, input) {
    const [db, key, group] = [input.db, fromName(input.stream), fromName(input.group)]
    ctx.client.require(db, ['XCFGGET', key, 'GROUP', group])
    const { source, fairBy, formerKeys } = await readStream(ctx, db, key, function* (stream) {
      const delivery = deliveryOf((yield* openGroup(stream, group)) ?? notFound('group'))
      const database = ctx.reader.keyspace.database(db)
      return {
        source: letterTargetOf(queuesOf(database), key, delivery?.policy),
        fairBy: delivery?.policy.fairBy,
        // As for XREDRIVE, a former name that is in use belongs to another stream.
        formerKeys: delivery ? originsOf(delivery).filter(former => database.info(former) === undefined) : [],
      }
    })
    if (source === undefined) return EMPTY
    const keys = [key, ...formerKeys].map(name => Buffer.from(name, 'latin1'))
    const recipientOf = (origin: Buffer): Recipient | undefined =>
      keys.some(name => name.equals(origin)) ? { stream: toName(key), fairBy } : undefined
    return readLetters(ctx, { db, source, group, recipientOf }, input)
  },

  async '/api/prefix-letters'(ctx, { db, count = PAGE_ITEMS, ...input }) {
    const { client, monitor, reader } = ctx
    const [prefix, group] = [fromName(input.prefix), fromName(input.group)]
    const { afterId, from } = parseCursor(input.cursor)
    client.require(db, ['XPREFIXGET', prefix, 'GROUP', group])
    const tracker = await monitor.refresh()
    const database = tracker.keyspace.database(db)
    const queue = queuesOf(database).prefixes?.queue(prefix, group) ?? notFound('group')
    const recipientOf = (origin: Buffer): Recipient | undefined => {
      const key = origin.toString('latin1', 0, NAME_BYTES_MAX)
      if (!key.startsWith(prefix)) return undefined
      return {
        stream: bytesToName(origin),
        fairBy: queuesOf(database).prefixes?.profiles.of(key)?.groups.get(group)?.fairBy,
      }
    }
    const sources = await reader.run(tracker.letters[db].sourcesOf(queue, from, SOURCES_MAX + 1))
    const items: DeadLetter[] = []
    let bytes = 0
    for (const [i, source] of sources.entries()) {
      const isFull = i === SOURCES_MAX || items.length === count || bytes >= REPLY_BYTES_MAX
      if (isFull) return { items, next: `0-0 ${toName(source)}` }
      const paging = { ...input, cursor: source === from ? afterId : undefined, count: count - items.length }
      const page = await readLetters(ctx, { db, source, group, recipientOf }, paging)
      items.push(...page.items)
      if (page.next !== null) return { items, next: `${page.next} ${toName(source)}` }
      bytes += JSON.stringify(page.items).length
    }
    return { items, next: null }
  },
} satisfies Partial<Handlers>

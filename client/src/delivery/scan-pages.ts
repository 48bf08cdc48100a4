// The requests behind scan(): XSCAN, or XRANGE where the server lacks it and there is no condition.

import type { Connection } from '../common/connection.js'
import { isDenial } from '../common/denials.js'
import type { WireEntry } from '../common/follow-links.js'
import { UsageError } from 'millrace-shared/usage-error'

export interface ScanQuery {
  readonly start: string
  readonly end: string
  readonly reverse?: boolean
  /** The most entries of all pages together. */
  readonly count?: number
  /** The words of XSCAN's conditions. */
  readonly conditions: readonly (string | Buffer)[]
  /** What a page should take in memory, judged by the entries of the page before. */
  readonly pageBytes?: number
  /** The sizeOf() an entry of the stream, by which the first page is judged. */
  readonly sampleBytes?: number
}

export interface ScanPage<Entries> {
  /** May be empty although more pages follow. */
  readonly entries: Entries
  /** Where the next page starts, as a bound of XRANGE. Undefined after the last page. */
  readonly next: string | undefined
}

/** How a connection gives the replies of XSCAN and XRANGE. */
export interface ReplyForm<Entries> {
  ofScan(reply: never): [next: Buffer | null, entries: Entries]
  ofRange(reply: never): Entries
  lastIdOf(entries: Entries): string | undefined
  /** What they take in memory. */
  sizeOf(entries: Entries): number
}

/** As ioredis gives them. */
export const DECODED: ReplyForm<readonly WireEntry[]> = {
  ofScan: reply => reply,
  ofRange: reply => reply,
  lastIdOf: entries => entries.at(-1)?.[0].toString(),
  sizeOf(entries) {
    let bytes = 0
    for (const [, words] of entries) for (const word of words) bytes += WORD_BYTES + word.length
    return bytes
  },
}

const PAGE_BYTES = 1 << 20
const PAGE_ENTRIES_MAX = 1000
/** The first page rests on a guess, or on one entry. */
const FIRST_PAGE_ENTRIES_MAX = 64
/** What a Buffer takes besides its bytes. */
const WORD_BYTES = 64
const LAST_ID = `${2n ** 64n - 1n}-${2n ** 64n - 1n}`

const withoutXscan = new WeakSet<Connection>()

/** While the caller has one page, the next is under way. @param key includes the client's `keyPrefix` */
export async function* scanPages<Entries extends { readonly length: number }>(
  connection: Connection,
  key: Buffer,
  query: ScanQuery,
  form: ReplyForm<Entries>,
): AsyncGenerator<ScanPage<Entries>, void> {
  const { pageBytes = PAGE_BYTES, sampleBytes = 0 } = query
  let left = query.count ?? Infinity
  const request = (start: string, entryBytes: number): Promise<ScanPage<Entries>> => {
    const count = Math.min(left, PAGE_ENTRIES_MAX, Math.ceil(pageBytes / entryBytes))
    const page = readPage(connection, key, { ...query, start, count }, form)
    // The caller may leave before it asks for this page.
    page.catch(() => undefined)
    return page
  }
  let entryBytes = Math.max(sampleBytes, pageBytes / FIRST_PAGE_ENTRIES_MAX)
  for (let coming = left > 0 ? request(query.start, entryBytes) : undefined; coming !== undefined;) {
    const { entries, next }: ScanPage<Entries> = await coming
    left -= entries.length
    if (entries.length > 0) entryBytes = form.sizeOf(entries) / entries.length
    coming = next === undefined || left === 0 ? undefined : request(next, entryBytes)
    yield { entries, next: coming && next }
  }
}

async function readPage<Entries extends { readonly length: number }>(
  connection: Connection,
  key: Buffer,
  query: ScanQuery & { count: number },
  form: ReplyForm<Entries>,
): Promise<ScanPage<Entries>> {
  const { start, end, reverse = false, count, conditions } = query
  if (conditions.length > 0 || !withoutXscan.has(connection)) {
    try {
      const words = [start, end, ...(reverse ? ['REV'] : []), 'COUNT', count, ...conditions]
      const [next, entries] = form.ofScan(await connection.sendAround<never>('XSCAN', [], key, words))
      return { entries, next: next?.toString() }
    } catch (error) {
      const isUnknown = (error as Error).message.startsWith('ERR unknown command')
      if (isUnknown && conditions.length > 0) {
        throw new UsageError('a filter needs the command XSCAN, which Redis and Millrace up to 2.0.0 do not have')
      }
      if (conditions.length > 0 || !(isUnknown || isDenial(error as Error))) throw error
      withoutXscan.add(connection)
    }
  }
  const name = reverse ? 'XREVRANGE' : 'XRANGE'
  const entries = form.ofRange(await connection.sendAround<never>(name, [], key, start, end, 'COUNT', count))
  const last = form.lastIdOf(entries)
  // A range cannot start after the highest ID.
  return { entries, next: entries.length < count || last === LAST_ID ? undefined : `(${last}` }
}

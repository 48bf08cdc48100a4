// A hash without its expired fields, for reads while those may not be deleted: on a replica and during CLIENT PAUSE.

import type { VisitField } from '../hashed/fields.js'
import type { HashValue } from './hash-value.js'

export type ReadableHash = Pick<
  HashValue,
  'compact' | 'count' | 'encoding' | 'contentBytes' | 'get' | 'has' | 'expiryOf' | 'each' | 'scan' | 'longRead'
>

/** Valid for one command, and for the long read that it begins. */
export function unexpired(hash: HashValue, nowMs: number): ReadableHash {
  const isDue = (atMs: number): boolean => atMs !== 0 && atMs <= nowMs
  if (!isDue(hash.soonestExpiryMs)) return hash
  const isExpired = (field: string): boolean => isDue(hash.expiryOf(field))
  const skipping =
    (visit: VisitField, skips = isExpired): VisitField =>
    (field, value) => {
      if (!skips(field)) visit(field, value)
    }
  return {
    compact: undefined,
    encoding: hash.encoding,
    contentBytes: hash.contentBytes,
    get count() {
      return hash.count - hash.dueFields(nowMs, Infinity).length
    },
    get: field => (isExpired(field) ? undefined : hash.get(field)),
    has: field => !isExpired(field) && hash.has(field),
    expiryOf: field => (isExpired(field) ? 0 : hash.expiryOf(field)),
    each: visit => hash.each(skipping(visit)),
    scan: (cursor, count, visit) => hash.scan(cursor, count, skipping(visit)),
    longRead() {
      const expired = new Set(hash.dueFields(nowMs, Infinity))
      const read = hash.longRead()
      if (read === undefined) return undefined
      return {
        get cost() {
          return read.cost
        },
        get nextBytes() {
          return read.nextBytes
        },
        renew: bytesMax => read.renew(bytesMax),
        fetch: () => read.fetch(),
        next: visit => read.next(skipping(visit, field => expired.has(field))),
        close: () => read.close(),
      }
    },
  }
}

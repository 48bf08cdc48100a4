// The changes in the delta of a page of stream entries: a byte that says what happened, an ID, and for an append the
// entry behind its length. Only directories of versions 5 to 15 have such deltas, and only those up to 12 appends.

import { CorruptionError } from '../../base/errors.js'
import { getId, STREAM_ID_BYTES } from '../../base/stream-id.js'
import type { WirePage } from './wire-page.js'

const WIRE_CHANGE = { APPEND: 1, TRIM: 2 } as const
const TRIM_BYTES = 1 + STREAM_ID_BYTES
/** What precedes the entry of an append. */
const APPEND_HEAD_BYTES = TRIM_BYTES + 2

/** @throws CorruptionError */
export function applyWireChanges(page: WirePage, changes: Buffer): void {
  /** Once an entry is new, so are all behind it. */
  let areNew = false
  for (let at = 0; at < changes.length;) {
    const change = changes[at]
    const from = at + (change === WIRE_CHANGE.APPEND ? APPEND_HEAD_BYTES : TRIM_BYTES)
    if (from > changes.length) throw new CorruptionError('a change is cut off')
    const id = getId(changes, at + 1)
    if (change === WIRE_CHANGE.TRIM) {
      page.removeRange(0, page.lowerBound(id))
      at = from
      continue
    }
    if (change !== WIRE_CHANGE.APPEND) throw new CorruptionError(`unknown change ${change}`)
    at = from + changes.readUInt16BE(at + TRIM_BYTES)
    areNew ||= page.lowerBound(id) === page.count
    if (!areNew) continue
    page.reserve(undefined, page.bodyBytes + at - from)
    if (at > changes.length || at - from > page.encodedRoom())
      throw new CorruptionError('an appended entry does not fit')
    page.appendEncoded(changes, from, at, 1)
  }
}

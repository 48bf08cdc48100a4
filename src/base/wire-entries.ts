// The entries in a reply of XSCAN or XRANGE, left as the server sent them. A Buffer for each name and value would cost
// more than all else that an export does.

import { assert } from './assert.js'
import { latin1Of } from './copy-bytes.js'

const [CR, ZERO] = Buffer.from('\r0')
const CRLF = Buffer.from('\r\n')
const CRLF_BYTES = CRLF.length

/** Steps through the arrays and bulk strings of a whole reply, in RESP2 or RESP3. */
export class WireCursor {
  /** Where the last word begins. */
  from = 0
  to = 0

  constructor(
    readonly bytes: Buffer,
    public at: number,
  ) {}

  /** Passes the header of an array or of a word. */
  length(): number {
    const { bytes } = this
    let [at, length] = [this.at + 1, 0]
    for (; at < bytes.length && bytes[at] !== CR; at++) length = length * 10 + bytes[at] - ZERO
    assert(at < bytes.length, 'a reply is whole')
    this.at = at + CRLF_BYTES
    return length
  }

  word(): void {
    const length = this.length()
    this.from = this.at
    this.to = this.at + length
    this.at = this.to + CRLF_BYTES
  }

  /** Goes to the ID of the next entry. The array of its fields follows. */
  id(): void {
    this.length()
    this.word()
  }

  get text(): string {
    return latin1Of(this.bytes, this.from, this.to)
  }
}

/** Of entries that a client has decoded. */
export function wireEntriesOf(entries: readonly (readonly [id: Buffer, fields: readonly Buffer[]])[]): WireEntries {
  const bulk = (word: Buffer): Buffer[] => [Buffer.from(`$${word.length}\r\n`), word, CRLF]
  const array = (length: number): Buffer => Buffer.from(`*${length}\r\n`)
  const parts = entries.flatMap(([id, fields]) =>
    [array(2), bulk(id), array(fields.length), fields.flatMap(bulk)].flat(),
  )
  return new WireEntries(Buffer.concat(parts), 0, entries.length)
}

export class WireEntries {
  /** @param from where the first of `length` entries begins */
  constructor(
    readonly bytes: Buffer,
    readonly from: number,
    readonly length: number,
  ) {}

  /** @param at where their array begins */
  static ofRange(reply: Buffer, at = 0): WireEntries {
    const cursor = new WireCursor(reply, at)
    const length = cursor.length()
    return new WireEntries(reply, cursor.at, length)
  }

  static ofScan(reply: Buffer): [next: Buffer | null, entries: WireEntries] {
    const cursor = new WireCursor(reply, 0)
    cursor.length()
    const isLast = /^(_|.-)/.test(latin1Of(reply, cursor.at, cursor.at + 2))
    if (isLast) cursor.length()
    else cursor.word()
    return [isLast ? null : reply.subarray(cursor.from, cursor.to), WireEntries.ofRange(reply, cursor.at)]
  }

  /** Undefined if there is no such entry. It passes all those before. */
  idAt(index: number): string | undefined {
    if (index < 0 || index >= this.length) return undefined
    const cursor = new WireCursor(this.bytes, this.from)
    for (cursor.id(); index > 0; index--, cursor.id()) {
      for (let words = cursor.length(); words > 0; words--) cursor.word()
    }
    return cursor.text
  }
}

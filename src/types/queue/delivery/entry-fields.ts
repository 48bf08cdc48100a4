// Reads the fields of a stored entry, and encodes entries that are not in a stream.

import { bulkBytesMax, EncodedArguments, putBulk } from '../../../base/bulk.js'
import type { BulkValue } from '../../../base/bulk.js'
import type { StreamId } from '../../../base/stream-id.js'
import { WireCursor } from '../../../storage/pages/wire-cursor.js'
import { ENTRY_HEADER_BYTES_MAX, putEntryHeader } from '../../../storage/pages/wire-entry.js'
import { firstIdOf, STORED_HEAD_BYTES } from '../../stream/entries/entry-run.js'
import type { WireSlice } from '../../stream/entries/entry-run.js'

const CR = 13
const LF = 10
const ZERO = 48
/** The outer array, the ID's length, the ID and the array of fields. */
const HEADER_LINES = 4

/** Names and values in turn, as views of a single entry. */
export function* wordsOf({ bytes, from, to }: WireSlice): Generator<Buffer, undefined> {
  let at = from
  for (let lines = 0; lines < HEADER_LINES && at < to; at++) if (bytes[at] === LF) lines++
  while (at < to) {
    let length = 0
    for (at++; bytes[at] !== CR && at < to; at++) length = length * 10 + bytes[at] - ZERO
    yield bytes.subarray(at + 2, at + 2 + length)
    at += length + 4
  }
}

/** Where the array of a single entry's fields begins. */
export function startOfFields({ bytes, from }: WireSlice): number {
  const cursor = new WireCursor(bytes, from + STORED_HEAD_BYTES)
  cursor.bulk()
  return cursor.at
}

/** As wordsOf(), without a view for each word. */
export function encodedWordsOf(entry: WireSlice): EncodedArguments {
  const cursor = new WireCursor(entry.bytes, startOfFields(entry))
  const count = cursor.header()
  return new EncodedArguments(entry.bytes, cursor.at, entry.to, count)
}

/** The last value of a field, which is the one that clients keep when they build a map. */
export function fieldOf(entry: WireSlice, name: string): Buffer | undefined {
  const finder = new FieldFinder([name])
  finder.find(entry.bytes, entry.from, entry.to)
  return finder.starts[0] < 0 ? undefined : entry.bytes.subarray(finder.starts[0], finder.ends[0])
}

/** Locates the last values of a few fields in one pass over an entry, without allocating. */
export class FieldFinder {
  /** By the index of the name; -1 for a field that the entry lacks. */
  readonly starts: number[]
  readonly ends: number[]
  readonly #names: readonly (string | undefined)[]

  /** @param names latin1 */
  constructor(names: readonly (string | undefined)[]) {
    this.#names = names
    this.starts = names.map(() => -1)
    this.ends = names.map(() => -1)
  }

  find(bytes: Buffer, from: number, to: number): void {
    const names = this.#names
    for (let i = 0; i < names.length; i++) this.starts[i] = -1
    let at = from
    for (let lines = 0; lines < HEADER_LINES && at < to; at++) if (bytes[at] === LF) lines++
    for (let nameAt = -1, nameBytes = 0; at < to;) {
      let length = 0
      for (at++; bytes[at] !== CR && at < to; at++) length = length * 10 + bytes[at] - ZERO
      for (let i = 0; nameAt >= 0 && i < names.length; i++) {
        if (names[i]?.length !== nameBytes || !isTextAt(names[i]!, bytes, nameAt)) continue
        this.starts[i] = at + 2
        this.ends[i] = at + 2 + length
      }
      nameAt = nameAt < 0 ? at + 2 : -1
      nameBytes = length
      at += length + 4
    }
  }
}

function isTextAt(text: string, bytes: Buffer, at: number): boolean {
  for (let i = 0; i < text.length; i++) if (bytes[at + i] !== text.charCodeAt(i)) return false
  return true
}

/** The words as RESP bulk strings; with `id`, as a whole entry. */
export function encodeWords(words: readonly BulkValue[], id?: StreamId): Buffer {
  const bytes = Buffer.allocUnsafe(
    words.reduce<number>((sum, word) => sum + bulkBytesMax(word), ENTRY_HEADER_BYTES_MAX),
  )
  let at = id === undefined ? 0 : putEntryHeader(bytes, 0, id, words.length / 2)
  for (const word of words) at = putBulk(bytes, at, word)
  return bytes.subarray(0, at)
}

export function sliceOfEntry(bytes: Buffer): WireSlice {
  const slice: WireSlice = {
    bytes,
    from: 0,
    to: bytes.length,
    entries: 1,
    get firstId() {
      return firstIdOf(slice)
    },
    bytesOf: entries => entries * bytes.length,
    head: () => slice,
    singly: () => [slice],
    every: visit => visit(slice.firstId, bytes, 0, bytes.length),
  }
  return slice
}

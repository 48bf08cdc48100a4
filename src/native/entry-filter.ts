// The conditions of a search among stream entries, and their matching. See native/src/storage/entry_filter.h.

import { constants } from 'node:os'
import { allocationFailure } from '../base/allocation.js'
import { assert } from '../base/assert.js'
import { CorruptionError } from '../base/errors.js'
import { addon } from './addon.js'

export interface EntryFilterAddon {
  markEntries(filter: Buffer, bytes: Buffer, from: number, to: number, marks: Uint8Array): number
}

/** The addon has room for so many. */
export const CONDITIONS_MAX = 64

export const enum ConditionKind {
  /** A field of that name has the value. */
  Equals,
  /** The value is part of any field's value. */
  Contains,
  /** A field of that name is JSON, and has the value at the pointer. */
  Json,
}

/** Its texts are latin1, one character for each byte. */
export interface Condition {
  readonly kind: ConditionKind
  readonly value: string
  readonly field?: string
  /** The decoded reference tokens of a JSON pointer. */
  readonly pointer?: readonly string[]
}

export class EntryFilter {
  readonly conditions: number
  /**
   * Words of 32 bits, then the texts. The first word counts the conditions. Each has its kind, the number of its texts,
   * and the offset and length of each: the value, the field, and the tokens of the pointer.
   */
  readonly encoded: Buffer

  constructor(conditions: readonly Condition[]) {
    assert(conditions.length <= CONDITIONS_MAX, 'a filter has few conditions')
    // The cheapest come first, since the first that fails ends the work on an entry.
    const sorted = conditions.toSorted((one, other) => one.kind - other.kind)
    const texts = sorted.map(({ value, field = '', pointer = [] }) => [value, field, ...pointer])
    const textsAt = 4 * texts.reduce((words, { length }) => words + 2 + 2 * length, 1)
    const joined = texts.flat().join('')
    const encoded = Buffer.allocUnsafe(textsAt + joined.length)
    encoded.write(joined, textsAt, 'latin1')
    let [at, offset] = [encoded.writeUInt32LE(sorted.length), textsAt]
    for (const [i, { kind }] of sorted.entries()) {
      at = encoded.writeUInt32LE(texts[i].length, encoded.writeUInt32LE(kind, at))
      for (const { length } of texts[i]) {
        at = encoded.writeUInt32LE(length, encoded.writeUInt32LE(offset, at))
        offset += length
      }
    }
    this.conditions = conditions.length
    this.encoded = encoded
  }

  equals(other: EntryFilter | undefined): boolean {
    return other === this || other?.encoded.equals(this.encoded) === true
  }

  /** For each of the `count` stored entries in bytes[from, to), 1 if it matches and else 0. @throws CorruptionError */
  mark(bytes: Buffer, from: number, to: number, count: number): Uint8Array {
    const marks = Buffer.allocUnsafe(count)
    const status = addon.markEntries(this.encoded, bytes, from, to, marks)
    if (status === -constants.errno.ENOMEM) throw allocationFailure()
    if (status !== 0) throw new CorruptionError('a page of a stream has bytes that are no entries')
    return marks
  }
}

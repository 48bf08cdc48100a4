// A list of latin1 strings that is stored as a MessagePack array. A command needs few of the strings in a packed
// stream's index, so each stays encoded until it is asked for, and unchanged ones are copied back as bytes.

import { pack } from 'msgpackr'

const NO_BYTES: Buffer = Buffer.alloc(0)
/** MessagePack's first bytes. A packed record has no room for a longer array. */
const [FIX_ARRAY, FIX_STRING, NIL, STRING_8, STRING_16, STRING_32, ARRAY_16] = [
  0x90, 0xa0, 0xc0, 0xd9, 0xda, 0xdb, 0xdc,
]

/** @throws RangeError unless a string begins at `at` */
export function stringEnd(bytes: Buffer, at: number): number {
  const first = bytes[at]
  if (first >= FIX_STRING && first < NIL) return at + 1 + first - FIX_STRING
  if (!(first >= STRING_8 && first <= STRING_32)) throw new RangeError('not a string')
  const start = stringStart(bytes, at)
  return start + bytes.readUIntBE(at + 1, start - at - 1)
}

function stringStart(bytes: Buffer, at: number): number {
  return at + (bytes[at] < NIL ? 1 : bytes[at] === STRING_8 ? 2 : bytes[at] === STRING_16 ? 3 : 5)
}

/** @throws RangeError unless an array begins at `at` */
export function arrayAt(bytes: Buffer, at: number): { length: number; start: number } {
  if (bytes[at] === ARRAY_16) return { length: bytes.readUInt16BE(at + 1), start: at + 3 }
  if (bytes[at] >> 4 !== FIX_ARRAY >> 4) throw new RangeError('not an array')
  return { length: bytes[at] - FIX_ARRAY, start: at + 1 }
}

const SHORT_HEADERS = Array.from({ length: 16 }, (_, length) => Buffer.of(FIX_ARRAY + length))

export function arrayHeader(length: number): Buffer {
  return SHORT_HEADERS.at(length) ?? Buffer.from([ARRAY_16, length >>> 8, length & 255])
}

export class TextList {
  static readonly EMPTY = new TextList([])

  /** @param items a number is the offset of an encoded string in `bytes`, which never change */
  constructor(
    private readonly items: (string | number)[],
    private readonly bytes: Buffer = NO_BYTES,
  ) {}

  /** Adds the list that begins at `at` to `lists`, and returns its end. @throws RangeError */
  static decodeInto(lists: TextList[], bytes: Buffer, at: number): number {
    const { length, start } = arrayAt(bytes, at)
    const items: number[] = []
    let end = start
    for (; items.length < length; end = stringEnd(bytes, end)) items.push(end)
    lists.push(length === 0 ? TextList.EMPTY : new TextList(items, bytes))
    return end
  }

  get length(): number {
    return this.items.length
  }

  at(index: number): string {
    const [item, { bytes }] = [this.items[index], this]
    return typeof item === 'string' ? item : bytes.toString('utf8', stringStart(bytes, item), stringEnd(bytes, item))
  }

  /** The sign of the string at `index` minus `key`. */
  compare(index: number, key: Buffer): number {
    const [item, { bytes }] = [this.items[index], this]
    let i = 0
    if (typeof item === 'string') {
      for (; i < item.length && i < key.length; i++)
        if (item.charCodeAt(i) !== key[i]) return item.charCodeAt(i) - key[i]
      return item.length - key.length
    }
    for (let at = stringStart(bytes, item), end = stringEnd(bytes, item); at < end; at++, i++) {
      if (i === key.length) return 1
      // In UTF-8, the upper half of latin1 takes two bytes.
      const code = bytes[at] < 0x80 ? bytes[at] : ((bytes[at] & 3) << 6) | (bytes[++at] & 0x3f)
      if (code !== key[i]) return code - key[i]
    }
    return i - key.length
  }

  copy(): TextList {
    return new TextList(this.items.slice(), this.bytes)
  }

  splice(index: number, removed: number, ...inserted: string[]): void {
    this.items.splice(index, removed, ...inserted)
  }

  encodeInto(parts: Buffer[]): void {
    const { items, bytes } = this
    parts.push(arrayHeader(items.length))
    for (let i = 0; i < items.length;) {
      const item = items[i++]
      if (typeof item === 'string') parts.push(pack(item))
      else {
        let end = stringEnd(bytes, item)
        for (; i < items.length && items[i] === end; i++) end = stringEnd(bytes, end)
        parts.push(bytes.subarray(item, end))
      }
    }
  }
}

// Values by ASCII names in any case, found from the bytes of a request.
//
// Open addressing. The first eight bytes, in lower case, are two numbers, which are both hashed and compared: most
// names are no longer, and are gone through once.

const PACKED_BYTES = 8
const LOWER = Uint8Array.from({ length: 256 }, (_, byte) => (byte >= 65 && byte <= 90 ? byte + 32 : byte))

interface Named<T> {
  readonly first: number
  readonly second: number
  readonly length: number
  readonly name: Buffer
  readonly value: T
}

export class NameIndex<T> {
  #slots: (Named<T> | undefined)[] = Array.from({ length: 16 })
  #size = 0

  /** @param name in lower case, and new */
  add(name: string, value: T): void {
    const bytes = Buffer.from(name, 'latin1')
    const { length } = bytes
    if (++this.#size * 3 > this.#slots.length) {
      const all = this.#slots.filter(named => named !== undefined)
      this.#slots = Array.from({ length: this.#slots.length * 2 })
      for (const named of all) this.#place(named)
    }
    this.#place({ first: wordOf(bytes, 0, length), second: wordOf(bytes, 4, length), length, name: bytes, value })
  }

  find(bytes: Uint8Array, start: number, length: number): T | undefined {
    const first = wordOf(bytes, start, start + length)
    const second = length > 4 ? wordOf(bytes, start + 4, start + length) : 0
    const slots = this.#slots
    for (let slot = hashOf(first, second, length); ; slot++) {
      const named = slots[slot & (slots.length - 1)]
      if (named === undefined) return undefined
      if (named.first !== first || named.second !== second || named.length !== length) continue
      if (length <= PACKED_BYTES || hasRest(named.name, bytes, start)) return named.value
    }
  }

  #place(named: Named<T>): void {
    const slots = this.#slots
    let slot = hashOf(named.first, named.second, named.length)
    while (slots[slot & (slots.length - 1)] !== undefined) slot++
    slots[slot & (slots.length - 1)] = named
  }
}

/** Up to four bytes from `from` on, none from `end` on. */
function wordOf(bytes: Uint8Array, from: number, end: number): number {
  let word = from < end ? LOWER[bytes[from]] : 0
  if (from + 1 < end) word |= LOWER[bytes[from + 1]] << 8
  if (from + 2 < end) word |= LOWER[bytes[from + 2]] << 16
  return from + 3 < end ? word | (LOWER[bytes[from + 3]] << 24) : word
}

function hasRest(name: Buffer, bytes: Uint8Array, start: number): boolean {
  for (let i = PACKED_BYTES; i < name.length; i++) if (LOWER[bytes[start + i]] !== name[i]) return false
  return true
}

function hashOf(first: number, second: number, length: number): number {
  return Math.imul(Math.imul(first, 0x85ebca6b) ^ second ^ length, 0x9e3779b1) >>> 16
}

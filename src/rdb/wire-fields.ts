// RESP bulk strings: the form in which streams hold their fields and values. Walked over to write a dump.

const CR = 13
const ZERO = 48

/** Bulk strings one after the other, in memory that is used again and again. */
export class WireFields {
  bytes: Buffer = Buffer.allocUnsafeSlow(1024)
  length = 0

  clear(): void {
    this.length = 0
  }

  /** Bytes that are bulk strings already. */
  copy(source: Buffer, from: number, to: number): void {
    this.#reserve(to - from)
    this.length += source.copy(this.bytes, this.length, from, to)
  }

  #reserve(more: number): void {
    const end = this.length + more
    if (end <= this.bytes.length) return
    const grown = Buffer.allocUnsafeSlow(Math.max(this.bytes.length * 2, end))
    this.bytes.copy(grown, 0, 0, this.length)
    this.bytes = grown
  }
}

/** Walks over stored RESP, which is well formed. */
export class WireCursor {
  /** The bulk string that bulk() passed last is bytes[from, to). */
  from = 0
  to = 0

  constructor(
    readonly bytes: Buffer,
    public at: number,
  ) {}

  /** Passes '*<n>' or '$<n>' and its line end; n. */
  header(): number {
    const { bytes } = this
    let at = this.at + 1
    let value = 0
    for (; bytes[at] !== CR; at++) value = value * 10 + bytes[at] - ZERO
    this.at = at + 2
    return value
  }

  bulk(): void {
    const length = this.header()
    this.from = this.at
    this.to = this.from + length
    this.at = this.to + 2
  }
}

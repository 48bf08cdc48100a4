// Walks over stored RESP that is known to be well formed. EntryCursor is for bytes that may be corrupt.

const CR = 13
const ZERO = 48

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

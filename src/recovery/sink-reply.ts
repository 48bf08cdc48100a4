// A reply that is discarded, for replay. It keeps only an error, since a replayed command must not fail.

import type { Reply } from '../resp/reply.js'

export class SinkReply implements Reply {
  readonly protocol = 2
  readonly position = 0
  /** The first error since clear(). */
  failure: string | undefined = undefined

  clear(): void {
    this.failure = undefined
  }
  error(text: string): void {
    this.failure ??= text
  }
  status(): void {}
  ok(): void {}
  integer(): void {}
  bulk(): void {}
  slice(): void {}
  latin1(): void {}
  nullBulk(): void {}
  nullArray(): void {}
  array(): void {}
  map(): void {}
  set(): void {}
  push(): void {}
  boolean(): void {}
  double(): void {}
  bigNumber(): void {}
  verbatim(): void {}
  attribute(): void {}
  streamId(): void {}
  wire(): void {}
  deferArray(): number {
    return 0
  }
  endArray(): void {}
  truncate(): void {}
}

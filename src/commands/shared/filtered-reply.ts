// A long array of the items that pass a test. RESP needs the length first, so the items are read twice from the same
// moment: once to count them, and once to send them. Neither pass holds more than a page.

import type { Reply } from '../../resp/reply.js'
import { addCosts } from '../../base/read-cost.js'
import type { ReadCost } from '../../base/read-cost.js'
import type { LongRead } from '../../types/long-read.js'
import type { LongReply } from './long-reply.js'

type Read<T> = LongRead<(item: T) => void>

export class FilteredReply<T> implements LongReply {
  #counting: Read<T> | undefined
  readonly #sending: Read<T>
  /** The items that were counted, and are not sent yet. */
  #count = 0

  /** @param open gives a read of the items as they are now @param max the most items to send */
  constructor(
    open: () => Read<T>,
    private readonly accepts: (item: T) => boolean,
    private readonly max: number,
    private readonly writeItem: (reply: Reply, item: T) => void,
  ) {
    this.#counting = open()
    this.#sending = open()
  }

  get cost(): ReadCost {
    return this.#counting === undefined ? this.#sending.cost : addCosts(this.#sending.cost, this.#counting.cost)
  }

  renew(bytesMax: number): void {
    this.#counting?.renew(bytesMax / 2)
    this.#sending.renew(bytesMax / 2)
  }

  fetch(): Promise<void> | undefined {
    return (this.#counting ?? this.#sending).fetch()
  }

  write(reply: Reply): boolean {
    if (this.#counting === undefined) {
      const hasMore = this.#sending.next(item => {
        if (this.#count === 0 || !this.accepts(item)) return
        this.#count--
        this.writeItem(reply, item)
      })
      return hasMore && this.#count > 0
    }
    const hasMore = this.#counting.next(item => void (this.#count < this.max && this.accepts(item) && this.#count++))
    if (hasMore && this.#count < this.max) return true
    this.#counting.close()
    this.#counting = undefined
    reply.array(this.#count)
    return this.#count > 0
  }

  close(): void {
    this.#counting?.close()
    this.#sending.close()
  }
}

// Replies that are sent while they are written: collections larger than LONG_REPLY_BYTES go out page by page as the
// client takes them, as they were at the time of the command. What the command wrote before (the head of an array)
// leaves first. Run by: exec/reply-streams.

import type { Reply } from '../../resp/reply.js'
import { addCosts, NO_COST } from '../../base/read-cost.js'
import type { OpenRead, ReadCost } from '../../base/read-cost.js'
import type { LongRead } from '../../types/long-read.js'

/** Shorter replies are written at once: that costs less, and holds no more than this. */
export const LONG_REPLY_BYTES = 1024 * 1024
/** A snapshot would take as much memory as such a reply. No CommandContext.replyRoom is less. */
export const ALWAYS_SHORT_BYTES = 4096
const ITEMS_AT_ONCE = 256
/** What an item of a list takes in memory, about. */
const ITEM_BYTES = 64
/** Of parts, each of which may read a page or two. */
const PARTS_AT_ONCE = 64

/** Whether a reply of about `bytes` is sent as the client takes it. */
export function isLongReply(
  ctx: { mayStream: boolean; replyRoom: number },
  bytes: number,
  atOnceMax = LONG_REPLY_BYTES,
): boolean {
  return bytes > ALWAYS_SHORT_BYTES && ctx.mayStream && bytes > Math.min(atOnceMax, ctx.replyRoom)
}

/** A reply that is written a piece at a time, between other commands. One that reads nothing leaves out the rest. */
export interface LongReply extends Pick<OpenRead, 'cost' | 'close'>, Partial<Omit<OpenRead, 'cost' | 'close'>> {
  /** Writes some more, about `bytesMax` at most; false when it was the last. @throws CorruptionError */
  write(reply: Reply, bytesMax: number): boolean
  /** Its command destroys what it returns, so the client is not closed for the disk space that it keeps. */
  isOnlyCopy?: boolean
  /** Reader threads do nearly all of its work, so `scan-share-percent` does not apply. */
  readonly usesWindows?: boolean
}

/** The items of one read. */
export class ReadReply<V> implements LongReply {
  readonly #read: LongRead<V>
  readonly #visitorFor: (reply: Reply) => V

  /** @param visitorFor gives what writes an item */
  constructor(
    read: LongRead<V>,
    visitorFor: (reply: Reply) => V,
    readonly usesWindows = false,
  ) {
    this.#read = read
    this.#visitorFor = visitorFor
  }

  get cost(): ReadCost {
    return this.#read.cost
  }

  get nextBytes(): number {
    return this.#read.nextBytes
  }

  renew(bytesMax: number): void {
    this.#read.renew(bytesMax)
  }

  fetch(): Promise<void> | undefined {
    return this.#read.fetch()
  }

  write(reply: Reply, bytesMax: number): boolean {
    return this.#read.next(this.#visitorFor(reply), bytesMax)
  }

  close(): void {
    this.#read.close()
  }
}

/** An array, or a list that makes its items on demand. */
interface Listed<T> {
  readonly length: number
  at(index: number): T | undefined
}

/** The items of a list that is in memory. */
export class ListedReply<T> implements LongReply {
  readonly #items: Listed<T>
  readonly #writeItem: (reply: Reply, item: T) => void
  #at = 0

  constructor(items: Listed<T>, writeItem: (reply: Reply, item: T) => void) {
    this.#items = items
    this.#writeItem = writeItem
  }

  get cost(): ReadCost {
    return { ...NO_COST, ownBytes: this.#items.length * ITEM_BYTES }
  }

  write(reply: Reply): boolean {
    const end = Math.min(this.#at + ITEMS_AT_ONCE, this.#items.length)
    while (this.#at < end) this.#writeItem(reply, this.#items.at(this.#at++)!)
    return end < this.#items.length
  }

  close(): void {
    this.#at = this.#items.length
  }
}

/** Writes a part of a reply; what it leaves comes before the next part. */
export type WritePart = (reply: Reply) => LongReply | undefined

/** Parts that are worked out when their turn comes. Between two pieces other commands run: see what they may change. */
export class SteppedReply implements LongReply {
  readonly #parts: Iterator<WritePart>
  /** What the last part has left. */
  #rest: LongReply | undefined

  constructor(parts: Iterable<WritePart>) {
    this.#parts = parts[Symbol.iterator]()
  }

  get cost(): ReadCost {
    return this.#rest?.cost ?? NO_COST
  }

  get nextBytes(): number {
    return this.#rest?.nextBytes ?? 0
  }

  renew(bytesMax: number): void {
    this.#rest?.renew?.(bytesMax)
  }

  fetch(): Promise<void> | undefined {
    return this.#rest?.fetch?.()
  }

  write(reply: Reply, bytesMax: number): boolean {
    if (this.#rest !== undefined) {
      if (!this.#rest.write(reply, bytesMax)) this.#closeRest()
      return true
    }
    for (let i = 0; i < PARTS_AT_ONCE && this.#rest === undefined; i++) {
      const part = this.#parts.next()
      if (part.done === true) return false
      this.#rest = part.value(reply)
    }
    return true
  }

  close(): void {
    this.#closeRest()
    this.#parts.return?.()
  }

  #closeRest(): void {
    this.#rest?.close()
    this.#rest = undefined
  }
}

/** Several replies, one behind the other. */
export class JoinedReply implements LongReply {
  isOnlyCopy: boolean
  /** The next part comes last. */
  readonly #parts: LongReply[]

  constructor(parts: readonly LongReply[]) {
    this.#parts = parts.toReversed()
    this.isOnlyCopy = parts.some(({ isOnlyCopy }) => isOnlyCopy === true)
  }

  get cost(): ReadCost {
    return this.#parts.reduce((sum, part) => addCosts(sum, part.cost), NO_COST)
  }

  get usesWindows(): boolean {
    return this.#parts.at(-1)?.usesWindows === true
  }

  get nextBytes(): number {
    return this.#parts.at(-1)?.nextBytes ?? 0
  }

  renew(bytesMax: number): void {
    const views = this.#parts.filter(part => part.renew !== undefined)
    for (const part of views) part.renew!(bytesMax / views.length)
  }

  fetch(): Promise<void> | undefined {
    return this.#parts.at(-1)?.fetch?.()
  }

  write(reply: Reply, bytesMax: number): boolean {
    if (this.#parts.at(-1)?.write(reply, bytesMax) === false) this.#parts.pop()!.close()
    return this.#parts.length > 0
  }

  close(): void {
    for (const part of this.#parts.splice(0)) part.close()
  }
}

/** RESP that is written already. */
export class BytesReply implements LongReply {
  /** The next chunk comes last. */
  readonly #chunks: Buffer[]
  #bytes: number

  /** @param chunks they must never change */
  constructor(chunks: readonly Buffer[]) {
    this.#chunks = chunks.toReversed()
    this.#bytes = chunks.reduce((sum, { length }) => sum + length, 0)
  }

  get cost(): ReadCost {
    return { ...NO_COST, ownBytes: this.#bytes }
  }

  write(reply: Reply): boolean {
    const chunk = this.#chunks.pop()
    if (chunk !== undefined) reply.wire(chunk, 0, chunk.length)
    this.#bytes -= chunk?.length ?? 0
    return this.#chunks.length > 0
  }

  close(): void {
    this.#chunks.length = this.#bytes = 0
  }
}

/** Something short in a row of replies: the head of an array, a name. */
export class ShortReply implements LongReply {
  readonly cost: ReadCost

  /** @param ownBytes what it keeps in memory until it is written */
  constructor(
    private readonly writeAll: (reply: Reply) => void,
    ownBytes = 0,
  ) {
    this.cost = { ...NO_COST, ownBytes }
  }

  write(reply: Reply): boolean {
    this.writeAll(reply)
    return false
  }

  close(): void {}
}

// Turns the reply of a read into deliveries in the ledger, and gives back the entries of reads that were lost.

import { isDenial } from '../common/denials.js'
import type { Answers } from './answers.js'
import { Delivery } from './delivery.js'
import type { Stream, Unconfirmed } from './delivery.js'
import { isPassing } from './error-kinds.js'
import type { Leases } from './leases.js'

type ReadEntry = [id: Buffer, fields: Buffer[] | null, number: number, flags: number, addedMs?: number]
export type ReadReply = [key: Buffer, entries: ReadEntry[]][] | null

/** Enough for the largest read and its repetition. */
const ORPHANS_MAX = 20_000
/** Allows for the rounding of the server's times. */
const SLACK_MS = 100
/** How long a proxy may hold a read of a closed connection back, as for the tokens of a queue's calls. */
const LATE_MS = 3_600_000

export class Intake {
  /** The period in which the server may have delivered to reads whose replies were lost, by the monotonic clock. */
  #loss: { readonly stream: Stream; readonly fromMs: number; readonly untilMs: number } | undefined
  #searchedMs = -Infinity

  constructor(
    private readonly answers: Answers,
    private readonly leases: Leases,
    private readonly hasOneStream: boolean,
  ) {}

  /** After the period of a loss, a search for the entries of a late read is due a few times in each ACKWAIT. */
  get isSearchDue(): boolean {
    if (this.#loss === undefined) return false
    const gapMs = this.#searchedMs > this.#loss.untilMs ? this.answers.commands.connection.patienceMs : 0
    return performance.now() >= this.#searchedMs + gapMs
  }

  /** If the deliveries may have ended while their reply was under way, the server is first asked about them. */
  admit(reply: ReadReply, unconfirmed: Unconfirmed, sentMs: number): Delivery[] | Promise<Delivery[]> {
    const { answers, leases } = this
    const deliveries = this.#deliveriesOf(reply, unconfirmed)
    for (const delivery of deliveries) answers.ledger.admit(delivery)
    if (deliveries.length > 0) leases.watchHandlers()
    const isOld = leases.extendsHandlers && performance.now() - sentMs > leases.ackWaitMs / 2
    if (deliveries.length === 0 || !(isOld || answers.hasRepeatedSince(sentMs))) return deliveries
    return answers
      .repeatsEnded(deliveries)
      .then(() => leases.confirm(deliveries))
      .then(() => deliveries)
  }

  /** Gives back the entries of a read that was given up. */
  returnLate(reply: ReadReply, unconfirmed: Unconfirmed): void {
    for (const delivery of this.#deliveriesOf(reply, unconfirmed)) this.answers.ledger.returnOrphan(delivery)
  }

  /** A read of the stream `name` has failed, but the server may have carried it out. */
  lost(name: string, unconfirmed: Unconfirmed, sentMs: number, blockMs: number): void {
    const stream = this.#streamOf(Buffer.from(this.#keyPrefix + name), unconfirmed)
    const fromMs = Math.min(this.#loss?.fromMs ?? sentMs, sentMs)
    this.#loss = { stream, fromMs, untilMs: performance.now() + blockMs }
  }

  /** Gives back what lost reads have left pending. If the server refuses to list those entries, they time out. */
  async returnOrphans(): Promise<void> {
    const loss = this.#loss
    if (loss === undefined) return
    const { commands, ledger } = this.answers
    const askedMs = performance.now()
    const pending = await commands.pending(loss.stream, ledger.size + ORPHANS_MAX).catch((error: Error) => {
      if (isPassing(error)) throw error
      if (isDenial(error)) this.answers.report(error)
      return []
    })
    const nowMs = performance.now()
    for (const [id, , idleMs, number] of pending) {
      // An older entry may have crashed an earlier process with the same consumer name, so its attempt must count.
      if (idleMs > nowMs - loss.fromMs + SLACK_MS) continue
      ledger.returnOrphan(new Delivery(ledger, loss.stream, id, [], number, 0, nowMs))
    }
    this.#searchedMs = askedMs
    if (this.#loss === loss && askedMs > loss.untilMs + LATE_MS) this.#loss = undefined
  }

  get #keyPrefix(): string {
    return this.answers.commands.connection.current.keyPrefix
  }

  #streamOf(key: Buffer, unconfirmed: Unconfirmed): Stream {
    const name = key.toString('utf8', Buffer.byteLength(this.#keyPrefix))
    return { key, identity: this.hasOneStream ? '' : key.toString('latin1'), name, unconfirmed }
  }

  #deliveriesOf(reply: ReadReply, unconfirmed: Unconfirmed): Delivery[] {
    const { ledger } = this.answers
    const nowMs = performance.now()
    const deliveries: Delivery[] = []
    for (const [key, entries] of reply ?? []) {
      const stream = this.#streamOf(key, unconfirmed)
      // The reply outlives its jobs until a full garbage collection, so it must not keep their fields.
      for (const [id, fields, number, flags, addedMs] of entries.splice(0)) {
        const delivery = new Delivery(ledger, stream, id.toString('latin1'), fields ?? [], number, flags, nowMs)
        delivery.addedMs = addedMs
        deliveries.push(delivery)
      }
    }
    return deliveries
  }
}

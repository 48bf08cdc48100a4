// The unsettled deliveries of one consumer. The ledger resolves two deliveries of the same entry, and collects the
// deliveries whose request is due. Like a delivery, it has no socket and no timer.
//
// Invariant: an entry has at most one current delivery, which is not settled.

import assert from 'node:assert'
import type { Mutable } from 'millrace-shared/mutable'
import { isUnconfirmed } from './delivery.js'
import type { Delivery, DeliveryOwner, State } from './delivery.js'

export interface LedgerListener {
  /** The outbox is no longer empty. */
  due(): void
  /** A delivery with an outcome is settled. */
  settled(delivery: Delivery): void
}

/** For each entry that the copy of the map will have. */
const REMOVALS_PER_COPY = 4

export class Ledger implements DeliveryOwner {
  /** By the entry's identity. */
  #current = new Map<string, Delivery>()
  #removals = 0
  #outbox: Delivery[] = []
  /** The number of outcomes that the server has yet to confirm. */
  readonly unconfirmed: number = 0

  constructor(private readonly listener: LedgerListener) {}

  get size(): number {
    return this.#current.size
  }

  current(): Iterable<Delivery> {
    return this.#current.values()
  }

  /** A new delivery of an entry proves that the earlier delivery has ended, whatever their numbers are. */
  admit(delivery: Delivery): void {
    assert(delivery.state === 'waiting', 'a delivery is admitted before it starts')
    const earlier = this.#current.get(delivery.identity)
    assert(earlier?.state !== 'settled', 'a settled delivery has left the ledger')
    if (earlier?.verdict === 'succeeded') return earlier.takeOver(delivery)
    this.#current.set(delivery.identity, delivery)
    earlier?.supersede(delivery)
  }

  /** Gives back a delivery whose read was lost or given up, unless the consumer has the entry from another read. */
  returnOrphan(orphan: Delivery): void {
    const known = this.#current.get(orphan.identity)
    if (known !== undefined && known.state !== 'returning' && known.number >= orphan.number) return
    this.admit(orphan)
    orphan.giveBack()
    if (orphan.state === 'returning') orphan.unanswered(true)
  }

  /** Hands over the deliveries whose request is due. Some of them may have been settled meanwhile. */
  takeOutbox(): readonly Delivery[] {
    const due = this.#outbox
    if (due.length > 0) this.#outbox = []
    return due
  }

  moved(this: Mutable<Ledger>, delivery: Delivery, from: State): void {
    const { state } = delivery
    if (state === 'running') return
    if (state === 'settled') {
      this.#forget(delivery)
      if (!isUnconfirmed(from)) return
      this.unconfirmed--
      return this.listener.settled(delivery)
    }
    if (!isUnconfirmed(from)) this.#addOutcome(delivery)
    if (this.#outbox.push(delivery) === 1) this.listener.due()
  }

  #addOutcome(this: Mutable<Ledger>, delivery: Delivery): void {
    this.unconfirmed++
    const other = this.#current.get(delivery.identity)
    if (other === delivery) return
    // The acknowledgement frees the entry's ORDERBY value, so a later run of the entry must be aborted first.
    const replaces = delivery.verdict === 'succeeded' && (other?.state === 'waiting' || other?.state === 'running')
    if (other === undefined || replaces) this.#current.set(delivery.identity, delivery)
    if (replaces) delivery.takeOver(other)
  }

  #forget(delivery: Delivery): void {
    if (this.#current.get(delivery.identity) !== delivery) return
    this.#current.delete(delivery.identity)
    if (++this.#removals < REMOVALS_PER_COPY * (this.size + 64)) return
    // A long-lived Map keeps removed deliveries and their fields in memory until a full garbage collection.
    this.#current = new Map(this.#current)
    this.#removals = 0
  }
}

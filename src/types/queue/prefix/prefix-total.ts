// What MAXTOTALBYTES keeps for one prefix: the sums over its streams, and those streams in the order of their age.

import type { Steps } from '../../../base/steps.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { getU48, putU48 } from '../../../storage/row.js'
import { ItemTree } from '../policy/item-tree.js'
import type { TreeOwner } from '../policy/item-tree.js'

/** The setting of a definition. No stream inherits it. */
export const MAX_TOTAL_BYTES = 'maxtotalbytes'

const KEY = { AT_MS: 0, TICKET: 6, BYTES: 12 } as const

export interface AgeTicket {
  readonly number: number
  /** The stream has no older entry behind its cut. */
  readonly atMs: number
  readonly key: string
}

export type StoredTotal = [id: number, bytes: number, beyondBytes: number, byAge: Buffer]

export class PrefixTotal {
  limit = 0
  /** The part of the limit that this server's slots have. */
  fraction = 1
  /** Of all entries, and of those up to the cuts of their streams. */
  bytes = 0
  beyondBytes = 0
  /** By how much the latest cut went below the limit, since it takes whole entries. */
  overshoot = 0
  /** The lowest excess since the limit was last met or set. What lies above it has been written since. */
  leastExcess = Infinity
  /** The latest time of an entry that the cuts have come across. */
  newestMs = 0
  /** The streams that the cuts pass over because of corruption, by ticket: their bytes, as far as those are known. */
  readonly unreadable = new Map<number, number>()
  readonly #owner: TreeOwner
  readonly #byAge: ItemTree

  constructor(
    owner: TreeOwner,
    /** Never used twice. */
    readonly id: number,
    readonly prefix: string,
    stored?: StoredTotal,
  ) {
    this.#owner = owner
    this.#byAge = new ItemTree(owner, stored?.[3])
    if (stored !== undefined) [, this.bytes, this.beyondBytes] = stored
  }

  /** By how many bytes the entries behind the cuts exceed the limit. Negative if there is room. */
  get excess(): number {
    let kept = this.bytes - this.beyondBytes
    for (const bytes of this.unreadable.values()) kept -= bytes
    return kept - Math.floor(this.limit * this.fraction)
  }

  get ticketCount(): number {
    return this.#byAge.count
  }

  count(bytes: number, beyondBytes: number): void {
    this.#owner.markDirty()
    this.bytes += bytes
    this.beyondBytes += beyondBytes
  }

  add({ number, atMs, key }: AgeTicket): void {
    this.#byAge.set(keyOf(atMs, number), Buffer.from(key, 'latin1'))
  }

  remove(number: number, atMs: number): void {
    this.#byAge.delete(keyOf(atMs, number))
    this.unreadable.delete(number)
  }

  /** The first `max` tickets of readable streams. @throws PageMiss, CorruptionError */
  oldest(max: number): AgeTicket[] {
    const tickets: AgeTicket[] = []
    for (const { key, value } of this.#byAge.from()) {
      const number = getU48(key, KEY.TICKET)
      if (this.unreadable.has(number)) continue
      if (tickets.push({ number, atMs: getU48(key, KEY.AT_MS), key: value.latin1Slice() }) === max) break
    }
    return tickets
  }

  drop(): void {
    this.#byAge.clear()
  }

  stored(): StoredTotal {
    return [this.id, this.bytes, this.beyondBytes, this.#byAge.encodeRoot()]
  }

  /** As KeyValue.purge(). */
  purge(): Steps {
    return this.#byAge.purge()
  }

  check(inspection: Inspection): void {
    this.#byAge.check(inspection, 'rebuildable items of the age order of a prefix')
  }
}

function keyOf(atMs: number, ticket: number): Buffer {
  const key = Buffer.allocUnsafe(KEY.BYTES)
  putU48(key, KEY.AT_MS, atMs)
  putU48(key, KEY.TICKET, ticket)
  return key
}

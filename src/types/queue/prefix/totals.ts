// The totals of one database: one for each prefix that has MAXTOTALBYTES.

import type { TreeOwner } from '../policy/item-tree.js'
import type { Catalog } from './catalog.js'
import { MAX_TOTAL_BYTES, PrefixTotal } from './prefix-total.js'
import type { StoredTotal } from './prefix-total.js'

export interface TotalsOwner extends TreeOwner {
  /** Of all databases, by id. */
  readonly totals: Map<number, PrefixTotal>
  newNumber(): number
}

export class Totals {
  /** In the order of the catalog. */
  all: readonly PrefixTotal[] = []
  /** Unix ms at which all limits were last met, and at which unreadable streams were last tried again. */
  fittedMs = 0
  retriedMs = 0

  constructor(private readonly owner: TotalsOwner) {}

  of(prefix: string): PrefixTotal | undefined {
    return this.all.find(total => total.prefix === prefix)
  }

  /** Keeps the totals whose prefix still has a limit. @param stored one for each limit of the catalog */
  follow({ definitions }: Catalog, stored: readonly StoredTotal[] = []): void {
    const { owner } = this
    const gone = new Map(this.all.map(total => [total.prefix, total]))
    const limited = definitions.filter(({ settings }) => MAX_TOTAL_BYTES in settings)
    this.all = limited.map(({ prefix, settings }, i) => {
      const total =
        gone.get(prefix) ?? new PrefixTotal(owner, stored.at(i)?.[0] ?? owner.newNumber(), prefix, stored[i])
      total.limit = Number(settings[MAX_TOTAL_BYTES])
      total.leastExcess = Infinity
      gone.delete(prefix)
      owner.totals.set(total.id, total)
      return total
    })
    for (const total of gone.values()) {
      total.drop()
      owner.totals.delete(total.id)
    }
  }
}

// The keys of one generation whose values lack effects that replay has deferred. Such a key may be opened and closed,
// and its directory record is exact, but whoever asks for the value brings it up to date first.

import type { KeyEntry } from './key-entry.js'
import type { RecordRef } from './key-records.js'

export class DeferredKeys {
  /** The replay's own number for the effects of each key. */
  readonly chains = new Map<RecordRef, number>()

  /** @param catchUp see KeyEntry.withhold() */
  constructor(readonly catchUp: (entry: KeyEntry) => void) {}

  /** Takes the key's effects away, and gives its value to whoever asks. Undefined when it has none. */
  take(entry: KeyEntry): number | undefined {
    const chain = this.chains.get(entry.ref)
    if (chain === undefined) return undefined
    this.chains.delete(entry.ref)
    entry.release()
    return chain
  }

  /** The reverse of take(). */
  give(entry: KeyEntry, chain: number): void {
    this.chains.set(entry.ref, chain)
    entry.defer(this.catchUp)
  }

  relocated(from: RecordRef, to: RecordRef): void {
    const chain = this.chains.get(from)
    if (chain === undefined) return
    this.chains.delete(from)
    this.chains.set(to, chain)
  }
}

// Records the side effects of a command's key lookups while the command may still be aborted by a PageMiss, so that an
// aborted run leaves no trace. Counters and access stamps are restored. A keymiss event cannot be undone, so the event
// is deferred.
//
// Invariant: the log is empty between commands.

import { assert } from '../base/assert.js'
import type { ColdAccess } from '../storage/cache/cold-access.js'
import type { Database } from './database.js'
import type { KeyEntry } from './key-entry.js'
import type { Keyspace } from './keyspace.js'

/** Arrays that grow beyond this length are emptied when the run ends, to free their memory. */
const KEPT_MAX = 1024

/** A state to which the log can return. */
class Savepoint {
  hits = 0
  misses = 0
  accesses = 0
  events = 0
}

export class LookupLog {
  readonly #counts: Keyspace
  readonly #pageMisses: ColdAccess
  readonly #run = new Savepoint()
  readonly #call = new Savepoint()
  #isOpen = false
  /** The first #accesses slots hold entries and their old stamps. The arrays are reused, as most commands log one. */
  readonly #entries: (KeyEntry | undefined)[] = []
  readonly #stamps: number[] = []
  #accesses = 0
  readonly #events: { readonly db: Database; readonly key: string }[] = []

  constructor(counts: Keyspace, pageMisses: ColdAccess) {
    this.#counts = counts
    this.#pageMisses = pageMisses
  }

  /** Begins a run. Every run must end with commit(), even after rollBack(). */
  begin(): void {
    assert(this.#accesses === 0 && this.#events.length === 0, 'the log is empty between commands')
    this.#isOpen = true
    this.#run.hits = this.#counts.hits
    this.#run.misses = this.#counts.misses
  }

  /** Sets a savepoint before a command that the running script calls. */
  beginCall(): void {
    const point = this.#call
    point.hits = this.#counts.hits
    point.misses = this.#counts.misses
    point.accesses = this.#accesses
    point.events = this.#events.length
  }

  /** Call before the entry's access stamp changes. */
  accessing(entry: KeyEntry): void {
    if (!this.#isOpen || !this.#pageMisses.armed) return
    this.#entries[this.#accesses] = entry
    this.#stamps[this.#accesses++] = entry.stamp
  }

  /** Logs a keymiss event, and publishes the event at once unless the run can still be aborted. */
  missed(db: Database, key: string): void {
    this.#events.push({ db, key })
    if (!this.#isOpen || !this.#pageMisses.armed) this.publish()
  }

  /** Publishes the deferred events. Call before a run that can no longer be aborted sends any other message. */
  publish(): void {
    if (this.#events.length === 0) return
    for (const { db, key } of this.#events.splice(0)) this.#counts.hooks.onMissed?.(db, key)
  }

  rollBack(): void {
    this.#restore(this.#run)
  }

  /** Undoes only the lookups since beginCall(). */
  rollBackCall(): void {
    this.#restore(this.#call)
  }

  /** Ends the run, and makes final whatever was not rolled back. */
  commit(): void {
    this.#isOpen = false
    while (this.#accesses > 0) this.#entries[--this.#accesses] = undefined
    if (this.#entries.length > KEPT_MAX) this.#entries.length = this.#stamps.length = 0
    if (this.#events.length > 0) this.publish()
  }

  #restore(point: Savepoint): void {
    assert(this.#isOpen, 'only a run that has begun is rolled back')
    this.#counts.hits = point.hits
    this.#counts.misses = point.misses
    if (this.#events.length > point.events) this.#events.length = point.events
    while (this.#accesses > point.accesses) {
      const logged = this.#entries[--this.#accesses]!
      this.#entries[this.#accesses] = undefined
      // A packed key may have been closed between two commands of a script.
      const entry = logged.isOpen ? logged : logged.generation.keys.find(logged.name)
      if (entry !== undefined) entry.stamp = this.#stamps[this.#accesses]
    }
  }
}

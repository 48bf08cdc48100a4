// What the background work on memory needs of the server.

import type { Clock } from 'millrace-shared/clock'
import type { Keyspace } from '../keyspace/keyspace.js'
import type { Store } from '../storage/store.js'

export interface DataHost {
  readonly clock: Clock
  /** The current ones; a reload replaces them. */
  store(): Store
  keyspace(): Keyspace
  /** Runs work between commands, its effects in one record. */
  background(work: () => void): void
}

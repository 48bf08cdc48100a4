// Tells the extension of streams what happens to their keys.

import type { Steps } from '../base/steps.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import type { Database } from './database.js'
import type { KeyEntry } from './key-entry.js'

export interface KeyspaceExtension {
  ofDatabase(db: Database): DatabaseExtension
  /** Reads its own records, before the key directory is loaded. */
  load(): void
  onSwapped(a: number, b: number): void
  /** Has the next checkpoint remove the names of deleted keys from its own records. */
  purge(): Steps
}

/** Each entry holds a stream. */
export interface DatabaseExtension {
  /** False only if no key is tracked. */
  readonly mayTrack: boolean
  /** Whether onRemoving() reads the stream. */
  isTracked(entry: KeyEntry): boolean
  /** Whether the stream of this key must be brought up to date before a command changes it. */
  mayBeOutdated(key: string): boolean
  /** The stream is new, or comes from another key. */
  onAdded(entry: KeyEntry): void
  /** The key is about to be removed, or to get another value. */
  onRemoving(entry: KeyEntry): void
  /** The key's expiry is about to change. */
  onExpiring(entry: KeyEntry): void
  /** The key is about to lose its packed form. */
  onPromoting(key: string, packed: StreamValue): void
  /** The key has got this other form of its stream. */
  onReformed(key: string, stream: StreamValue): void
  /** All keys of a generation are gone. */
  onFlushed(generation: number, count: number): void
}

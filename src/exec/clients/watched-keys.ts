// WATCH: which clients watch which keys, in all databases. A change marks every watcher of the key once; EXEC of a
// marked client runs nothing. Databases are known by index: SWAPDB changes what an index holds, not who watches it.

import type { ClientSession } from './session.js'

export interface WatchedKey {
  readonly database: number
  readonly key: string
}

export class WatchedKeys {
  /** With each watcher, whether the key existed when it was watched. */
  readonly #byDatabase = new Map<number, Map<string, Map<ClientSession, boolean>>>()
  /** Number of watched keys, each counted once. */
  size = 0

  watch(watcher: ClientSession, database: number, key: string, existed: boolean): void {
    const keys = this.#byDatabase.getOrInsertComputed(database, () => new Map())
    const watchers = keys.getOrInsertComputed(key, () => new Map())
    if (watchers.size === 0) this.size++
    if (watchers.has(watcher)) return
    watchers.set(watcher, existed)
    watcher.watchedKeys.push({ database, key })
  }

  /** Forgets everything `watcher` watches, and that any of it changed. */
  unwatch(watcher: ClientSession): void {
    watcher.watchBroken = false
    for (const { database, key } of watcher.watchedKeys) {
      const keys = this.#byDatabase.get(database)
      const watchers = keys?.get(key)
      if (keys === undefined || watchers === undefined || !watchers.delete(watcher) || watchers.size > 0) continue
      keys.delete(key)
      this.size--
    }
    watcher.watchedKeys.length = 0
  }

  signalModified(database: number, key: string): void {
    const watchers = this.#byDatabase.get(database)?.get(key)
    if (watchers === undefined) return
    for (const watcher of watchers.keys()) watcher.watchBroken = true
  }

  /**
   * The key's time has come and it was removed. Who watched it when it was absent already, or overdue, sees no change.
   */
  expire(database: number, key: string): void {
    const watchers = this.#byDatabase.get(database)?.get(key)
    if (watchers === undefined) return
    for (const [watcher, existed] of watchers) if (existed) watcher.watchBroken = true
  }

  /**
   * The whole database changed hands or went: marks the watchers of keys that existed before or do so now. A key that
   * was absent and still is did not change.
   */
  signalAllModified(database: number, exists: (key: string) => boolean): void {
    for (const [key, watchers] of this.#byDatabase.get(database) ?? []) {
      const present = exists(key)
      for (const [watcher, existed] of watchers) {
        if (present || existed) watcher.watchBroken = true
      }
    }
  }
}

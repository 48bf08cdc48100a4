// Takes all values of an in-process server out of memory.

import assert from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import type { MillraceServer } from '../../src/server/server.js'

/** Checkpoints until no key is open and no packed record is in memory. Returns how many keys were closed. */
export async function unloadEverything({ keyspace, durability }: MillraceServer): Promise<number> {
  const before = keyspace.openKeys
  for (let checkpoints = 0; ; checkpoints++) {
    keyspace.unloadAll()
    if (keyspace.openKeys === 0 && keyspace.rows.packed!.arena.usedBytes === 0) return before
    assert(checkpoints < 200, `${keyspace.openKeys} keys do not unload`)
    // Background work may hold a key for a while, and checkpoints without changes take no time.
    if (checkpoints >= 10) await sleep(50)
    await durability.checkpoint()
  }
}

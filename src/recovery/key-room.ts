// Aborts the loading of a full sync whose key directory does not fit in the machine's memory.

import { setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../base/errors.js'
import type { DirectoryMemory } from '../keyspace/directory-memory.js'

/** Long enough for freed memory to reach the system, and for the directory to measure again. */
const PURGE_MS = 500

type Step = void | Promise<void>

/** @param purge frees garbage, such as the directory of the replaced data @throws UsageError */
export function* withinKeyRoom(
  steps: Iterable<Step>,
  memory: DirectoryMemory,
  purge: () => void,
): Generator<Step, void, undefined> {
  for (const step of steps) {
    yield step
    if (memory.hasRoomFor(0)) continue
    purge()
    yield sleep(PURGE_MS)
    if (!memory.hasRoomFor(0)) throw new UsageError("no memory is left for the primary's keys")
  }
}

// Checks that the system still gives memory. Small allocations fail only when none is left at all, and then V8 aborts
// the process. So a long value, which is allocated in chunks, checks for headroom first.

import { addon } from './addon.js'

/** The headroom that the rest of the process needs while one request is refused. */
const ROOM_BYTES = 64 * 1024 * 1024
/** A check costs some microseconds. */
const CHECK_BYTES = 1024 * 1024

let sinceCheckBytes = 0

/** False if allocating `bytes` would use up the headroom. */
export function hasRoomFor(bytes: number): boolean {
  sinceCheckBytes += bytes
  if (sinceCheckBytes < CHECK_BYTES) return true
  sinceCheckBytes = 0
  return addon.canMap(ROOM_BYTES + bytes)
}

/** Returns the whole pages of a buffer that nobody uses any more to the system. They then read as zeros. */
export const discardMemory: (bytes: Buffer) => void = addon.discardMemory

// Gives memory that the allocator keeps free back to the system. glibc keeps what lies between pieces that are in use:
// after a large load that is most of what was ever used.
// With another allocator nothing happens.

import { addon } from '../native/addon.js'
import { isTuningEnabled } from './tuning-switch.js'

const END_BYTES_MAX = 1 << 20
/** From here on a piece is a mapping of its own. With the other bound fixed, glibc no longer raises this by itself. */
const MAPPED_BYTES_MIN = 16 << 20

/**
 * From now on each thread's heap gives back what is free at its end. glibc would keep up to 64 MiB there, which no
 * other thread can trim: each of V8's four would hold what its largest compilation took. True when that is so now.
 */
export function trimHeapEnds(): boolean {
  return addon.trimHeapEnds(END_BYTES_MAX, MAPPED_BYTES_MIN) === 1
}

/** All of it, at some 0.2 ms a MiB, while no thread can allocate. True when some memory went back. */
export function trimHeap(): boolean {
  return addon.trimHeap() === 1
}

/**
 * Goes on with a pass over the larger free pieces of the calling thread's heap, or begins one.
 * @param bytesMax what the pass gives back at most
 * @param usMax about, for this call
 * @returns true while the pass is not over: what it has met is not free until then
 */
export function trimHeapSome(bytesMax: number, usMax: number): boolean {
  return isTuningEnabled() && addon.trimHeapSome(bytesMax, usMax) === 1
}

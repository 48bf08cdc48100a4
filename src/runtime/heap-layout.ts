// Lays the process's memory out so that the processor finds it fast: V8's pages side by side, and in huge pages where
// they are full (docs/decisions/0032). Used by: main. Without the addon, or off Linux, nothing happens.

import { addon } from '../native/addon.js'

/** For the pages that V8 takes from now on. It reserves 63 TiB of addresses; false where those are limited. */
export function keepHeapTogether(): boolean {
  return addon.closeScatteredRange() === 1
}

/** Once, for the life of the process. False where the system gives no huge pages. */
export function gatherHugePages(): boolean {
  return addon.startGatheringHugePages() === 1
}

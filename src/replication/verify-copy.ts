// Verifies the store that a full sync has received, before it replaces the data.

import { WALK_MEMORY_BYTES, WalkCrash, walkInChild } from '../integrity/walk-process.js'
import type { WalkEvent } from '../integrity/walk-process.js'
import { CHILD_SHARE } from '../memory/memory-budget.js'
import type { ReplicationParts } from './parts.js'

/** The primary's store is corrupt, or the copy became so on its way. */
export class BadCopyError extends Error {
  constructor(finding: string) {
    super(`the primary's copy is corrupt and was discarded: ${finding}`)
  }
}

/** @throws BadCopyError; another error when the check could not be made */
export async function verifyCopy(
  { config, log, budget }: ReplicationParts,
  store: string,
  signal: AbortSignal,
): Promise<void> {
  const onEvent = (event: WalkEvent): void => {
    if ('finding' in event) throw new BadCopyError(event.finding)
  }
  const reserved = Math.min(WALK_MEMORY_BYTES, Math.floor(config.values.memoryBudget * CHILD_SHARE))
  try {
    await budget.withReserved(reserved, () => walkInChild({ store }, { log, signal }, onEvent))
  } catch (error) {
    throw error instanceof WalkCrash ? new BadCopyError(error.message) : error
  }
}

// How much one step of a long stream command does. Each step leaves what a shorter command would leave.

import type { CommandContext } from '../table/context.js'

/** What a command holds for a pending entry that it changes: objects, the dirty record, the effect and the reply. */
export const CHANGED_ROW_BYTES = 512
/** What a pending entry takes in the two trees of a PEL, whose changed pages stay in memory until a checkpoint. */
export const PAGED_ROW_BYTES = 96
const STEP_ENTRIES_DEFAULT = 4096
/** More objects would outlive the young generation, and fill the heap with garbage. */
const STEP_ROWS_MAX = 1024

export function stepEntries(ctx: CommandContext): number {
  return ctx.server.config.values.streamStepEntries || STEP_ENTRIES_DEFAULT
}

/** As stepEntries(), for a step that holds an object for each entry. */
export function stepRows(ctx: CommandContext): number {
  return Math.min(stepEntries(ctx), STEP_ROWS_MAX)
}

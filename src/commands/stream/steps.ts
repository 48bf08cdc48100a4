// When a stream command takes steps, and how long they are. A command is atomic unless that would not fit in memory, or
// `stream-step-entries` asks for steps. It then journals a step, lets other commands and checkpoints run, and goes on,
// so its memory does not grow with the stream. Each step leaves what a shorter command would leave. Where a command
// must end in one run, it is refused with OOM if it would not fit.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { fitsInHeap } from '../../base/working-memory.js'
import { ConsumerGroup } from '../../types/stream/stream-api.js'
import type { StreamGroup } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'

/** What a command holds for a pending entry that it changes: objects, the dirty record, the effect and the reply. */
export const CHANGED_ROW_BYTES = 512
/** What a pending entry takes in the two trees of a PEL, whose changed pages stay in memory until a checkpoint. */
export const PAGED_ROW_BYTES = 96
export const STEP_ENTRIES_DEFAULT = 16_384
/** More objects would outlive the young generation, and fill the heap with garbage. */
const STEP_ROWS_MAX = 1024

/** The entries of one step; Infinity if the command must end in this run. */
export function stepEntries(ctx: CommandContext): number {
  return ctx.mayContinue ? ctx.server.config.values.streamStepEntries || STEP_ENTRIES_DEFAULT : Infinity
}

/** Whether a command over more entries than one step takes steps even if one run would fit in memory. */
export function prefersSteps(ctx: CommandContext): boolean {
  return ctx.mayContinue && (ctx.progress !== undefined || ctx.server.config.values.streamStepEntries > 0)
}

/** Whether a command over more entries than one step takes steps, if one run would hold `heldBytes`. */
export function takesSteps(ctx: CommandContext, heldBytes: number): boolean {
  return prefersSteps(ctx) || (ctx.mayContinue && !fitsInHeap(heldBytes))
}

/** As stepEntries(), for a step that holds an object for each entry. */
export function stepRows(ctx: CommandContext): number {
  return ctx.mayContinue ? Math.min(stepEntries(ctx), STEP_ROWS_MAX) : Infinity
}

/** Before a command holds `count` items of `bytesEach`. @throws ReplyError OOM, but never in a replay */
export function requireItemsFit(ctx: CommandContext, count: number, bytesEach: number): void {
  if (!ctx.replaying && !fitsInHeap(count * bytesEach)) throw new ReplyError(replyErrors.noMemory)
}

/** For a long command that cannot finish. The code of `reason` would say that nothing has changed. */
export function cutOffText(reason: string): string {
  return `UNCONFIRMED The command has made only part of its changes: ${reason}`
}

/** Tells a paged group from one that has replaced it between two steps. A packed group is too small for steps. */
export function identityOf(group: StreamGroup): number | undefined {
  return group instanceof ConsumerGroup ? group.number : undefined
}

// What a file of commands needs to define them.

import type { CommandContext } from './context.js'
import type { CommandDefinition, KeySpec } from './metadata.js'

export { Flag } from './metadata.js'
export type { CommandGroup, KeySpec } from './metadata.js'

export type CommandSpec<O = unknown> = CommandDefinition<CommandContext, O>

/** Keeps the types of parse and run together; returns its argument. */
export function defineCommand<O>(spec: CommandSpec<O>): CommandSpec<never> {
  return spec as unknown as CommandSpec<never>
}

/** The key specification of `first[, last[, step]]`, positions as in COMMAND INFO. */
export function keysAt(flags: readonly string[], first: number, last = first, step = 1): KeySpec[] {
  return [{ flags, begin: { index: first }, find: { lastKey: last < 0 ? last : last - first, step, limit: 0 } }]
}

/** Shown in place of the arguments that `secrets` names. */
export const REDACTED = '(redacted)'

// What a file of commands needs to define them.

import type { CommandContext } from './context.js'
import type { CommandDefinition, KeySpec } from './metadata.js'

export { Flag } from './metadata.js'
export type { CommandGroup, KeySpec } from './metadata.js'

export type CommandSpec<O = unknown> = CommandDefinition<CommandContext, O>

/** A subcommand, without what its container's helper fills in. */
export type SubcommandRow<O, Given extends keyof CommandSpec> = Pick<
  CommandSpec<O>,
  'arity' | 'summary' | 'tips' | 'parse' | 'run' | Given
> & { readonly flags?: number }

/** Keeps the types of parse and run together; returns its argument. */
export function defineCommand<O>(spec: CommandSpec<O>): CommandSpec<never> {
  return spec as unknown as CommandSpec<never>
}

/** The key specification of `first[, last[, step]]`, positions as in COMMAND INFO. */
export function keysAt(flags: readonly string[], first: number, last = first, step = 1): KeySpec[] {
  return [{ flags, begin: { index: first }, find: { lastKey: last < 0 ? last : last - first, step, limit: 0 } }]
}

/** The key specification of `numkeys key [key ...]`, with `numkeys` at `index`. */
export function countedKeys(flags: readonly string[], index: number, step = 1): KeySpec[] {
  return [{ flags, begin: { index }, find: { keyNumIndex: 0, firstKey: 1, step } }]
}

/** Shown in place of the arguments that `secrets` names. */
export const REDACTED = '(redacted)'

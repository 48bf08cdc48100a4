// What a file of commands needs to define them.

import type { CommandContext } from './context.js'
import type { CommandDefinition, CommandMetadata, KeySpec } from './metadata.js'

export { Flag } from './metadata.js'
export type { CommandGroup, KeySpec } from './metadata.js'

export type CommandSpec<O = unknown> = CommandDefinition<CommandContext, O>

/** A definition that may leave out the properties K. One without `keys` or `parse` has no keys, or no options. */
export type CommandRow<O, K extends keyof CommandMetadata = never> = Omit<CommandSpec<O>, K | 'keys' | 'parse'> &
  Partial<Pick<CommandSpec<O>, K | 'keys' | 'parse'>>

/** Keeps the types of parse and run together. */
export function defineCommand<O = undefined>(row: CommandRow<O>): CommandSpec<never> {
  return { keys: [], parse: () => undefined, ...row } as unknown as CommandSpec<never>
}

/** A defineCommand() for commands that have `defaults` in common. Each may override them. */
export function withDefaults<K extends keyof CommandMetadata>(
  defaults: Pick<CommandMetadata, K>,
): <O = undefined>(row: CommandRow<O, K>) => CommandSpec<never> {
  return row => defineCommand({ ...defaults, ...row } as unknown as CommandRow<unknown>)
}

// A command that is younger than its group gives its own `since`, and one that is slower its own `complexity`.
export const defineKeyCommand = withDefaults({ group: 'generic', since: '1.0.0', complexity: 'O(1)' })
export const defineStringCommand = withDefaults({ group: 'string', since: '1.0.0', complexity: 'O(1)' })
export const defineListCommand = withDefaults({ group: 'list', since: '1.0.0' })
export const defineSetCommand = withDefaults({ group: 'set', since: '1.0.0' })
export const defineZsetCommand = withDefaults({ group: 'sorted-set', since: '1.2.0' })
export const defineHashCommand = withDefaults({ group: 'hash', since: '2.0.0' })
export const defineStreamCommand = withDefaults({ group: 'stream', since: '5.0.0' })
export const defineServerCommand = withDefaults({ group: 'server', since: '1.0.0', complexity: 'O(1)' })
export const defineConnectionCommand = withDefaults({ group: 'connection', since: '1.0.0', complexity: 'O(1)' })

/** The `run` of a command that does something and answers OK. */
export function thenOk<O>(act: (ctx: CommandContext, options: O) => void): CommandSpec<O>['run'] {
  return (ctx, options) => {
    act(ctx, options)
    ctx.reply.ok()
  }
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

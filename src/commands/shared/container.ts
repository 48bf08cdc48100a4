// A command that only holds subcommands, such as CONFIG.

import { defineCommand } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { helpRow } from './help.js'
import type { HelpEntries } from './help.js'

interface Container extends Pick<CommandSpec, 'name' | 'group' | 'since' | 'summary' | 'complexity'> {
  readonly subcommands: readonly CommandSpec<never>[]
  /** Adds HELP as the last subcommand. */
  readonly help?: HelpEntries
}

export function defineContainer({ subcommands, help, ...row }: Container): CommandSpec<never> {
  return defineCommand({
    complexity: 'Depends on the subcommand',
    ...row,
    arity: -2,
    flags: 0,
    categories: [],
    subcommands: help === undefined ? subcommands : [...subcommands, helpRow(row.name, row.group, help)],
    run: () => undefined,
  })
}

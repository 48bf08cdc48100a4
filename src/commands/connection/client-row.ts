// What the rows of CLIENT's subcommands have in common.

import { defineCommand, Flag } from '../table/spec.js'
import type { CommandRow, CommandSpec } from '../table/spec.js'

const ANY = Flag.NoScript | Flag.Loading | Flag.Stale
export const ADMIN = Flag.Admin | ANY

export function clientRow<O = undefined>(
  name: string,
  row: CommandRow<O, 'name' | 'flags' | 'group'>,
): CommandSpec<never> {
  return defineCommand<O>({ flags: ANY, complexity: 'O(1)', ...row, name: `client|${name}`, group: 'connection' })
}

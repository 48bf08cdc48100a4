// What the rows of CLIENT's subcommands have in common.

import { defineCommand, Flag } from '../table/spec.js'
import type { CommandSpec, SubcommandRow } from '../table/spec.js'

const ANY = Flag.NoScript | Flag.Loading | Flag.Stale
export const ADMIN = Flag.Admin | ANY

export function clientRow<O>(
  name: string,
  spec: SubcommandRow<O, 'since'> & { complexity?: string },
): CommandSpec<never> {
  return defineCommand<O>({
    flags: ANY,
    complexity: 'O(1)',
    ...spec,
    name: `client|${name}`,
    keys: [],
    group: 'connection',
  })
}

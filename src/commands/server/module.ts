// MODULE LIST: clients and their tools ask which modules are loaded, and are told that none is. None can be loaded, so
// the other subcommands of Redis are unknown.

import { defineContainer } from '../shared/container.js'
import { defineServerCommand, Flag } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const subcommands: readonly CommandSpec<never>[] = [
  defineServerCommand({
    name: 'module|list',
    arity: 2,
    flags: Flag.Admin | Flag.NoScript,
    since: '4.0.0',
    summary: 'The loaded modules: none.',
    tips: ['nondeterministic_output_order'],
    run: ctx => ctx.reply.array(0),
  }),
]

export const moduleCommand = defineContainer({
  name: 'module',
  group: 'server',
  since: '4.0.0',
  summary: 'Tells that no modules are loaded.',
  subcommands,
  help: [['LIST', 'The loaded modules: none.']],
})

// SLOWLOG: the commands that took longest lately. The list is kept by exec/slowlog, newest first.

import { ReplyError } from '../../base/errors.js'
import { defineContainer } from '../shared/container.js'
import { writeValue } from '../shared/reply-fields.js'
import { Flag, thenOk, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const FLAGS = Flag.Admin | Flag.Loading | Flag.Stale
const defineSlowlogCommand = withDefaults({ flags: FLAGS, group: 'server', since: '2.2.12' })
const COUNT_DEFAULT = 10

const subcommands: readonly CommandSpec<never>[] = [
  defineSlowlogCommand({
    name: 'slowlog|get',
    arity: -2,
    summary: 'The newest entries.',
    complexity: 'O(N) in the number of entries returned',
    tips: ['request_policy:all_nodes', 'nondeterministic_output'],
    parse(args) {
      const error = 'ERR count should be greater than or equal to -1'
      const count = args.remaining > 0 ? args.integer(error) : COUNT_DEFAULT
      if (count < -1) throw new ReplyError(error)
      args.end()
      return count
    },
    run({ reply, server }, count) {
      const { entries } = server.slowlog
      const shown = count < 0 ? entries : entries.slice(0, count)
      reply.array(shown.length)
      for (const { id, timeS, durationUs, args, address, name } of shown) {
        writeValue(reply, [id, timeS, durationUs, args.map(arg => arg.latin1Slice()), address, name])
      }
    },
  }),
  defineSlowlogCommand({
    name: 'slowlog|len',
    arity: 2,
    summary: 'The number of entries.',
    complexity: 'O(1)',
    tips: ['request_policy:all_nodes', 'response_policy:agg_sum', 'nondeterministic_output'],
    run: ({ reply, server }) => reply.integer(server.slowlog.entries.length),
  }),
  defineSlowlogCommand({
    name: 'slowlog|reset',
    arity: 2,
    summary: 'Clears all entries.',
    complexity: 'O(N) in the number of entries',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    run: thenOk(({ server }) => server.slowlog.reset()),
  }),
]

export const slowlogCommand = defineContainer({
  name: 'slowlog',
  group: 'server',
  since: '2.2.12',
  summary: 'The log of slow commands.',
  subcommands,
  help: [
    [
      'GET [<count>]',
      'The newest <count> entries (default: 10, -1 means all), each:',
      'number, Unix time, microseconds, arguments, address and name of the client.',
    ],
    ['LEN', 'The number of entries.'],
    ['RESET', 'Clears all entries.'],
  ],
})

// SHUTDOWN, TIME, LOLWUT; and the list of all commands about the server.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { MILLRACE_VERSION } from '../../base/version.js'
import type { Args } from '../table/args.js'
import { configCommand } from './config.js'
import { debugCommand } from './debug.js'
import { durabilityCommands } from './durability.js'
import { infoCommand } from './info.js'
import { latencyCommand } from './latency.js'
import { memoryCommand } from './memory.js'
import { moduleCommand } from './module.js'
import { replicationCommands } from './replication.js'
import { slowlogCommand } from './slowlog.js'
import { defineServerCommand, Flag } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const SHUTDOWN_WORDS = { SAVE: 'save', NOSAVE: 'nosave', NOW: 'now', FORCE: 'force', ABORT: 'abort' } as const

interface Shutdown {
  readonly save: boolean
  readonly now: boolean
  readonly force: boolean
  readonly abort: boolean
}

function parseShutdown(args: Args): Shutdown {
  const given = { save: false, nosave: false, now: false, force: false, abort: false }
  while (args.remaining > 0) given[args.choice(SHUTDOWN_WORDS)] = true
  const others = given.save || given.nosave || given.now || given.force
  if ((given.save && given.nosave) || (given.abort && others)) throw new ReplyError(replyErrors.syntax)
  return { save: !given.nosave, now: given.now, force: given.force, abort: given.abort }
}

export const serverCommands: readonly CommandSpec<never>[] = [
  configCommand,
  infoCommand,
  slowlogCommand,
  latencyCommand,
  memoryCommand,
  debugCommand,
  moduleCommand,
  ...durabilityCommands,
  ...replicationCommands,
  defineServerCommand({
    name: 'shutdown',
    arity: -1,
    flags: Flag.Admin | Flag.NoScript | Flag.Loading | Flag.Stale | Flag.NoMulti | Flag.AllowBusy,
    summary: 'Ends the server, after a checkpoint unless NOSAVE is given; either way nothing is lost.',
    complexity: 'O(N) in the number of changed pages',
    parse: parseShutdown,
    run({ server }, { abort, ...options }) {
      if (abort) throw new ReplyError('ERR No shutdown in progress.')
      server.shutdown(options)
    },
  }),
  defineServerCommand({
    name: 'time',
    arity: 1,
    flags: Flag.Loading | Flag.Stale | Flag.Fast,
    since: '2.6.0',
    summary: "The server's clock: Unix seconds, then microseconds of the second.",
    tips: ['nondeterministic_output'],
    run({ reply, server }) {
      const us = server.clock.nowUs()
      reply.array(2)
      reply.latin1(String(Math.floor(us / 1e6)))
      reply.latin1(String(us % 1e6))
    },
  }),
  defineServerCommand({
    name: 'lolwut',
    arity: -1,
    flags: Flag.ReadOnly | Flag.Fast,
    since: '5.0.0',
    summary: 'The versions.',
    run: ({ reply, server }) =>
      reply.verbatim('txt', `Millrace ${MILLRACE_VERSION}. Redis ver. ${server.config.values.reportedRedisVersion}\n`),
  }),
]

// CONFIG. The values and the rules of a set are in base/config; here are the commands, and the one change that ends
// later: another port or address to listen on.

import { awaited } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { ReplyError, replyErrors } from '../../base/errors.js'
import type { ConfigChange } from '../../config/config.js'
import { CREDENTIALS } from '../../config/credentials.js'
import type { Request } from '../../resp/request.js'
import { writeFields } from '../shared/reply-fields.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { isLocal } from '../shared/local-client.js'
import { defineContainer } from '../shared/container.js'
import { Flag, thenOk, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const FLAGS = Flag.Admin | Flag.NoScript | Flag.Loading | Flag.Stale
const defineConfigCommand = withDefaults({ flags: FLAGS, group: 'server', since: '2.0.0', complexity: 'O(1)' })

/** Directives whose change opens sockets, with the words of a failure. */
const LISTENING = new Map([
  ['port', 'Unable to listen on this port. Check server logs.'],
  ['tls-port', 'Unable to listen on this port. Check server logs.'],
  ['bind', 'Failed to bind to specified addresses.'],
])

type Pairs = readonly (readonly [string, string])[]

function parsePairs(args: Args): Pairs {
  if (args.remaining % 2 !== 0) throw new ReplyError(replyErrors.syntax)
  const pairs: [string, string][] = []
  while (args.remaining > 0) pairs.push([args.text(), args.text()])
  return pairs
}

function secretValues(request: Request): number[] {
  const values: number[] = []
  for (let i = 2; i + 1 < request.argc; i += 2) if (CREDENTIALS.has(request.text(i).toLowerCase())) values.push(i + 1)
  return values
}

function set(ctx: CommandContext, pairs: Pairs): Steps | void {
  const { config } = ctx.server
  const rule = config.values.enableProtectedConfigs
  const change = reloadTls(ctx, pairs, config.set(pairs, rule === 'yes' || (rule === 'local' && isLocal(ctx.session))))
  const listening = pairs.find(([name]) => LISTENING.has(name.toLowerCase()) && change.changed.has(name.toLowerCase()))
  return listening === undefined ? ctx.reply.ok() : rebind(ctx, change, listening[0])
}

/** Also when no value changed: a renewed certificate usually keeps its path. */
function reloadTls({ server }: CommandContext, pairs: Pairs, change: ConfigChange): ConfigChange {
  const name = pairs.find(([given]) => /^tls-/i.test(given))?.[0]
  if (name === undefined || server.tls === undefined) return change
  try {
    const revert = server.tls.reload()
    const undo = (): void => {
      change.undo()
      revert()
    }
    return { changed: change.changed, undo }
  } catch (error) {
    change.undo()
    server.log?.notice(`Failed to update the TLS configuration: ${(error as Error).message}`)
    throw new ReplyError(`${failurePrefix(name)}Unable to update TLS configuration. Check server logs.`)
  }
}

function failurePrefix(name: string): string {
  return `ERR CONFIG SET failed (possibly related to argument '${name}') - `
}

function* rebind(ctx: CommandContext, change: ConfigChange, name: string): Steps {
  const { server, reply } = ctx
  const fault = failurePrefix(name)
  if (!ctx.mayBlock) {
    change.undo()
    throw new ReplyError(`${fault}not possible inside a transaction or script`)
  }
  yield* awaited(
    server.rebind().catch((error: Error) => {
      server.log?.notice(`CONFIG SET ${name}: ${error.message}`)
      change.undo()
      throw new ReplyError(fault + LISTENING.get(name.toLowerCase()))
    }),
  )
  reply.ok()
}

const subcommands: readonly CommandSpec<never>[] = [
  defineConfigCommand({
    name: 'config|get',
    arity: -3,
    summary: 'Directives whose names match one of the patterns, with their values.',
    complexity: 'O(N) in the number of directives times the number of patterns',
    parse: args => args.texts(),
    run: ({ reply, server }, patterns) => writeFields(reply, server.config.match(patterns)),
  }),
  defineConfigCommand({
    name: 'config|set',
    arity: -4,
    summary: 'Sets directives: all of them or none.',
    complexity: 'O(N) in the number of directives given',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    secrets: secretValues,
    parse: parsePairs,
    run: set,
  }),
  defineConfigCommand({
    name: 'config|resetstat',
    arity: 2,
    summary: 'Clears the counters of INFO.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    run({ reply, server }) {
      server.stats.reset()
      server.replication.resetStats()
      server.users.log.resetStats()
      server.loopDelay?.reset()
      reply.ok()
    },
  }),
  defineConfigCommand({
    name: 'config|rewrite',
    arity: 2,
    since: '2.8.0',
    summary: 'Writes the present values into the configuration file.',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    run: thenOk(({ server }) => server.config.rewrite()),
  }),
]

export const configCommand = defineContainer({
  name: 'config',
  group: 'server',
  since: '2.0.0',
  summary: 'Reads and changes the configuration.',
  subcommands,
  help: [
    ['GET <pattern>', 'Directives that fit the glob-like pattern, with their values.'],
    ['SET <directive> <value>', 'Gives a directive another value.'],
    ['RESETSTAT', 'Clears the counters of INFO.'],
    ['REWRITE', 'Writes the present values into the configuration file.'],
  ],
})

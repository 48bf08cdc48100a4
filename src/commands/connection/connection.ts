// PING, ECHO, SELECT and QUIT; and the list of all commands about connections.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { authenticationCommands } from '../acl/authentication.js'
import { clientCommand } from './client.js'
import { commandCommand } from '../server/command.js'
import { defineConnectionCommand, Flag } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { forbidInCluster } from '../cluster/restrictions.js'
import { parseInt32 } from '../keys/keys-move.js'

const ping = defineConnectionCommand({
  name: 'ping',
  arity: -1,
  flags: Flag.Fast,
  summary: 'Returns PONG, or the given text.',
  tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
  parse(args) {
    if (args.remaining > 1) throw new ReplyError(replyErrors.wrongArity('ping'))
    return args.remaining === 1 ? args.bytes() : undefined
  },
  run({ session, reply }, text) {
    // A RESP2 subscriber could not tell a plain PONG from a message.
    if (session.protocol === 2 && session.subscriber) {
      reply.array(2)
      reply.latin1('pong')
      if (text === undefined) reply.latin1('')
      else reply.bulk(text)
    } else if (text === undefined) {
      reply.status('PONG')
    } else {
      reply.bulk(text)
    }
  },
})

const echo = defineConnectionCommand({
  name: 'echo',
  arity: 2,
  flags: Flag.Loading | Flag.Stale | Flag.Fast,
  summary: 'Returns the given text.',
  parse: args => args.bytes(),
  run: ({ reply }, text) => reply.bulk(text),
})

const select = defineConnectionCommand({
  name: 'select',
  arity: 2,
  flags: Flag.Loading | Flag.Stale | Flag.Fast,
  summary: 'Selects the database of the connection.',
  parse: parseInt32,
  run(ctx, index) {
    if (index !== 0) forbidInCluster(ctx, 'SELECT')
    if (index < 0 || index >= ctx.keyspace.databases.length) throw new ReplyError('ERR DB index is out of range')
    ctx.session.databaseIndex = index
    ctx.reply.ok()
  },
})

const quit = defineConnectionCommand({
  name: 'quit',
  arity: -1,
  flags: Flag.NoScript | Flag.Loading | Flag.Stale | Flag.Fast | Flag.NoAuth | Flag.AllowBusy,
  summary: 'Closes the connection after the replies to all earlier commands.',
  run({ session, reply }) {
    reply.ok()
    session.close('after-reply')
  },
})

export const connectionCommands: readonly CommandSpec<never>[] = [
  ...authenticationCommands,
  ping,
  echo,
  select,
  quit,
  clientCommand,
  commandCommand,
]

// REPLICAOF, SLAVEOF, ROLE and FAILOVER: the commands that show and change a server's role.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Args } from '../table/args.js'
import type { Address, FailoverRequest } from '../table/replication.js'
import { Flag, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'

const defineRoleCommand = withDefaults({ group: 'server', complexity: 'O(1)' })
const PORT_MAX = 65535

/** Hosts appear in INFO, logs and the configuration file, so they may not contain separators. */
export function isHost(text: string): boolean {
  return /^[\w.:%-]{1,255}$/.test(text)
}

function parsePrimary(args: Args): Address | undefined {
  const [host, port] = [args.text(), args.text()]
  if (host.toLowerCase() === 'no' && port.toLowerCase() === 'one') return undefined
  if (!/^\d{1,5}$/.test(port) || Number(port) > PORT_MAX) throw new ReplyError('ERR Invalid master port')
  if (!isHost(host)) throw new ReplyError('ERR Invalid master host')
  return { host, port: Number(port) }
}

function replicaOf(name: string, since: string): CommandSpec<never> {
  return defineRoleCommand({
    name,
    arity: 3,
    flags: Flag.Admin | Flag.NoScript | Flag.Stale | Flag.NoAsyncLoading,
    since,
    summary: 'Follows a Millrace, Redis or Valkey primary; NO ONE promotes this server.',
    parse: parsePrimary,
    run({ reply, server, session }, primary) {
      if (server.cluster !== undefined) throw new ReplyError('ERR REPLICAOF not allowed in cluster mode.')
      if (session.following) throw new ReplyError('ERR Command is not valid when client is a replica.')
      if (server.replication.replicaOf(primary) || primary === undefined) reply.ok()
      else reply.status('OK Already connected to specified master')
    },
  })
}

function parseFailover(args: Args): FailoverRequest | 'abort' {
  if (args.remaining === 1 && args.take('ABORT')) return 'abort'
  const request: FailoverRequest = { force: false }
  while (args.remaining > 0) {
    if (request.timeoutMs === undefined && args.remaining > 1 && args.take('TIMEOUT')) {
      request.timeoutMs = args.integer()
      if (request.timeoutMs <= 0) throw new ReplyError('ERR FAILOVER timeout must be greater than 0')
    } else if (request.target === undefined && args.remaining > 2 && args.take('TO')) {
      request.target = { host: args.text(), port: args.integer() }
    } else if (!request.force && args.take('FORCE')) request.force = true
    else throw new ReplyError(replyErrors.syntax)
  }
  return request
}

export const replicationCommands: readonly CommandSpec<never>[] = [
  replicaOf('replicaof', '5.0.0'),
  replicaOf('slaveof', '1.0.0'),
  defineRoleCommand({
    name: 'role',
    arity: 1,
    flags: Flag.NoScript | Flag.Loading | Flag.Stale | Flag.Fast,
    categories: ['admin', 'dangerous'],
    since: '2.8.12',
    summary: 'The replication role and offset, with the replicas or the primary.',
    run: ({ reply, server }) => server.replication.writeRole(reply),
  }),
  defineRoleCommand({
    name: 'failover',
    arity: -1,
    flags: Flag.Admin | Flag.NoScript | Flag.Stale,
    since: '6.2.0',
    summary: 'Pauses writes until a replica has caught up, then swaps roles with it.',
    parse: parseFailover,
    run({ reply, server }, request) {
      if (server.cluster !== undefined) {
        throw new ReplyError('ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.')
      }
      server.replication.failover(request)
      reply.ok()
    },
  }),
]

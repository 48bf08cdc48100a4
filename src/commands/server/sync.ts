// The commands of the replication protocol: REPLCONF, PSYNC, SYNC, and the journal-only XUPSTREAM.

import { quoting, ReplyError, replyErrors } from '../../base/errors.js'
import { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { UPSTREAM_COMMAND } from '../table/replication.js'
import type { Handshake } from '../table/replication.js'
import { defineServerCommand, Flag } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { isHost } from './replication.js'

const SYNC_FLAGS = Flag.Admin | Flag.NoScript | Flag.NoAsyncLoading | Flag.NoMulti
const CAPABILITIES_MAX = 16
const WORD_BYTES_MAX = 64
const MEMBERSHIP_BYTES_MAX = 256

function replconf({ request, reply, session, server: { replication, integrity } }: CommandContext): void {
  const args = new Args(request, 1)
  if (args.remaining % 2 !== 0) throw new ReplyError(replyErrors.syntax)
  while (args.remaining > 0) {
    const isAck = args.take('ACK')
    if (isAck || args.take('GETACK')) {
      // Neither has a reply, but a transaction needs one for each command.
      if (session.inMulti || session.isScript) break
      const offset = Number(args.text())
      const synced = args.remaining > 0 && args.take('FACK') ? Number(args.text()) : -1
      const round = args.remaining > 0 && args.take('ROUND') ? Number(args.text()) : undefined
      if (isAck && Number.isSafeInteger(offset) && Number.isSafeInteger(synced)) {
        replication.acknowledged(session, offset, synced, round)
      }
      return
    }
    if (!args.take('BAD-COPY')) readOption(args, replication.handshakeOf(session))
    // The copy may have been corrupted on its way, so only this server's own scrub counts.
    else if (args.integer() !== 0 && integrity?.corruption === undefined) integrity?.requestScrub()
  }
  reply.ok()
}

function readOption(args: Args, handshake: Handshake): void {
  if (args.take('LISTENING-PORT')) handshake.port = args.integer()
  else if (args.take('MILLRACE')) handshake.format = args.integer()
  else if (args.take('CLUSTER')) handshake.membership = args.text().slice(0, MEMBERSHIP_BYTES_MAX)
  else if (args.take('RDB-ONLY')) handshake.snapshotOnly = args.integer() !== 0
  else if (args.take('VERSION')) handshake.version = args.text().slice(0, WORD_BYTES_MAX)
  else if (args.take('CAPA')) {
    const name = args.text().slice(0, WORD_BYTES_MAX).toLowerCase()
    if (handshake.capabilities.size < CAPABILITIES_MAX) handshake.capabilities.add(name)
  } else if (args.take('REQUIRES')) {
    const [, id, sequence] = /^([\w:@]{1,64})\/(\d{1,15})$/.exec(args.text()) ?? []
    if (id === undefined) throw new ReplyError('ERR REPLCONF requires is not a journal position')
    handshake.required = { id, sequence: Number(sequence) }
  } else if (args.take('IP-ADDRESS')) {
    const host = args.text()
    if (!isHost(host)) throw new ReplyError('ERR REPLCONF ip-address is not a host name or address')
    handshake.host = host
  } else if (args.take('RDB-FILTER-ONLY')) {
    // `redis-cli --replica` sends an empty filter, and discards the snapshot.
    if (!args.take('FUNCTIONS') && !args.take(''))
      throw new ReplyError(quoting`ERR Unsupported rdb-filter-only option: ${args.text()}`)
    handshake.functionsOnly = true
  } else throw new ReplyError(quoting`ERR Unrecognized REPLCONF option: ${args.text()}`)
}

export const syncCommands: readonly CommandSpec<never>[] = [
  defineServerCommand({
    name: 'sync',
    arity: 1,
    flags: SYNC_FLAGS,
    summary: 'Sends all data in the form of an RDB file, then every change.',
    complexity: 'O(N) in the bytes of all data',
    run: ({ server, session }) => server.replication.sync(session),
  }),
  defineServerCommand({
    name: 'psync',
    arity: -3,
    flags: SYNC_FLAGS,
    since: '2.8.0',
    summary: 'Sends a replica the changes after its offset, or all data first.',
    complexity: 'O(N) in the bytes sent',
    parse: args => ({ id: args.text(), offset: args.integer(), failover: args.remaining > 0 && args.take('FAILOVER') }),
    run: ({ server, session }, request) => server.replication.sync(session, request),
  }),
  defineServerCommand({
    name: 'replconf',
    arity: -1,
    flags: Flag.Admin | Flag.NoScript | Flag.Loading | Flag.Stale | Flag.AllowBusy,
    since: '3.0.0',
    summary: "A replica's options and acknowledgements.",
    run: replconf,
  }),
  defineServerCommand({
    name: UPSTREAM_COMMAND.toLowerCase(),
    arity: 5,
    flags: Flag.Write | Flag.Internal,
    since: '7.0.0',
    summary: "Records how much of a Redis primary's stream has been applied.",
    parse: args => ({ sequence: args.integer(), id: args.text(), offset: args.integer(), database: args.integer() }),
    run: ({ server }, { sequence, ...position }) => server.replication.reached(position, sequence),
  }),
]

// One line of CLIENT LIST, and the kinds of clients that CLIENT LIST and CLIENT KILL select by.

import { quoting } from '../../base/errors.js'
import type { Args } from '../table/args.js'
import { redirectionOf } from './client-tracking.js'
import type { Server } from '../table/server.js'
import type { Session, TrackingState, Traffic } from '../table/session.js'

/** Redis reports the size of its fixed reply buffer here; ours has none, and tools only read the sum. */
const REPLY_BUFFER_BYTES = 0

const NO_TRAFFIC: Traffic = { inputBytes: 0, outputBytes: 0, reads: 0, requests: 0, batches: 0 }

export type ClientType = 'normal' | 'master' | 'replica' | 'pubsub'

/** The next argument as a type. @throws ReplyError */
export function takeClientType(args: Args): ClientType {
  const types = { NORMAL: 'normal', MASTER: 'master', REPLICA: 'replica', SLAVE: 'replica', PUBSUB: 'pubsub' } as const
  return args.choice(types, quoting`ERR Unknown client type '${args.request.text(args.at)}'`)
}

export function typeOfSession(session: Session): ClientType {
  if (session.isPrimary) return 'master'
  if (session.following) return 'replica'
  return session.subscriber ? 'pubsub' : 'normal'
}

function flagsOf(session: Session): string {
  let flags = ''
  if (session.isPrimary) flags += 'M'
  if (session.following) flags += 'S'
  if (session.monitoring) flags += 'O'
  if (typeOfSession(session) === 'pubsub') flags += 'P'
  if (session.inMulti) flags += 'x'
  if (session.blocked) flags += 'b'
  if (session.tracking !== undefined) flags += trackingFlags(session.tracking)
  if (session.watchBroken) flags += 'd'
  if (session.closing) flags += 'c'
  if (session.address.startsWith('/')) flags += 'U'
  if (session.readsFromReplica) flags += 'r'
  if (session.noEvict) flags += 'e'
  if (session.noTouch) flags += 'T'
  return flags === '' ? 'N' : flags
}

function trackingFlags({ broken, broadcast }: TrackingState): string {
  return `t${broken ? 'R' : ''}${broadcast ? 'B' : ''}`
}

/**
 * The line without its end.
 * @param requestBytes bytes of the command being executed, for the client that asks; 0 for others
 */
export function clientLine(server: Server, session: Session, requestBytes: number): string {
  const seconds = (sinceMs: number): number => Math.max(0, Math.floor((server.clock.nowMs() - sinceMs) / 1000))
  const traffic = session.transport?.traffic ?? NO_TRAFFIC
  const isAsking = requestBytes > 0
  const unfinished = Math.max(session.multiCount, 0) + Number(isAsking || session.blocked)
  // Within a transaction, a client can only be asking from inside EXEC.
  const command = isAsking && session.inMulti ? 'exec' : session.lastCommand
  return (
    `id=${session.id} addr=${session.address} laddr=${session.localAddress} fd=${session.fd ?? -1} ` +
    `name=${session.name} age=${seconds(session.createdAtMs)} idle=${seconds(session.lastInteractionMs)} ` +
    `flags=${flagsOf(session)} db=${session.databaseIndex} sub=${session.subscriptions} ` +
    `psub=${session.patternSubscriptions} ssub=${session.shardSubscriptions} multi=${session.multiCount} ` +
    `watch=${session.watchCount} qbuf=${session.queryBufferBytes + requestBytes} ` +
    `qbuf-free=${session.queryBufferFreeBytes} argv-mem=${requestBytes} multi-mem=${session.multi?.bytes ?? 0} ` +
    `rbs=${REPLY_BUFFER_BYTES} rbp=${REPLY_BUFFER_BYTES} obl=0 ` +
    `oll=${session.outputChunks} omem=${session.outputBytes} omem-shared=0 omem-unshared=${session.outputBytes} ` +
    `tot-mem=${session.memoryBytes} events=${session.outputBytes > 0 ? 'rw' : 'r'} ` +
    `cmd=${command} user=${session.account.name} redir=${redirectionOf(session)} ` +
    `resp=${session.protocol} lib-name=${session.libName} lib-ver=${session.libVersion} io-thread=0 ` +
    `tot-net-in=${traffic.inputBytes} tot-net-out=${traffic.outputBytes} ` +
    `tot-cmds=${Math.max(traffic.requests - unfinished, 0)} read-events=${traffic.reads} ` +
    `avg-pipeline-len-sum=${traffic.requests} avg-pipeline-len-cnt=${traffic.batches}`
  )
}

// An HTTP request as a client of the server: it is admitted, and runs commands, as its ACL user.

import type { AclUser } from '../../commands/acl/acl-user.js'
import { NO_TRANSPORT } from '../../exec/clients/no-transport.js'
import { ClientSession } from '../../exec/clients/session.js'
import type { Transport } from '../../exec/clients/transport.js'
import type { Executor } from '../../exec/executor.js'
import { formatAddress } from '../../net/bind-address.js'
import { requestOf } from '../../resp/request.js'
import { HttpError } from '../http-error.js'
import { sharedClockMs } from '../messages.js'
import type { Call } from '../messages.js'
import { bytesToName } from '../names.js'
import { failureOf, parseReply } from '../replies.js'
import type { RawReply } from '../replies.js'

export interface ClientHost {
  readonly executor: Executor
  accept(transport: Transport): ClientSession
}

/** Strings are latin1. */
export type Command = readonly [name: string, ...args: (string | number | Buffer)[]]
/** Strings are Names. */
export type Reply = string | number | null | Reply[]

const REPLY_BYTES_MAX = 1 << 20
const RAW_REPLY_BYTES_MAX = 16 << 20

export class HttpClient {
  readonly #host: ClientHost
  readonly #call: Call

  constructor(
    host: ClientHost,
    call: Call,
    readonly user: AclUser,
  ) {
    this.#host = host
    this.#call = call
  }

  /** Whether the ACL allows the command. Logs nothing. @param anyKey disregards key patterns */
  may(command: Command, anyKey = false): boolean {
    if (this.#isRenamed(command)) return false
    if (this.user.unrestricted) return true
    const request = requestOf(command)
    return this.user.check(this.#host.executor.table.lookup(request)!, request, anyKey ? [] : undefined) === undefined
  }

  /** Call before reading what the command would show. @throws HttpError if the server would refuse it */
  require(db: number, command: Command): void {
    const { executor } = this.#host
    this.#check(db, command)
    const session = this.#identify(new ClientSession(0, this.#transport(), executor), db)
    const request = requestOf(command)
    const refusal = executor.refusal(session, executor.table.lookup(request)!, request)
    if (refusal !== undefined) throw failureOf(refusal)
  }

  /**
   * Runs a command whose reply is short and not streamed. Resolves once it is durable, to the elements of an array
   * or to the one value of another reply.
   */
  async run(db: number, command: Command): Promise<Reply[]> {
    const reply = withNames(await this.runRaw(db, command, REPLY_BYTES_MAX))
    return Array.isArray(reply) ? reply : [reply]
  }

  /** As run(), for a reply that is a number. */
  async count(db: number, command: Command): Promise<number> {
    return Number((await this.run(db, command))[0])
  }

  /** As run(), for a reply with texts that are not names. */
  async runRaw(db: number, command: Command, bytesMax: number = RAW_REPLY_BYTES_MAX): Promise<RawReply> {
    const bytes = await this.runEncoded(db, command, bytesMax)
    if (bytes === undefined) throw new HttpError('refused', 'The reply is too large.')
    return parseReply(bytes)
  }

  /** Resolves to the reply in RESP2, which may be an error, or to undefined if it exceeds `bytesMax`. */
  async runEncoded(db: number, command: Command, bytesMax: number): Promise<Buffer | undefined> {
    this.#check(db, command)
    let session: ClientSession | undefined
    let timer: NodeJS.Timeout | undefined
    try {
      const chunks = await new Promise<Buffer[]>((send, reject) => {
        const destroy = (): void => reject(new HttpError('unavailable', 'The command got no reply. It may have run.'))
        timer = setTimeout(destroy, Math.max(this.#call.deadlineMs - sharedClockMs(), 1))
        session = this.#identify(this.#host.accept({ ...this.#transport(), send, destroy, endAfterSend: destroy }), db)
        session.onRequest(requestOf(command))
      })
      const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
      return bytes > bytesMax ? undefined : Buffer.concat(chunks)
    } finally {
      clearTimeout(timer)
      session?.onClose()
    }
  }

  /** A command's new name is a secret that an HTTP user has not shown. */
  #isRenamed([name]: Command): boolean {
    const { renames } = this.#host.executor
    return renames !== undefined && renames.originalOf(name.toLowerCase()) !== name.toLowerCase()
  }

  #check(db: number, command: Command): void {
    if (this.#isRenamed(command)) throw new HttpError('forbidden', `${command[0]} is renamed or disabled.`)
    if (!this.#host.executor.keyspace.hasDatabase(db)) throw new HttpError('not-found', `There is no database ${db}.`)
    if (db !== 0) this.require(0, ['SELECT', db])
  }

  #transport(): Transport {
    return { ...NO_TRANSPORT, address: formatAddress(this.#call.peer.ip, this.#call.peer.port) }
  }

  #identify(session: ClientSession, db: number): ClientSession {
    session.name = 'http'
    session.account = this.user
    session.authenticated = session.noTouch = session.readsFromReplica = session.actsForOthers = true
    session.databaseIndex = db
    return session
  }
}

/** A reply of alternating names and values. */
export function mapOf<T>(reply: RawReply | Reply): T {
  const words = reply as unknown[]
  return Object.fromEntries(words.flatMap((word, i) => (i % 2 === 0 ? [[String(word), words[i + 1]]] : []))) as T
}

function withNames(reply: RawReply): Reply {
  if (Array.isArray(reply)) return reply.map(withNames)
  return Buffer.isBuffer(reply) ? bytesToName(reply) : reply
}

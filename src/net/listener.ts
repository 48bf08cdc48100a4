// The listening sockets, and the policy for connections: which are accepted, which are refused with what error, and
// which are closed as idle.
//
// Invariants: (1) after rebind() it listens either on the new addresses or on the old ones, and connections survive;
// (2) after close() nothing listens and no connection is open.

import { execFileSync } from 'node:child_process'
import { lookup } from 'node:dns/promises'
import { chmodSync, lstatSync, unlinkSync } from 'node:fs'
import { getSystemErrorMessage, getSystemErrorName } from 'node:util'
import { UsageError } from '../base/errors.js'
import type { ClientHandler, ParserLimits, Transport } from '../exec/clients/transport.js'
import { Reactor, type TurnListener } from '../native/reactor.js'
import { listenTcp, listenUnix, socketAddress, tuneSocket } from '../native/nonblocking-socket.js'
import { sendBuffers, shutDown } from '../native/socket-send.js'
import { isLoopback, isMissingAddress, parseBindAddress } from './bind-address.js'
import { closeSocket } from './close-socket.js'
import { Connection, type AcceptedSocket, type ConnectionHost, type NetCounters } from './connection.js'
import { DescriptorReserve } from './descriptor-reserve.js'
import type { TlsClient, TlsTerminator } from './tls/tls-terminator.js'

export type PortKind = 'plain' | 'tls'

/** @param userNames ACL users that the client's certificate names */
type Accept = (transport: Transport, userNames?: readonly string[]) => ClientHandler

export interface TcpPlace {
  /** 0 for any free port, the same on every address. Undefined for no TCP at all. */
  readonly port: number | undefined
  /** Words of the `bind` option. */
  readonly bind: readonly string[]
}

export interface ListenerOptions extends TcpPlace {
  /** Path of a Unix socket, '' for none. */
  readonly unixPath: string
  /** Permission bits of the Unix socket; 0 leaves those of the umask. */
  readonly unixMode: number
  /** Group of the Unix socket, by name or number. */
  readonly unixGroup?: string
  readonly backlog: number
  /** The listener closes the terminator. */
  readonly tls?: { readonly place: TcpPlace; readonly terminator: TlsTerminator }
}

/** Read anew for each connection and each second: getters on the live configuration. */
export interface ConnectionPolicy {
  readonly clientsMax: number
  /** Seconds, 0 for no keep-alive probes. */
  readonly keepAliveS: number
  /** Redis' `timeout`: seconds after which an idle client is disconnected, 0 for never. */
  readonly idleS: number
  /** Protected mode is on and the default user needs no password: only this machine is let in. */
  readonly localOnly: boolean
  readonly parserLimits: ParserLimits
}

interface TcpSocket {
  /** In the reactor. */
  readonly slot: number
  readonly port: number
}

const FULL = '-ERR max number of clients reached\r\n'
const DENIED =
  '-DENIED This server is in protected mode and its default user has no password, so it talks to its own machine ' +
  'only. To be let in from elsewhere, set a password for the default user (CONFIG SET requirepass, or the option ' +
  'requirepass at start), or, if nobody else can reach this port, turn protected mode off (CONFIG SET protected-mode ' +
  'no, or the option --protected-mode no at start).\r\n'
/** Handshakes beyond maxclients, so that those clients can be told why they are refused. */
const EXTRA_HANDSHAKES = 16
const SECOND_MS = 1000
/** What one connection is heard of at a time by pollNow(). */
const CHECK_BYTES = 64 * 1024

export class Listener implements ConnectionHost {
  second = 0
  readonly counters: NetCounters
  readonly reactor: Reactor

  readonly #options: ListenerOptions
  readonly #policy: ConnectionPolicy
  readonly #accept: Accept
  readonly #connections = new Set<Connection>()
  readonly #reserve = new DescriptorReserve()
  readonly #tls: TlsTerminator | undefined
  readonly #tlsClients = new Map<Connection, TlsClient>()
  readonly #places: Record<PortKind, TcpPlace>
  readonly #tcp: Record<PortKind, TcpSocket[]> = { plain: [], tls: [] }
  #unixSlot: number | undefined
  #timer: NodeJS.Timeout | undefined
  #checkBuffer: Buffer | undefined
  #accepting = true
  #closed = false

  /**
   * `accept` is called for every client that was let in and returns who hears of its requests; `turn` hears when what
   * arrived in a turn of the event loop begins and ends.
   */
  constructor(
    options: ListenerOptions,
    policy: ConnectionPolicy,
    counters: NetCounters,
    accept: Accept,
    turn: TurnListener,
  ) {
    this.reactor = new Reactor(turn)
    this.#options = options
    this.#policy = policy
    this.#places = { plain: options, tls: options.tls?.place ?? { port: undefined, bind: [] } }
    this.#tls = options.tls?.terminator
    this.#accept = accept
    this.counters = counters
  }

  /** The TCP port, 0 when there is none. */
  get port(): number {
    return this.portOf('plain')
  }

  portOf(kind: PortKind): number {
    return this.#tcp[kind][0]?.port ?? 0
  }

  get connectionCount(): number {
    return this.#connections.size
  }

  /** Listens. Rejects with UsageError when an address cannot be had; then nothing listens. */
  async listen(): Promise<void> {
    try {
      await this.#listenTcp(this.#places.tls, 'tls')
      await this.#listenTcp(this.#places.plain, 'plain')
      if (this.#options.unixPath !== '') this.#listenUnix()
    } catch (error) {
      await this.close()
      throw error
    }
    this.#timer = setInterval(() => this.countSecond(), SECOND_MS)
    this.#timer.unref()
  }

  /** Listens elsewhere from now on. Rejects with UsageError, and goes on as before, when that is not possible. */
  async rebind(place: TcpPlace, kind: PortKind = 'plain'): Promise<void> {
    const before = this.#tcp[kind]
    const samePort = place.port !== undefined && before.length > 0 && place.port === this.portOf(kind)
    // A client that waits in an old socket's backlog would be reset.
    this.reactor.acceptNow()
    // On another port both can listen for a moment; on the same one the old sockets are in the way.
    if (samePort) this.#stopListening(before)
    this.#tcp[kind] = []
    try {
      await this.#listenTcp(place, kind)
    } catch (error) {
      this.#stopListening(this.#tcp[kind])
      this.#tcp[kind] = samePort ? [] : before
      if (samePort) await this.#listenTcp({ bind: this.#places[kind].bind, port: place.port }, kind)
      throw error
    } finally {
      // A shutdown may have begun meanwhile.
      if (!this.#accepting) this.stopAccepting()
    }
    this.#places[kind] = place
    if (!samePort) this.#stopListening(before)
  }

  /** Refuses new clients from now on; those inside stay. */
  stopAccepting(): void {
    this.#accepting = false
    for (const sockets of Object.values(this.#tcp)) this.#stopListening(sockets)
    this.#tls?.cancelHandshakes()
    this.#stopListeningUnix()
    clearInterval(this.#timer)
  }

  /** Stops listening and ends every connection at once; resolves when all are gone. */
  async close(): Promise<void> {
    this.stopAccepting()
    for (const connection of this.#connections) connection.destroy()
    while (this.#connections.size > 0) await new Promise(resolve => setImmediate(resolve))
    if (!this.#closed) this.reactor.stop()
    this.#closed = true
    await this.#tls?.close()
  }

  /** For CONFIG SET: passes changed limits on to those already connected. */
  setParserLimits(limits: Partial<ParserLimits>): void {
    for (const connection of this.#connections) connection.setParserLimits(limits)
  }

  closed(connection: Connection): void {
    this.#connections.delete(connection)
    this.#tlsClients.get(connection)?.release()
    this.#tlsClients.delete(connection)
  }

  /** One second passed: shows out whoever idled too long. Called by the listener's own timer. */
  countSecond(): void {
    this.second++
    const limit = this.#policy.idleS
    if (limit === 0) return
    for (const connection of this.#connections) {
      if (this.second - connection.lastActiveSecond > limit && connection.idle) connection.destroy()
    }
  }

  /**
   * Lets in who waits and has handled what has arrived, without the event loop: for a command that runs on and on.
   * Nothing else of the process runs meanwhile.
   */
  pollNow(): void {
    this.#checkBuffer ??= Buffer.allocUnsafeSlow(CHECK_BYTES)
    // What the running turn has already received comes first.
    this.reactor.dispatch()
    this.reactor.acceptNow()
    this.#tls?.poll()
    for (const connection of this.#connections) connection.receiveNow(this.#checkBuffer)
  }

  async #listenTcp(place: TcpPlace, kind: PortKind): Promise<void> {
    if (place.port === undefined || !this.#accepting) return
    if (kind === 'tls') await this.#tls!.start()
    let port = place.port
    for (const word of place.bind) {
      const { host, optional } = parseBindAddress(word)
      try {
        const { address } = await lookup(host)
        if (!this.#accepting) return
        const fd = listenTcp(address, port, this.#options.backlog)
        const slot = this.#acceptFrom(fd, kind)
        this.#tcp[kind].push({ slot, port: Number(socketAddress(fd, 'own').split(':').at(-1)) })
      } catch (error) {
        if (optional && isMissingAddress(error as NodeJS.ErrnoException)) continue
        throw listenFailure(`${host} port ${port}`, error)
      }
      port = this.portOf(kind)
    }
    if (this.#tcp[kind].length === 0)
      throw new UsageError(`none of the bind addresses can be used: ${place.bind.join(' ')}`)
  }

  #listenUnix(): void {
    if (!this.#accepting) return
    const { unixPath, unixMode, unixGroup, backlog } = this.#options
    // A server that was killed leaves its socket behind. Anything else at that path is not ours to remove.
    if (lstatSync(unixPath, { throwIfNoEntry: false })?.isSocket()) unlinkSync(unixPath)
    try {
      this.#unixSlot = this.#acceptFrom(listenUnix(unixPath, backlog), 'unix')
      // Node cannot look a group up by its name.
      if (unixGroup) execFileSync('chgrp', ['--', unixGroup, unixPath], { stdio: 'pipe' })
      if (unixMode !== 0) chmodSync(unixPath, unixMode)
    } catch (error) {
      throw listenFailure(unixPath, error)
    }
  }

  /** Returns the socket's slot in the reactor. @param listening a descriptor, or -errno, which is thrown */
  #acceptFrom(listening: number, kind: PortKind | 'unix'): number {
    const slot = listening < 0 ? listening : this.reactor.addListener(listening, fd => this.#admit(fd, kind))
    if (slot >= 0) return slot
    const code = getSystemErrorName(slot)
    throw Object.assign(new Error(`${code}: ${getSystemErrorMessage(slot)}`), { code })
  }

  /** Empties `sockets`, because a closed slot may go to a client. */
  #stopListening(sockets: TcpSocket[]): void {
    for (const { slot } of sockets.splice(0)) this.reactor.close(slot)
  }

  #stopListeningUnix(): void {
    if (this.#unixSlot === undefined) return
    try {
      // Before the close, after which the path may belong to the next server.
      unlinkSync(this.#options.unixPath)
    } catch {
      // The next start replaces a socket that is left behind.
    }
    this.reactor.close(this.#unixSlot)
    this.#unixSlot = undefined
  }

  #admit(fd: number, kind: PortKind | 'unix'): void {
    if (kind === 'unix') {
      const address = `${this.#options.unixPath}:0`
      return this.#open({ fd, address, localAddress: address, unix: true })
    }
    tuneSocket(fd, this.#policy.keepAliveS)
    // The addresses are looked up only once, because each lookup is a system call.
    const accepted = { fd, address: socketAddress(fd, 'peer'), localAddress: socketAddress(fd, 'own'), unix: false }
    if (kind === 'plain') this.#open(accepted)
    else this.#beginHandshake(accepted, this.#tls!)
  }

  #beginHandshake(accepted: AcceptedSocket, tls: TlsTerminator): void {
    const hasRoom = this.#connections.size + tls.handshakeCount < this.#policy.clientsMax + EXTRA_HANDSHAKES
    const done = (client: TlsClient): void => this.#open({ ...accepted, fd: client.fd, networkFd: accepted.fd }, client)
    if (hasRoom && tls.accept(accepted.fd, accepted.address, this.#reserve, done)) return
    this.counters.rejectedConnections++
    closeSocket(accepted.fd)
  }

  #open(accepted: AcceptedSocket, tls?: TlsClient): void {
    const { fd, address, unix } = accepted
    const isFull = this.#connections.size >= this.#policy.clientsMax || this.#reserve.includes(fd)
    if (isFull || (!unix && this.#policy.localOnly && !isLoopback(ipOf(address)))) {
      this.#refuse(fd, isFull ? FULL : DENIED)
      return tls?.release()
    }
    this.counters.connectionsReceived++
    const connection = new Connection(accepted, this, this.#policy.parserLimits)
    this.#connections.add(connection)
    if (tls !== undefined) this.#tlsClients.set(connection, tls)
    connection.start(this.#accept(connection, tls?.userNames))
  }

  #refuse(fd: number, text: string): void {
    this.counters.rejectedConnections++
    sendBuffers(fd, [Buffer.from(text)])
    shutDown(fd)
    closeSocket(fd)
  }
}

function ipOf(address: string): string {
  return address.startsWith('[') ? address.slice(1, address.indexOf(']')) : address.slice(0, address.indexOf(':'))
}

function listenFailure(where: string, error: unknown): UsageError {
  return new UsageError(`cannot listen on ${where}: ${error instanceof Error ? error.message : String(error)}`)
}

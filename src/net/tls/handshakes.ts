// Server-side TLS handshakes under one configuration: client verification, the time limit and session resumption. A
// reload makes a new instance, so no session outlives the CA that verified it.

import type { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { createServer } from 'node:tls'
import type { Server, TLSSocket } from 'node:tls'
import type { TlsSettings } from './messages.js'

const HANDSHAKE_TIMEOUT_MS = 30_000

export interface HandshakeListener {
  /** @param userNames from a verified client certificate, as latin1 strings of their UTF-8 bytes */
  secure(socket: TLSSocket, userNames: readonly string[]): void
  failed(reason: string): void
}

export class Handshakes {
  readonly #server: Server
  readonly #userField: TlsSettings['userField']
  /** By endpoints, the only public link from a TLS socket to the socket that it wraps. */
  readonly #pending = new Map<string, (socket: TLSSocket, error?: string) => void>()

  constructor({ options, sessionsMax, userField }: TlsSettings) {
    this.#userField = userField
    this.#server = createServer(options, socket => this.#finish(socket))
    this.#server.on('tlsClientError', (error: Error & { reason?: string }, socket) => {
      this.#finish(socket, error.reason ?? error.message)
    })
    if (sessionsMax > 0) cacheSessions(this.#server, sessionsMax)
  }

  /** Calls exactly one method of `listener`. After a failure the socket is closed. */
  begin(network: Socket, listener: HandshakeListener): void {
    const key = endpointsOf(network)
    let failure = 'the connection closed, or the client certificate was rejected'
    const timer = setTimeout(() => {
      failure = 'timed out'
      network.destroy()
    }, HANDSHAKE_TIMEOUT_MS)
    const cleanUp = (): void => {
      clearTimeout(timer)
      network.off('close', closed)
      if (this.#pending.get(key) === finished) this.#pending.delete(key)
    }
    const closed = (): void => {
      cleanUp()
      listener.failed(failure)
    }
    const finished = (socket: TLSSocket, error?: string): void => {
      const certificate = error === undefined ? socket.getPeerX509Certificate() : undefined
      if (error !== undefined || (certificate !== undefined && !socket.authorized)) {
        failure = error ?? String(socket.authorizationError)
        return void socket.destroy()
      }
      cleanUp()
      listener.secure(socket, certificate === undefined ? [] : userNames(certificate, this.#userField))
    }
    network.on('close', closed).on('error', () => undefined)
    if (network.remoteAddress === undefined || this.#pending.has(key)) return void network.destroy()
    this.#pending.set(key, finished)
    this.#server.emit('connection', network)
  }

  #finish(socket: TLSSocket, error?: string): void {
    socket.on('error', () => socket.destroy())
    const finished = this.#pending.get(endpointsOf(socket))
    if (finished === undefined) socket.destroy()
    else finished(socket, error)
  }
}

function endpointsOf(socket: Socket): string {
  return `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress} ${socket.localPort}`
}

/** For clients without session tickets. OpenSSL checks the age of a session itself. */
function cacheSessions(server: Server, sessionsMax: number): void {
  const sessions = new Map<string, string>()
  server.on('newSession', (id, session, done) => {
    sessions.set(id.toString('latin1'), session.toString('latin1'))
    if (sessions.size > sessionsMax) sessions.delete(sessions.keys().next().value!)
    done()
  })
  server.on('resumeSession', (id, done) => {
    const session = sessions.get(id.toString('latin1'))
    done(null, session === undefined ? undefined : Buffer.from(session, 'latin1'))
  })
}

function userNames(certificate: X509Certificate, field: TlsSettings['userField']): string[] {
  if (field === 'off') return []
  const names =
    field === 'URI' ? urisOf(certificate) : [certificate.toLegacyObject().subject?.CN ?? []].flat().slice(0, 1)
  return names.map(name => Buffer.from(name).toString('latin1'))
}

/** Node writes a name with special characters as a JSON string in which commas are escaped. */
function urisOf({ subjectAltName }: X509Certificate): string[] {
  const uris = (subjectAltName ?? '').split(', ').flatMap(name => (name.startsWith('URI:') ? [name.slice(4)] : []))
  return uris.map(uri => (uri.startsWith('"') ? (JSON.parse(uri) as string) : uri))
}

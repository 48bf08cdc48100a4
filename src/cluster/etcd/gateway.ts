// HTTP requests to etcd's JSON gateway: endpoint rotation, TLS, login and time limits.

import { closeSync, openSync } from 'node:fs'
import type { Agent, IncomingMessage } from 'node:http'
import type * as Https from 'node:https'
import { connect as connectSocket } from 'node:net'
import type { Socket } from 'node:net'
import { basename, dirname } from 'node:path'
import { text } from 'node:stream/consumers'
import { UsageError } from '../../base/errors.js'
import { unlessThrown } from '../../base/failures.js'
import { Certificates } from './certificates.js'
import type { CertificateFiles } from './certificates.js'

export interface EtcdOptions extends CertificateFiles {
  /** Separated by commas; or `unix:PATH` for one socket. */
  readonly urls: string
  readonly user?: string
  readonly password?: string
  /** For one request to one endpoint. */
  readonly timeoutMs?: number
}

export class EtcdError extends Error {
  /** @param code the gRPC status, if etcd answered */
  constructor(
    message: string,
    readonly code?: number,
  ) {
    super(message)
  }
}

const TIMEOUT_MS = 2000
/** etcd hashes the password with bcrypt. */
const LOGIN_TIMEOUT_FACTOR = 3
const UNAUTHENTICATED = 16
/** Invalid argument, not found, permission denied, failed precondition: every member would answer the same. */
const FINAL_CODES: readonly (number | undefined)[] = [3, 5, 7, 9]
const OVER_QUOTA = /database space exceeded/
/** The token is out of date, or none was sent because authentication was off. */
const NEEDS_LOGIN = /revision.* is old|invalid auth token|user name is empty/
const CERTIFICATE_ALERT = /alert (bad certificate|certificate (required|expired)|unknown ca)/
const NO_GATEWAY = /^unexpected HTTP 404 /
/** The gateway is itself a client of its member, and logs in there with the member's server certificate. */
const GATEWAY_REFUSED = /^connection (closed|error)|remote error: tls:/
const ERROR_LENGTH_MAX = 200
const SOCKET_URL = /^unix:(?:\/\/)?(.+)$/s
/** The longest path that fits in the address of a Unix socket. */
const SOCKET_PATH_BYTES_MAX = 107

export class Gateway {
  readonly #options: EtcdOptions
  readonly #urls: readonly URL[]
  readonly #socketPath: string | undefined
  readonly #certificates: Certificates | undefined
  readonly #agents = new Map<URL, Agent>()
  readonly #streams = new Set<IncomingMessage>()
  #current = 0
  #token: Promise<string> | undefined
  #closed = false

  /** @throws UsageError */
  constructor(options: EtcdOptions) {
    this.#options = options
    this.#socketPath = SOCKET_URL.exec(options.urls)?.[1]
    this.#urls = this.#socketPath === undefined ? options.urls.split(',').map(parseUrl) : [new URL('http://localhost')]
    if (!options.certFile !== !options.keyFile) throw new UsageError('An etcd client certificate needs its key file')
    if (!options.caCertFile && !options.certFile) return
    this.#certificates = new Certificates(options)
    if (this.#urls.some(url => url.protocol === 'http:')) throw new UsageError('etcd certificates need https:// URLs')
  }

  /** Tries each endpoint once. A request that is not idempotent is repeated only if it cannot have been sent. */
  async call<T>(path: string, body: object, idempotent: boolean): Promise<T> {
    for (let left = this.#urls.length - 1; ; left--) {
      const url = this.#urls[this.#current]
      try {
        return await this.#authorized<T>(url, path, body)
      } catch (error) {
        const { message, code, syscall } = error as NodeJS.ErrnoException
        const status = error instanceof EtcdError ? error.code : undefined
        const isFinal = this.#closed || FINAL_CODES.includes(status) || OVER_QUOTA.test(message)
        if (!isFinal) this.#leave(url)
        if (isFinal || left === 0 || !(idempotent || syscall === 'connect')) {
          const unusable = status === undefined ? this.#certificates?.failure : undefined
          const causes = [explained(url, message, status) || code, unusable].filter(Boolean)
          throw new EtcdError(`etcd at ${this.#socketPath ?? url.origin}: ${causes.join('. ')}`, status)
        }
      }
    }
  }

  /** A streaming response. It fails after `lifetimeMs`, or when another request finds the endpoint unusable. */
  async stream(path: string, body: object, lifetimeMs: number): Promise<IncomingMessage> {
    const url = this.#urls[this.#current]
    const response = await this.#post(url, path, body, await this.#login(url), lifetimeMs)
    this.#streams.add(response)
    return response.once('close', () => this.#streams.delete(response))
  }

  close(): void {
    this.#closed = true
    for (const agent of this.#agents.values()) agent.destroy()
  }

  #leave(url: URL): void {
    if (url !== this.#urls[this.#current]) return
    this.#current = (this.#current + 1) % this.#urls.length
    for (const stream of this.#streams) stream.destroy()
    for (const idle of Object.values(this.#agents.get(url)?.freeSockets ?? {}).flat()) idle?.destroy()
  }

  async #authorized<T>(url: URL, path: string, body: object): Promise<T> {
    const { timeoutMs = TIMEOUT_MS, user } = this.#options
    const send = async (): Promise<T> => readJson(await this.#post(url, path, body, await this.#login(url), timeoutMs))
    try {
      return await send()
    } catch (error) {
      if (!user || !(error instanceof EtcdError)) throw error
      if (error.code !== UNAUTHENTICATED && !NEEDS_LOGIN.test(error.message)) throw error
      this.#token = undefined
      return send()
    }
  }

  #login(url: URL): Promise<string> | undefined {
    const { user: name, password, timeoutMs = TIMEOUT_MS } = this.#options
    if (!name) return undefined
    this.#token ??= this.#post(url, 'auth/authenticate', { name, password }, '', timeoutMs * LOGIN_TIMEOUT_FACTOR)
      .then(async response => (await readJson<{ token: string }>(response)).token)
      .catch((error: Error) => {
        // Clients need their logins before authentication can be turned on.
        if (/authentication is not enabled/.test(error.message)) return ''
        this.#token = undefined
        throw error
      })
    return this.#token
  }

  async #post(url: URL, path: string, body: object, token: string | undefined, ms: number): Promise<IncomingMessage> {
    // Loaded on first use, so that a single node does not pay for them. The bundle cannot use import().
    const http = process.getBuiltinModule(url.protocol === 'https:' ? 'node:https' : 'node:http') as typeof Https
    if (this.#closed) throw new Error('the client is closed')
    const agent = this.#agents.getOrInsertComputed(url, () => newAgent(http, this.#certificates, this.#socketPath))
    // Without this header, a member that has lost its quorum stays silent instead of failing.
    const headers = { 'Grpc-Metadata-hasleader': 'true', ...(token ? { Authorization: token } : {}) }
    return new Promise((resolve, reject) => {
      const request = http.request(new URL(`/v3/${path}`, url), { method: 'POST', headers, agent }, resolve)
      const timer = setTimeout(() => request.destroy(new Error(`no answer within ${ms} ms`)), ms)
      request.on('error', reject).once('close', () => clearTimeout(timer))
      request.end(JSON.stringify(body))
    })
  }
}

function newAgent(http: typeof Https, certificates: Certificates | undefined, socketPath: string | undefined): Agent {
  // A resumed session would go on using the certificates that it began with.
  const agent = new http.Agent({ keepAlive: true, maxCachedSessions: 0 })
  if (socketPath !== undefined) agent.createConnection = () => connectTo(socketPath)
  if (certificates === undefined) return agent
  const connect = agent.createConnection.bind(agent)
  agent.createConnection = options => connect(Object.assign(options, { secureContext: certificates.current() }))
  return agent
}

/** A path that is too long for a socket's address is reached through a descriptor of its directory. */
function connectTo(path: string): Socket {
  if (Buffer.byteLength(path) <= SOCKET_PATH_BYTES_MAX) return connectSocket({ path })
  const fd = openSync(dirname(path), 'r')
  return connectSocket({ path: `/proc/self/fd/${fd}/${basename(path)}` }).once('close', () => closeSync(fd))
}

/** Adds the remedy where etcd's own words do not lead to it. */
function explained(url: URL, message: string, status: number | undefined): string {
  if (CERTIFICATE_ALERT.test(message)) return 'it requires a client certificate that it trusts and that has not expired'
  if (NO_GATEWAY.test(message))
    return `${message}. etcd must be 3.4 or later, and its configuration file, if any, needs enable-grpc-gateway: true`
  if (url.protocol !== 'https:' || status === undefined || !GATEWAY_REFUSED.test(message)) return message
  return `${message}. With client-cert-auth, etcd's own certificate needs the extended key usage clientAuth`
}

function parseUrl(given: string): URL {
  const url = URL.parse(given.includes('://') ? given.trim() : `http://${given.trim()}`)
  if (url !== null && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`) return url
  // The text is not repeated: it may hold a password.
  throw new UsageError(
    'An etcd URL must be http://HOST:PORT or https://HOST:PORT, without credentials or a path, or unix:PATH',
  )
}

interface Envelope {
  readonly header?: object
  readonly result?: object
  readonly code?: number
  readonly message?: string
  /** An object on streaming endpoints. */
  readonly error?: { readonly grpc_code?: number; readonly message?: string }
}

async function readJson<T>(response: IncomingMessage): Promise<T> {
  const body = await text(response)
  const json: Envelope | null | undefined = unlessThrown(SyntaxError, () => JSON.parse(body))
  if (response.statusCode === 200 && (json?.header ?? json?.result) !== undefined) return json as T
  const message = json?.message ?? json?.error?.message ?? `unexpected HTTP ${response.statusCode} reply: ${body}`
  throw new EtcdError(String(message).slice(0, ERROR_LENGTH_MAX).trim(), json?.code ?? json?.error?.grpc_code)
}

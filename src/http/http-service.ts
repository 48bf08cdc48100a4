// Starts the HTTP thread, answers its calls, and replaces it if it fails. Nothing that goes wrong here ends the server.
// A shard of a host has no such thread: it answers the calls that its supervisor passes on.

import type { TlsOptions } from 'node:tls'
import type { Worker } from 'node:worker_threads'
import { CorruptionError, ReplyError, UsageError } from '../base/errors.js'
import type { Log } from '../base/log.js'
import type { ConfigValues } from '../config/config.js'
import { formatAddress, parseBindAddress } from '../net/bind-address.js'
import { startWorker } from '../runtime/worker-thread.js'
import type { ApiFailure, Health } from './api.js'
import { HttpError } from './http-error.js'
import type { Call, FromWorker, ListenSettings, ToWorker } from './messages.js'

/** To the HTTP thread, or to a supervisor. */
export interface HttpLink {
  postMessage(message: ToWorker): void
  on(event: 'message', listener: (message: FromWorker) => void): unknown
}

export interface HttpBackend {
  health(): Health
  /** @throws HttpError */
  handle(call: Call): Promise<unknown>
  /** Called once a second. */
  sample(): void
  stop(): void
}

export interface HttpHost {
  readonly values: ConfigValues
  readonly log: Log
  /** If given, calls arrive over this link, and no HTTP thread is started. */
  readonly link?: HttpLink
  openBackend(): HttpBackend
  /** A new object whenever the certificates have changed. */
  tlsOptions(): TlsOptions | undefined
}

const TICK_MS = 1000
const RESTART_TICKS = 3

export class HttpService {
  readonly #host: HttpHost
  #backend: HttpBackend | undefined
  #worker: Worker | undefined
  #settings: ListenSettings | undefined
  #timer: NodeJS.Timeout | undefined
  #ticksDown = 0
  #closed = false

  constructor(host: HttpHost) {
    this.#host = host
  }

  /** Does nothing without http-port. @throws UsageError */
  async start(): Promise<void> {
    const { httpPort: port, httpBind, httpTls } = this.#host.values
    const { link } = this.#host
    if (port === 0 || this.#closed) return
    this.#backend = this.#host.openBackend()
    if (link === undefined) await this.#spawn()
    else this.#serve(link)
    if (this.#closed) return
    this.#timer = setInterval(() => this.#guarded(() => this.#tick()), TICK_MS).unref()
    if (link !== undefined) return
    const address = formatAddress(parseBindAddress(httpBind[0]).host, port)
    this.#host.log.notice(`The console and metrics are at ${httpTls ? 'https' : 'http'}://${address}/`)
  }

  /** From now on only health checks are answered. */
  stop(): void {
    clearInterval(this.#timer)
    this.#backend?.stop()
    this.#sendHealth()
  }

  async close(): Promise<void> {
    this.#closed = true
    this.stop()
    await this.#worker?.terminate()
  }

  /** Resolves once the thread listens. */
  #spawn(): Promise<void> {
    return new Promise((resolve, reject) => {
      const { log } = this.#host
      const worker = (this.#worker = startWorker('./worker/http-worker.js', import.meta.url, undefined, []))
      let reason = 'the HTTP thread has stopped'
      worker.on('error', (error: Error) => (reason = `the HTTP thread failed: ${error.message}`))
      worker.on('exit', () => {
        this.#worker = undefined
        if (this.#timer !== undefined && !this.#closed) log.warning(`Restarting HTTP: ${reason}`)
        reject(new UsageError(reason))
      })
      worker.on('message', (message: FromWorker) => {
        if (message.kind === 'listening') resolve()
        else if (message.kind === 'log') log.warning(message.message)
        else if (message.kind === 'listen-failed') {
          reason = message.message
          void worker.terminate()
        }
      })
      this.#serve(worker)
      this.#listen()
    })
  }

  #serve(link: HttpLink): void {
    link.on('message', message => {
      if (message.kind === 'call') void this.#answer(link, message)
      else if (message.kind === 'probe') this.#sendHealth()
    })
    this.#sendHealth()
  }

  #listen(): void {
    const { httpPort, httpBind, httpAllowedHosts } = this.#host.values
    this.#settings = { port: httpPort, bind: httpBind, allowedHosts: httpAllowedHosts, tls: this.#host.tlsOptions() }
    this.#worker?.postMessage({ kind: 'listen', settings: this.#settings } satisfies ToWorker)
  }

  #tick(): void {
    if (this.#host.link === undefined) this.#maintainThread()
    this.#sendHealth()
    this.#backend!.sample()
  }

  #maintainThread(): void {
    // The exit handler logs a failed restart.
    if (this.#worker === undefined && ++this.#ticksDown % RESTART_TICKS === 0) this.#spawn().catch(() => undefined)
    if (this.#settings?.tls !== this.#host.tlsOptions()) this.#listen()
  }

  #sendHealth(): void {
    const link: HttpLink | undefined = this.#host.link ?? this.#worker
    if (link === undefined || this.#backend === undefined) return
    this.#guarded(() => link.postMessage({ kind: 'health', health: this.#backend!.health() }))
  }

  async #answer(link: HttpLink, call: Call): Promise<void> {
    try {
      link.postMessage({ kind: 'result', id: call.id, output: await this.#backend!.handle(call) })
    } catch (error) {
      link.postMessage({ kind: 'result', id: call.id, failure: this.#report(error) })
    }
  }

  #guarded(work: () => void): void {
    try {
      work()
    } catch (error) {
      this.#report(error)
    }
  }

  /** Logs an unexpected error. Returns what the client may know. */
  #report(error: unknown): ApiFailure {
    if (error instanceof HttpError) return { code: error.code, message: error.message }
    if (error instanceof CorruptionError || error instanceof ReplyError)
      return { code: 'refused', message: error.message }
    this.#host.log.warning(`HTTP: ${error instanceof Error ? error.stack : String(error)}`)
    return { code: 'internal', message: 'The request failed; see the server log.' }
  }
}

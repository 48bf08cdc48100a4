// Applies the tls-* directives: loads certificates at startup, after CONFIG SET and periodically, and chooses how
// MIGRATE connects.

import type { TlsOptions } from 'node:tls'
import { isDeepStrictEqual } from 'node:util'
import type { Log } from '../base/log.js'
import type { ConfigValues } from '../config/config.js'
import { outgoingTlsOptions, serverTlsOptions } from '../config/tls-options.js'
import { exchange } from '../native/peer-exchange.js'
import type { Exchange } from '../native/peer-exchange.js'
import type { TlsSettings } from '../net/tls/messages.js'
import { TlsTerminator } from '../net/tls/tls-terminator.js'

const TIMER_MS_MAX = 2 ** 31 - 1

export class TlsControl {
  readonly terminator: TlsTerminator
  /** For http-tls. Replaced only when it changes. */
  httpOptions: TlsOptions | undefined
  readonly #values: ConfigValues
  readonly #log: Log
  #timer: NodeJS.Timeout | undefined

  /** @throws UsageError */
  constructor(values: ConfigValues, log: Log) {
    this.#values = values
    this.#log = log
    this.terminator = new TlsTerminator(log)
    this.#load()
  }

  /** Starts the periodic reload, if one is configured. */
  start(): void {
    this.stop()
    const ms = Math.min(this.#values.tlsAutoReloadInterval * 1000, TIMER_MS_MAX)
    if (ms > 0) this.#timer = setInterval(() => this.#autoReload(), ms).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Reads the files again. Returns a function that reverts this. @throws UsageError; then nothing has changed */
  reload(): () => void {
    const before = this.terminator.settings
    const { httpOptions } = this
    this.#load()
    this.start()
    return () => {
      this.httpOptions = httpOptions
      if (before !== undefined) this.terminator.configure(before)
      this.start()
    }
  }

  exchange(host: string, port: number, timeoutMs: number, request: Buffer, lines: number): Exchange {
    if (!this.#values.tlsCluster) return exchange(host, port, timeoutMs, request, lines)
    try {
      const options = { ...outgoingTlsOptions(this.#values, host), host, port }
      return this.terminator.exchange({
        options,
        peerNames: this.#values.tlsExpectedPeerName,
        timeoutMs,
        request,
        lines,
      })
    } catch (error) {
      this.#log.warning(`MIGRATE cannot use TLS: ${(error as Error).message}`)
      return { failed: 'connecting', reply: Buffer.alloc(0) }
    }
  }

  /** Returns whether anything changed. Unchanged settings keep their sessions. */
  #load(): boolean {
    const { httpPort, httpTls } = this.#values
    const httpOptions = httpPort !== 0 && httpTls ? serverTlsOptions(this.#values) : undefined
    const changed = this.#loadTerminator()
    if (isDeepStrictEqual(httpOptions, this.httpOptions)) return changed
    this.httpOptions = httpOptions
    return true
  }

  #loadTerminator(): boolean {
    const values = this.#values
    if (values.tlsPort === 0) return false
    const settings: TlsSettings = {
      options: serverTlsOptions(values),
      sessionsMax: values.tlsSessionCaching ? values.tlsSessionCacheSize || Infinity : 0,
      userField: values.tlsAuthClientsUser,
    }
    // Only to report a mistake now rather than at the first outgoing connection.
    if (values.tlsReplication || values.tlsCluster) outgoingTlsOptions(values, 'localhost')
    if (isDeepStrictEqual(settings, this.terminator.settings)) return false
    this.terminator.configure(settings)
    return true
  }

  #autoReload(): void {
    try {
      if (this.#load()) this.#log.notice('TLS certificates reloaded')
    } catch (error) {
      this.#log.warning(`Keeping the previous TLS certificates: ${(error as Error).message}`)
    }
  }
}

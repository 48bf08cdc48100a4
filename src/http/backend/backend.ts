// The main thread's side of the HTTP routes: authenticates each call and hands it to its handler.

import { hash } from 'node:crypto'
import type { Log } from '../../base/log.js'
import { MILLRACE_VERSION } from '../../base/version.js'
import type { Health, SessionInfo } from '../api.js'
import { HealthMonitor } from '../health/health-monitor.js'
import { SizeScans } from '../health/size-scans.js'
import { StreamReader } from '../health/stream-reader.js'
import { HttpError } from '../http-error.js'
import { sharedClockMs } from '../messages.js'
import type { Call, Input, Peer } from '../messages.js'
import { toName, utf8Bytes } from '../names.js'
import { actionHandlers } from './actions.js'
import type { Handlers, RequestContext } from './context.js'
import { downloadHandlers } from './download-routes.js'
import { entryHandlers } from './entry-routes.js'
import { groupHandlers } from './group-routes.js'
import { HttpClient } from './http-client.js'
import type { ClientHost } from './http-client.js'
import { jobHandlers } from './job-routes.js'
import { letterHandlers } from './letter-routes.js'
import { Logins } from './logins.js'
import { mailboxHandlers } from './mailbox-routes.js'
import { prefixHandlers } from './prefix-routes.js'
import { purgeHandlers } from './purge-routes.js'
import { queueHandlers } from './queue-routes.js'
import { Sampler } from './sampler.js'
import { healthOf, serverHandlers } from './server-routes.js'
import { streamHandlers } from './stream-routes.js'
import { trimHandlers } from './trim-routes.js'

const HANDLERS: Handlers = {
  ...serverHandlers,
  ...streamHandlers,
  ...prefixHandlers,
  ...mailboxHandlers,
  ...entryHandlers,
  ...downloadHandlers,
  ...letterHandlers,
  ...jobHandlers,
  ...queueHandlers,
  ...actionHandlers,
  ...groupHandlers,
  ...purgeHandlers,
  ...trimHandlers,
}

export class Backend {
  readonly #host: ClientHost
  readonly #logins: Logins
  readonly #shared: Omit<RequestContext, 'client'>

  /** Starts the background scans. */
  constructor(host: ClientHost, log: Log) {
    const { server } = host.executor
    const reader = new StreamReader(host.executor)
    this.#host = host
    this.#logins = new Logins(server)
    this.#shared = {
      server,
      reader,
      monitor: new HealthMonitor(reader, log),
      sampler: new Sampler(server),
      sizes: new SizeScans(reader),
    }
    this.#shared.monitor.start()
  }

  stop(): void {
    this.#shared.reader.stopped = true
    this.#shared.monitor.stop()
  }

  health(): Health {
    return healthOf(this.#shared.reader)
  }

  sample(): void {
    if (this.#shared.reader.available) this.#shared.sampler.sample()
  }

  async handle(call: Call): Promise<unknown> {
    const { route, peer } = call
    if (this.#shared.reader.stopped) throw new HttpError('unavailable', this.health().message)
    if (sharedClockMs() >= call.deadlineMs) throw new HttpError('unavailable', 'The server is busy.')
    this.#logins.checkProtectedMode(peer)
    if (route === '/api/login') {
      const { user, password } = call.input as Input<typeof route>
      const token = this.#logins.logIn(peer, utf8Bytes(user), utf8Bytes(password))
      return { token, session: this.#sessionInfo({ ...peer, basic: undefined, token }) }
    }
    if (route === '/api/logout') this.#logins.logOut(peer)
    if (route === '/api/logout' || route === '/api/session') return this.#sessionInfo(peer)
    const user = this.#logins.identify(peer)
    if (user === undefined) throw new HttpError('unauthorized', this.#logins.refusalOf(peer))
    return HANDLERS[route]({ ...this.#shared, client: new HttpClient(this.#host, call, user) }, call.input as never)
  }

  #sessionInfo(peer: Peer): SessionInfo {
    const { server } = this.#shared
    const user = this.#logins.identify(peer)
    if (user === undefined && peer.token !== undefined) {
      return { ...this.#sessionInfo({ ...peer, token: undefined }), loginEnded: this.#logins.refusalOf(peer) }
    }
    return {
      user: user === undefined ? null : toName(user.name),
      loggedIn: peer.token !== undefined || peer.basic !== undefined,
      rights: user === undefined ? '' : hash('sha256', server.runId + user.line()).slice(0, 16),
      version: MILLRACE_VERSION,
      databases: server.cluster === undefined ? server.config.values.databases : 1,
      clusterEnabled: server.cluster !== undefined,
    }
  }
}

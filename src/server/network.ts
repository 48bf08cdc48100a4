// The server's listeners, for RESP and for HTTP, and the sessions of the connections that they accept.

import type { Log } from '../base/log.js'
import { authenticateByCertificate } from '../commands/acl/authentication.js'
import type { Server } from '../commands/table/server.js'
import { ClientSession } from '../exec/clients/session.js'
import type { SessionRegistry } from '../exec/clients/session-registry.js'
import type { Transport } from '../exec/clients/transport.js'
import type { Executor } from '../exec/executor.js'
import { Backend } from '../http/backend/backend.js'
import { HttpService } from '../http/http-service.js'
import type { HttpLink } from '../http/http-service.js'
import type { ServerStats } from '../metrics/stats.js'
import { Listener } from '../net/listener.js'
import { connectionPolicy, listenOptions } from './endpoints.js'
import { PortBindings } from './port-bindings.js'
import type { TlsControl } from './tls-control.js'

type NetworkServer = Server & { readonly stats: ServerStats; readonly log: Log; readonly tls: TlsControl }

export class Network {
  readonly listener: Listener
  readonly ports: PortBindings
  readonly http: HttpService
  readonly #server: NetworkServer
  readonly #executor: Executor
  readonly #sessions: SessionRegistry

  constructor(server: NetworkServer, executor: Executor, sessions: SessionRegistry, link: HttpLink | undefined) {
    this.#server = server
    this.#executor = executor
    this.#sessions = sessions
    const { config, users, stats, tls, log } = server
    this.listener = new Listener(
      listenOptions(config.values, tls.terminator),
      connectionPolicy(config.values, users),
      stats,
      (transport, certificateNames) => this.accept(transport, certificateNames),
      executor.tick,
    )
    this.ports = new PortBindings(config.values, this.listener)
    const accept = (transport: Transport): ClientSession => this.accept(transport)
    const openBackend = (): Backend => new Backend({ executor, accept }, log)
    this.http = new HttpService({ values: config.values, log, link, openBackend, tlsOptions: () => tls.httpOptions })
  }

  /** @param certificateNames undefined without TLS */
  accept(transport: Transport, certificateNames?: readonly string[]): ClientSession {
    const session = new ClientSession(this.#sessions.newId(), transport, this.#executor)
    session.usesTls = certificateNames !== undefined
    if (certificateNames !== undefined) authenticateByCertificate(this.#server, session, certificateNames)
    this.#sessions.add(session)
    return session
  }
}

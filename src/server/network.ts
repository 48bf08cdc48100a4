// The server's listeners, for RESP and for HTTP, and the sessions of the connections that they accept.

import { authenticateByCertificate } from '../commands/acl/authentication.js'
import { ClientSession } from '../exec/clients/session.js'
import type { Transport } from '../exec/clients/transport.js'
import { Backend } from '../http/backend/backend.js'
import { HttpService } from '../http/http-service.js'
import type { HttpLink } from '../http/http-service.js'
import { Listener } from '../net/listener.js'
import { connectionPolicy, listenOptions } from './endpoints.js'
import { PortBindings } from './port-bindings.js'
import type { TlsControl } from './tls-control.js'
import type { ServerParts } from './parts.js'

type NetworkServer = ServerParts & { readonly tls: TlsControl }

export class Network {
  readonly listener: Listener
  readonly ports: PortBindings
  readonly http: HttpService
  readonly #server: NetworkServer

  constructor(server: NetworkServer, link: HttpLink | undefined) {
    this.#server = server
    const { config, users, stats, tls, log, executor } = server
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
    const { executor, registry } = this.#server
    const session = new ClientSession(registry.newId(), transport, executor)
    session.usesTls = certificateNames !== undefined
    if (certificateNames !== undefined) authenticateByCertificate(this.#server, session, certificateNames)
    registry.add(session)
    return session
  }
}

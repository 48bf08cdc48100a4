// Where the server listens and whom it lets in, as the configuration says.

import type { AclUsers } from '../commands/acl/acl-users.js'
import type { ConfigValues } from '../config/config.js'
import { plainPort } from '../config/plain-port.js'
import type { ConnectionPolicy, ListenerOptions, TcpPlace } from '../net/listener.js'
import type { TlsTerminator } from '../net/tls/tls-terminator.js'
import { parseBindAddress } from '../net/bind-address.js'

export function tcpPlace({ bind }: ConfigValues, port: number | undefined): TcpPlace {
  return { port: bind.length === 0 ? undefined : port, bind }
}

export function tlsPlace(values: ConfigValues): TcpPlace {
  return tcpPlace(values, values.tlsPort || undefined)
}

export function listenOptions(values: ConfigValues, terminator: TlsTerminator): ListenerOptions {
  return {
    ...tcpPlace(values, plainPort(values)),
    tls: { place: tlsPlace(values), terminator },
    unixGroup: values.unixsocketgroup,
    unixPath: values.unixsocket,
    unixMode: values.unixsocketperm,
    backlog: values.tcpBacklog,
  }
}

/** A live view: it follows CONFIG SET and changes of the default user. */
export function connectionPolicy(values: ConfigValues, users: AclUsers): ConnectionPolicy {
  return {
    get clientsMax() {
      return values.maxclients
    },
    get keepAliveS() {
      return values.tcpKeepalive
    },
    get idleS() {
      return values.timeout
    },
    get localOnly() {
      return values.protectedMode && users.default.nopass
    },
    get parserLimits() {
      return {
        bulkBytesMax: values.protoMaxBulkLen,
        queryBytesMax: values.clientQueryBufferLimit,
        unauthenticated: users.passwordRequired,
      }
    },
  }
}

/** '127.0.0.1:6379', or the path of the Unix socket when `tcpPort` is 0. */
export function publicAddress({ bind, unixsocket }: ConfigValues, tcpPort: number): string {
  if (tcpPort === 0) return unixsocket
  const { host } = parseBindAddress(bind[0] ?? '')
  return `${host.includes(':') ? `[${host}]` : host}:${tcpPort}`
}

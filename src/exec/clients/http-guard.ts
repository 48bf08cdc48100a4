// Closes connections that speak HTTP. A web page or a forged server-side request can reach the port, and the lines of
// its body would run as inline commands.

import type { Server } from '../../commands/table/server.js'
import type { Session } from '../../commands/table/session.js'
import type { Request } from '../../resp/request.js'

const WARNING_INTERVAL_US = 60_000_000
const lastWarningUs = new WeakMap<Server, number>()

/** Call with an unknown command. Returns true when it was a line of an HTTP request and the client is closed. */
export function closeIfHttp(server: Server, session: Session, request: Request): boolean {
  const isRequestLine = request.is(0, 'POST') || (request.argc === 3 && startsWith(request, 2, 'HTTP/'))
  if (!isRequestLine && !startsWith(request, 0, 'HOST:')) return false
  const nowUs = server.clock.monotonicUs()
  if (nowUs - (lastWarningUs.get(server) ?? -Infinity) >= WARNING_INTERVAL_US) {
    lastWarningUs.set(server, nowUs)
    server.log?.notice(`Possible SECURITY ATTACK: ${session.address} sent an HTTP request. The connection was closed.`)
  }
  session.close('now')
  return true
}

function startsWith(request: Request, at: number, prefix: string): boolean {
  return request.bytes(at).toString('latin1', 0, prefix.length).toUpperCase() === prefix
}

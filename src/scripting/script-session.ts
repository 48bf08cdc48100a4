// The client that stands for a running script: its commands run in this session, with a reply that is written into the
// memory it is read from.

import { NO_TRANSPORT } from '../exec/clients/no-transport.js'
import { ClientSession } from '../exec/clients/session.js'
import type { Transport } from '../exec/clients/transport.js'
import type { Executor } from '../exec/executor.js'

/** How MONITOR shows it. */
const LUA_TRANSPORT: Transport = { ...NO_TRANSPORT, address: 'lua', localAddress: 'lua' }

export function scriptSession(host: Executor): ClientSession {
  const session = new ClientSession(0, LUA_TRANSPORT, host)
  session.authenticated = true
  session.isScript = true
  return session
}

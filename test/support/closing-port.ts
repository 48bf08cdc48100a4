// A port of the test's own on which no server answers: every connection is closed at once.

import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import type { Teardown } from './temp-dir.js'

export async function closingPort(t: Teardown): Promise<number> {
  const server = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}

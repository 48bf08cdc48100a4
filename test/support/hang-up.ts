// The ways in which a client can end its connection right behind its commands.

import { once } from 'node:events'
import type { MillraceServer } from '../../src/server/server.js'
import type { RespClient } from './resp-client.js'
import { until } from './until.js'

export const ENDINGS = ['half-close', 'close', 'reset'] as const
export type Ending = (typeof ENDINGS)[number]

/** Sends the bytes and ends the connection. Returns the replies, which only a half-close waits for. */
export async function sendAndHangUp(client: RespClient, bytes: Buffer | string, ending: Ending): Promise<Buffer> {
  const { socket } = client
  if (ending === 'half-close') {
    socket.end(bytes)
    return client.closed()
  }
  await new Promise(resolve => socket.write(bytes, resolve))
  await once(ending === 'reset' ? socket.resetAndDestroy() : socket.destroy(), 'close')
  return Buffer.alloc(0)
}

export async function untilClients(server: MillraceServer, count: number): Promise<void> {
  await until(() => Array.from(server.sessions()).length === count)
}

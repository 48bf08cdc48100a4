// A server with a small bound on replies, and clients that take nothing until they are told to.

import { join } from 'node:path'
import type { Test } from 'tap'
import { startInProcess } from '../../support/in-process.js'
import { reservePort } from '../../support/ports.js'
import { SlowReader } from '../../support/slow-reader.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'

export const BOUND = 4 << 20

export async function started(t: Test, values = {}) {
  // Over TCP, the kernel would take megabytes of each reply.
  const [dir, port] = [tempDir(t), await reservePort()]
  const unixsocket = join(tempDir(t), 'socket')
  const { server, connect } = await startInProcess(t, dir, { port, unixsocket, appendfsync: 'no', ...values })
  const budget = server.memory.replies
  Object.defineProperty(budget, 'bytesMax', { value: BOUND })
  const client = await connect()
  const say = (line: string): Promise<string> => client.text(...line.split(' '))
  /** Sends the lines, and resolves when the server has got the last one. */
  const reader = async (...lines: (string | string[])[]): Promise<SlowReader> => {
    const slow = await SlowReader.over(t, unixsocket)
    const wanted = server.stats.netRequests + lines.length
    for (const line of lines) slow.send(...(typeof line === 'string' ? line.split(' ') : line))
    await until('the server has got the commands', async () => server.stats.netRequests >= wanted)
    return slow
  }
  return { server, dir, budget, client, say, reader }
}

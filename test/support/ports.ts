// Loopback ports that stay reserved while a server starts or restarts.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { ListenOptions, Server } from 'node:net'

const HOST = '127.0.0.1'

function tryListen(options: ListenOptions): Promise<Server | undefined> {
  return new Promise(resolve => {
    const server: Server = createServer().on('error', () => resolve(undefined))
    server.listen(options, () => resolve(server.unref()))
  })
}

/**
 * The first of `count` free ports. They lie below the range that the kernel assigns, and an abstract socket keeps other
 * test processes off each until this one exits.
 */
export async function reservePort(count = 1): Promise<number> {
  for (;;) {
    const first = randomInt(12_000, 32_000)
    for (let port = first; await tryListen({ path: `\0millrace-test-port-${port}` }); port++) {
      const probe = await tryListen({ host: HOST, port })
      if (probe === undefined) break
      await once(probe.close(), 'close')
      if (port === first + count - 1) return first
    }
  }
}

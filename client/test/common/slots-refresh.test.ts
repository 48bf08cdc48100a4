// A cluster client of the libraries refreshes its slots at the caller's interval, and no longer once it is closed.

import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from 'ioredis'
import RedisParser from 'redis-parser'
import t from 'tap'
import type { Test } from 'tap'
import { closeClient, openClient } from '../../src/common/open-client.js'
import { until } from '../../../test/support/until.js'

const REFRESH_MS = 5

/** One node with all slots. It calls `onSlots` before it answers CLUSTER SLOTS. */
async function startNode(t: Test) {
  const node = { port: 0, onSlots: (): unknown => undefined }
  const answer = (words: string[]): string => {
    if (words[1]?.toUpperCase() !== 'SLOTS') return '+cluster_state:ok\r\n'
    node.onSlots()
    return `*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n+127.0.0.1\r\n:${node.port}\r\n`
  }
  const server = createServer(socket => {
    const parser = new RedisParser({ returnReply: words => socket.write(answer(words)), returnError: t.error })
    socket.on('data', bytes => parser.execute(bytes)).on('error', () => undefined)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  node.port = (server.address() as AddressInfo).port
  return node
}

for (const kind of ["the caller's", "a library's"]) {
  t.test(`a duplicate of ${kind} client stops refreshing when it is closed during a refresh`, async t => {
    const node = await startNode(t)
    const options = { lazyConnect: true, slotsRefreshInterval: REFRESH_MS }
    const source = new Cluster([{ host: '127.0.0.1', port: node.port }], options)
    const client = openClient(kind === "a library's" ? openClient(source, { lazyConnect: true }) : source) as Cluster
    const refreshes = t.capture(client, 'refreshSlotsCache', client.refreshSlotsCache)
    let asked = 0
    node.onSlots = () => ++asked === 4 && closeClient(client)
    await until('the fourth refresh', () => asked >= 4)
    t.ok(refreshes().length >= 3)
    await sleep(20 * REFRESH_MS)
    t.equal(refreshes().length, 0)
    client.refreshSlotsCache = () => undefined
  })
}

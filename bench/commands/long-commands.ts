// npm run bench -- long-commands: the longest that another client's PING waits beside one command on a very large
// value, a string of 512 MiB or a stream with 100,000 consumers, and how long that command takes.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Benchmark } from '../harness/benchmark.js'
import { Peer } from '../harness/peer.js'
import type { PeerName } from '../harness/peer.js'
import { encode, WireClient } from '../harness/wire-client.js'
import { fill } from './rows/rows.js'

const STRING_BYTES = 512 * 1024 * 1024
const CONSUMERS = 100_000
const LINES = ['BITCOUNT long', 'BITPOS long 0', 'BITOP NOT not long', 'COPY long twin', 'SETBIT long 7 0', 'DEL long']
const STREAM_LINES = ['XPENDING stream group', 'COPY stream copied', 'DUMP stream', 'DEL stream']

function encodeCommands(): Map<string, Buffer> {
  const head = Buffer.from(`*3\r\n$3\r\nSET\r\n$4\r\nlong\r\n$${STRING_BYTES}\r\n`)
  return new Map([
    ['SET long', Buffer.concat([head, Buffer.alloc(STRING_BYTES, 255), Buffer.from('\r\n')])],
    ...[...LINES, ...STREAM_LINES].map(line => [line, encode(...line.split(' '))] as const),
  ])
}

/** For each command the cells of one server. */
async function measure(name: PeerName, commands: Map<string, Buffer>): Promise<string[][]> {
  return new Peer(name, 'everysec').use(async peer => {
    const [client, other] = [await WireClient.connect(peer.port), await WireClient.connect(peer.port)]
    await fill(peer.port, 1, CONSUMERS)
    await client.send(encode('XGROUP', 'CREATE', 'stream', 'group', 0), 1)
    const read = (i: number) => encode('XREADGROUP', 'GROUP', 'group', i, 'COUNT', 1, 'STREAMS', 'stream', '>')
    await client.send(Buffer.concat(Array.from({ length: CONSUMERS }, (_, i) => read(i))), CONSUMERS)
    const cells: string[][] = []
    for (const command of commands.values()) {
      await peer.settle()
      const beganMs = performance.now()
      const answered = client.send(command, 1).then(() => true)
      let longestMs = 0
      do {
        const askedMs = performance.now()
        await other.send(encode('PING'), 1)
        longestMs = Math.max(longestMs, performance.now() - askedMs)
      } while (!(await Promise.race([answered, sleep(1, false)])))
      cells.push([longestMs.toFixed(0), (performance.now() - beganMs).toFixed(0)])
    }
    client.close()
    other.close()
    return cells
  })
}

export const benchmark: Benchmark = {
  options: [],
  columns: ['ms', 'redis: PING', 'command', 'millrace: PING', 'command'],
  async run(_, output) {
    const commands = encodeCommands()
    const [redis, millrace] = [await measure('redis', commands), await measure('millrace', commands)]
    for (const [i, line] of [...commands.keys()].entries()) output.row(line, ...redis[i], ...millrace[i])
  },
}

// npm run bench:long-commands: the longest that another client's PING waits beside one command on a very large value,
// a string of 512 MiB or a stream with 100,000 consumers, and how long that command takes.

import { setTimeout as sleep } from 'node:timers/promises'
import { fill } from '../commands/rows/rows.js'
import { benchmarkCommand } from '../harness/options.js'
import { printHead, printRow } from '../harness/output.js'
import { Peer } from '../harness/peer.js'
import type { PeerName } from '../harness/peer.js'
import { encode, WireClient } from '../harness/wire-client.js'

const STRING_BYTES = 512 * 1024 * 1024
const CONSUMERS = 100_000
const LINES = ['BITCOUNT long', 'BITPOS long 0', 'BITOP NOT not long', 'COPY long twin', 'SETBIT long 7 0', 'DEL long']
const STREAM_LINES = ['XPENDING stream group', 'COPY stream copied', 'DUMP stream', 'DEL stream']
const COMMANDS = new Map([
  [
    'SET long',
    Buffer.concat([
      Buffer.from(`*3\r\n$3\r\nSET\r\n$4\r\nlong\r\n$${STRING_BYTES}\r\n`),
      Buffer.alloc(STRING_BYTES, 255),
      Buffer.from('\r\n'),
    ]),
  ],
  ...[...LINES, ...STREAM_LINES].map(line => [line, encode(...line.split(' '))] as const),
])

/** For each command the cells of one server. */
async function measure(name: PeerName): Promise<string[][]> {
  return new Peer(name, 'everysec').use(async peer => {
    const [client, other] = [await WireClient.connect(peer.port), await WireClient.connect(peer.port)]
    await fill(peer.port, 1, CONSUMERS)
    await client.send(encode('XGROUP', 'CREATE', 'stream', 'group', 0), 1)
    const read = (i: number) => encode('XREADGROUP', 'GROUP', 'group', i, 'COUNT', 1, 'STREAMS', 'stream', '>')
    await client.send(Buffer.concat(Array.from({ length: CONSUMERS }, (_, i) => read(i))), CONSUMERS)
    const cells: string[][] = []
    for (const command of COMMANDS.values()) {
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

benchmarkCommand('long-commands').parse()
const [redis, millrace] = [await measure('redis'), await measure('millrace')]
printHead('ms', 'redis: PING', 'command', 'millrace: PING', 'command')
for (const [i, line] of [...COMMANDS.keys()].entries()) printRow(line, ...redis[i], ...millrace[i])

// Time to the first answer, and anonymous memory, after a clean stop with many expiring keys.
// Usage: npm run bench -- directory [keys]. Compares with the redis-server on the PATH.

import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { V16 } from '../commands/rows/rows.js'
import { benchmarkCommand, whole } from '../harness/options.js'
import { printHead, printRow } from '../harness/output.js'
import { Peer } from '../harness/peer.js'
import { encode, sendInBatches } from '../harness/wire-client.js'

const BATCH_KEYS = 10_000
const STARTS = 3
const DAY_S = 86_400

async function populate(peer: Peer, keys: number): Promise<void> {
  const set = (i: number): Buffer => encode('SET', `key:${i}`, V16, 'EX', String(DAY_S + ((i * 7919) % DAY_S)))
  await sendInBatches(peer.port, keys, BATCH_KEYS, i => [set(i)])
  if (peer.name === 'redis') await rewriteLog(peer)
}

/** Redis starts fastest from a log that is all snapshot. */
async function rewriteLog(peer: Peer): Promise<void> {
  const client = new Redis(peer.port, peer.host)
  await client.bgrewriteaof()
  while (/aof_rewrite_(in_progress|scheduled):1/.test(await client.info('persistence'))) await sleep(100)
  client.disconnect()
}

const command = benchmarkCommand('directory').argument('[keys]', 'how many', whole, 10_000_000)
const [keys] = command.parse().processedArgs as [number]
printHead(`${keys.toLocaleString('en')} expiring keys`, 'ready, ms', 'CPU, s', 'RssAnon, MiB')
for (const name of ['redis', 'millrace'] as const) {
  await new Peer(name, 'everysec', name === 'redis' ? ['--auto-aof-rewrite-percentage', '0'] : []).use(async peer => {
    await populate(peer, keys)
    for (let start = 0; start < STARTS; start++) {
      await peer.end('SIGTERM')
      const figures = [
        Math.round(await peer.start()),
        peer.cpuSeconds().toFixed(2),
        Math.round(peer.rssAnonBytes() / 2 ** 20),
      ]
      printRow(name, ...figures)
    }
  })
}

// npm run bench:memory [-- --entries N]: anonymous memory while ever more entries are added to 1,000 streams, beside
// that of redis-server with the first ten million.

import { setTimeout as sleep } from 'node:timers/promises'
import { Command } from 'commander'
import { Peer } from './peer.js'
import { fill } from './rows.js'

const STREAMS = 1000
const STEP_ENTRIES = 10_000_000
const LOOK_MS = 100
const REST_MS = 5000

const { entries } = new Command('npm run bench:memory --')
  .option('--entries <n>', 'in all, in steps of ten million', Number, 50_000_000)
  .parse()
  .opts<{ entries: number }>()

console.log('| server | entries | RssAnon then, MB | 5 s later, MB | the most until then, MB |')
console.log('|---|---|---|---|---|')
for (const name of ['redis', 'millrace'] as const) {
  const peer = new Peer(name, 'everysec')
  let mostBytes = 0
  const mb = (bytes: number) => Math.round(bytes / 1e6)
  await peer.start()
  const timer = setInterval(() => (mostBytes = Math.max(mostBytes, peer.rssAnonBytes())), LOOK_MS)
  try {
    for (let had = 0; had < (name === 'redis' ? STEP_ENTRIES : entries); had += STEP_ENTRIES) {
      const all = had + STEP_ENTRIES
      await fill(peer.port, STREAMS, all / STREAMS, 'stream', had / STREAMS)
      const bytes = peer.rssAnonBytes()
      await sleep(REST_MS)
      const figures = [bytes, peer.rssAnonBytes(), Math.max(bytes, mostBytes)].map(mb)
      console.log(`| ${name} | ${all.toLocaleString('en')} | ${figures.join(' | ')} |`)
    }
  } finally {
    clearInterval(timer)
    await peer.remove()
  }
}

// npm run bench:memory [-- --entries N]: anonymous memory while ever more entries are added to 1,000 streams, beside
// that of redis-server with the first ten million.

import { setTimeout as sleep } from 'node:timers/promises'
import { benchmarkCommand, whole } from './options.js'
import { printHead, printRow } from './output.js'
import { Peer } from './peer.js'
import { fill } from './rows.js'

const STREAMS = 1000
const STEP_ENTRIES = 10_000_000
const REST_MS = 5000

const { entries } = benchmarkCommand('memory')
  .option('--entries <n>', 'in all, in steps of ten million', whole, 50_000_000)
  .parse()
  .opts<{ entries: number }>()

printHead('server', 'entries', 'RssAnon then, MB', '5 s later, MB', 'the most until then, MB')
for (const name of ['redis', 'millrace'] as const) {
  await new Peer(name, 'everysec').use(async peer => {
    for (let had = 0; had < (name === 'redis' ? STEP_ENTRIES : entries); had += STEP_ENTRIES) {
      const all = had + STEP_ENTRIES
      const [bytes, peakBytes] = await peer.withPeakMemory(async () => {
        await fill(peer.port, STREAMS, all / STREAMS, 'stream', had / STREAMS)
        return sleep(REST_MS, peer.rssAnonBytes())
      })
      const figures = [bytes, peer.rssAnonBytes(), Math.max(bytes, peakBytes)].map(n => Math.round(n / 1e6))
      printRow(name, all.toLocaleString('en'), ...figures)
    }
  })
}

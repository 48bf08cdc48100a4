// npm run bench:mailbox [-- options]: how many messages a second one server process turns into mailboxes while every
// recipient reads its message, at rising rates, on redis-server and on Millrace alternately. The load does not wait for
// the server (open loop): latency counts from when a message was due. Options: --seconds per rung (10), --rates
// 500,2000,…, --layout stream|buckets for Millrace (stream); redis-server has buckets, the representation behind the
// goal. See docs/guides/mailbox.md.

import { Option } from 'commander'
import { SHARDS, USERS } from './mailbox-load.js'
import type { Layout } from './mailbox-load.js'
import { measureMailbox } from './mailbox-rate.js'
import type { MailboxFigures } from './mailbox-rate.js'
import { benchmarkCommand, positive, wholeList } from './options.js'
import { printHead, printRow } from './output.js'
import { Peer } from './peer.js'

const RATES = [500, 2_000, 5_000, 10_000, 15_000, 20_000, 30_000]
/** The goal of the record: 10,000 messages/s on four Redis processes with this P99. */
const P99_MS_MAX = 150
const DELIVERED_MIN = 0.99

function printRung(name: string, layout: Layout, r: MailboxFigures): void {
  const p99 = Number.isFinite(r.p99Ms) ? r.p99Ms.toFixed(1) : 'over the end'
  const share = (100 * r.done).toFixed(1)
  const cpu = Math.round(100 * r.cpuShare)
  printRow(`${name}, ${layout}`, r.rate, `${share} %`, r.p50Ms.toFixed(1), p99, `${cpu} %`)
}

async function main(): Promise<void> {
  const values = benchmarkCommand('mailbox')
    .option('--seconds <n>', 'at each rate', positive, 10)
    .option('--rates <list>', 'messages per second', wholeList, RATES)
    .addOption(new Option('--layout <name>', "Millrace's layout").choices(['stream', 'buckets']).default('stream'))
    .parse()
    .opts<{ seconds: number; rates: number[]; layout: Layout }>()
  const sides = [
    { name: 'redis', layout: 'buckets' },
    { name: 'millrace', layout: values.layout },
  ] as const
  console.log(`${SHARDS} shards, ${USERS} users, one process each, everysec, ${values.seconds} s per rung.`)
  printHead('server, layout', 'messages/s', 'delivered', 'P50 ms', 'P99 ms', 'CPU')
  const best = new Map<string, number>()
  const isDone = new Set<string>()
  for (const rate of values.rates) {
    for (const { name, layout } of sides) {
      if (isDone.has(name)) continue
      // A fresh server for each rung: what one rung left undone must not weigh on the next.
      const found = await new Peer(name, 'everysec').use(peer => measureMailbox(peer, layout, rate, values.seconds))
      printRung(name, layout, found)
      if (found.p99Ms < P99_MS_MAX && found.done >= DELIVERED_MIN) best.set(name, rate)
      if (found.done < 0.5) isDone.add(name)
    }
  }
  console.log('')
  for (const { name } of sides) {
    console.log(
      `${name}: ${best.get(name) ?? 'no rate'} messages/s with P99 < ${P99_MS_MAX} ms and ${100 * DELIVERED_MIN} %`,
    )
  }
}

await main()

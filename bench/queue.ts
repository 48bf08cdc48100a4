// npm run bench:queue [-- --rounds N --messages N]: the run of docs/guides/queue.md, end to end: one process publishes
// and distributes, one fetches and confirms, on redis-server and on Millrace by turns, each round a fresh server.
// Prints messages per second from the first publish to the last confirm, latencies from publishing to confirming, and
// what the server and both clients cost: on a small machine it is the sum of all three that bounds the rate.

import { alternate, PAIR } from './alternate.js'
import { benchmarkCommand, whole } from './options.js'
import { printHead, printRow } from './output.js'
import { measureQueueLibrary, MODES } from './queue-library.js'

const { rounds, messages } = benchmarkCommand('queue')
  .option('--rounds <n>', 'per mode', whole, 5)
  .option('--messages <n>', 'per round', whole, 5000)
  .parse()
  .opts<{ rounds: number; messages: number }>()

printHead('steps', 'server', 'messages/s', 'ratio', 'p50 ms', 'p99 ms', 'server CPU µs', 'clients CPU µs per message')
for (const mode of MODES) {
  const of = await alternate(rounds, peer => measureQueueLibrary(peer, mode, messages))
  for (const name of PAIR) {
    const ratio = name === 'redis' ? '1' : (of('millrace', 'perS') / of('redis', 'perS')).toFixed(2)
    const cells = [of(name, 'perS').toFixed(0), ratio, of(name, 'p50Ms').toFixed(2), of(name, 'p99Ms').toFixed(2)]
    cells.push(of(name, 'serverUs').toFixed(0), of(name, 'clientsUs').toFixed(0))
    printRow(mode, name, ...cells)
  }
}

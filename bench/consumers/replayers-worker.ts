// The worker beside the replayers, on a thread of its own so that they do not delay its clock. It adds and reads one
// entry every 10 ms, until it is told to stop, and then posts how long each pair of commands took.

import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { encode, WireClient } from '../harness/wire-client.js'

const PAUSE_MS = 10

const client = await WireClient.connect(workerData as number)
const requests = Buffer.concat([
  encode('XADD', 'jobs', '*', 'f', 'v'.repeat(200)),
  encode('XREADGROUP', 'GROUP', 'g', 'worker', 'COUNT', 1, 'STREAMS', 'jobs', '>'),
])
const stop = new AbortController()
parentPort!.once('message', () => stop.abort())
parentPort!.postMessage('ready')
const latenciesMs: number[] = []
while (!stop.signal.aborted) {
  const beganMs = performance.now()
  await client.send(requests, 2)
  latenciesMs.push(performance.now() - beganMs)
  await sleep(PAUSE_MS)
}
client.close()
parentPort!.postMessage(latenciesMs)

// The gateway's process of gateway.ts takes the arguments PORT LISTENERS STREAMS DELIVERIES_MAX. It reports its start.
// It answers each number of deliveries from its parent with their figures. A gap or an error ends it.

import { setTimeout as sleep } from 'node:timers/promises'
import { StreamGateway } from 'millrace-client'
import type { StreamFollowing } from 'millrace-client'
import { percentiles } from '../harness/figures.js'

export type GatewaySample = ReturnType<typeof percentiles> & { readonly cpuUs: number }

const [port, listeners, streams, deliveriesMax] = process.argv.slice(2).map(Number)
/** For the last keys to be followed. */
const SETTLE_MS = 2000

function liveBytes(): number {
  gc!()
  gc!()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

function fail(error: Error): never {
  console.error(error)
  process.exit(1)
}

const latenciesMs = new Float64Array(deliveriesMax)
let heard = 0
const bytesBefore = liveBytes()
const startMs = performance.now()
const gateway = new StreamGateway({ redis: { host: '127.0.0.1', port } })
gateway.on('error', error => console.error(error.message))
// As in an application, each listener has functions of its own, and its following is kept.
export const followings: StreamFollowing[] = Array.from({ length: listeners }, (_, i) =>
  gateway.follow(`room:${i % streams}`, '$', {
    onEntries(entries) {
      const nowMs = Number(process.hrtime.bigint()) / 1e6
      for (const { fields } of entries) latenciesMs[heard++] = nowMs - Number(fields.at)
    },
    onGap() {
      fail(new Error('a listener has a gap'))
    },
    onError(error) {
      fail(error)
    },
  }),
)
await Promise.all(followings.map(({ ready }) => ready))
const startS = (performance.now() - startMs) / 1000
await sleep(SETTLE_MS)
process.send!({ startS, idleBytes: liveBytes() - bytesBefore })

let cpuBefore = process.cpuUsage()
process.on('message', async (deliveries: number) => {
  while (heard < deliveries) await sleep(10)
  if (heard > deliveries) fail(new Error('an entry was delivered twice'))
  const { user, system } = process.cpuUsage(cpuBefore)
  process.send!({ ...percentiles(latenciesMs.subarray(0, heard)), cpuUs: user + system } satisfies GatewaySample)
  heard = 0
  cpuBefore = process.cpuUsage()
})

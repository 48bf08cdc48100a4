// Moves a stream that is larger than the memory budget, under writes. RESHARD_MIB sets its size, such as 1024.

import { readFileSync } from 'node:fs'
import { Cluster } from 'ioredis'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { noise } from '../../support/seeded.js'
import { needsEtcd, startCluster } from '../harness.js'

const MIB = Number(process.env.RESHARD_MIB ?? 0)
const BUDGET_MIB = 256
const KEY = 'b'
const options = { skip: needsEtcd.skip || (MIB === 0 && 'RESHARD_MIB is not set'), timeout: 3_600_000 }

t.setTimeout(options.timeout)
t.test('a stream larger than memory', options, async t => {
  const c = await startCluster(t, { shards: 2, args: ['--memory-budget', `${BUDGET_MIB}mb`] })
  const [source, target] = c.nodes
  const client = new Cluster([{ host: '127.0.0.1', port: source.port }])
  t.teardown(() => client.disconnect())
  const filler = noise(1 << 20)
  const valueOf = (n: number): Buffer => filler.subarray((n * 1021) % 1_000_000).subarray(0, 1024)
  let length = 0
  await client.xgroup('CREATE', KEY, 'g', 0, 'MKSTREAM')
  while (length < MIB * 1024) {
    await Promise.all(Array.from({ length: 1024 }, () => source.call('XADD', KEY, ++length, 'f', valueOf(length))))
    await source.call('XREADGROUP', 'GROUP', 'g', `c${length % 7}`, 'COUNT', 256, 'STREAMS', KEY, '>')
  }
  const pending = await client.xpending(KEY, 'g')

  const pids = await Promise.all(c.nodes.map(async node => (await node.info()).process_id))
  const mibOf = (pid: string) => Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) >> 10
  let peaks = [0, 0]
  const sampler = setInterval(() => (peaks = pids.map((pid, i) => Math.max(peaks[i], mibOf(pid)))), 20).unref()
  const startMs = performance.now()
  let done = false
  const moving = c
    .cli('rebalance', '--slots', String(hashSlot(KEY)), '--to', target.address)
    .finally(() => (done = true))
  while (!done) await client.xadd(KEY, ++length, 'f', valueOf(length))
  clearInterval(sampler)
  t.match(await moving, { status: 0, err: /MiB sent/ })
  t.comment(
    `${Math.round(performance.now() - startMs)} ms, ${length - MIB * 1024} writes; ${/Moved.*/.exec(source.log)}`,
  )
  t.ok(Math.max(peaks[0], peaks[1]) <= BUDGET_MIB, `peak memory of source and target: ${peaks.join(' and ')} MiB`)

  let intact = 0
  for (let from = 1; from <= length; from += 1000) {
    for (const [id, [, value]] of await client.xrangeBuffer(KEY, from, from + 999)) {
      if (String(id) === `${intact + 1}-0` && value.equals(valueOf(intact + 1))) intact++
    }
  }
  t.same([intact, await target.call('XLEN', KEY)], [length, length])
  t.same(await client.xpending(KEY, 'g'), pending)
})

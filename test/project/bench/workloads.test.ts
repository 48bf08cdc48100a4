import t from 'tap'
import { Peer } from '../../../bench/harness/peer.js'
import { measureMailboxService } from '../../../bench/mailbox/service.js'
import { measureWorkload, WORKLOADS } from '../../../bench/workloads/workloads.js'
import '../../support/slow-setup.js'

await new Peer('millrace', 'everysec').use(async peer => {
  const context = { peer, scale: 0.001, phaseSeconds: Infinity }

  for (const name of ['materializer-buckets', 'materializer-stream', 'materializer', 'end-to-end'] as const) {
    await t.test(`${name} delivers every message`, async t => {
      t.equal((await measureMailboxService(peer, name, { rate: 1000, seconds: 0.05, graceMs: Infinity })).done, 1)
      await peer.call('FLUSHALL')
    })
  }

  await t.test('lifecycle leaves the waiting jobs, and one active job with its lock', async t => {
    t.equal((await WORKLOADS.lifecycle(context)).operations, 1000)
    await peer.call('DEL', 'live')
    t.equal(await peer.call('DBSIZE'), 202)
  })

  await t.test('rooms are capped, and one group leaves a quarter pending', async t => {
    t.equal((await WORKLOADS.rooms(context)).operations, 1000)
    t.equal(await peer.call('XLEN', 'room:0'), 30)
    t.equal((await peer.call<unknown[]>('XPENDING', 'room:0', 'push'))[0], 13)
    t.equal((await peer.call<unknown[]>('XPENDING', 'room:0', 'archive'))[0], 0)
  })

  await t.test('policy acknowledges every message, and has a steady state', async t => {
    t.match(await measureWorkload('policy', context), { operations: 400, steadyCpuUs: Number })
    t.equal((await peer.call<unknown[]>('XPENDING', 'queue:0', 'g'))[0], 0)
  })

  await t.test('scattered, bullmq and durable do all their work', async t => {
    t.equal((await WORKLOADS.scattered(context)).operations, 2000)
    t.equal((await WORKLOADS.bullmq(context)).operations, 200)
    t.equal((await WORKLOADS.durable(context)).operations, 200)
    t.same(await peer.call('CONFIG', 'GET', 'appendfsync'), ['appendfsync', 'always'])
  })

  await t.test('retries completes every job, and none is dead', async t => {
    await peer.call('FLUSHALL')
    t.equal((await WORKLOADS.retries(context)).operations, 100)
    t.equal(await peer.call('EXISTS', 'dead'), 0)
  })
})

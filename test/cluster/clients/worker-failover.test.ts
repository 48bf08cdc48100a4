// millrace-client with one seed and default options, when that seed is the primary and fails.

import { Cluster } from 'ioredis'
import t from 'tap'
import { addMany, ensureGroup, Worker } from '../../../client/src/delivery/index.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import { LONG, PATIENT, setTimeouts, shows } from '../recovery/support.js'

t.test('workers follow a failover from their only seed, which hangs', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const [seed, replica] = (await startCluster(t, { replicas: 1, args: PATIENT, light: [1] })).nodes
  const redis = new Cluster([{ host: '127.0.0.1', port: seed.port }]).on('error', () => undefined)
  t.teardown(() => redis.disconnect())
  const runs: string[] = []
  let finish!: () => void
  const finished = new Promise<void>(resolve => (finish = resolve))
  const start = async (group: string) => {
    const handler = ({ fields }) => (runs.push(`${group} ${fields.n}`), finished)
    const worker = await Worker.start({ redis, key: 'q', group, handler })
    worker.on('error', () => undefined)
    t.teardown(() => worker.stop({ graceMs: 0 }))
  }
  for (const group of ['early', 'late']) await ensureGroup(redis, 'q', group, { ackWaitMs: 3_600_000 })
  await start('early')
  await addMany(redis, 'q', [{ n: 1 }, { n: 2 }])
  await until('both run', async () => runs.length === 2)

  seed.pause()
  t.teardown(() => seed.resume())
  finish()
  await setTimeouts([replica], 300)
  await shows(replica, 'cluster_writable', 1)
  await setTimeouts([replica], 3_600_000)
  await replica.call('XADD', 'q', '*', 'n', 3)
  await start('late')
  await until('all have run', async () => runs.length >= 6 && (await replica.call('XPENDING', 'q', 'early'))[0] === 0)
  t.strictSame(runs.sort(), ['early 1', 'early 2', 'early 3', 'late 1', 'late 2', 'late 3'])
})

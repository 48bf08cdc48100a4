// A host on a disk that another program has filled.

import { join } from 'node:path'
import t from 'tap'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { smallDisk } from '../../support/small-disk.js'
import { needsEtcd } from '../harness.js'
import { TestHost } from './fixture.js'

const SHARDS = sized(1, 2)

t.test('it starts after a stop and after a crash, and can be drained', { ...SLOW, ...needsEtcd }, async t => {
  const disk = await smallDisk(t, 250)
  if (disk === undefined) return
  const host = await TestHost.reserve(t)
  Object.assign(host, { dir: join(disk.inside, 'host'), through: disk.through })
  await host.start(SHARDS)
  await host.write()
  for (const end of [() => host.stop(), () => host.crash()]) {
    await end()
    disk.fill(0)
    await host.start(SHARDS)
    t.same(await host.lengths(), [1])
  }
  t.equal(await host.withClient(redis => redis.del('stream:0')), 1)
  t.equal(await host.stop(), 0)
})

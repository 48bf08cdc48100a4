import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { benchmark } from '../../bench/load.js'
import { Peer } from '../../bench/peer.js'

for (const fsync of ['always', 'everysec'] as const) {
  t.test(`the floor has written every write that it answers, and no read: ${fsync}`, async t => {
    const floor = new Peer('floor', fsync)
    t.teardown(() => floor.remove())
    await floor.start()
    // One client: of several, redis-benchmark may end before the last have been answered.
    await benchmark(floor.port, 70, 1, 1, ['XADD', 'written', '*', 'f', 'v'])
    await benchmark(floor.port, 70, 1, 1, ['GET', 'read'])
    const log = readFileSync(join(floor.dir, 'log'), 'latin1')
    t.same([log.match(/written/g)?.length, log.includes('read')], [70, false])
  })
}

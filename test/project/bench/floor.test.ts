import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Peer } from '../../../bench/harness/peer.js'
import { encode, WireClient } from '../../../bench/harness/wire-client.js'
import { SLOW } from '../../support/slow.js'

for (const fsync of ['always', 'everysec'] as const) {
  t.test(`the floor has written every write that it answers, and no read: ${fsync}`, SLOW, async t => {
    const floor = new Peer('floor', fsync)
    t.teardown(() => floor.remove())
    await floor.start()
    const client = await WireClient.connect(floor.port)
    t.teardown(() => client.close())
    for (let i = 0; i < 70; i++) {
      await client.send(encode('XADD', 'written', '*', 'f', 'v'), 1)
      await client.send(encode('GET', 'read'), 1)
    }
    const log = readFileSync(join(floor.dir, 'log'), 'latin1')
    t.same([log.match(/written/g)?.length, log.includes('read')], [70, false])
  })
}

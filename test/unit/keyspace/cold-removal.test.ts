// A key that no checkpoint has seen leaves without being marked dirty, but its value may be on disk only.

import t from 'tap'
import { emptyKernelCache } from '../../support/cold-device.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

for (const create of ['SADD a x', 'HSET a f v', 'RPUSH a x', 'ZADD a 1 x', 'XGROUP CREATE a g 0 MKSTREAM']) {
  t.test(`DEL of a cold value that was just renamed is counted and journaled: ${create}`, async t => {
    const dir = tempDir(t)
    const { server, connect } = await startInProcess(t, dir)
    const client = await connect()
    await client.lines([create, 'SAVE'])
    while (server.durability.checkpoints.running) await client.text('PING')
    server.keyspace.unloadAll()
    await client.text('RENAME', 'a', 'b')
    server.keyspace.rows.cache.shed(Infinity)
    emptyKernelCache(t)
    t.equal(await client.text('DEL', 'b'), ':1\r\n')
    await server.close({ save: false })
    const restarted = await (await startInProcess(t, dir)).connect()
    t.equal(await restarted.text('DBSIZE'), ':0\r\n')
  })
}

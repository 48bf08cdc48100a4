// An indexed group through restarts, copies, the administration tools, failovers, and servers that have no index.

import { join } from 'node:path'
import t from 'tap'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { checkDirectory } from '../../../src/cli/admin/directory-check.js'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { FAIR_PAUSE_MS, FAIR_REST, restOf, writeFair } from '../../compatibility/formats/fair-workload.js'
import { REDIS7, REDIS8 } from '../../compatibility/migration/peers.js'
import { SLOW } from '../../support/slow.js'
import { caughtUp } from '../replication/harness.js'
import { startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { QUIET, TimerFixture } from './timer-fixture.js'

const READ = 'XREADGROUP GROUP g c STREAMS s >'

async function viaStreamFile(f: TimerFixture): Promise<void> {
  const file = join(tempDir(f.t), 'stream')
  await f.run('SAVE')
  await dumpStreamTool([f.dir, 's', file], QUIET)
  await loadStreamTool([file, '--port', String(f.server.tcpPort), '--replace'], QUIET)
}

const JOURNEYS: Record<string, (f: TimerFixture) => Promise<unknown>> = {
  replay: f => f.replay(),
  'a checkpoint and unloading': f => f.run('SAVE').then(() => unloadEverything(f.server)),
  'COPY and RENAME': f => f.run('COPY s copy; RENAME copy s').then(() => f.replay()),
  async 'a backup'(f) {
    const backup = join(tempDir(f.t), 'backup')
    await backupTool([f.dir, backup], QUIET)
    await f.close(false)
    await restoreTool([backup, (f.dir = join(tempDir(f.t), 'restored'))], QUIET)
    await f.open()
  },
  'a stream file': f => viaStreamFile(f).then(() => f.replay()),
}

for (const [name, journey] of Object.entries(JOURNEYS)) {
  t.test(`the index survives ${name}`, SLOW, async t => {
    const f = await TimerFixture.start(t)
    await writeFair(f.client, 's')
    const state = () => Promise.all([f.config('s GROUP g'), f.run('XINFO GROUPS s'), f.run('XTENANTS s g')])
    const before = await state()
    await journey(f)
    t.same(await state(), before)
    t.equal(await f.run(READ), null)
    f.pass(FAIR_PAUSE_MS)
    t.same(restOf(await f.run(READ)), FAIR_REST)
    await f.run('DEL s')
    await f.close(true)
    const { store } = await checkDirectory(f.dir, QUIET)
    t.same([store.findings, store.waste], [[], []])
  })
}

t.test('a stream file keeps a backlog that takes several commands', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g FAIRBY k')
  await f.repeat(2001, 'XADD s # k noisy')
  await f.run('XADD s 3000 k quiet')
  f.pass(100)
  await f.run('XREADGROUP GROUP g c COUNT 2 NOACK STREAMS s >')
  await viaStreamFile(f)
  t.has(await f.config('s GROUP g'), { indexed: 2000, unindexed: 0, tenants: 1 })
  t.match(await f.run('XCFGRESTORE s GROUP g INDEXED 3000 5').catch(String), /before setting the group's policy/)
  await f.run('XGROUP CREATE s h 10')
  for (const ids of ['20 10', '20 12 11', '20 21', '3001']) {
    await t.rejects(f.run(`XCFGRESTORE s GROUP h INDEXED ${ids}`), /must ascend/, ids)
  }
})

t.test('a promoted replica goes on with the same turns', SLOW, async t => {
  const [f, replica] = await Promise.all([TimerFixture.start(t), TimerFixture.start(t)])
  const [ours, theirs] = await Promise.all([f, replica].map(({ server }) => RespClient.connect(server.tcpPort)))
  t.teardown(() => [ours, theirs].forEach(client => client.close()))
  await replica.run(`REPLICAOF 127.0.0.1 ${f.server.tcpPort}`)
  await caughtUp(ours, theirs)
  await writeFair(f.client, 's')
  await caughtUp(ours, theirs)
  t.equal(await replica.run('DEBUG DIGEST'), await f.run('DEBUG DIGEST'))
  await replica.run('REPLICAOF NO ONE')
  for (const node of [f, replica]) node.pass(FAIR_PAUSE_MS)
  const expected = await f.run(READ)
  t.same([await replica.run(READ), restOf(expected)], [expected, FAIR_REST])
})

for (const { name, binary, skip } of [REDIS7, REDIS8]) {
  t.test(`a replica of ${name} and a dump lose no entry`, { ...SLOW, skip }, async t => {
    const [f, redis] = await Promise.all([TimerFixture.start(t), startRedisServer([], binary)])
    t.teardown(() => redis.stop())
    const [ours, theirs] = await Promise.all([f.server.tcpPort, redis.port].map(port => RespClient.connect(port)))
    t.teardown(() => [ours, theirs].forEach(client => client.close()))
    await f.run('CONFIG SET repl-allow-loss yes')
    await theirs.text('REPLICAOF', '127.0.0.1', f.server.tcpPort)
    await caughtUp(ours, theirs)
    await writeFair(f.client, 's')
    await f.run('WAIT 1 0')
    await theirs.text('REPLICAOF', 'NO', 'ONE')
    await f.run('CONFIG SET repl-redis-version 7.0')
    await theirs.text('RESTORE', 'dumped', 0, await f.client.dumpBuffer('s'))
    for (const key of ['s', 'dumped']) {
      const ids = async (line: string) =>
        String(await theirs.lines([line]))
          .match(/\d+(?=-0)/g)!
          .join(' ')
      t.equal(await ids(`XPENDING ${key} g - + 10`), '1 2')
      t.equal(await ids(`XREADGROUP GROUP g c STREAMS ${key} >`), '3 4 5 6 7 8 9 10')
    }
  })
}

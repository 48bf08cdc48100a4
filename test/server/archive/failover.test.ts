// Two nodes archive through a failover that loses writes.

import { join } from 'node:path'
import t from 'tap'
import { readCatalog } from '../../../src/archive/catalog.js'
import { SLOW } from '../../support/slow.js'
import { Proxy, startNode, until } from '../replication/harness.js'
import { tempDir } from '../../support/temp-dir.js'
import { archived, askAt, flipByte, history, info, moment, restore, shows } from './support.js'

t.test('a restore follows the primary', SLOW, async t => {
  const archive = tempDir(t)
  const values = (name: string) => ({ archiveDir: join(archive, name), archiveInterval: 1, replPingReplicaPeriod: 1 })
  const [a, b] = [await startNode(t, values('a')), await startNode(t, values('b'))]
  const list = (point: number | string[]) => askAt(t, archive, point, 'LRANGE list 0 -1')
  await a.say('RPUSH list 1')
  await b.say('SET own 1')
  const unrelated = await moment()
  const link = await Proxy.start(t, a.port)
  await b.follow(a, link)
  await archived(b.client)
  await a.say('RPUSH list 2 x', 'LTRIM list 0 1')
  const shared = await archived(b.client)
  link.cut()
  await a.say('RPUSH list lost')
  const cutOff = await moment()
  await b.say('REPLICAOF NO ONE')
  const promoted = await moment()
  await b.say('RPUSH list 3')
  await a.say('RPUSH list stale', 'LPOP list')
  const split = await moment()
  const ofA = (await info(a.client)).archive_timeline
  await a.follow(b)
  await b.say('RPUSH list 4')
  await until('a new timeline begins', async () => (await info(a.client)).archive_timeline !== ofA)
  const rejoined = await archived(a.client)
  await b.say(`FAILOVER TO 127.0.0.1 ${a.port}`)
  await until('the roles are swapped', async () => (await a.say('ROLE')).startsWith('master'))
  await a.say('RPUSH list 5')
  const back = await moment()
  for (const node of [a, b]) await shows(node.client, 'archive_gaps', '0')
  await b.server.close()
  await a.server.close()

  t.equal(await list(unrelated), '1', 'not what the replica had before it joined')
  t.equal(await list(shared), '1 2')
  t.equal(await list(cutOff), '1 2 lost')
  t.equal(await list(promoted), '1 2', 'a promotion counts before the first write')
  t.equal(await list(split), '1 2 3')
  t.match((await restore(t, archive, '--until', split)).err, `${ofA} also acted as a primary`)
  t.equal(
    await list(['--until', String(split), '--timeline', ofA]),
    '2 lost stale',
    'the full sync left its last writes',
  )
  t.equal(await list(rejoined), '1 2 3 4')
  t.equal(await list(back), '1 2 3 4 5')
  t.equal(await list(['--until', 'latest']), '1 2 3 4 5')
  const commands = (await history(archive, '--key', 'list')).map(({ command }) => command)
  t.same(commands, ['LTRIM list 0 1', 'LPOP list'], 'once each')
  t.equal(await askAt(t, join(archive, 'b'), shared, 'LRANGE list 0 -1'), '1 2', "from the replica's archive alone")

  flipByte(readCatalog(join(archive, 'a'))[0].segments.find(({ kind }) => kind === 'data')!.path, -4)
  t.equal(await list(shared), '1 2', "the replica's files stand in for corrupt ones")
})

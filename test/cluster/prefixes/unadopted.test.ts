// A move normally waits for adoption. One that cannot, as on a full disk, carries streams with outdated settings.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import { NodeClient } from '../client.js'
import { needsEtcd, runCli, startEtcd, until } from '../harness.js'
import { reservePort } from '../../support/ports.js'
import { entriesIn, LOW } from './support.js'
import type { ReadReply } from './support.js'

t.test('streams that the source has not adopted are adopted by the target', needsEtcd, async t => {
  const { urls } = await startEtcd(t)
  const start = async () => {
    const values = { clusterEnabled: true, clusterEtcd: urls, clusterNodeTimeout: 60_000, port: await reservePort() }
    const { server, port } = await startInProcess(t, tempDir(t), values)
    const client = new NodeClient(port)
    t.teardown(() => client.close())
    const run = async <T>(...lines: string[]) =>
      (await Promise.all(lines.map(line => client.call<T>(...line.replace('@', `q:${LOW}`).split(' '))))).at(-1)!
    return { server, run, address: `127.0.0.1:${port}` }
  }
  const [source, target] = [await start(), await start()]
  const cli = async (name: string, ...args: string[]) =>
    t.match(await runCli([name, '--etcd', urls, ...args]), { status: 0 })
  await cli('create', '--replicas', '0', source.address)
  await cli('add', target.address)
  await source.run('XPREFIXSET q: GROUP g MAXPENDING 1 ACKWAIT 3600000')
  await source.run('XADD @packed 1 n 1', 'XADD @packed 2 n 2', 'XADD @paged 1 n 1', 'XADD @paged 2 n 2')
  await source.run('XCFGSET @paged MAXLEN 9', 'XREADPREFIX q: g ann', 'XNACK @packed g FAIL IDS 1 1-0')

  source.server.timers.manual = true
  await source.run('XPREFIXSET q: GROUP g MAXPENDING 2', 'XPREFIXSET q: GROUP h')
  const space = queuesOf(source.server.keyspace.database(0)).prefixes!
  t.ok(space.adoption.awaitsPass(`q:${LOW}packed`))
  space.adoption.isStalled = true
  await cli('rebalance', '--slots', String(hashSlot(LOW)), '--to', target.address)

  await until(
    'the target has adopted them',
    () => !queuesOf(target.server.keyspace.database(0)).prefixes!.adoption.isAdopting,
  )
  const read = async (group: string) =>
    entriesIn(await target.run<ReadReply>(`XREADPREFIX q: ${group} bob`)).map(entry => entry.slice(5))
  t.same(await read('g'), ['packed 1', 'packed 2', 'paged 2'])
  t.same(await read('h'), ['packed 1', 'packed 2', 'paged 1', 'paged 2'])
})

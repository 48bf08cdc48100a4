// START, XPREFIXSETID and XPREFIXDEL DESTROY on all shards: across a slot move, and on a shard that was down.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { startInProcess } from '../../support/in-process.js'
import { reservePort } from '../../support/ports.js'
import { tempDir } from '../../support/temp-dir.js'
import { NodeClient } from '../client.js'
import { needsEtcd, runCli, startEtcd, until } from '../harness.js'
import { entriesIn, HIGH, LOW } from './support.js'
import type { ReadReply } from './support.js'

t.test('each stream of a cluster goes through an order once', needsEtcd, async t => {
  const { urls } = await startEtcd(t)
  const start = async (dir = tempDir(t), chosenPort?: number) => {
    const port = chosenPort ?? (await reservePort())
    const values = { clusterEnabled: true, clusterEtcd: urls, clusterNodeTimeout: 60_000, port }
    const { server } = await startInProcess(t, dir, values)
    const client = new NodeClient(port)
    t.teardown(() => client.close())
    const run = async <T>(...lines: string[]): Promise<T> =>
      (await Promise.all(lines.map(line => client.call<T>(...line.split(' '))))).at(-1)!
    const read = async (group = 'g'): Promise<string[]> => {
      const space = (): boolean => !queuesOf(server.keyspace.database(0)).prefixes!.adoption.isAdopting
      await until('all streams are adopted', space)
      return entriesIn(await run<ReadReply>(`XREADPREFIX q: ${group} ann NOACK`)).map(entry => entry.split(' ')[1])
    }
    return { server, run, read, dir, port, address: `127.0.0.1:${port}` }
  }
  const low = await start()
  let high = await start()
  const cli = async (name: string, ...args: string[]): Promise<boolean> =>
    t.match(await runCli([name, '--etcd', urls, ...args]), { status: 0 })
  await cli('create', '--replicas', '0', low.address, high.address)
  await low.run(`XADD q:${LOW} 1 n l1`, `XADD q:${LOW}paged 1 n p1`, `XCFGSET q:${LOW}paged MAXLEN 9`)
  await high.run(`XADD q:${HIGH} 1 n h1`)

  await low.run('XPREFIXSET q: GROUP g START $', 'XPREFIXSET q: GROUP old')
  await high.run(`XADD q:${HIGH} 2 n h2`)
  t.same([await low.read(), await high.read()], [[], ['h2']])

  await high.run('XPREFIXSETID q: g 0')
  t.same(await low.read(), ['l1', 'p1'])
  await cli('rebalance', '--slots', String(hashSlot(LOW)), '--to', high.address)
  t.same(await high.read(), ['h1', 'h2'], 'the streams that have arrived are not rewound again')

  await high.read('old')
  await high.server.close({ save: false })
  await low.run('XPREFIXSETID q: g 1', 'XPREFIXDEL q: GROUP old DESTROY', 'XPREFIXSET q: GROUP old')
  high = await start(high.dir, high.port)
  await until('it serves', () => high.run(`XLEN q:${HIGH}`).then(Boolean, () => false))
  t.same(await high.read(), ['h2'])
  t.same(await high.read('old'), ['h1', 'h2', 'l1', 'p1'], 'the group of that name is a new one')
})

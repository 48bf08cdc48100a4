// Mistakes in a cluster with prefix groups and slot moves are found and undone.

import t from 'tap'
import { restoreTool } from '../../../src/cli/admin/backup.js'
import { restoreStreamTool } from '../../../src/cli/admin/stream-restore.js'
import { SLOW } from '../../support/slow.js'
import { runTool } from '../cli/admin/tool-run.js'
import { needsEtcd, startCluster, until } from '../../cluster/harness.js'
import { add, idsOf, killAll, LONG, move, must, PATIENT, startAll } from '../../cluster/recovery/support.js'
import { tempDir } from '../../support/temp-dir.js'
import { history, moment } from './support.js'

t.test('a cluster', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const archive = tempDir(t)
  const args = [...PATIENT, '--archive-dir', archive, '--archive-interval', '1']
  const cluster = await startCluster(t, { shards: 2, replicas: 0, args })
  const { nodes } = cluster
  const archived = async () => {
    const ms = await moment()
    await until('all have archived', async () =>
      (await Promise.all(nodes.map(node => node.info()))).every(
        one => one.archive_status === 'ok' && Number(one.archive_through_ms) >= ms,
      ),
    )
    return ms
  }
  const say = (key: string, line: string) => cluster.call<string[]>(key, ...(line.split(' ') as [string]))
  const bring = (key: string, ...flags: (string | number)[]) =>
    runTool(restoreStreamTool, archive, key, ...[...flags, '--port', nodes[0].port].map(String))
  await archived()
  await say('hook:1', 'XPREFIXSET hook: GROUP g BACKOFF 1 2 FILTER DEADLETTER 1 DEADLETTER DEADLETTER hooks-dead')
  const hooks = await add(cluster, 'hook:1', 20)
  await say('{a}own', 'XGROUP CREATE {a}own g 0 MKSTREAM')
  await say('{a}own', 'XCFGSET {a}own GROUP g DEADLETTER {a}dead')
  const good = await archived()

  await t.test("a restored stream's dead letters go to its own slot", async t => {
    await say('hook:1', 'DEL hook:1')
    for (const name of ['hook:1', 'saved']) {
      await bring('hook:1', '--until', good, '--as', name)
      t.same(await idsOf(cluster, name), hooks)
      t.match((await say(name, `XCFGGET ${name} GROUP g`)).join(' '), `deadletter hooks-dead:{${name}} `)
    }
    await t.rejects(bring('{a}own', '--until', good, '--as', 'b'), /not in the slot of "b".*same hash tag/)
    t.same(await say('b', 'KEYS b*'), [])
  })

  await t.test('a slot move is no deletion, and a record is one of the shard that wrote it', async t => {
    const source = await cluster.primaryOf('q')
    const ids = await add(cluster, 'q', 5)
    await moment()
    await say('q', 'XTRIM q MAXLEN 1')
    await move(
      cluster,
      'q',
      nodes.find(node => node !== source)!,
    )
    await archived()
    const [trim, ...others] = await history(archive, '--key', 'q')
    t.same([trim.command, others], ['XTRIM q MAXLEN 1', []])
    const all = await history(archive, '--key', 'q', '--all')
    const moved = all.filter(one => one.moved)
    t.same(new Set(moved.map(({ command }) => command.split(' ')[0])), new Set(['XIMPORT', 'UNLINK']))
    const copied = moved.find(({ command }) => command.includes('COUNTERS'))!
    const flags = ({ record, timeline }: typeof trim) => ['--before-record', record, '--timeline', timeline]
    await t.rejects(bring('q', ...flags(copied), '--as', '{q}part'), /At that point the key "q" was in shard/)
    await bring('q', ...flags(trim), '--as', '{q}saved')
    t.same(await idsOf(cluster, '{q}saved'), ids)
    await move(cluster, 'q', source)
  })

  await t.test('a wrong XPREFIXSET is not repeated', async t => {
    const shards = [...(await cluster.topology()).shards.keys()]
    const goBack = async (indexes: number[]) => {
      await Promise.all(indexes.map(i => nodes[i].wipe()))
      for (const i of indexes)
        await runTool(restoreTool, archive, nodes[i].dir, '--until', `${good}`, '--shard', ids[i])
      await startAll(indexes.map(i => nodes[i]))
      return must(cluster, 'recover', '--yes', ...nodes.map(({ address }) => address))
    }
    const evidence = await Promise.all(nodes.map(node => node.call<string>('CLUSTER', 'EVIDENCE')))
    const ids = evidence.map(json => shards.find(id => JSON.parse(json).evidence.shard.id === id)!)
    await say('hook:1', 'XPREFIXSET hook: MAXLEN 1 DROP ANY')
    t.match(await goBack([0]), /takes the cluster's later prefix definitions/, 'one shard alone cannot go back')
    await killAll(nodes, 'SIGTERM')
    t.match(await goBack([0, 1]), /the prefix definitions go back/)
    await cluster.healthy()
    // A change returns once every primary has the definitions.
    await say('hook:1', 'XPREFIXSET other: MAXLEN 5')
    for (const node of nodes) t.notMatch((await node.call<string[]>('XPREFIXGET', 'hook:')).join(' '), /maxlen 1/)
    t.match((await say('hook:1', 'XPREFIXGET hook: GROUP g')).join(' '), /hooks-dead/)
    t.same(await idsOf(cluster, 'hook:1'), hooks)
  })
})

// Prefix definitions hold on all shards, whatever happens to nodes and to etcd.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { NodeClient } from '../client.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { killAll, LONG, must, PATIENT, replaceEtcd, shows, snapshot, startAll } from '../recovery/support.js'
import { fields, HIGH, LOW, prefixesOn, read } from './support.js'

const STORED_DEFINITION = `{"prefix":"stored:","settings":{"maxlen":100},"groups":[{"name":"g","settings":
  {"ackWait":30000,"backoffMax":50,"backoffMin":5,"deadLetter":"dead","maxPending":1}}]}`

t.test('definitions', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { shards: 2, spares: 1, args: PATIENT, light: true })
  const [[low, high], [spare], [etcd]] = [cluster.nodes, cluster.spares, cluster.etcd.members]
  const have = (nodes: ClusterNode[], ...prefixes: string[]) =>
    until(`all have ${prefixes}`, async () =>
      (await Promise.all(nodes.map(prefixesOn))).every(list => list.join() === prefixes.join()),
    )
  const revision = async () => (await cluster.topology()).revisionOf('prefixes')

  await t.test('are listed as a feature, without which a node of 1.5.0 refuses them', async t => {
    for (const node of (await cluster.topology()).nodes.values()) t.same(node.features, ['prefixes'])
  })

  await t.test('reach present and future streams on all shards', async t => {
    await high.call('XADD', `a:${HIGH}`, '*', 'n', 'old')
    await low.call('XPREFIXSET', 'a:', 'GROUP', 'g', 'MAXPENDING', 5)
    t.has(await fields(low, 'XPREFIXGET', 'a:', 'GROUP', 'g'), { maxpending: 5 })
    await have([high], 'a:')
    await low.call('XADD', `a:${LOW}`, '*', 'n', 'new')
    t.same(await read(low, 'a:', 'BLOCK', 0), [`a:${LOW} new`])
    t.same(await read(high, 'a:', 'BLOCK', 0), [`a:${HIGH} old`])
  })

  await t.test('change nothing in etcd when they are refused or as before', async t => {
    const before = await revision()
    await high.call('XPREFIXSET', 'a:', 'GROUP', 'g', 'MAXPENDING', 5)
    t.equal(await high.call('XPREFIXDEL', 'none:'), 0)
    await t.rejects(low.call('XPREFIXSET', 'a:', 'GROUP', 'g', 'LOOKAHEAD', 5), /LOOKAHEAD needs ORDERBY/)
    await t.rejects(low.call('XPREFIXSET', 'a:', 'GROUP', 'g', 'DEADLETTER', '{dead}'), /^CROSSSLOT /)
    await t.rejects(spare.call('XPREFIXSET', 'b:', 'MAXLEN', 1), /^CLUSTERDOWN .* in no shard/)
    await t.rejects(low.call('EVAL', "return redis.call('XPREFIXDEL', 'a:')", 0), /inside MULTI or a script/)
    const weights = Array.from({ length: 200 }, (_, i) => ['WEIGHT', String(i).repeat(1300), 2]).flat()
    await t.rejects(low.call('XPREFIXSET', 'b:', 'GROUP', 'g', 'FAIRBY', 'f', ...weights), /at most 512 KiB/)
    t.equal(await revision(), before)
  })

  await t.test('are merged when they come at once', async t => {
    const groups = Array.from({ length: 12 }, (_, i) => `g${String.fromCharCode(97 + i)}`)
    const clients = groups.map((_, i) => new NodeClient([low, high][i % 2].port))
    await Promise.all(clients.map((client, i) => client.call('XPREFIXSET', '\xe9:', 'GROUP', groups[i])))
    for (const node of [low, high]) {
      const listed = async () => (await fields(node, 'XPREFIXGET', '\xe9:')).groups as string[]
      await until('all are there', async () => (await listed()).length === groups.length)
      t.same(await listed(), groups)
    }
    const deleted = await Promise.all(clients.map(client => client.call<number>('XPREFIXDEL', '\xe9:')))
    t.equal(deleted.filter(Boolean).length, 1, 'and one deletion counts')
    for (const client of clients) client.close()
  })

  await t.test('reach a shard that was down, and a new replica', async t => {
    await high.kill()
    await low.call('XPREFIXSET', 'b:', 'MAXLEN', 7)
    t.equal(await low.call('XPREFIXSET', 'b:', 'GROUP', 'g'), 'OK')
    await high.start()
    await must(cluster, 'add', '--shard', high.address, spare.address)
    await have([low, high, spare], 'a:', 'b:')
    t.has(await fields(spare, 'XPREFIXGET', 'b:'), { maxlen: 7 })
  })

  await t.test('survive a failover, which ends the wait of a reader', async t => {
    await t.rejects(spare.call('XPREFIXDEL', 'b:'), /^READONLY /)
    await t.rejects(read(spare, 'a:'), /^READONLY /)
    const blocked = new NodeClient(high.port)
    const reply = blocked.call('XREADPREFIX', 'a:', 'g', 'bob', 'BLOCK', 0).catch(String)
    await shows(high, 'blocked_clients', 1)
    await must(cluster, 'failover', spare.address)
    t.match(await reply, /UNBLOCKED /)
    blocked.close()
    await cluster.call(HIGH, 'XADD', `a:${HIGH}2`, '*', 'n', 'after')
    t.same(await read(spare, 'a:'), [`a:${HIGH}2 after`])
  })

  await t.test('stay as they are, and in force, while etcd is down', async t => {
    await etcd.kill()
    await t.rejects(low.call('XPREFIXSET', 'c:', 'MAXLEN', 1), /^CLUSTERDOWN The prefix definitions are unchanged/)
    await t.rejects(spare.call('XPREFIXDEL', 'a:'), /^CLUSTERDOWN /)
    await low.call('XADD', `a:${LOW}2`, '*', 'n', 'alone')
    t.same(await read(low, 'a:'), [`a:${LOW}2 alone`])
    await etcd.start()
    await shows(low, 'cluster_etcd_status', 'up')
    await have([low, high, spare], 'a:', 'b:')
  })

  await t.test('are loaded from a record of version 1', async t => {
    const { definitions, stamp } = (await cluster.topology()).get<{ definitions: object[]; stamp: number }>('prefixes')!
    const record = { stamp: stamp + 1, definitions: [...definitions, JSON.parse(STORED_DEFINITION)] }
    await cluster.store.update(() => ({ write: { prefixes: record } }))
    await have([low, high, spare], 'a:', 'b:', 'stored:')
    t.has(await fields(low, 'XPREFIXGET', 'stored:'), { maxlen: 100, groups: ['g'] })
    const group = { ackwait: 30_000, 'backoff-min': 5, 'backoff-max': 50, deadletter: 'dead', maxpending: 1 }
    t.has(await fields(spare, 'XPREFIXGET', 'stored:', 'GROUP', 'g'), group)
    await low.call('XPREFIXDEL', 'stored:')
  })

  await t.test('are written back to an etcd that has lost them', async t => {
    const stored = async () => (await cluster.topology()).get<{ definitions: { prefix: string }[] }>('prefixes')
    const inEtcd = (...prefixes: string[]) =>
      until(
        'etcd has them',
        async () => (await stored())?.definitions.map(one => one.prefix).join() === prefixes.join(),
      )
    const restore = await snapshot(cluster)
    await until('etcd takes the change', () => low.call('XPREFIXSET', 'c:', 'MAXLEN', 1))
    await restore()
    await inEtcd('a:', 'b:', 'c:')
    await have([low, high, spare], 'a:', 'b:', 'c:')
    const before = await stored()
    await killAll([low, high, spare])
    await replaceEtcd(cluster)
    await startAll([low, high, spare])
    await must(cluster, 'recover', '--yes', low.address, high.address, spare.address)
    await inEtcd('a:', 'b:', 'c:')
    t.same(await stored(), before)
  })
})

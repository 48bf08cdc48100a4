// Prefix groups lose nothing and go on, on a shard that is cut off or full, and when dead letters move.

import { randomBytes } from 'node:crypto'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { OVERDRAW } from '../../server/prefix/prefix-fixture.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import { LONG, must, PATIENT, shows } from '../recovery/support.js'
import { entriesIn, fields, HIGH, LOW, read } from './support.js'
import type { ReadReply } from './support.js'

t.test('prefix groups', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { shards: 2, proxied: true, args: PATIENT, light: true })
  const [low, high] = cluster.nodes
  const define = (line: string) => low.call('XPREFIXSET', ...line.split(' '))

  await t.test('dead letters stay out of their prefix after a change of target and a move', async t => {
    const [key, target] = ['d:{x}', 'd:dead:{x}']
    const source = await cluster.primaryOf(key)
    const other = source === low ? high : low
    for (const line of ['d: MAXLEN 1 DROP ANY', 'd: GROUP audit', 'd: GROUP g DEADLETTER d:dead']) await define(line)
    for (const id of ['1-0', '2-0']) {
      const job = `${key}${id}`
      await source.call('XADD', job, id, 'n', id)
      await read(source, 'd:')
      await source.call('XNACK', job, 'g', 'FATAL', 'IDS', 1, id)
    }
    await define('d: GROUP g DEADLETTER NONE')
    await must(cluster, 'rebalance', '--slots', String(hashSlot(key)), '--to', other.address)
    await define('d: GROUP late')
    t.same([await other.call('XINFO', 'GROUPS', target), await other.call('XLEN', target)], [[], 2])
    t.has(await fields(other, 'XCFGGET', target), { maxlen: null })
  })

  await t.test('a new group gets all entries of a shard that is cut off from etcd', async t => {
    const key = `h:${HIGH}`
    await define('h: MAXLEN 0')
    await define('h: GROUP g')
    const heal = cluster.network.partition([high], cluster.etcd.members)
    t.equal(await define('h: GROUP audit'), 'OK')
    await high.call('XADD', key, '1-0', 'n', 'paid')
    await read(high, 'h:')
    t.same(await high.call('XACKDEL', key, 'g', 'ACKED', 'IDS', 1, '1-0'), [2], 'the new group needs it')

    const rejoin = cluster.network.partition([high], [low])
    await t.rejects(define('h: GROUP late'), /^UNCONFIRMED The change is made, but a shard may not have it yet/)
    rejoin()
    t.equal(await define('h: GROUP late'), 'OK', 'a second attempt reaches the shard')
    t.has(await fields(high, 'XPREFIXGET', 'h:'), { groups: ['audit', 'g', 'late'] })
    heal()
    await define('later: MAXLEN 1')
    await until('it follows etcd again', () => high.call('XPREFIXGET', 'later:'))
    t.same(entriesIn(await high.call<ReadReply>('XREADPREFIX', 'h:', 'audit', 'ann')), [`${key} paid`])
  })

  await t.test('definitions from a peer are checked', async t => {
    const id = await low.call<string>('CLUSTER', 'MYID')
    const before = await low.call('XPREFIXLIST')
    await t.rejects(low.call('SLOTMOVE', 'PREFIXES', id, '{'), /^ERR .* malformed/)
    await t.rejects(low.call('SLOTMOVE', 'PREFIXES', 'other', '{"stamp":9e15,"definitions":[]}'), /another node/)
    t.equal(await low.call('SLOTMOVE', 'PREFIXES', id, '{"stamp":1,"definitions":[]}'), 'OK')
    t.same(await low.call('XPREFIXLIST'), before)
  })

  await t.test('a paused prefix is resumed on full disks', async t => {
    await define('p: GROUP g PAUSE 3600000')
    const shards = [
      [low, LOW],
      [high, HIGH],
    ] as const
    for (const [node, tag] of shards) {
      await until('it has the prefix', () => node.call('XPREFIXGET', 'p:'))
      await node.call('XADD', `p:${tag}`, '*', 'n', 'waits')
      await node.call('CONFIG', 'SET', 'max-disk-bytes', 1)
      await node.call('EVAL', OVERDRAW, 1, tag, randomBytes(2 << 20).toString('hex'))
      await node.call('SAVE')
      await shows(node, 'disk_full', 1)
    }
    await t.rejects(define('p: GROUP new'), /^MISCONF /)
    t.equal(await define('p: GROUP g PAUSE NONE'), 'OK')
    for (const [node, tag] of shards) t.same(await read(node, 'p:', 'BLOCK', 0), [`p:${tag} waits`])
  })
})

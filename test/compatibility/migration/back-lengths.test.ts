// Elements whose listpack encoding changed in Redis 8.8 and Valkey 9.1. Each server crashes on the other form.

import t from 'tap'
import { backLengthsOfServer } from '../../../src/rdb/rdb-dialect.js'
import { SLOW } from '../../support/slow.js'
import { differences, payloadOf, PRODUCTS, REDIS8, startMillrace, startRedis } from './peers.js'
import type { Peer } from './peers.js'

const LONG = 'x'.repeat(16_378)
const STREAMS = ['value', 'field', 'deleted', 'larger']
const OTHERS = ['list', 'set', 'hash', 'zset']

async function fill({ client }: Peer): Promise<void> {
  await client.lines([
    ...['set', 'hash', 'zset'].map(type => `CONFIG SET ${type}-max-listpack-value 20000`),
    'CONFIG SET stream-node-max-bytes 0',
    `XADD value 1 a ${LONG}`,
    `XADD field 1 ${LONG} a`,
    // The field stays in the head of the node.
    `XADD deleted 1 ${LONG} a`,
    'XADD deleted 2 a b',
    'XDEL deleted 1',
    `RPUSH list a ${LONG} b`,
    `SADD set a ${LONG}`,
    `HSET hash a ${LONG} ${LONG} b`,
    `ZADD zset 1 ${LONG} 2 a`,
  ])
  await client.text('XADD', 'larger', 1, 'a', 'x'.repeat(2_097_146))
}

async function restore(source: Peer, target: Peer, keys: readonly string[]): Promise<string[]> {
  const replies = new Set<string>()
  for (const key of keys) {
    const payload = payloadOf(await source.client.command('DUMP', key))
    replies.add((await target.client.text('RESTORE', key, 0, payload, 'REPLACE')).trim())
  }
  return [...replies]
}

for (const product of PRODUCTS) {
  const { name, skip, target } = product

  t.test(`${name} reads a DUMP or refuses it, and reads it if named`, { ...SLOW, skip }, async t => {
    const [source, peer] = await Promise.all([startMillrace(t), startRedis(t, product)])
    await fill(source)
    t.same(await restore(source, peer, OTHERS), ['+OK'])
    const expected = product === REDIS8 ? '+OK' : '-ERR DUMP payload version or checksum are wrong'
    t.same(await restore(source, peer, STREAMS), [expected])
    if (product === REDIS8) t.same(await differences(source, peer), [])
    await source.client.text('CONFIG', 'SET', 'repl-redis-version', target)
    t.same(await restore(source, peer, STREAMS), ['+OK'])
    t.same(await differences(source, peer), [])
  })

  t.test(`MIGRATE sends ${name} its own form`, { ...SLOW, skip }, async t => {
    const [source, peer] = await Promise.all([startMillrace(t), startRedis(t, product)])
    await fill(source)
    await peer.client.lines(['ACL SETUSER mover on >secret ~* +@all'])
    const migrate = `MIGRATE 127.0.0.1 ${peer.port} "" 0 60000 COPY REPLACE AUTH2 mover secret KEYS`
    t.same(await source.client.lines([`${migrate} ${[...STREAMS, ...OTHERS].join(' ')}`]), ['+OK\r\n'])
    t.same(await differences(source, peer), [])
    await peer.client.lines(['ACL SETUSER mover -info'])
    const [reply] = await source.client.lines([`${migrate} value`])
    t.match(reply, product === REDIS8 ? '+OK' : 'payload version', 'without INFO, it sends what DUMP gives')
    t.same(await differences(source, peer), [])
  })
}

t.test('the version of a server decides its form', SLOW, async t => {
  const isShort = (info: string): boolean | undefined => backLengthsOfServer(info)?.shortBackLengths
  const redis = ['7.10.0', '8.6.2', '8.8.0', '8.10.0', '9.0.0'].map(version => `redis_version:${version}`)
  const valkey = ['8.1.0', '9.0.3', '9.1.0', '10.0.0'].map(
    version => `redis_version:7.2.4\r\nvalkey_version:${version}`,
  )
  t.same(redis.map(isShort), [false, false, true, true, true])
  t.same(valkey.map(isShort), [false, false, true, true])
  t.equal(isShort('-NOPERM'), undefined)
})

// `millrace cluster import` and `millrace verify --cluster`, against real nodes and etcd.

import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { exportTool } from '../../src/cli/admin/export.js'
import { aofFile, rdbFile, text } from '../compatibility/migration/handmade.js'
import {
  differences,
  REDIS7,
  REDIS8,
  runTool,
  SAMPLE,
  startMillrace,
  startRedis,
} from '../compatibility/migration/peers.js'
import { words } from '../server/replication/harness.js'
import { RespClient } from '../support/resp-client.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'
import { needsEtcd, startCluster } from './harness.js'

/** Each key is too large for one RESTORE. */
const LARGE = `local value = string.rep('x', 2 ^ 20)
  for i = 1, 17 do redis.call('XADD', 'large}stream', i, 'a', value) redis.call('HSET', 'large-hash', i, value) end`

t.test('import', { ...SLOW, skip: needsEtcd.skip || REDIS7.skip }, async t => {
  const [cluster, redis] = await Promise.all([
    startCluster(t, { shards: 2, replicas: 0, args: ['--cluster-node-timeout', '600000'], light: true }),
    startRedis(t, REDIS7),
  ])
  const [dir, scratch] = [tempDir(t), tempDir(t)]
  const run = (...args: string[]) => cluster.cli('import', '--temp-dir', scratch, ...args)
  const file = (name: string, bytes: Buffer): string => (writeFileSync(join(dir, name), bytes), join(dir, name))
  const library = (name: string, n: number): string =>
    `\xf5${text(`#!lua name=${name}\nredis.register_function('f',function()end)--${n}`)}`
  const first = file('first.rdb', rdbFile(`${library('l', 1)}\0${text('a')}${text('1')}`))
  const second = file('second.rdb', rdbFile(`${library('l', 1)}\0${text('b')}${text('2')}`))

  await t.test('bad input changes nothing', async t => {
    const cases: [string, Buffer, RegExp][] = [
      ['twin.rdb', rdbFile(`\0${text('a')}${text('2')}`), /twin.rdb.*key "a".*duplicate key/],
      ['code.rdb', rdbFile(library('l', 2)), /code.rdb.*Library 'l' already exists/],
      ['db.rdb', rdbFile(`\xfe\x03\0${text('c')}${text('1')}`), /database 3 has keys/],
      ['cut.rdb', rdbFile(`\0${text('c')}${text('1')}`).subarray(0, 12), /cut.rdb.*truncated/],
      ['log.aof', aofFile('FLUSHALL'), /log.aof.*must all be RDB files/],
    ]
    for (const [name, bytes, err] of cases) t.match(await run(first, file(name, bytes)), { status: 1, err }, name)
  })

  await t.test('one file for each shard', async t => {
    const out = /^Read 2 keys and 1 function libraries.*Compared 2 keys: no differences\n$/s
    t.match(await run(first, second), { status: 0, out })
    t.match(await run(first, second), { status: 1, err: /has keys and function libraries; --replace/ })
  })

  await t.test('a single dump with every type is added', async t => {
    await redis.client.lines(SAMPLE.filter(line => !/^(SELECT|SET other)/.test(line)))
    await redis.client.text('EVAL', LARGE, 0)
    const group = ['XGROUP CREATE large}stream g 0', 'XREADGROUP GROUP g c COUNT 1 STREAMS large}stream >']
    await redis.client.lines([...group, 'PEXPIREAT large-hash 9999999999999', 'SET a new', 'SAVE'])
    const result = await run(join(redis.dir, 'dump.rdb'), '--replace')
    t.match(result, { status: 0, out: /no differences/ })
    t.equal(result.err.match(/copying the large key/g)?.length, 2)
    t.match(await differences(redis, cluster.nodes[1], '--cluster', '--retries', '0'), {
      length: 2,
      0: /key "b" of database 0: missing/,
      1: /library "l": missing/,
    })
  })

  await t.test("Millrace's own file brings prefixes and policies", async t => {
    const source = await startMillrace(t)
    const prefix = ['XPREFIXSET h: MAXLEN 50', 'XPREFIXSET h: GROUP g FAIRBY t WEIGHT a 3 PAUSE 9999999']
    await source.client.lines([...prefix, 'XADD h:1 1 t a', 'XSCHEDULE h:2 IN 9999999 t b', 'SAVE'])
    await runTool(exportTool, source.dir, join(dir, 'own'))
    t.match(await run('--replace', join(dir, 'own')), { status: 0, out: /Compared 2 keys: no differences/ })
  })

  await t.test("a large stream keeps its IDMP window and its consumers' times", { skip: REDIS8.skip }, async t => {
    const source = await startRedis(t, REDIS8)
    await source.client.text('EVAL', LARGE, 0)
    const [, , id] = await source.client.lines([
      'DEL large-hash',
      'XCFGSET large}stream IDMP-DURATION 86400 IDMP-MAXSIZE 500',
      'XADD large}stream IDMP producer once * a b',
      'XGROUP CREATE large}stream g 0',
      'XGROUP CREATECONSUMER large}stream g unused',
      'XREADGROUP GROUP g c COUNT 4 STREAMS large}stream >',
      'XNACK large}stream g FAIL IDS 1 3',
      'XDEL large}stream 2',
      'SAVE',
    ])
    t.match(await run(join(source.dir, 'dump.rdb'), '--replace'), {
      status: 0,
      out: /no differences/,
      err: /large key/,
    })
    const clients = await Promise.all(cluster.nodes.map(({ port }) => RespClient.connect(port)))
    const found = await Promise.all(clients.map(client => client.text('EXISTS', 'large}stream')))
    const owner = clients[found.indexOf(':1\r\n')]
    const state = async (client: RespClient): Promise<string[] | null> =>
      words(await client.text('XINFO', 'STREAM', 'large}stream', 'FULL', 'COUNT', 1)).match(
        /(seen-time|active-time|idmp-\w+|.ids-\w+|pel-count|nacked-count) \S+/g,
      )
    const expected = await state(source.client)
    t.ok(expected?.includes('iids-tracked 1') && expected.includes('active-time -1'))
    t.same(await state(owner), expected)
    t.equal(await owner.text('XADD', 'large}stream', 'IDMP', 'producer', 'once', '*', 'a', 'b'), id)
  })

  t.same(readdirSync(scratch), [])
})

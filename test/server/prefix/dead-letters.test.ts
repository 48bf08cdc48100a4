// A dead letter stays until someone removes it, also under the prefix of the streams that it comes from.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { SLOW } from '../../support/slow.js'
import { QUIET } from '../delivery/timer-fixture.js'
import { caughtUp, startNode } from '../replication/harness.js'
import { findRedisServer, startRedisServer } from '../../support/redis-server.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import { assertPrefixesRight } from './invariants.js'
import { PrefixFixture, textOf } from './prefix-fixture.js'
import type { ReadReply } from './prefix-fixture.js'

t.setTimeout(600_000)

const HOSTILE = 'XPREFIXSET h: MAXLEN 1 MAXAGE 5000 DROP ANY MAXBACKLOG 1; XPREFIXSET h: GROUP audit'
const LETTERS = 3

/** Fails all that the group gets, and returns the keys that it came from. */
async function failAll(f: PrefixFixture, prefix = 'h:', group = 'g'): Promise<string[]> {
  const reply = ((await f.run(`XREADPREFIX ${prefix} ${group} ann`)) as ReadReply) ?? []
  for (const [key, entries] of reply) for (const [id] of entries) await f.run(`XNACK ${key} ${group} FATAL IDS 1 ${id}`)
  return reply.map(([key]) => key)
}

async function withLetters(t: Test, packedMaxBytes = 32_768): Promise<PrefixFixture> {
  const f = await PrefixFixture.start(t, { packedMaxBytes })
  await f.run(`${HOSTILE}; XPREFIXSET h: GROUP g DEADLETTER h:dead`)
  await f.repeat(LETTERS, 'XADD h:# * n #')
  await failAll(f)
  return f
}

async function assertLettersStay(f: PrefixFixture, key: string): Promise<void> {
  await f.replay()
  f.pass(0)
  for (const group of ['g', 'audit']) {
    f.t.notMatch(textOf(await f.run(`XREADPREFIX h: ${group} ann NOACK`)), key, `${group} gets no letter`)
  }
  for (let i = 0; i < 2; i++) f.pass(10_000)
  f.t.equal(await f.run(`XLEN ${key}`), LETTERS)
  assertPrefixesRight(f.server.keyspace)
}

for (const packedMaxBytes of [32_768, 0]) {
  const form = packedMaxBytes === 0 ? 'in pages' : 'packed'

  t.test(`the target gets no retention, MAXBACKLOG or group from its own prefix, ${form}`, async t => {
    const f = await withLetters(t, packedMaxBytes)
    await assertLettersStay(f, 'h:dead')
    t.same(await f.run('XINFO GROUPS h:dead'), [])
    t.hasStrict(await f.config('h:dead'), { maxlen: null, maxage: null, maxbacklog: null })
    t.equal(await f.run('XREDRIVE h:1 g'), 1)
    await f.run('XCFGSET h:dead MAXLEN 1')
    f.pass(1000)
    t.equal(await f.run('XLEN h:dead'), 1, 'its own retention applies')
  })

  t.test(`nor does a target that a stream has chosen, and that was full, ${form}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run(`${HOSTILE}; XPREFIXSET h: GROUP g`)
    await f.repeat(LETTERS - 1, 'XADD h:# * n #; XCFGSET h:# GROUP g DEADLETTER h:mine')
    await f.run('XADD h:mine * n old; XREADGROUP GROUP g ann STREAMS h:mine >')
    await failAll(f)
    await assertLettersStay(f, 'h:mine')
  })

  t.test(`a stream that was named by mistake is a queue again afterwards, ${form}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run('XPREFIXSET h: MAXLEN 9; XADD h:a 1 n 1; XPREFIXSET h: GROUP g DEADLETTER h:a')
    t.same([await f.read(), (await f.config('h:a')).maxlen], ['', null])
    await f.run('XPREFIXSET h: GROUP g DEADLETTER h:dead')
    await f.replay()
    t.same([await f.read(), (await f.config('h:a')).maxlen], ['h:a=1', 9])
  })
}

/** Each ends with the letters in `h:old`, or in `h:dead` if that exists. */
const CHANGES: Record<string, (f: PrefixFixture) => Promise<unknown>> = {
  'another DEADLETTER': f => f.run('XPREFIXSET h: GROUP g DEADLETTER h:next'),
  'DEADLETTER NONE': f => f.run('XPREFIXSET h: GROUP g DEADLETTER NONE'),
  'a new definition': f => f.run(`XPREFIXDEL h:; ${HOSTILE}; XPREFIXSET h: GROUP g`),
  'a shorter prefix': f => f.run('XPREFIXSET h MAXLEN 0 DROP ANY'),
  RENAME: f => f.run('RENAME h:dead h:old'),
  COPY: f => f.run('COPY h:dead h:old; DEL h:dead'),
  async 'DUMP and RESTORE'(f) {
    await f.client.restore('h:old', 0, await f.client.dumpBuffer('h:dead'))
    await f.run('DEL h:dead')
  },
  async 'dump-stream and load-stream'(f) {
    const file = join(tempDir(f.t), 'stream')
    await f.run('SAVE')
    await dumpStreamTool([f.dir, 'h:dead', file], QUIET)
    await f.run('DEL h:dead; XPREFIXSET h: GROUP g DEADLETTER NONE')
    await loadStreamTool([file, '--port', String(f.server.tcpPort)], QUIET)
  },
}

for (const [name, change] of Object.entries(CHANGES)) {
  t.test(`letters stay after ${name}`, SLOW, async t => {
    const f = await withLetters(t)
    await change(f)
    await assertLettersStay(f, (await f.run('EXISTS h:dead')) === 1 ? 'h:dead' : 'h:old')
  })
}

t.test('letters that are older than the prefix stay', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XGROUP CREATE h:a g 0 MKSTREAM; XCFGSET h:a GROUP g DEADLETTER h:dead')
  await f.repeat(LETTERS, 'XADD h:a # n #; XREADGROUP GROUP g ann STREAMS h:a >; XNACK h:a g FATAL IDS 1 #')
  await f.run(`${HOSTILE}; XPREFIXSET h: GROUP g`)
  await assertLettersStay(f, 'h:dead')
})

t.test('a letter that a client adds to a queue is a job', async t => {
  const f = await withLetters(t)
  const [[, fields]] = await f.client.xrange('h:dead', '-', '+')
  await f.client.xadd('h:again', '*', ...fields)
  await f.run('XPREFIXSET h: GROUP g MAXPENDING 5')
  t.equal(await f.read(), 'h:again=h:1')
})

t.test('two groups of a prefix do not get the letters of each other', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP a DEADLETTER h:dead-a; XPREFIXSET h: GROUP b DEADLETTER h:dead-b; XADD h:1 1 n 1')
  const keys = []
  for (const group of 'abab') keys.push(await failAll(f, 'h:', group))
  t.same(keys, [['h:1'], ['h:1'], [], []])
})

t.test('a letter passes on through other prefixes, but never comes round again', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET a: GROUP g DEADLETTER b:in; XPREFIXSET b: GROUP g DEADLETTER c:in')
  await f.run('XPREFIXSET c: GROUP g DEADLETTER b:back; XADD a:1 1 n 1')
  const keys = []
  for (const name of 'abcbc') keys.push(await failAll(f, `${name}:`))
  t.same([keys, await f.run('XLEN b:back')], [[['a:1'], ['b:in'], ['c:in'], [], []], 1])
})

t.test('a prefix that has only the letters applies to them', async t => {
  const f = await withLetters(t)
  await f.run('XPREFIXSET h:dead MAXLEN 2; XPREFIXSET h:dead GROUP alerts')
  await f.replay()
  t.hasStrict(await f.config('h:dead'), { maxlen: 2, maxage: null, drop: 'acked' })
  t.equal(textOf(await f.run('XREADPREFIX h:dead alerts ann NOACK')), 'h:dead=h:1,h:2,h:3')
  f.pass(1000)
  t.equal(await f.run('XLEN h:dead'), 2)
})

t.test('replicas have the letters, and a promoted one delivers none', SLOW, async t => {
  const [primary, replica] = await Promise.all([startNode(t), startNode(t)])
  await replica.follow(primary)
  await primary.say(...HOSTILE.split('; '), 'XPREFIXSET h: GROUP g DEADLETTER h:dead', 'XADD h:1 * n 1')
  const [id] = /\d+-\d+/.exec(await primary.say('XREADPREFIX h: g ann'))!
  await primary.say(`XNACK h:1 g FATAL IDS 1 ${id}`, 'XPREFIXSET h: GROUP g DEADLETTER NONE', 'DEL h:1')
  await caughtUp(primary.client, replica.client)
  t.equal(await replica.say('DEBUG DIGEST'), await primary.say('DEBUG DIGEST'))
  await replica.say('REPLICAOF NO ONE', 'XPREFIXSET h: GROUP late')
  for (const group of ['g', 'audit', 'late']) t.notMatch(await replica.say(`XREADPREFIX h: ${group} ann`), 'h:dead')
  t.equal(await replica.say('XLEN h:dead'), '1')
})

t.test(
  'a Redis replica gets them without a full sync',
  { ...SLOW, skip: !findRedisServer() && 'no redis-server' },
  async t => {
    const [primary, redis] = await Promise.all([startNode(t), startRedisServer()])
    t.teardown(() => redis.stop())
    const client = await RespClient.connect(redis.port)
    t.teardown(() => client.close())
    await primary.say('XPREFIXSET h: GROUP g DEADLETTER h:dead', 'XADD h:1 1 n 1', 'XREADPREFIX h: g ann')
    await primary.say('CONFIG SET repl-allow-loss yes')
    await client.text('REPLICAOF', '127.0.0.1', primary.port)
    await caughtUp(primary.client, client)
    await primary.say('XNACK h:1 g FATAL IDS 1 1')
    await caughtUp(primary.client, client)
    t.equal(await client.text('XLEN', 'h:dead'), ':1\r\n')
    t.match(await primary.say('INFO stats'), /sync_full:1\b/)
  },
)

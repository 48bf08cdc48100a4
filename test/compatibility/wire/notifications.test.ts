// Subkey notifications and those of replaced values. With Redis 8.8 at hand, it must publish the same.

import t from 'tap'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { needsRedis8, startReference } from '../differential/reference.js'
import { startInProcess } from '../../support/in-process.js'
import { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'

/** A command as typed into redis-cli, then '<channel> <message>' of each notification. */
type Step = readonly [command: string, ...heard: string[]]

const events = (letters: string): Step => [`CONFIG SET notify-keyspace-events ${letters}`]
const fields = (command: string, ...messages: string[]): Step => [
  command,
  ...messages.map(message => `__subkeyspace@0__:h ${message}`),
]
const keys = (command: string, heard: string): Step => [
  command,
  ...heard.split(', ').map(message => `__keyevent@0__:${message}`),
]

const SUBKEYS: readonly Step[] = [
  events('hKSTIV'),
  [
    'HSET h a 1 bb 2',
    '__keyspace@0__:h hset',
    '__subkeyspace@0__:h hset|1:a,2:bb',
    '__subkeyevent@0__:hset 1:h|1:a,2:bb',
    '__subkeyspaceitem@0__:h\na hset',
    '__subkeyspaceitem@0__:h\nbb hset',
    '__subkeyspaceevent@0__:hset|h 1:a,2:bb',
  ],
  events('hTI'),
  ['HSET "k\\n" "\\xc3\\xa9" 1 "" 2', '__subkeyevent@0__:hset 2:k\n|2:\xc3\xa9,0:'],
  events('gS'),
  ['HSET h a 1'],
  events('AS'),
  ['SET string 1'],
  fields('HMSET h c 1 d 2 c 3', 'hset|1:c,1:d,1:c'),
  fields('HSETNX h c 1'),
  fields('HSETNX h e 1', 'hset|1:e'),
  fields('HINCRBY h c 1', 'hincrby|1:c'),
  fields('HINCRBYFLOAT h c 1', 'hincrbyfloat|1:c'),
  fields('HDEL h none e e', 'hdel|1:e'),
  fields('HEXPIRE h 1000 FIELDS 4 a a none bb', 'hexpire|1:a,1:a,2:bb'),
  fields('HEXPIRE h 1000 NX FIELDS 2 a c', 'hexpire|1:c'),
  fields('HPERSIST h FIELDS 3 a a d', 'hpersist|1:a'),
  fields('HEXPIRE h 0 FIELDS 2 c c', 'hdel|1:c'),
  fields('HGETEX h EX 1000 FIELDS 3 a a none', 'hexpire|1:a,1:a'),
  fields('HGETEX h PERSIST FIELDS 3 a a d', 'hpersist|1:a'),
  fields('HGETEX h EXAT 1 FIELDS 2 a a', 'hdel|1:a'),
  fields('HSETEX h EX 1000 FIELDS 2 a 1 q 1', 'hset|1:a,1:q', 'hexpire|1:a,1:q'),
  fields('HSETEX h EXAT 1 FIELDS 1 n 1', 'hset|1:n', 'hdel|1:n'),
  fields('HGETDEL h FIELDS 6 a a none bb d q', 'hdel|1:a,2:bb,1:d,1:q'),
]

const OVERWRITES: readonly Step[] = [
  ['FLUSHALL'],
  events('AEnoc'),
  keys('SET a 1', 'new a, set a'),
  keys('SET a 2', 'overwritten a, set a'),
  keys('SET a 3 EX 1000', 'overwritten a, set a, expire a'),
  keys('SETEX a 1000 3', 'overwritten a, set a, expire a'),
  keys('GETSET a 1', 'overwritten a, set a'),
  keys('MSET a 1 b 1', 'overwritten a, set a, new b, set b'),
  keys('INCR a', 'incrby a'),
  keys('BITOP NOT b a', 'overwritten b, set b'),
  keys('SADD s 1', 'new s, sadd s'),
  keys('SUNIONSTORE a s', 'overwritten a, type_changed a, sunionstore a'),
  keys('ZUNIONSTORE a 1 s', 'overwritten a, type_changed a, zunionstore a'),
  keys('SORT s STORE a', 'overwritten a, type_changed a, sortstore a'),
  keys('SET a 1', 'overwritten a, type_changed a, set a'),
  keys('COPY s a REPLACE', 'new a, copy_to a, overwritten a, type_changed a'),
  keys('RENAME s a', 'new a, rename_from s, rename_to a, overwritten a'),
  keys(
    `EVAL "return redis.call('RESTORE', 'b', 0, redis.call('DUMP', 'a'), 'REPLACE')" 0`,
    'new b, restore b, overwritten b, type_changed b',
  ),
  keys('SUNIONSTORE a none', 'del a'),
]

/** Returns a function that checks one step. */
async function listen(t: Test, port: number): Promise<(step: Step) => Promise<void>> {
  const [client, listener] = [await RespClient.connect(port), await RespClient.connect(port)]
  t.teardown(() => [client, listener].forEach(each => each.close()))
  await listener.command('PSUBSCRIBE', '*')
  return async ([command, ...expected]) => {
    const [reply] = await client.lines([command, 'PUBLISH end end'])
    const heard: string[] = reply.startsWith('-') ? [reply] : []
    for (;;) {
      const [, , , , , , channel, , message] = (await listener.reply()).toString('latin1').split('\r\n')
      if (channel === 'end') break
      heard.push(`${channel} ${message}`)
    }
    t.same(heard, expected, command)
  }
}

t.test('hash commands name their fields, and replaced values are announced', async t => {
  const check = await listen(t, (await startInProcess(t, tempDir(t))).port)
  for (const step of [...SUBKEYS, ...OVERWRITES]) await check(step)
})

t.test('Redis 8.8 publishes the same', needsRedis8, async t => {
  const redis = await startReference()
  t.teardown(() => redis.stop())
  const check = await listen(t, redis.port)
  for (const step of [...SUBKEYS, ...OVERWRITES]) await check(step)
})

t.test('expired fields are named', async t => {
  const clock = new FakeClock(1_800_000_000_000)
  const { port, server } = await startInProcess(t, tempDir(t), {}, undefined, { clock })
  server.activeExpire = false
  const check = await listen(t, port)
  for (const step of [['HSET h a 1 b 2'], ['HPEXPIRE h 10 FIELDS 1 b'], events('hS')] as const) await check(step)
  clock.advance(100)
  await check(fields('HLEN h', 'hexpired|1:b'))
})

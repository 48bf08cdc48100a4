// The commands on job records at their limits, and with jobs that they must leave alone.

import t from 'tap'
import { until } from '../../support/until.js'
import { jobRig, KEEP_MS, objectOf } from './job-rig.js'
import { START_MS } from './timer-fixture.js'

t.test('the longest ID, progress, error and result are stored, and survive a restart', async t => {
  const { f, read, get, all } = await jobRig(t)
  const [id, progress, error, result] = [256, 1024, 1024, 65_536].map((length, i) => String(i).repeat(length))
  await f.run(`XADD s 1 job ${id}`)
  await f.run(`XNACK s g FAIL IDS 1 ${await read()} REASON ${error}`)
  f.pass(500)
  await f.run(`XJOBDONE s g ${await read()} ${result} ${progress}`)
  await f.replay()
  t.has(await get(id), { state: 'done', progress, error, result })
  t.equal((await all(Array(256).fill('a').join(' '))).length, 256)
  for (const bad of ['', `${id}x`]) {
    for (const command of ['XJOBGET', 'XJOBFIELDS', 'XJOBCANCEL'])
      await t.rejects(f.client.call(command, 's', bad), /1 to 256 bytes/)
  }
})

t.test('the ID is the last value of its field, and never comes from another word', async t => {
  const { f, states, info } = await jobRig(t)
  await f.run('XADD s 1 job a job b; XADD s 2 job c jab d; XADD s 3 k job e f')
  t.equal(await states('abcde'), 'none waiting waiting none none')
  t.has(await info(), { open: 2 })
})

t.test('an empty progress keeps the last one, and only a running job takes an outcome', async t => {
  const { f, add, read, all } = await jobRig(t)
  await add('abc')
  await read(2)
  await f.run('XEXTEND s g c IDS 1 1 PROGRESS 40; XNACK s g FAIL IDS 1 2 REASON first')
  await f.client.call('XEXTEND', 's', 'g', 'c', 'IDS', 1, 1, 'PROGRESS', '')
  await f.run('XNACK s g FAIL IDS 2 2 3 REASON second')
  await f.client.call('XJOBDONE', 's', 'g', 1, 'r', '', 3, 'r', '')
  const [a, b, c] = await all('a b c')
  t.has([a, b], [{ state: 'done', progress: '40' }, { error: 'first' }])
  t.same(c, { state: 'waiting', attempt: 0, entry: '3-0', added: START_MS })
  await f.run('XJOBCANCEL s b')
  t.has(await all('b'), [{ attempt: 1, started: START_MS }])
  t.same(await f.run('XJOBENDED s 0 RESULTS 9'), [2, ['a', 'b'], ['r', null]])
})

t.test('a redriven job keeps its time, error and fields, and an entry without an ID gets no record', async t => {
  const { f, add, read, get, info } = await jobRig(t)
  await add('a')
  await f.run('XADD s 2 without id')
  await read(2)
  await f.run('XNACK s g FATAL IDS 2 1 2 REASON bad; XTRIM s MAXLEN 0')
  t.same([await f.run('XJOBFIELDS s a'), await f.run('XJOBFIELDS s unknown')], [null, null])
  f.pass(100)
  t.equal(await f.run('XREDRIVE s g'), 2)
  t.has(await get('a'), { state: 'waiting', attempt: 0, added: START_MS, error: 'bad' })
  t.same(await f.run('XJOBFIELDS s a'), ['job', 'a', 'k', 'a'])
  t.has(await info(), { open: 1, ended: 0 })
})

t.test('an entry that was scheduled without a record gets one only if its ID is valid and free', async t => {
  const { f, all, info } = await jobRig(t)
  await f.run('XJOBSET s NONE')
  for (const fields of ['job a', 'job b', `job ${'x'.repeat(257)}`, 'without id'])
    await f.run(`XSCHEDULE s IN 100 ${fields}`)
  await f.run('XJOBSET s g job; XADD s 1 job a; XSCHEDULE s NAME n IN 100 named plain')
  await until(async () => (f.pass(100), (await f.run('XLEN s')) === 6))
  t.has(await all('a b'), [{ entry: '1-0' }, { state: 'waiting' }])
  t.has(await info(), { open: 2 })
})

t.test('a wait returns what it knows at its timeout, and notices a trim', async t => {
  const { f, add } = await jobRig(t)
  const whileTimePasses = async (reply: Promise<unknown>): Promise<unknown> => {
    let hasArrived = false
    await Promise.all([reply.finally(() => (hasArrived = true)), until(() => (f.clock.advance(400), hasArrived))])
    return reply
  }
  await add('a')
  t.same(await f.run('XJOBENDED s 0'), [0, []])
  t.same(await f.run('MULTI; XJOBENDED s 0 BLOCK 0; EXEC'), [[0, []]])
  t.same(await whileTimePasses(f.run('XJOBENDED s 0 BLOCK 1 RESULTS 9')), [0, [], []])
  t.has(objectOf(await whileTimePasses(f.run('XJOBWAIT s a 1'))), { state: 'waiting' })
  const ended = f.connect().call('XJOBWAIT', 's', 'a', 0)
  await until(async () => (await f.client.info('clients')).includes('blocked_clients:1'))
  await f.run('XTRIM s MAXLEN 0')
  t.has(objectOf(await whileTimePasses(ended)), { state: 'cancelled' })
})

t.test('records move to another group once all jobs have ended, and NONE forgets every ID', async t => {
  const { f, add, info } = await jobRig(t)
  await add('a')
  await f.run('XJOBCANCEL s a; XGROUP CREATE s NONE $; XJOBSET s NONE id; XJOBADD s 0 id b')
  t.has(await info(), { group: 'NONE', field: 'id', keep: KEEP_MS, open: 1, ended: 1 })
  t.equal(await f.run('XJOBSET s NONE; XJOBSET s NONE'), 'OK')
  await f.run('XJOBSET s g job')
  t.same(await info(), { group: 'g', field: 'job', keep: 86_400_000, open: 0, ended: 0, bytes: 0, duplicates: 0 })
})

t.test('the cancellation of a scheduled job wakes those who wait', async t => {
  const { f } = await jobRig(t)
  await f.run('XJOBADD s 9000 job a')
  const ended = f.connect().call('XJOBENDED', 's', '$', 'BLOCK', 0)
  await until(async () => (await f.client.info('clients')).includes('blocked_clients:1'))
  await f.run('XJOBCANCEL s a')
  t.same(await ended, [1, ['a']])
})

t.test("another group's progress, failure and redrive leave a record alone", async t => {
  const { f, add, get } = await jobRig(t)
  await add('a')
  const before = await get('a')
  await f.run('XGROUP CREATE s h 0; XCFGSET s GROUP h DEADLETTER dead; XREADGROUP GROUP h c STREAMS s >')
  t.equal(await f.run('XEXTEND s h c IDS 1 1 PROGRESS 40; XNACK s h FATAL IDS 1 1 REASON bad; XREDRIVE s h'), 1)
  t.same(await get('a'), before)
})

// Job records follow every command that changes their jobs.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../../support/until.js'
import { jobRig, KEEP_MS, objectOf } from './job-rig.js'
import { START_MS } from './timer-fixture.js'

for (const policy of ['', 'FAIRBY k ORDERBY k']) {
  const under = policy || 'no index'

  t.test(`${under}: a record shows each step of its job, also from a cold cache`, async t => {
    const { f, get, read } = await jobRig(t, policy)
    const expect = async (record: object) => {
      await unloadEverything(f.server)
      t.strictSame(await get('a'), { added: START_MS, ...record })
      await unloadEverything(f.server)
    }
    t.equal(await f.run('XJOBADD s 100 job a n 1'), 1)
    await expect({ state: 'scheduled', attempt: 0, due: START_MS + 100 })
    t.strictSame(await f.run('XJOBFIELDS s a'), ['job', 'a', 'n', '1'])
    f.pass(100)
    const entry = `${START_MS + 100}-0`
    await until(async () => (f.pass(0), (await f.run('XLEN s')) === 1))
    await expect({ state: 'waiting', attempt: 0, entry })
    t.strictSame(await f.run('XJOBFIELDS s a'), ['job', 'a', 'n', '1'])
    await read()
    f.pass(900)
    await f.run(`XEXTEND s g c IDS 1 ${entry} DELIVERY 1 PROGRESS 40; XEXTEND s g other IDS 1 ${entry} PROGRESS 99`)
    await f.replay()
    await expect({ state: 'running', attempt: 1, entry, consumer: 'c', started: START_MS + 100, progress: '40' })
    await f.run(`XNACK s g FAIL IDS 1 ${entry} REASON boom`)
    await expect({ state: 'waiting', attempt: 1, entry, started: START_MS + 100, due: START_MS + 1500, error: 'boom' })
    f.pass(500)
    await read()
    f.pass(7)
    t.equal(await f.run(`XJOBDONE s g ${entry} sent 100 ${entry} again 1 9-9 none 1`), 1)
    await f.replay()
    const times = { started: START_MS + 1500, ended: START_MS + 1507 }
    await expect({ state: 'done', attempt: 2, entry, ...times, progress: '100', error: 'boom', result: 'sent' })
  })

  t.test(`${under}: timeouts make a job dead, and a redrive opens it again, even after its record expired`, async t => {
    const { f, add, get, read, states } = await jobRig(t, policy)
    await add('ab')
    for (let i = 0; i < 3; i++) await read(2).then(() => f.pass(31_000))
    t.has(await get('a'), { state: 'dead', attempt: 2, error: 'timeout' })
    await f.run('XTRIM s MAXLEN 0; XREDRIVE s g COUNT 1')
    f.pass(KEEP_MS + 1000)
    t.equal(await states('ab'), 'waiting none')
    await f.run('XREDRIVE s g')
    await read(2)
    await f.run('XACK s g 1; XACKDEL s g IDS 1 2')
    t.equal(await states('ab'), 'done done')
    await f.replay()
  })

  t.test(`${under}: a job is cancelled in any state, and a late success does not undo that`, async t => {
    const { f, add, read, states, info } = await jobRig(t, policy)
    await add('abcd')
    await read(2)
    await f.run('XNACK s g FAIL IDS 1 2; XJOBADD s 50 job e')
    await f.run(`XUNSCHEDULE s ${await f.run('XSCHEDULE s IN 50 job f')}`)
    t.strictSame(await Promise.all([...'abdeaz'].map(id => f.run(`XJOBCANCEL s ${id}`))), [2, 1, 1, 1, 0, 0])
    await f.run('XJOBDONE s g 1 late 1')
    t.equal(await states('abcdef'), 'cancelled cancelled waiting cancelled cancelled cancelled')
    t.has(await info(), { open: 1, ended: 5 })
    f.pass(1000)
    t.strictSame(await read(9), ['3-0'])
    await f.replay()
  })

  for (const [commands, expected] of [
    ['XTRIM s MAXLEN 1', 'running cancelled cancelled waiting'],
    ['XTRIM s MAXLEN 0 DELREF', 'cancelled cancelled cancelled cancelled'],
    ['XDEL s 2 3', 'running cancelled cancelled waiting'],
    ['XGROUP DELCONSUMER s g c; XGROUP SETID s g 3', 'waiting waiting cancelled waiting'],
    ['XGROUP DESTROY s g; XTRIM s MAXLEN 2', 'cancelled cancelled waiting waiting'],
    ['XCFGSET s GROUP g FAIRBY k; XTENANT PURGE s g d', 'running waiting waiting cancelled'],
  ]) {
    t.test(`${under}: records are true right after ${commands}, and are then ended`, SLOW, async t => {
      const { f, add, read, states, info } = await jobRig(t, policy)
      await add('abcd')
      await read(2)
      await f.run(`XNACK s g FAIL IDS 1 2; ${commands}`)
      t.equal(await states('abcd'), expected)
      await f.replay()
      f.pass(1000)
      t.equal(await states('abcd'), expected)
      t.has(await info(), { ended: expected.match(/cancelled/g)!.length })
    })
  }
}

t.test('no command adds an ID that has a record, until that has expired', async t => {
  const { f, add, read, info } = await jobRig(t)
  await add('a')
  const token = await f.run('XSCHEDULE s IN 9000000 job b')
  const again = (id: string) =>
    Promise.all(
      ['XADD s *', 'XSCHEDULE s IN 1', 'XJOBADD s 0', 'XJOBADD s 5'].map(start => f.run(`${start} job ${id}`)),
    )
  await read()
  await f.run('XACK s g 1; XADD s 2 without id')
  f.pass(KEEP_MS - 1)
  t.strictSame(
    [await again('a'), await again('b')],
    [
      ['1-0', '0-0', 0, 0],
      ['0-0', token, 0, 0],
    ],
  )
  t.has(await info(), { open: 1, ended: 1, duplicates: 8 })
  t.equal(await f.run('XLEN s'), 2)
  f.pass(1000)
  t.equal(await f.run('XJOBADD s 0 job a'), 1)
  await f.replay()
})

t.test('a refused job leaves no record, and another group ends none', async t => {
  const { f, add, states } = await jobRig(t)
  await add('a')
  await t.rejects(f.run('XCFGSET s MAXBACKLOG 1; XJOBADD s 0 job b'), /BACKLOG/)
  await f.run('XGROUP CREATE s other 0; XREADGROUP GROUP other c STREAMS s >; XJOBDONE s other 1 r p')
  t.equal(await states('ab'), 'waiting none')
})

t.test('each run of a named schedule has a record of its own', async t => {
  const { f, get } = await jobRig(t)
  await f.run('XSCHEDULE s NAME n EVERY 1000 job report')
  for (const dueMs of [START_MS + 1000, START_MS + 2000]) {
    f.pass(1000)
    t.has(await get(`report@${dueMs}`), { state: 'waiting' })
  }
  t.equal(await f.contents('s'), `report@${START_MS + 1000} report@${START_MS + 2000}`)
  await f.replay()
})

t.test('clients wait for one job, or for any', async t => {
  const { f, add, read } = await jobRig(t)
  await add('abc')
  await read(2)
  t.has(objectOf(((await f.run('MULTI; XJOBWAIT s a 0; EXEC')) as unknown[])[0]), { state: 'running' })
  t.equal(await f.run('XJOBWAIT s unknown 0'), null)
  const [a, c] = [...'ac'].map(id => f.connect().call('XJOBWAIT', 's', id, 0))
  const any = f.connect().call('XJOBENDED', 's', '$', 'BLOCK', 0)
  await until(async () => (await f.client.info('clients')).includes('blocked_clients:3'))
  await f.run('XACK s g 2')
  t.strictSame(await any, [1, ['b']])
  await f.run('XJOBDONE s g 1 r p')
  t.has(objectOf(await a), { state: 'done', result: 'r' })
  t.strictSame(
    [await f.run('XJOBENDED s 0'), await f.run('XJOBENDED s 99 BLOCK 0')],
    [
      [2, ['b', 'a']],
      [2, []],
    ],
  )
  t.strictSame(await f.run('XJOBENDED s 0 RESULTS 0'), [2, ['b', 'a'], ['', null]])
  t.strictSame(await f.run('XJOBENDED s 1 RESULTS 1'), [2, ['a'], ['r']])
  await Promise.all([t.rejects(c, /NOJOBS/), f.run('DEL s')])
})

t.test('settings change with jobs in flight, and records keep an idle stream', async t => {
  const { f, add, read, states, info } = await jobRig(t)
  await add('ab')
  await read(2)
  await t.rejects(f.run('XGROUP CREATE s h $; XJOBSET s h job'), /follow the group 'g'/)
  await f.run('XCFGSET s MAXLEN 0 IDLETTL 1; XACK s g 1; XJOBSET s g other')
  for (let i = 0; i < 3; i++) f.pass(3000)
  await f.run('XACK s g 2; XJOBSET s g other KEEP 8000')
  for (let i = 0; i < 3; i++) f.pass(1000)
  t.equal(await states('ab'), 'none done')
  await f.run('XJOBSET s NONE')
  t.equal(await info(), null)
  await f.replay()
})

t.test('bad input is refused, and changes nothing', async t => {
  const { f, add, read } = await jobRig(t)
  await add('a')
  await read()
  const digest = await f.run('DEBUG DIGEST')
  for (const [command, error] of [
    [`XADD s * job ${'x'.repeat(257)}`, /1 to 256 bytes/],
    ['XJOBADD s 0 f v', /needs its ID in the field 'job'/],
    ['XJOBADD s -1 job b', /the delay must be/],
    ['XJOBADD s 0 job b f', /wrong number/],
    ['XJOBADD none 0 job b', /NOJOBS/],
    [`XJOBDONE s g 1 ${'x'.repeat(65_537)} p`, /at most 65536 bytes/],
    ['XJOBDONE s g 1 r p 2', /wrong number/],
    [`XEXTEND s g c IDS 1 1 PROGRESS ${'x'.repeat(1025)}`, /at most 1024 bytes/],
    ['XEXTEND s g c IDS 1 1 PROGRESS 1 2', /one value for each ID/],
    [`XJOBGET s${' a'.repeat(257)}`, /at most 256 IDs/],
    ['XJOBSET s none job', /NOGROUP/],
    ['XJOBSET s g job KEEP 999', /KEEP must be/],
    ['XCFGRESTORE s JOBS E junk', /malformed/],
  ] as const)
    await t.rejects(f.run(command), error)
  t.equal(await f.run('DEBUG DIGEST'), digest)
})

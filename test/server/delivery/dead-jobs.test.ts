// A dead job is counted, listed, retried and removed for as long as its letter exists.

import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { JOB_TREE } from '../../../src/types/queue/jobs/job-indexes.js'
import { ENDS } from '../../../src/types/queue/jobs/job-times.js'
import { encodeJob, newJob } from '../../../src/types/queue/jobs/job-record.js'
import { rowsOf } from '../../../src/types/queue/jobs/job-rows.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { until } from '../../support/until.js'
import { jobRig, KEEP_MS, objectOf } from './job-rig.js'
import { QUIET, START_MS, TimerFixture } from './timer-fixture.js'

async function withDead(t: Test, count: number, before = 'PING') {
  const rig = await jobRig(t)
  const kill = async (jobs = 1) =>
    rig.f.run(`XNACK s g FATAL IDS ${jobs} ${(await rig.read(jobs)).join(' ')} REASON bad`)
  await rig.f.run(before)
  await rig.f.repeat(count, 'XADD s # job j# tenant t#')
  await kill(count)
  return { ...rig, kill }
}

t.test('its ID serves no other tenant, also after its record has expired', async t => {
  const { f } = await withDead(t, 2)
  f.pass(KEEP_MS + 1000)
  t.match(await f.run('XJOBADD s 0 job j1 tenant other').catch(String), /in use with another tenant/)
  t.equal(await f.run('XJOBADD s 0 job j2 tenant t2'), 1)
  t.equal(await f.run('XJOBREMOVE s IDS 1 j1; XJOBADD s 0 job j1 tenant other'), 1)
})

t.test('it outlasts its record, its entry and the name of its queue', async t => {
  const { f, counts, get, details, ids } = await withDead(t, 3)
  f.pass(KEEP_MS + 1000)
  await f.run('XTRIM s MAXLEN 0')
  await f.replay()
  t.equal(await get('j1'), null)
  t.has(await details('j1'), { state: 'dead', fields: ['job', 'j1'], failures: [[1, START_MS, 'bad', '']] })
  await f.run('COPY s copy')
  t.has(await counts('copy'), { dead: 0 })
  await f.run('RENAME s r; XCFGSET s QUEUE GROUP g DEADLETTER dead')
  await f.replay()
  t.same(await f.run('XJOBREMOVE s 0 STATE dead'), ['0', 0], 'a new queue with the old name')
  t.equal(await ids('dead', { key: 'r' }), 'j3 j2 j1')
  t.same([await f.run('XJOBRETRY r IDS 2 j1 none'), await f.run('XJOBREMOVE r IDS 1 j2')], [1, 1])
  t.has(await counts('r'), { dead: 1, waiting: 1 })
  t.equal(await f.run('XLEN dead'), 1)
  await f.replay()
  await f.close(true)
  t.equal(await checkTool([f.dir], QUIET), 0)
})

for (const before of ['PING', 'XADD dead 1 foreign entry']) {
  t.test(`it goes with its letter, after ${before}`, async t => {
    const { f, counts, get } = await withDead(t, 300, before)
    const steps = {
      [`XDEL dead ${START_MS}-280`]: 299,
      [`XDELLETTERS s g LETTERS 1 ${START_MS}-7`]: 298,
      'XJOBREMOVE s LETTERS IDS 1 j1': 297,
      'XREDRIVE s g COUNT 2': 295,
      [`XDEL dead ${START_MS}-299`]: 294,
      'XTRIM dead MAXLEN 10': 10,
      'RENAME dead other': 0,
      'XCFGSET s GROUP g DEADLETTER other': 10,
      'DEL other': 0,
    }
    for (const [step, dead] of Object.entries(steps)) t.has(await f.run(step).then(() => counts()), { dead }, step)
    t.has(await get('j1'), { state: 'dead' })
    await f.replay()
  })
}

t.test('an idle queue notices a trim of its letters without being asked', async t => {
  const { f, info } = await withDead(t, 2)
  f.pass(KEEP_MS + 1000)
  f.pass(5000)
  await f.run('XTRIM dead MAXLEN 0')
  f.pass(60_000)
  t.has(await info(), { bytes: 0 })
})

t.test('of the dead jobs of a reused ID, only the newest is retried, and all are removed', async t => {
  const { f, kill, counts, bulk } = await withDead(t, 1)
  const reuse = () => f.run('XJOBADD s JOBS REUSE 0 2 job j1 tenant t1')
  await reuse()
  t.equal(await bulk('XJOBRETRY s', 'dead'), 0)
  await kill()
  f.pass(KEEP_MS + 1000)
  t.equal(await bulk('XJOBRETRY s', 'dead'), 1)
  await kill()
  await reuse()
  t.has(await counts(), { dead: 2, waiting: 1 })
  await f.replay()
  t.equal(await f.run('XJOBREMOVE s IDS 1 j1 STATE done'), 0)
  t.same([await f.run('XJOBREMOVE s IDS 1 j1'), await f.run('XLEN s'), await f.run('XLEN dead')], [3, 0, 0])
})

t.test('a filter retries an earlier dead job of an ID that has no record', async t => {
  const { f, read, bulk, details } = await withDead(t, 1)
  f.pass(KEEP_MS + 1000)
  await f.run('XJOBADD s 0 job j1 tenant t1 name later')
  await f.run(`XNACK s g FATAL IDS 1 ${await read(1)} REASON worse`)
  f.pass(KEEP_MS + 1000)
  t.equal(await bulk('XJOBRETRY s', 'dead ERROR bad'), 1)
  const { state, name } = await details('j1')
  t.same([state, name], ['waiting', undefined])
})

t.test('a job whose letter waits is dead like any other', async t => {
  const { f, counts, read, details } = await withDead(t, 4, 'SET dead blocked')
  f.pass(KEEP_MS + 1000)
  t.has(await counts(), { dead: 4 })
  await f.run('XJOBRETRY s IDS 1 j1; XJOBREMOVE s IDS 1 j2; XACK s g 3; DEL dead')
  t.same(await read(9), ['1-0'])
  f.pass(2000)
  t.has(await counts(), { dead: 1, running: 1 })
  t.match(await details('j4'), { letter: /^\d+-0$/ })
  await f.replay()
})

t.test('KEEPDEAD removes records and letters, and only with the right to those', async t => {
  const { f, counts, kill, get } = await withDead(t, 300)
  await f.run('XCFGSET s QUEUE; XTRIM s MAXLEN 0; ACL SETUSER ann on nopass +@all ~s')
  const ann = f.connect()
  await ann.auth('ann', 'x')
  const denied = 'XCFGSET s QUEUE KEEPDEAD 1000;XJOBREMOVE s IDS 1 j1;XJOBRETRY s 0 STATE dead;XJOBDETAILS s j1'
  for (const [name, ...args] of denied.split(';').map(one => one.split(' ')))
    await t.rejects(ann.call(name, args), /NOPERM/)
  await f.run('XCFGSET s QUEUE KEEPDEAD 5000')
  f.pass(3000)
  await f.run('XJOBADD s 0 job late')
  await kill()
  t.has(await counts(), { dead: 301 })
  await f.replay()
  for (const ms of [2000, 10]) f.pass(ms)
  t.same([(await counts()).dead, await f.run('XLEN dead'), await get('j1')], [1, 1, null])
  await f.run('XCFGSET s QUEUE KEEPDEAD NONE')
  f.pass(2 * KEEP_MS)
  t.has(await counts(), { dead: 1 })
})

t.test('jobs as format version 13 has them are indexed in steps, across a restart', async t => {
  // Their records and letters need more steps than one command takes.
  const { f, counts, ids, details, read, kill, bulk } = await withDead(t, 1600)
  f.pass(KEEP_MS + 1000)
  await f.run('XJOBADD s JOBS 0 2 job a tenant t7 0 2 job b tenant t7 0 1 job c; XJOBCANCEL s c')
  await kill()
  await f.run(`XACK s g ${await read()}`)
  const jobs = policyOf(f.server.keyspace.database(0).peek('s')!.value as Stream)!.jobs!
  const old = [...'abc'].flatMap(id => {
    const { location, addedMs, outcome, ending, endedMs, error, attempt } = jobs.get(id)!
    const record = { ...newJob(id, location, addedMs), outcome, ending, endedMs, error, attempt }
    return [Buffer.from(location, 'latin1'), encodeJob(record)]
  })
  await f.run(`XJOBSET s NONE; XCFGRESTORE s JOBSETTINGS g job ${KEEP_MS}`)
  t.same([...rowsOf(jobs)], [])
  await f.client.call('XCFGRESTORE', 's', 'JOBS', ...old)
  for (const tree of [JOB_TREE.CANCELLATIONS, JOB_TREE.DEATHS]) jobs.policy.tree(tree).clear()
  await t.rejects(f.run('SAVE; XJOBCOUNTS s'), /TRYAGAIN/)
  await f.replay()
  f.pass(1000)
  t.has(await counts(), { dead: 1601, done: 1, cancelled: 1 })
  t.same([await ids('dead TENANT t7'), await ids('done TENANT t7')], ['a j7', 'b'])
  t.has(await details('j7'), { ended: START_MS, failures: [[1, START_MS, 'bad', '']] })
  t.same([await bulk('XJOBRETRY s', 'dead TENANT t7'), await bulk('XJOBREMOVE s', 'dead')], [2, 1599])
  t.same([await ids('waiting'), await f.contents('s')], ['j7 a', 'j7 a b c'])
  await f.replay()
  await f.close(true)
  t.equal(await checkTool([f.dir], QUIET), 0)
})

t.test('a replica indexes the old jobs that its primary had indexed already', async t => {
  const { f, add, read } = await jobRig(t)
  const replica = await TimerFixture.start(t)
  await add('ab')
  await f.run(`XACK s g ${await read()}; XJOBCANCEL s b`)
  await replica.run(`REPLICAOF 127.0.0.1 ${f.server.tcpPort}`)
  await until(async () => (await replica.run('EXISTS s').catch(() => 0)) === 1)
  const policy = policyOf(replica.server.keyspace.database(0).peek('s')!.value as Stream)!
  policy.tree(JOB_TREE.CANCELLATIONS).clear()
  policy.setCounter(ENDS.last, 0)
  t.has(objectOf(await replica.run('XJOBCOUNTS s')), { done: 1, cancelled: 1 })
  // A shutdown would wait for the replica by a clock that stands still.
  await replica.run('REPLICAOF NO ONE')
  await until(async () => String(await f.run('INFO replication')).includes('connected_slaves:0'))
})

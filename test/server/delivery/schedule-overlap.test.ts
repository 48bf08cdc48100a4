// XSCHEDULE … NOOVERLAP adds no run while the job of the last run is open.

import t from 'tap'
import type { Test } from 'tap'
import { JobQueue } from '../../../client/src/delivery/index.js'
import { unloadEverything } from '../../support/unload.js'
import { jobRig } from './job-rig.js'
import { copyByFile } from './stream-file-copy.js'
import { START_MS, TimerFixture } from './timer-fixture.js'

const SET = 'XSCHEDULE s NAME n NOOVERLAP EVERY 1000 job n'
const FIRST = `n@${START_MS + 1000}`
const DAY_MS = 86_400_000

/** A schedule whose first run waits. */
async function afterFirstRun(t: Test, set = SET) {
  const rig = await jobRig(t)
  await rig.f.run(set)
  const runsAfter = (ms: number) => (rig.f.pass(ms), rig.f.run('XLEN s'))
  t.equal(await runsAfter(1000), 1)
  return { ...rig, runsAfter }
}

t.test('runs are skipped while the last one waits, runs or awaits a retry, and are not made up for', async t => {
  const { f, read, runsAfter } = await afterFirstRun(t)
  t.equal(await runsAfter(1000), 1)
  const [id] = await read()
  t.equal(await runsAfter(1000), 1)
  await f.run(`XNACK s g FAIL IDS 1 ${id}`)
  t.equal(await runsAfter(1000), 1)
  await f.run(`XACK s g ${await read()}`)
  t.equal(await runsAfter(999), 1)
  t.equal(await runsAfter(1), 2)
  t.equal(await runsAfter(1000), 2)
  t.equal(await f.contents('s'), `${FIRST} n@${START_MS + 5000}`)
  await f.replay()
})

t.test('a run that is dead, cancelled or deleted holds nothing back', async t => {
  const { f, read, runsAfter } = await afterFirstRun(t)
  await f.run(`XJOBCANCEL s ${FIRST}`)
  t.equal(await runsAfter(1000), 2)
  await f.run(`XNACK s g FATAL IDS 1 ${await read()}`)
  t.equal(await runsAfter(1000), 3)
  await f.run('XTRIM s MAXLEN 0')
  t.equal(await runsAfter(1000), 1)
})

const EVENTS: Record<string, (f: TimerFixture) => unknown> = {
  replay: f => f.replay(),
  unloading: f => unloadEverything(f.server),
  'a stream file': f => copyByFile(f, 's', 'copy').then(() => f.run('RENAME copy s')),
  'a step forward': f => (f.clock.step(DAY_MS), f.pass(0)),
  'a step back': f => (f.clock.step(-DAY_MS), f.pass(0)),
  'other data': f => f.run(`${SET} data 2`),
  'another job ID': f => f.run(`${SET}2`),
  'another rule': f => f.run(SET.replace('1000', '700')),
  'deleting it and setting it again': f => f.run(`XUNSCHEDULE s NAME n; ${SET}`),
}
for (const [name, event] of Object.entries(EVENTS)) {
  t.test(`the last run is known after ${name}`, async t => {
    const { f, runsAfter } = await afterFirstRun(t)
    await event(f)
    t.equal(await runsAfter(2000), 1)
    await f.run(`XJOBCANCEL s ${FIRST}`)
    t.equal(await runsAfter(2000), 2)
    await f.replay()
    t.equal(await runsAfter(2000), 2)
  })
}

t.test('the option can be turned on and off while a run is open', async t => {
  const allow = SET.replace(' NOOVERLAP', '')
  const { f, runsAfter } = await afterFirstRun(t, allow)
  const [row] = (await f.run('XSCHEDULED s NAMES')) as unknown[][]
  t.same(await f.run(`XJOBADD s ${DAY_MS} job n@9x; XJOBCANCEL s n@9x; ${SET}; XSCHEDULED s NAMES`), [
    [...row, 'nooverlap'],
  ])
  t.equal(await runsAfter(1000), 1)
  await f.run(allow)
  t.equal(await runsAfter(1000), 2)
})

t.test('a single run is dropped if the one before is open', async t => {
  const once = SET.replace('EVERY', 'IN')
  const { f, runsAfter } = await afterFirstRun(t, once)
  await f.run(once)
  t.equal(await runsAfter(1000), 1)
  t.same(await f.run('XSCHEDULED s'), [])
  await f.run(`${once}; XJOBCANCEL s ${FIRST}`)
  t.equal(await runsAfter(1000), 2)
  await f.replay()
})

t.test('setting it unchanged writes nothing', async t => {
  const { f } = await afterFirstRun(t)
  const changes = async () => /rdb_changes_since_last_save:(\d+)/.exec(await f.client.info('persistence'))![1]
  const before = await changes()
  await f.run(SET)
  t.equal(await changes(), before)
  await f.run(`${SET} data 2`)
  t.not(await changes(), before)
})

t.test('it is refused where runs would have no record', async t => {
  const { f } = await jobRig(t)
  const token = await f.run('XADD plain 1 a 1; XSCHEDULE s NAME n EVERY 5 job n')
  const digest = await f.run('DEBUG DIGEST')
  for (const [command, error] of [
    [SET.replace(' s ', ' missing '), /keeps job records/],
    [SET.replace(' s ', ' plain '), /keeps job records/],
    [SET.replace('job', 'other'), /job field/],
    [SET + 'n'.repeat(1000), /job field/],
    ['XSCHEDULE s NOOVERLAP IN 5 job n', /needs NAME/],
    ['XCFGRESTORE s NOOVERLAP a SCHEDULED 5-5 job n', /syntax/],
    [`XCFGRESTORE s NOOVERLAP ${'a'.repeat(70_000)} NAMED 5-5 n  job n`, /at most/],
    [`XCFGRESTORE s REPEAT ${token} 5 RUN a`, /needs an entry with NOOVERLAP/],
  ] as const) {
    await t.rejects(f.run(command), error)
  }
  t.equal(await f.run('DEBUG DIGEST'), digest)
})

t.test('JobQueue sets and lists the option', async t => {
  const f = await TimerFixture.start(t)
  const queue = new JobQueue('q', { redis: { host: '127.0.0.1', port: f.server.tcpPort } })
  const set = (overlap: unknown) => queue.setSchedule(String(overlap), { everyMs: 1000 }, 1, { overlap } as object)
  for (const overlap of ['allow', 'skip', undefined]) await set(overlap)
  for (const overlap of ['Skip', null, false]) await t.rejects(set(overlap), /overlap must be 'allow' or 'skip'/)
  const shown: unknown[] = []
  for await (const schedule of queue.schedules()) shown.push('overlap' in schedule && schedule.overlap)
  await queue.close()
  t.same(shown, [false, 'skip', false])
  f.pass(1000)
  f.pass(1000)
  t.equal(await f.run('XLEN q'), 5)
})

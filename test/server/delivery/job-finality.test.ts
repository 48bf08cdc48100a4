// An ended job stays ended, whatever brings its entry back, and `millrace check` compares the trees of the records.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { encodeJob } from '../../../src/types/queue/jobs/job-record.js'
import { JOB_TREE } from '../../../src/types/queue/jobs/job-indexes.js'
import { JOB_STATE } from '../../../src/types/queue/jobs/job-records.js'
import type { StreamPolicy } from '../../../src/types/queue/policy/stream-policy.js'
import { keyOf } from '../../../src/types/queue/scheduler/keys.js'
import type { Stream } from '../../../src/types/stream/stream.js'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { halfOf } from '../matrix.js'
import { jobRig, KEEP_MS, objectOf } from './job-rig.js'
import { QUIET } from './timer-fixture.js'
import type { TimerFixture } from './timer-fixture.js'

const REVIVALS = [
  ['XGROUP SETID s g $', 'XGROUP SETID s g 0'],
  ['XGROUP SETID s g $', 'XGROUP DESTROY s g; XGROUP CREATE s g 0'],
  ['XGROUP SETID s g $', 'XCLAIM s g c 0 2 FORCE'],
  ['XREADGROUP GROUP g c NOACK STREAMS s >', 'XNACK s g FAIL IDS 1 2 FORCE'],
]

for (const [i, report] of ['XJOBGET s b b', 'XJOBWAIT s b 0'].entries()) {
  for (const [removal, revival] of halfOf(REVIVALS, i === 1)) {
    t.test(`after ${removal} and ${report}, ${revival} leaves the job cancelled`, SLOW, async t => {
      const { f, add, get, read } = await jobRig(t)
      await add('ab')
      await f.run(removal)
      await unloadEverything(f.server)
      const reported = objectOf(((await f.run(report)) as unknown[]).flat())
      t.has(reported, { state: 'cancelled', ended: f.clock.nowMs() })
      await f.replay()
      await f.run(revival)
      f.pass(1000)
      await read(2)
      await f.run('XJOBDONE s g 2 late p')
      t.same(await get('b'), reported)
    })
  }
}

for (const revival of ['XGROUP SETID s g 0', 'XGROUP DESTROY s g']) {
  t.test(`${revival} keeps the cancellations that only a replica or the console has shown`, async t => {
    const { f, add, read, states } = await jobRig(t, 'FAIRBY k')
    await add('abcd')
    await read()
    await f.run(`XGROUP SETID s g 3; ${revival}`)
    await f.replay()
    t.equal(await states('bcd'), 'cancelled cancelled waiting')
  })
}

t.test('a read stores no cancellation while writes are paused', async t => {
  const { f, add, states, info } = await jobRig(t)
  await add('a')
  await f.run('XGROUP SETID s g $; CLIENT PAUSE 100000 WRITE')
  t.equal(await states('a'), 'cancelled')
  t.has(await info(), { open: 1 })
  await f.run('CLIENT UNPAUSE')
})

t.test('a dead job whose letter waits stays dead when its entry is acknowledged or deleted', async t => {
  const { f, add, read, states } = await jobRig(t)
  await add('abc')
  await read(3)
  await f.run('SET dead blocked; XNACK s g FATAL IDS 3 1 2 3')
  t.same(await f.run('XJOBENDED s 0'), [3, ['a', 'b', 'c']])
  await f.run('XACK s g 1; XDEL s 2; DEL dead')
  f.pass(2000)
  t.equal(await states('abc'), 'dead dead dead')
  t.equal(await f.run('XREDRIVE s g NX'), 1)
  t.equal(await states('abc'), 'dead dead waiting')
  await f.replay()
})

t.test('a redrive leaves the record of a newer job with that ID alone', async t => {
  const { f, add, read, get } = await jobRig(t)
  await add('a')
  await read()
  await f.run('XNACK s g FATAL IDS 1 1')
  f.pass(KEEP_MS + 1000)
  await f.run('XADD s 2 job a')
  await read()
  await f.run('XJOBDONE s g 2 newer p')
  t.equal(await f.run('XREDRIVE s g NX'), 0)
  t.equal(await f.run('XREDRIVE s g'), 1)
  t.has(await get('a'), { state: 'done', entry: '2-0', result: 'newer' })
})

/** Stores the damage, and goes on with the repaired directory. Returns what the check has found. */
async function repairAfter(t: Test, f: TimerFixture, damage: (policy: StreamPolicy) => unknown): Promise<string> {
  damage(policyOf(f.server.keyspace.database(0).peek('s')!.value as Stream)!)
  await f.close(true)
  let found = ''
  t.equal(await checkTool([f.dir], { ...QUIET, out: text => void (found += text) }), 2)
  const repaired = join(tempDir(t), 'repaired')
  await checkTool([f.dir, '--repair', repaired], QUIET)
  t.equal(await checkTool([repaired], QUIET), 0)
  f.dir = repaired
  await f.open()
  return found
}

const locationOf = (policy: StreamPolicy, id: string) => policy.jobs!.get(id)!.location
function swapIds(policy: StreamPolicy): void {
  const [a, b] = [locationOf(policy, 'a'), locationOf(policy, 'b')]
  policy.tree(JOB_TREE.IDS).set(keyOf('a'), b)
  policy.tree(JOB_TREE.IDS).set(keyOf('b'), a)
}
function copyToOpen(policy: StreamPolicy, changes: object): void {
  const job = { ...policy.jobs!.get('b')!, ...changes }
  policy.tree(JOB_TREE.OPEN).set(keyOf(job.location), encodeJob(job))
}
const addMalformed = (policy: StreamPolicy) => policy.tree(JOB_TREE.ENDED).set(keyOf('E'), 'x')

const DAMAGE: [string, RegExp, (policy: StreamPolicy) => unknown][] = [
  ['a lost ID index', /ID index .*0 items for 8 records/, policy => policy.tree(JOB_TREE.IDS).clear()],
  ['swapped IDs', /ID index .*8 items for 8 records/, swapIds],
  [
    'an ID without a record',
    /ID index/,
    policy => policy.tree(JOB_TREE.IDS).set(Buffer.from('z'), locationOf(policy, 'a')),
  ],
  ['a lost completion order', /completion order/, policy => policy.tree(JOB_TREE.ENDINGS).clear()],
  ['a low counter', /above the stream's last/, policy => policy.setCounter(JOB_STATE.ENDINGS, 1)],
  ['an open twin', /both open and ended/, policy => copyToOpen(policy, { outcome: 'open', ending: 0 })],
  ['a misplaced record', /tree of another state/, policy => copyToOpen(policy, {})],
  ['a malformed record', /job record/, policy => (addMalformed(policy), policy.tree(JOB_TREE.IDS).clear())],
]

for (const [name, finding, damage] of DAMAGE) {
  t.test(`the check finds ${name}, and after the repair no ended job runs again`, SLOW, async t => {
    const { f, read, all, states, info } = await jobRig(t, 'PRIORITYBY k')
    // The first entry is delivered last, so the others end beyond the group's last delivered ID.
    await f.run([...'abcdefgh'].map((id, i) => `XADD s ${i + 1} job ${id} k ${i === 0 ? 0 : 1}`).join(';'))
    t.same(await read(6), ['2-0', '3-0', '4-0', '5-0', '6-0', '7-0'])
    await f.run(`XJOBDONE s g 2 r p; XNACK s g FATAL IDS 1 3; XJOBCANCEL s d; XJOBCANCEL s h;
      SET dead blocked; XNACK s g FATAL IDS 1 5 REASON bad`)
    const before = await all('b c d e h')
    t.match(await repairAfter(t, f, damage), finding)
    t.same(await all('b c d e h'), before)
    t.equal(await f.run('XJOBADD s 0 job b'), 0)
    await f.run('XACK s g 6; DEL dead')
    const delivered: string[] = []
    for (let round = 0; round < 4; round++) {
      f.pass(31_000)
      for (let ids = await read(9); ids.length > 0; ids = await read(9)) {
        delivered.push(...ids)
        await f.run(`XACK s g ${ids.join(' ')}`)
      }
    }
    t.same(delivered.sort(), ['1-0', '7-0'])
    t.equal(await states('abcdefgh'), 'done done dead cancelled dead done done cancelled')
    t.equal(await f.run('XLEN dead'), 1)
    f.pass(KEEP_MS + 1000)
    await f.run('XJOBREMOVE s 0 STATE dead')
    t.has(await info(), { open: 0, ended: 0, bytes: 0 })
    await f.replay()
  })
}

t.test('of two records with one ID, a repair keeps the later one', SLOW, async t => {
  const { f, add, read, get, info } = await jobRig(t)
  await add('a')
  await f.run(`XACK s g ${await read()}`)
  policyOf(f.server.keyspace.database(0).peek('s')!.value as Stream)!
    .tree(JOB_TREE.IDS)
    .clear()
  f.pass(10)
  await f.run('XADD s 2 job a')
  await repairAfter(t, f, () => undefined)
  t.has(await get('a'), { state: 'waiting', entry: '2-0' })
  t.has(await info(), { open: 1, ended: 0 })
})

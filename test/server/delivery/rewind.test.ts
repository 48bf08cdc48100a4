// After XGROUP SETID, every entry after the ID is delivered again, and those of one ORDERBY value in ID order.

import t from 'tap'
import type { Test } from 'tap'
import { BATCH_ENTRIES } from '../../../src/commands/queue/delivery/timer-batch.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { numbersOf } from './group-rig.js'
import { jobRig } from './job-rig.js'
import { copyByFile } from './stream-file-copy.js'
import { TimerFixture } from './timer-fixture.js'

const ALL = [1, 2, 3, 4, 5]
const FORMS = { packed: 32_768, paged: 0 }

async function read(f: TimerFixture, key = 's'): Promise<number[]> {
  return numbersOf(await f.run(`XREADGROUP GROUP g new STREAMS ${key} >`))
}

async function drain(f: TimerFixture, key = 's'): Promise<number[]> {
  const got: number[] = []
  for (let some; (some = await read(f, key)).length > 0; got.push(...some)) {
    await f.run(`XACK ${key} g ${some.join(' ')}`)
  }
  return got
}

/** Five entries of one order, of which the third is in flight. */
async function midway(t: Test, setUp: string, packedMaxBytes = 0): Promise<TimerFixture> {
  const f = await TimerFixture.start(t, { packedMaxBytes })
  await f.run(`XGROUP CREATE s g 0 MKSTREAM; ${setUp}`)
  await f.repeat(ALL.length, 'XADD s # order 17')
  await f.run('XREADGROUP GROUP g old COUNT 1 STREAMS s >; XACK s g 1')
  await f.run('XREADGROUP GROUP g old COUNT 1 STREAMS s >; XACK s g 2')
  t.same(numbersOf(await f.run('XREADGROUP GROUP g old COUNT 1 STREAMS s >')), [3])
  return f
}

const ORDERED = [
  'XCFGSET s GROUP g ORDERBY order ACKWAIT 60000',
  'XCFGSET s GROUP g ORDERBY order ACKWAIT 60000 FAIRBY order',
  'XPREFIXSET s GROUP g ORDERBY order ACKWAIT 60000',
]
/** The ways in which a delivery from before the rewind ends. */
const ENDINGS = [
  'XACK s g 3',
  'XMACK 1 s g IDS 1 3',
  'XNACK s g FAIL IDS 1 3 DELAY 5000',
  'XNACK s g FATAL IDS 1 3',
  'XGROUP DELCONSUMER s g old',
  'XAUTOCLAIM s g new 0 0',
  'XREADGROUP GROUP g old STREAMS s 0',
]

for (const [form, bytes] of Object.entries(FORMS)) {
  for (const [i, setUp] of ORDERED.entries()) {
    t.test(`${form}, ${setUp}: an entry in flight holds its key, and then takes its place`, i ? SLOW : {}, async t => {
      const f = await midway(t, setUp, bytes)
      for (const ending of ENDINGS) {
        await f.run('XGROUP SETID s g 0')
        t.same(await read(f), [], 'the key is busy')
        t.notMatch(JSON.stringify(await f.run(ending)), /order/, `${ending} delivers nothing`)
        t.same(await drain(f), ALL, ending)
        await f.run('XGROUP SETID s g 2; XREADGROUP GROUP g old COUNT 1 STREAMS s >')
      }
      await f.replay()
    })

    t.test(`${form}, ${setUp}: waiting entries start over, despite a late acknowledgement`, SLOW, async t => {
      const f = await midway(t, setUp, bytes)
      await f.run('XNACK s g FAIL IDS 1 3 DELAY 5000')
      await read(f)
      await f.run('XGROUP SETID s g 0')
      await f.replay()
      await unloadEverything(f.server)
      t.same(await read(f), [1])
      await f.run('XACK s g 3 1')
      await f.replay()
      t.same(await drain(f), ALL.slice(1))
    })
  }

  t.test(`${form}: a delivery that times out after the rewind starts over with its first attempt`, SLOW, async t => {
    const f = await midway(t, 'XCFGSET s GROUP g ORDERBY order ACKWAIT 100 MAXDELIVER 1', bytes)
    await f.run('XGROUP SETID s g 0')
    t.same(await read(f), [])
    await unloadEverything(f.server)
    f.pass(200)
    await f.run('XACK s g 3')
    t.same([await drain(f), await f.run('EXISTS s:dead')], [ALL, 0])
  })
}

for (const policy of ['ACKWAIT 60000', 'MAXPENDING 9', 'FAIRBY order', 'PRIORITYBY n', 'FILTER order 1 17']) {
  t.test(`${policy}: an entry in flight is delivered again once, whenever it is acknowledged`, SLOW, async t => {
    const f = await midway(t, `XCFGSET s GROUP g ${policy}`)
    await f.run('XGROUP SETID s g 0')
    t.same(await drain(f), [1, 2, 4, 5])
    await f.run('XACK s g 3')
    t.same(await drain(f), [3])
    await f.run('XGROUP SETID s g 2; XREADGROUP GROUP g old COUNT 1 STREAMS s >; XGROUP SETID s g 0; XACK s g 3')
    t.same(await drain(f), ALL)
    await f.replay()
  })
}

t.test('a policy that is set after the rewind repeats the entry in flight too', async t => {
  const f = await midway(t, 'PING')
  await f.run('XGROUP SETID s g 0; XCFGSET s GROUP g ORDERBY order')
  t.same(await read(f), [])
  await f.run('XACK s g 3')
  t.same(await drain(f), ALL)
})

t.test('neither a dead letter nor its redriven copy overtakes the replay', async t => {
  const f = await midway(t, 'XCFGSET s GROUP g ORDERBY order DEADLETTER dead')
  await f.run('XNACK s g FATAL IDS 1 3; XGROUP SETID s g 0')
  t.equal(await f.run('XREDRIVE s g'), 0)
  t.same(await drain(f), ALL)
  t.equal(await f.run('XREDRIVE s g'), 1)
  await f.run('XGROUP SETID s g 0')
  t.same(await drain(f), ALL)
})

t.test('an entry that was cancelled in flight stays cancelled, and one that was deleted stays away', async t => {
  for (const removal of ['XCANCEL s g IDS 1 3', 'XDEL s 3']) {
    const f = await midway(t, 'XCFGSET s GROUP g ORDERBY order')
    await f.run(`${removal}; XGROUP SETID s g 0; XACK s g 3`)
    t.same(await drain(f), [1, 2, 4, 5], removal)
  }
})

t.test('a copy of the stream repeats the entry in flight too', SLOW, async t => {
  const f = await midway(t, 'XCFGSET s GROUP g ORDERBY order')
  await f.run('XGROUP SETID s g 0')
  await read(f)
  await f.run('COPY s copied')
  await copyByFile(f, 's', 'loaded')
  for (const key of ['copied', 'loaded']) {
    await f.run(`XACK ${key} g 3`)
    t.same(await drain(f, key), ALL, key)
  }
})

t.test('many pending entries start over in steps, also across a restart', SLOW, async t => {
  const count = 3 * BATCH_ENTRIES
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g ORDERBY order')
  await f.repeat(count, 'XADD s # order 17')
  await f.run(`XREADGROUP GROUP g old STREAMS s >; XACK s g 1; XADD s ${count + 1} order 18`)
  t.same(await read(f), [2, count + 1])
  await f.run('XACK s g 2; XGROUP SETID s g 0')
  t.has(await f.config('s GROUP g'), { reindexing: 1 })
  t.same(await f.run(`XCLAIM s g new 0 ${count + 1}`), [], 'the pass has yet to reach it')
  await f.replay()
  t.same(await read(f), [])
  f.pass(0)
  const got = await drain(f)
  t.same(
    got.toSpliced(got.indexOf(count + 1), 1),
    Array.from({ length: count }, (_, i) => i + 1),
  )
  t.equal(got.length, count + 1)
})

t.test('a job that awaits a retry stays open, and one in flight runs again', SLOW, async t => {
  const { f, add, read, states } = await jobRig(t)
  await add('ab')
  await read(2)
  await f.run('XNACK s g FAIL IDS 1 1; XGROUP SETID s g 0')
  t.equal(await states('ab'), 'waiting running')
  t.same(await read(9), ['1-0'])
  await f.run('XJOBDONE s g 2 result 1')
  t.same(await read(9), ['2-0'])
  t.equal(await states('ab'), 'running done')
  await f.replay()
})

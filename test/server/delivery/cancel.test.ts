// XCANCEL and XSTATUS.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { pairsOf } from '../../../client/src/common/replies.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'
import { halfOf } from '../matrix.js'
import { numbersOf } from './group-rig.js'
import { QUIET, TimerFixture } from './timer-fixture.js'

const FORMS = { packed: {}, paged: { packedMaxBytes: 0 } }
const POLICIES = ['', 'ACKWAIT 9000', 'ORDERBY k', 'FAIRBY k', 'FAIRBY k ORDERBY k', 'prefix']

/** The stream `s` with its group `g`, and an entry for each of `values`. */
async function queue(t: Test, policy: string, values: string, config = {}) {
  const f = await TimerFixture.start(t, config)
  const isPrefix = policy === 'prefix'
  await f.run(isPrefix ? 'XPREFIXSET s GROUP g' : 'XGROUP CREATE s g 0 MKSTREAM')
  if (policy !== '' && !isPrefix) await f.run(`XCFGSET s GROUP g ${policy}`)
  await f.run(Array.from(values, (value, i) => `XADD s ${i + 1} k ${value}`).join(';'))
  const each = async (name: string, ids: number[]) => f.run(`${name} s g IDS ${ids.length} ${ids.join(' ')}`)
  return {
    f,
    cancel: (...ids: number[]) => each('XCANCEL', ids),
    status: async (...ids: number[]) => ((await each('XSTATUS', ids)) as string[]).join(' '),
    async read(options = 'COUNT 100') {
      const line = isPrefix ? `XREADPREFIX s g c ${options}` : `XREADGROUP GROUP g c ${options} STREAMS s >`
      return numbersOf(await f.run(line))
    },
    async info() {
      const [group] = (await f.run('XINFO GROUPS s')) as string[][]
      return Object.fromEntries(pairsOf(group))
    },
  }
}

for (const [form, config] of Object.entries(FORMS)) {
  for (const policy of halfOf(POLICIES, form === 'packed')) {
    t.test(`${form}, ${policy || 'no policy'}: only this group loses the cancelled entries`, SLOW, async t => {
      const { f, cancel, status, read, info } = await queue(t, policy, 'abcdefg', config)
      await f.run('XGROUP CREATE s other 0')
      t.same(await read('COUNT 3'), [1, 2, 3])
      await f.run('XACK s g 1; XNACK s g FAIL IDS 1 3')
      await unloadEverything(f.server)
      t.equal(await status(1, 2, 3, 4, 9), 'ended running waiting waiting ended')
      await unloadEverything(f.server)
      t.same(await cancel(1, 2, 3, 5, 5, 7, 9, 2), [0, 2, 1, 1, 0, 1, 0, 2])
      await f.replay()
      await f.run('COPY s t; RENAME t s; SAVE')
      const file = join(tempDir(t), 'stream')
      await dumpStreamTool([f.dir, 's', file], QUIET)
      await loadStreamTool([file, '--port', String(f.server.tcpPort), '--replace'], QUIET)
      f.pass(200)
      t.match(await status(2, 3, 4, 5), /^cancelled ended waiting (cancelled|ended)$/)
      t.match(await info(), { pending: 1, lag: 2 })
      t.same(await f.run('XEXTEND s g c IDS 1 2 DELIVERY 1'), [-1])
      t.same([await f.run('XEXTEND s g c IDS 1 2'), await f.run('XEXTEND s g c IDS 1 2 DELIVERY 2')], [[0], [0]])
      t.equal(await f.run('XNACK s g FAIL IDS 2 2 2'), 1)
      t.same(await read(), [4, 6])
      t.match(await info(), { pending: 2, lag: 0 })
      t.equal(await status(2, 5, 7), 'ended ended ended')
      t.same(numbersOf(await f.run('XREADGROUP GROUP other c STREAMS s >')), [1, 2, 3, 4, 5, 6, 7])
      await f.replay()
    })
  }

  t.test(`${form}: cancelled entries make room under MAXBACKLOG, and retention removes them`, async t => {
    const { f, cancel, info } = await queue(t, 'ACKWAIT 9000', 'abc', config)
    await f.run('XCFGSET s MAXBACKLOG 3 MAXLEN 0')
    await t.rejects(f.run('XADD s 4 k d'), /BACKLOG/)
    await cancel(2)
    await f.run('XADD s 4 k d')
    await t.rejects(f.run('XADD s 5 k e'), /BACKLOG/)
    await cancel(1)
    for (let i = 0; i < 3; i++) f.pass(1000)
    t.equal(await f.contents('s'), 'c d')
    t.match(await info(), { lag: 2 })
  })

  for (const removal of ['XDEL s 1 2 3', 'XTRIM s MAXLEN 0', 'XCFGSET s MAXLEN 0 DROP ANY']) {
    t.test(`${form}: after ${removal}, a new entry may have the ID of a cancelled one`, async t => {
      const { f, cancel, read, info } = await queue(t, '', 'abc', config)
      await cancel(2, 3)
      await f.run(removal)
      for (let i = 0; i < 3; i++) f.pass(1000)
      await f.run('XCFGSET s MAXLEN NONE; XSETID s 3-0 MAXDELETEDID 1-0; XSETID s 1-0; XADD s 2 k x')
      await f.replay()
      t.match(await info(), { lag: 1 })
      t.same(await read(), [2])
    })
  }
}

for (const [end, line] of Object.entries({
  'an acknowledgement': 'XACK s g 1',
  'a fatal failure': 'XNACK s g FATAL IDS 1 1',
  'a refund': 'XNACK s g SILENT IDS 1 1',
  'a timeout': '',
  'a claim': 'XAUTOCLAIM s g d 0 0 COUNT 1 JUSTID',
  'a history read': 'XREADGROUP GROUP g c STREAMS s 0',
})) {
  t.test(`an entry that is cancelled in flight holds its ORDERBY value until ${end}, and has no letter`, async t => {
    const { f, cancel, status, read } = await queue(t, 'ORDERBY k ACKWAIT 100 MAXDELIVER 3 DEADLETTER dead', 'aaa')
    t.same(await read(), [1])
    t.same(await cancel(1, 2), [2, 1])
    t.same(await read(), [])
    if (line === '') f.pass(200)
    else t.notMatch(JSON.stringify(await f.run(line)), /1-0/)
    t.same(await read(), [3])
    t.same([await status(1), await f.run('EXISTS dead')], ['ended', 0])
    await f.replay()
  })
}

t.test('no kind of read or claim delivers a cancelled entry in a group without a policy', async t => {
  const { f, cancel, read } = await queue(t, '', 'abcdefg')
  await read('COUNT 1')
  await cancel(1, 3, 5, 6)
  t.same(await f.run('XCLAIM s g d 0 3 FORCE'), [])
  t.equal(await f.run('XNACK s g FAIL IDS 1 3 FORCE'), 0)
  t.same(await read('COUNT 1 CLAIM 0'), [2])
  await f.run('XACK s g 2; XGROUP SETID s g 2')
  t.same(await read('NOACK'), [4, 7])
  t.match(await f.run('XPENDING s g'), { 0: 0 })
  await f.replay()
})

t.test('a cancellation wakes a reader that waits for its ORDERBY value', async t => {
  const { f, cancel, read } = await queue(t, 'ORDERBY k', 'aa')
  await read()
  await f.run('XNACK s g FAIL IDS 1 1 DELAY 60000')
  const reply = f.connect().call('XREADGROUP', 'GROUP g d BLOCK 0 STREAMS s >'.split(' '))
  while (f.server.blockedCount === 0) await f.run('PING')
  t.same(await cancel(1), [1])
  t.same(numbersOf(await reply), [2])
})

t.test('dead, filtered, purged and deleted entries have ended, and a redriven one waits again', async t => {
  const { f, cancel, status, read } = await queue(t, 'FAIRBY k FILTER k 3 a b c DEADLETTER dead', 'axbcc')
  await read('COUNT 1')
  await f.run('SET dead x; XNACK s g FATAL IDS 1 1; XTENANT PURGE s g b; XDEL s 4; XADD s 6 k x')
  t.equal(await status(1, 2, 3, 4, 5, 6), 'ended ended ended ended waiting ended')
  t.same(await cancel(1, 2, 3, 4, 6), [0, 0, 0, 0, 0])
  await f.run('DEL dead')
  f.pass(1000)
  await f.run('XDEL s 1; XREDRIVE s g')
  t.same([await status(1), await cancel(1), await read()], ['waiting', [1], [5]])
})

t.test("a cancellation makes room under the tenant's limit", async t => {
  const { f, cancel } = await queue(t, 'FAIRBY k MAXBACKLOGPER 2', 'aa')
  await t.rejects(f.run('XADD s 3 k a'), /BACKLOG/)
  await cancel(2)
  t.equal(await f.run('XADD s 3 k a'), '3-0')
})

t.test("a missing group is an error, but a prefix's stream may have gone or be new to it", async t => {
  const f = await TimerFixture.start(t)
  await f.run('XADD s 1 k a; SET text x')
  for (const name of ['XCANCEL', 'XSTATUS']) {
    await t.rejects(f.run(`${name} s g IDS 1 1`), /NOGROUP/)
    await t.rejects(f.run(`${name} text g IDS 1 1`), /WRONGTYPE/)
    await t.rejects(f.run(`${name} s g IDS 1 1 2`), /numids/)
    await t.rejects(f.run(`${name} s g IDS 1 x`), /Invalid stream ID/)
  }
  const reply = await f.run(`MULTI; XPREFIXSET s GROUP g; XSTATUS s g IDS 2 1 2; XCANCEL s g IDS 1 1;
    XSTATUS s:gone g IDS 1 1; XCANCEL s:gone g IDS 1 1; EXEC`)
  t.same(reply, ['OK', ['waiting', 'ended'], [1], ['ended'], [0]])
  await f.replay()
})

t.test('random reads and cancellations deliver exactly the entries that were left', SLOW, async t => {
  const rng = seeded()
  for (const policy of POLICIES) {
    const { f, cancel, read, info } = await queue(t, policy, 'abcde'.repeat(40))
    const left = new Set(Array.from({ length: 200 }, (_, i) => i + 1))
    const wrong: unknown[] = []
    while (left.size > 0 && wrong.length === 0) {
      const ids = Array.from({ length: 4 }, () => rng.between(1, 200))
      const expected = ids.map(id => Number(left.delete(id)))
      if (String(await cancel(...ids)) !== String(expected)) wrong.push(ids)
      const got = await read(`COUNT ${rng.between(1, 6)}`)
      if (got.length === 0 && left.size > 0) wrong.push('nothing')
      wrong.push(...got.filter(id => !left.delete(id)))
      await f.run(`XACK s g 0 ${got.join(' ')}`.trim())
      const { lag, pending } = await info()
      if (Number(lag) + Number(pending) !== left.size) wrong.push({ lag, pending, left: left.size })
    }
    t.same([wrong, await read()], [[], []], policy)
    await f.replay()
  }
})

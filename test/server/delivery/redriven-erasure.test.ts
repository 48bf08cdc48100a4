// A deletion by ID takes the copy that a group keeps of a redriven entry.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { numbersOf } from './group-rig.js'
import { TimerFixture } from './timer-fixture.js'

const SECRET = 'Hd5Ty8Rn3Gc6Kq7Zw2Xv'
const READ = 'XREADGROUP GROUP g c STREAMS s >'

async function redriven(t: Test): Promise<TimerFixture> {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g DEADLETTER dead ORDERBY k; XGROUP CREATE s other 0')
  await f.run(`XADD s 1 k a mail ${SECRET}; ${READ}; XREADGROUP GROUP other c STREAMS s >; XNACK s g FATAL IDS 1 1`)
  t.equal(await f.run('XREDRIVE s g'), 1)
  return f
}

function isStored({ dir }: TimerFixture): boolean {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter(file => file.isFile())
  return files.some(file => readFileSync(join(file.parentPath, file.name)).includes(SECRET))
}

const STATES = {
  waiting: 'PING',
  'in flight': READ,
  'awaiting a retry': `${READ}; XNACK s g FAIL IDS 1 1`,
  'trimmed from its stream': 'XTRIM s MAXLEN 0',
}

for (const [state, commands] of Object.entries(STATES)) {
  t.test(`XDEL and VACUUM erase a redriven entry that is ${state}`, SLOW, async t => {
    const f = await redriven(t)
    await f.run(commands)
    await unloadEverything(f.server)
    t.ok(isStored(f))
    t.same([await f.run('XDEL s 1 1'), await f.run('XDEL s 1')], [1, 0])
    await f.replay()
    t.equal(await f.run('VACUUM'), 'OK')
    t.notOk(isStored(f))
    await f.run('XNACK s g FATAL IDS 1 1')
    t.same([await f.run(READ), await f.run('XLEN dead')], [null, 0])
  })
}

t.test('every deletion by ID takes the copy, and ACKED spares it', async t => {
  for (const line of ['XDELEX s IDS 1 1', 'XDELEX s DELREF IDS 1 1', 'XACKDEL s other IDS 1 1']) {
    const f = await redriven(t)
    t.same(await f.run('XDELEX s ACKED IDS 1 1'), [2])
    t.same([await f.run(line), await f.run(READ)], [[1], null], line)
  }
})

t.test('a redriven entry that is deleted in flight keeps its ORDERBY value until its delivery ends', async t => {
  const f = await redriven(t)
  await f.run(`${READ}; XADD s 2 k a; XDEL s 1`)
  t.same(await f.run('XREADGROUP GROUP g c STREAMS s 0'), [['s', [['1-0', null]]]])
  t.equal(await f.run(READ), null)
  t.same(numbersOf(await f.run(`XACK s g 1; ${READ}`)), [2])
})

t.test('deleting another entry that has taken its ID leaves the copy', async t => {
  const f = await redriven(t)
  await f.run('XTRIM s MAXLEN 0; XSETID s 0-1; XADD s 1 k b')
  t.equal(await f.run('XDEL s 1'), 1)
  t.match(JSON.stringify(await f.run(READ)), SECRET)
})

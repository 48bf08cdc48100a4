// A tenant's limits neither add to its share nor take from it.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { TimerFixture } from './timer-fixture.js'

type Reply = [[key: string, entries: [id: string, words: string[]][]]]

async function queue(f: TimerFixture, policy: string, backlog: Record<string, number>): Promise<void> {
  await f.run(`XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g FAIRBY k ${policy}`)
  for (const [tenant, count] of Object.entries(backlog)) await f.repeat(count, `XADD s * k ${tenant}`)
}

async function take(f: TimerFixture, count = 1): Promise<{ id: string; tenant: string }[]> {
  const [[, entries]] = (await f.run(`XREADGROUP GROUP g ann COUNT ${count} STREAMS s >`)) as Reply
  return entries.map(([id, [, tenant]]) => ({ id, tenant }))
}

t.test('a weighted tenant at its cap leaves a quiet one its turns', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await queue(f, 'WEIGHT a 3 MAXPENDINGPER 50', { a: 500 })
  const busy = await take(f, 50)
  await f.repeat(20, 'XADD s * k q')
  let order = ''
  for (let i = 0; i < 80; i++) {
    const quick = busy.findIndex(({ tenant }) => tenant === 'q')
    await f.run(`XACK s g ${busy.splice(Math.max(quick, 0), 1)[0].id}`)
    busy.push(...(await take(f)))
    order += busy.at(-1)!.tenant
  }
  t.match(order, /^(a{0,3}q){2}(aaaq){18}a*$/)
})

for (const limit of ['MAXPENDINGPER 1', 'RATEPER 1 1000', 'ORDERBY k']) {
  t.test(`weights count under ${limit}, also across restarts`, async t => {
    const f = await TimerFixture.start(t)
    await queue(f, `WEIGHT a 3 WEIGHT b 2 ${limit}`, { a: 20, b: 20, c: 20 })
    let order = ''
    for (let i = 0; i < 18; i++) {
      const [{ id, tenant }] = await take(f)
      order += tenant
      if (i === 7) await f.run('SAVE')
      if (i === 7 || i === 9) await f.replay()
      await f.run(`XACK s g ${id}`)
      f.pass(1000)
    }
    t.equal(order, 'aaabbc'.repeat(3))
  })
}

// Named schedules on a server that refuses new data.

import t from 'tap'
import { START_MS, TimerFixture } from './timer-fixture.js'
import { fill, LIMITS } from './write-probes.js'

const RULES = [
  ['CRON', '0 3 * * *'],
  ['EVERY', 9000],
  ['AT', START_MS + 9000],
]

for (const [limit, refusal] of LIMITS) {
  t.test(`at ${limit}, a schedule can be set only if it is unchanged`, async t => {
    const f = await TimerFixture.start(t)
    const set = (rule: (string | number)[], data = 1) =>
      f.client.call('XSCHEDULE', 'q', 'NAME', rule[0], ...rule, 'job', rule[0], 'data', data)
    const past = `XSCHEDULE q NAME past AT ${START_MS} job past`
    await f.run(`XCFGSET q QUEUE; ${past}`)
    const tokens = await Promise.all(RULES.map(rule => set(rule)))
    f.pass(1000)
    await fill(f, limit)
    t.strictSame(await Promise.all(RULES.map(rule => set(rule))), tokens)
    t.equal(await f.run(past), `${START_MS}-0`)
    for (const rule of RULES) await t.rejects(set(rule, 2), { message: refusal })
    for (const commands of [
      'XSCHEDULE new NAME n EVERY 5 f v',
      'XSCHEDULE q IN 5 f v',
      "EVAL return(redis.call('XSCHEDULE','q','NAME','n','IN',5,'f','v')) 0",
      'MULTI; XSCHEDULE q NAME n IN 5 f v; EXEC',
    ]) {
      await t.rejects(f.run(commands), { message: refusal }, commands)
    }
  })
}

// Cron expressions that are refused for a new schedule, but were stored by an earlier release.

import t from 'tap'
import { START_MS, TimerFixture } from './timer-fixture.js'

const HOUR_MS = 3_600_000
const HOURLY = '0 12 * * ? *'

t.test('a stored schedule keeps the meaning of an expression that is refused for a new one', async t => {
  const f = await TimerFixture.start(t)
  const set = (name: string) => f.client.call('XSCHEDULE', 's', 'NAME', name, 'CRON', HOURLY, 'n', name)
  await t.rejects(set('old'), /ERR ambiguous cron expression: .*EventBridge/)
  t.equal(await f.run('EXISTS s'), 0)
  // The journal, replication and stream files all carry a schedule in this form.
  const token = `${START_MS + 12 * 60_000}-1`
  await f.run('XGROUP CREATE s g 0 MKSTREAM')
  await f.client.call('XCFGRESTORE', 's', 'NAMED', token, 'old', `CRON UTC ${HOURLY}`, 'n', 'old')
  await f.replay()
  t.equal(await set('old'), token, 'an application can still set it at every start')
  await t.rejects(set('new'), /ambiguous/)
  for (let hour = 0; hour < 3; hour++) f.pass(HOUR_MS)
  t.equal(await f.contents('s'), 'old old old')
})

t.test('INFO shows the release of the time zone data', async t => {
  const f = await TimerFixture.start(t)
  t.match(await f.client.info('server'), `\r\ntzdata_version:${process.versions.tz}\r\n`)
})

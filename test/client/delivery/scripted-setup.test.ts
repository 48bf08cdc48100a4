// The set-up that a JobQueue uses on a server without `XCFGSET key QUEUE`.

import t from 'tap'
import { Connection } from '../../../src/sdk/client/connection.js'
import { setUpByScript } from '../../../src/sdk/delivery/jobs/scripted-setup.js'
import type { SetUpOptions } from '../../../src/sdk/delivery/jobs/scripted-setup.js'
import { TimerFixture } from '../../server/delivery/timer-fixture.js'

const CASES: [SetUpOptions, string][] = [
  [{}, ''],
  [{ keepMs: 5000, maxDeliver: 2, orderBy: null }, 'KEEP 5000 MAXDELIVER 2 ORDERBY NONE'],
  [{ maxPending: 3, maxBacklog: 7 }, 'MAXPENDING 3 MAXBACKLOG 7'],
  [{ drop: 'any' }, 'DROP ANY'],
  [{ maxLen: 9 }, 'MAXLEN 9 MAXAGE NONE MAXBYTES NONE'],
]

t.test('the script makes the queue that the matching command makes', async t => {
  const f = await TimerFixture.start(t)
  const settings = () => Promise.all([f.config('q'), f.config('q GROUP workers'), f.run('XJOBINFO q')])
  for (const [options, words] of CASES) {
    await f.run(`DEL q; XCFGSET q QUEUE ${words}`)
    const expected = await settings()
    await f.run('DEL q')
    await setUpByScript(Connection.borrow(f.client), 'q', options)
    t.same(await settings(), expected, JSON.stringify(options))
  }
})

t.test('a later set-up changes the given options, but not the group', async t => {
  const f = await TimerFixture.start(t)
  const setUp = (options: SetUpOptions) => setUpByScript(Connection.borrow(f.client), 'q', options)
  await setUp({ group: 'g', maxDeliver: 2 })
  await setUp({ keepMs: 5000, ackWaitMs: 7 })
  t.has(await f.config('q GROUP g'), { maxdeliver: 2, ackwait: 7 })
  t.has(await f.run('XJOBINFO q'), ['group', 'g', 'field', 'job', 'keep', 5000])
  await t.rejects(setUp({ group: 'other' }), { name: 'UsageError', message: /belongs to the group 'g'/ })
})

// The order of a JobQueue's calls when the server refuses one for the moment and answers a later one.

import { ReplyError } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import type { CallPlan } from '../../src/delivery/jobs/call.js'
import { QueueCalls } from '../../src/delivery/jobs/queue-calls.js'
import { QueueRoute } from '../../src/delivery/jobs/queue-route.js'
import { setUpQueue } from '../../src/delivery/jobs/queue-setup.js'
import { TimerFixture } from '../../../test/server/delivery/timer-fixture.js'

/** A call, with the reply to each of its runs. */
type Script = [kind: CallPlan<unknown>['kind'], ...replies: unknown[]]

const BUSY = new ReplyError('BUSY with a script')
const MISSING = new ReplyError('NOJOBS at this key')
const UNCONFIRMED = new ReplyError('UNCONFIRMED by a replica')
const BUG = new TypeError('not a function')

const call = (...script: Script): Script => script

async function answersTo(t: Test, f: TimerFixture, scripts: Script[]): Promise<unknown[]> {
  const ignore = (): undefined => undefined
  const calls = new QueueCalls(new QueueRoute(f.client, 'q', ignore), node => setUpQueue(node, 'q', {}), ignore)
  t.teardown(() => calls.close(new Error('closed')))
  const answers = scripts.map(([kind, ...replies], i) => {
    const send = () =>
      replies[0] instanceof Error ? Promise.reject(replies.shift()) : Promise.resolve(replies.shift())
    return calls.run({ kind, subject: `${i}`, setsUp: true, run: own => own.write(send) })
  })
  return Promise.all(answers.map(answer => answer.catch(error => error)))
}

const CASES: [string, Script[], unknown[]][] = [
  ['refused adds run again', [call('add', BUSY, 1), call('add', BUSY, 2)], [1, 2]],
  ['an overtaken add fails', [call('add', BUSY, 1), call('add', 2), call('add', BUSY, 3)], [BUSY, 2, 3]],
  ['an add that may be stored runs again', [call('add', UNCONFIRMED, 1), call('add', 2)], [1, 2]],
  ['an add that has missed the queue runs again', [call('add', MISSING, 1), call('add', 2)], [1, 2]],
  ['an overtaken read runs again', [call('read', BUSY, 1), call('add', 2)], [1, 2]],
  ['a read sees the earlier add', [call('add', BUSY, 1), call('read', 'stale', 'fresh')], [1, 'fresh']],
  ['a write waits for the earlier add', [call('add', BUSY, 1), call('write', false, true)], [1, false]],
  ['a write on another subject runs once', [call('write', BUSY, 1), call('write', false, true)], [1, false]],
  ['a queue is set up again only once', [call('add', MISSING, MISSING, 1)], [MISSING]],
  ['a programming error is not repeated', [call('add', BUG, 1)], [BUG]],
]

t.test('a call runs again only where that keeps the order', async t => {
  const f = await TimerFixture.start(t)
  for (const [name, scripts, expected] of CASES) t.same(await answersTo(t, f, scripts), expected, name)
})

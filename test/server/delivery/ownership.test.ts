// XNACK … OWNER and XEXTEND: a worker acts only on the deliveries that are still its own.

import t from 'tap'
import { pairsOf } from '../../../client/src/common/replies.js'
import { groupRig, numbersOf } from './group-rig.js'
import { TimerFixture } from './timer-fixture.js'

const FORMS = {
  packed: 'PING',
  paged: 'XCFGSET s MAXBACKLOG 99',
  'under a policy': 'XCFGSET s GROUP g MAXDELIVER 9',
}

for (const [form, command] of Object.entries(FORMS)) {
  /** ann owns 1 and 2, bob owns 3, and 4 is unread. */
  const start = async (): Promise<TimerFixture> => {
    const f = await TimerFixture.start(t)
    await f.repeat(4, 'XADD s # n #')
    await f.run(`XGROUP CREATE s g 0; ${command}; XREADGROUP GROUP g ann COUNT 2 STREAMS s >;
      XREADGROUP GROUP g bob COUNT 1 STREAMS s >`)
    f.pass(50)
    return f
  }
  const pending = async (f: TimerFixture) => ((await f.run('XPENDING s g - + 9')) as unknown[][]).map(String)

  t.test(`OWNER skips the entries of others, ${form}`, async t => {
    const f = await start()
    t.equal(await f.run('XNACK s g FATAL IDS 3 1 3 4 OWNER nobody'), 0)
    t.equal(await f.run('XNACK s g SILENT OWNER ann IDS 5 1 1 3 4 9'), 1)
    t.equal(await f.client.call('XNACK', 's', 'g', 'FATAL', 'IDS', 1, 1, 'OWNER', ''), 0, 'a released entry has none')
    t.equal(await f.run('XNACK s g FAIL IDS 2 2 3 RETRYCOUNT 5 OWNER bob'), 1)
    t.same(await pending(f), ['1-0,,-1,0', '2-0,ann,50,1', '3-0,,-1,5'])
    await f.replay()
    t.equal(await f.run('XNACK s g FAIL IDS 2 2 3 DELAY 10 OWNER ann'), 1)
    await t.rejects(f.run('XNACK s g FAIL IDS 1 4 OWNER ann FORCE'), /OWNER contradicts FORCE/)
    await t.rejects(f.run('XNACK s g FAIL IDS 1 4 OWNER'), /Unrecognized XNACK option/)
    await f.replay()
  })

  t.test(`XEXTEND renews the consumer's own entries, ${form}`, async t => {
    const f = await start()
    await f.run('XDEL s 2')
    t.same(await f.run('XEXTEND s g ann IDS 6 1 2 3 4 9 1'), [1, 1, 0, 0, 0, 1])
    t.same(await f.run('XEXTEND s g nobody IDS 1 3'), [0])
    f.pass(7)
    const consumers = async () =>
      ((await f.run('XINFO CONSUMERS s g')) as string[][]).map(words => {
        const { name, idle } = Object.fromEntries(pairsOf(words))
        return `${name} ${idle}`
      })
    t.same(await consumers(), ['ann 7', 'bob 57'])
    await f.replay()
    t.same(await pending(f), ['1-0,ann,7,1', '2-0,ann,7,1', '3-0,bob,57,1'])
    t.same(await consumers(), ['ann 7', 'bob 57'])
  })
}

t.test('XEXTEND restarts ACKWAIT, and a worker that came too late changes nothing', async t => {
  const { call, read, pass, info } = await groupRig(t, 'ACKWAIT 100', 'ab')
  t.same(await read('ann'), [1, 2])
  pass(90)
  t.same(await call('XEXTEND s g ann IDS 1 1'), [1])
  pass(90)
  t.same(await call('XEXTEND s g ann IDS 1 2'), [0], 'it waits for a retry')
  t.same(await read('bob'), [2])
  t.same([await call('XEXTEND s g ann IDS 1 2'), await call('XNACK s g FATAL IDS 1 2 OWNER ann')], [[0], 0])
  t.same(numbersOf(await call('XREADGROUP GROUP g bob STREAMS s 0')), [2])
  pass(10)
  t.same(await read('bob'), [1])
  t.has(await info(), { 'timed-out': 2, nacked: 0 })
})

t.test('XEXTEND refuses bad arguments', async t => {
  const { call } = await groupRig(t, '', 'a')
  await call('SET text v')
  for (const [args, error] of Object.entries({
    's g ann ID 1 1': /expected IDS/,
    's g ann IDS 0 1': /numids must be a positive/,
    's g ann IDS 2 1': /doesn't match numids/,
    's g ann IDS 1 1 2': /doesn't match numids/,
    's g ann IDS 1 x': /Invalid stream ID/,
    's none ann IDS 1 1': /^NOGROUP/,
    'none g ann IDS 1 1': /^NOGROUP/,
    'text g ann IDS 1 1': /^WRONGTYPE/,
  })) {
    t.match(await call(`XEXTEND ${args}`), error, args)
  }
})

// The sweep of idle users' expired days, on every back end.

import t from 'tap'
import { sweepIdleUsers } from '../../src/mailbox/index.js'
import '../../../test/support/slow-setup.js'
import { until } from '../../../test/support/until.js'
import { allBackends } from './contract/harness.js'

for (const backend of await allBackends(t)) {
  t.test(backend.name, async t => {
    const w = await backend.world()
    const users = ['idle', 'a*:{b}\n', 'damaged', 'active']
    for (const [i, user] of users.entries()) await w.append(user, i, { day: user === 'active' ? 5 : 0 })
    await w.advanceDays(8)
    const daysOf = (user: string) => w.keys.days(w.shard, w.epoch, user)
    if (w.client === undefined || (await w.client.exists(daysOf('idle'))) === 0) {
      return void t.equal(await sweepIdleUsers(w.mailbox), 0, 'this back end needs no sweep')
    }
    const { client } = w
    await w.plantFormat(w.place('damaged'), 3)
    await t.rejects(sweepIdleUsers(w.mailbox), { code: 'UNKNOWN_FORMAT' })
    const [stop, errors] = [new AbortController(), [] as unknown[]]
    const sweep = sweepIdleUsers(w.mailbox, { signal: stop.signal, everyMs: 1, onError: error => errors.push(error) })
    await until('a second pass has met the damage', () => errors.length > 1)
    stop.abort()
    t.ok((await sweep) > 0)
    t.same(await Promise.all(users.map(user => client.exists(daysOf(user)))), [0, 0, 1, 1])
    await t.rejects(w.scan('idle', -1, 9), { code: 'CURSOR_EXPIRED' }, 'the gap boundary stays')
    t.same(await w.scan('active', -1, 9), ['e3'])
    await t.rejects(sweepIdleUsers(w.mailbox, { everyMs: NaN }), { code: 'MALFORMED' })
  })
}

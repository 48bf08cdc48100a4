// XTENANT PURGE … RETRIES.

import t from 'tap'
import { PURGED_RETRIES_MAX } from 'millrace-shared/policy-options'
import { purgeTenant } from '../../../client/src/delivery/index.js'
import { SLOW } from '../../support/slow.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'
import { unloadEverything } from '../../support/unload.js'
import { numbersOf } from './group-rig.js'

const READ = 'XREADGROUP GROUP g c STREAMS s >'
const OWN = 'XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g'

for (const [form, packedMaxBytes, setUp] of [
  ['packed', 32_768, OWN],
  ['paged', 0, OWN],
  ['inherited', 32_768, 'XPREFIXSET s GROUP g'],
] as const) {
  t.test(`${form}: it ends all that waits of the tenant, and nothing else`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run(`${setUp} FAIRBY k ORDERBY o BACKOFF 5000 5000 DEADLETTER dead`)
    await f.repeat(5, 'XADD s # k a o #')
    await f.run(`XADD s 6 k b o 6; ${READ}; XADD s 7 k a o 1; XADD s 8 k b o 1`)
    // 1 waits for its backoff, 2 is due, 3 is a letter, 4 is a letter or redriven, and 5 is in flight.
    await f.run('XNACK s g FAIL IDS 2 1 6; XNACK s g FAIL IDS 1 2 DELAY 0; XNACK s g FATAL IDS 2 3 4')
    const redriven = form === 'paged' ? Number(await f.run('XREDRIVE s g IDS 1 4')) : 0
    f.pass(200)
    await unloadEverything(f.server)
    t.same([await f.run('XTENANT PURGE s g a RETRIES'), await f.run('XTENANT PURGE s g a RETRIES')], [3 + redriven, 0])
    await f.replay()
    t.hasStrict(await f.fields('XTENANT GET s g a'), { backlog: 1, 'in-flight': 1 })
    t.same(numbersOf(await f.run(READ)), [8], 'the ORDERBY value is free')
    f.pass(10_000)
    t.same([numbersOf(await f.run(READ)), await f.run('XLEN dead')], [[6], 2 - redriven])
    t.match(await f.error('XTENANT PURGE s g a RETRY'), /syntax/)
  })
}

t.test('one call removes a bounded number, also on a full disk, and the library goes on', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  const count = PURGED_RETRIES_MAX + 5
  const ids = Array.from({ length: count }, (_, i) => i + 1)
  await f.run(`${OWN} FAIRBY k BACKOFF 5000 5000`)
  await f.client.eval(`for i = 1, ${count} do redis.call('XADD', 's', i, 'k', 'a') end`, 0)
  while ((await f.config('s GROUP g'))['in-flight'] !== count) {
    f.pass(100)
    await f.run(READ)
  }
  await f.client.call('XNACK', 's', 'g', 'FAIL', 'IDS', count, ...ids)
  await f.run('COPY s other; CONFIG SET max-disk-bytes 1')
  t.equal(await f.run('XTENANT PURGE other g a RETRIES'), PURGED_RETRIES_MAX)
  await f.run('CONFIG SET max-disk-bytes 0')
  await t.rejects(purgeTenant(f.client, 's', 'g', 'a', { retry: true } as never), /unknown option 'retry'/)
  await t.rejects(purgeTenant(f.client, 's', 'g', 'a', { retries: 'no' } as never), /retries must be/)
  t.equal(await purgeTenant(f.client, 's', 'g', 'a'), 0)
  t.equal(await purgeTenant(f.client, 's', 'g', 'a', { retries: true }), count)
  t.hasStrict(await f.config('s GROUP g'), { retrying: 0 })
})

// A small IDMP window leaves its stream packed, and behaves as it does in pages.

import t from 'tap'
import { packDrainedStreams } from '../../../src/keyspace/value-packer.js'
import { runToEnd } from '../../../src/storage/cache/step-run.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { TimerFixture } from './timer-fixture.js'

const STEPS = Number(process.env.PACKED_POLICY_STEPS ?? 800)

const isPacked = (f: TimerFixture, key: string): boolean => f.server.keyspace.databases[0].info(key)!.isPacked

t.test('a window stays packed until it outgrows the record, and is packed again once it has shrunk', SLOW, async t => {
  const f = await TimerFixture.start(t)
  const first = await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s IDMP-MAXSIZE 5000; XADD s IDMP p first * n 0')
  await f.repeat(200, 'XADD s MAXLEN 2 IDMP p # * n #')
  await unloadEverything(f.server)
  await f.replay()
  t.same([isPacked(f, 's'), await f.run('XADD s IDMP p first * n 0')], [true, first])
  await f.repeat(1200, 'XADD s MAXLEN 2 IDMP q # * n #')
  t.same([isPacked(f, 's'), await f.run('XADD s IDMP p first * n 0')], [false, first])
  f.pass(200_000)
  const last = await f.run('XTRIM s MAXLEN 0; XADD s IDMP p last * n 0')
  f.pass(10_000)
  runToEnd(packDrainedStreams(f.server.keyspace, f.clock), f.server.keyspace.rows.attempt)
  t.same([isPacked(f, 's'), await f.run('XADD s IDMP p last * n 0')], [true, last])
  await f.replay()
})

t.test(
  'random commands give the same replies and digests in both forms, and across a change of form',
  SLOW,
  async t => {
    const rng = seeded()
    const [packed, paged] = [await TimerFixture.start(t), await TimerFixture.start(t)]
    await paged.run('CONFIG SET packed-max-bytes 0')
    const reply = (f: TimerFixture, line: string) => f.run(line).catch((error: Error) => error.message)
    let lastId = '1-1'
    for (let step = 0; step < STEPS; step++) {
      const producer = rng.pick(['a', 'ab', 'b', 'z'.repeat(300)])
      const once = rng.pick([`IDMP ${producer} ${rng.below(12)}`, `IDMPAUTO ${producer}`])
      const add = `XADD s MAXLEN 9 ${once} * n ${rng.below(4)}`
      const line = rng.pick([
        ...Array<string>(12).fill(add),
        `XIDMPRECORD s ${producer} ${rng.below(12)} ${lastId}`,
        rng.chance(0.3) ? `XCFGSET s IDMP-MAXSIZE ${rng.between(1, 6)} IDMP-DURATION ${rng.between(1, 3)}` : 'XLEN s',
        rng.pick(['XGROUP CREATE s g 0', 'XCFGSET s GROUP g MAXDELIVER 3', 'XREADGROUP GROUP g c NOACK STREAMS s >']),
        rng.chance(0.1) ? 'DEL s' : 'COPY s t REPLACE; RENAME t s',
        'XINFO STREAM s',
        'DEBUG DIGEST',
      ])
      const [found, expected] = [await reply(packed, line), await reply(paged, line)]
      if (JSON.stringify(found) !== JSON.stringify(expected)) return t.same(found, expected, `step ${step}: ${line}`)
      if (line === add) lastId = String(found)
      const passMs = rng.pick([0, 0, 1, 400])
      for (const f of [packed, paged]) f.pass(passMs)
      const db = packed.server.keyspace.databases[0]
      if (rng.chance(0.03) && db.findEvenExpired('s') !== undefined) {
        db.promote(db.findEvenExpired('s')!)
        db.pack('s')
      }
    }
    t.same([isPacked(packed, 's'), isPacked(paged, 's')], [true, false])
    t.equal(await packed.run('DEBUG DIGEST'), await paged.run('DEBUG DIGEST'))
    await packed.replay()
  },
)

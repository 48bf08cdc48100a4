// HOLD NO: a group that holds no retention back, counts for no MAXBACKLOG, and counts what it misses.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { assertPrefixesRight } from '../prefix/invariants.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'
import type { ReadReply } from '../prefix/prefix-fixture.js'
import { QUIET } from './timer-fixture.js'

/** How a stream is stored, and how many further groups it has that are at its end. */
const FORMS = { packed: [{}, 0], paged: [{ packedMaxBytes: 0 }, 0], crowded: [{}, 70] } as const

async function started(t: Test, form: keyof typeof FORMS): Promise<PrefixFixture> {
  const [values, others] = FORMS[form]
  const f = await PrefixFixture.start(t, values)
  await f.repeat(10, 'XADD s # n # t a')
  await f.run('XGROUP CREATE s billing 0; XGROUP CREATE s replay 0; XCFGSET s GROUP replay HOLD NO')
  if (others > 0) await f.repeat(others, 'XGROUP CREATE s other# 1000')
  return f
}

const missedOf = async (f: PrefixFixture, group = 'replay', key = 's'): Promise<unknown> =>
  (await f.config(`${key} GROUP ${group}`)).missed
const pendingOf = async (f: PrefixFixture, group = 'replay'): Promise<unknown> =>
  ((await f.run(`XPENDING s ${group}`)) as unknown[])[0]

for (const form of ['packed', 'paged', 'crowded'] as const) {
  t.test(
    `retention of a ${form} stream passes the group, and still waits for the others`,
    form === 'packed' ? {} : SLOW,
    async t => {
      const f = await started(t, form)
      await f.run('XREADGROUP GROUP replay ann COUNT 3 STREAMS s >; XACK s replay 1; XCFGSET s MAXLEN 2')
      f.pass(1000)
      t.equal(await f.run('XLEN s'), 10)
      await f.run('XREADGROUP GROUP billing bob COUNT 7 STREAMS s >; XACK s billing 1 2 4 5 7')
      f.pass(1000)
      t.equal(await f.contents('s'), '3 6 8 9 10')
      t.same([await missedOf(f), await pendingOf(f), await missedOf(f, 'billing')], [4, 1, 0])
      t.has(await f.config('s'), { trimmed: 5, 'dropped-unfinished': 0, 'slowest-group': 'billing', backlog: 5 })
      await f.replay()
      await f.run('XCFGSET s GROUP replay HOLD NONE; XACK s billing 3 6')
      f.pass(1000)
      t.equal(await f.contents('s'), '3 6 8 9 10', 'it holds again')
      await f.run('XCFGSET s GROUP replay HOLD NO')
      f.pass(1000)
      t.same([await f.contents('s'), await missedOf(f), await pendingOf(f)], ['8 9 10', 6, 0])
    },
  )

  t.test(`DROP ANY counts for the group in a ${form} stream too`, form === 'packed' ? {} : SLOW, async t => {
    const f = await started(t, form)
    await f.run(
      'XREADGROUP GROUP replay ann COUNT 2 STREAMS s >; XGROUP SETID s billing 5; XCFGSET s MAXLEN 3 DROP ANY',
    )
    f.pass(1000)
    t.same([await missedOf(f), await pendingOf(f), (await f.config('s'))['dropped-unfinished']], [7, 0, 2])
    await f.replay()
  })

  t.test(`MAXBACKLOG of a ${form} stream leaves the group out`, form === 'packed' ? {} : SLOW, async t => {
    const f = await started(t, form)
    await f.run('XGROUP SETID s billing 9; XCFGSET s MAXBACKLOG 3; XADD s 11 n 11; XCFGSET s GROUP replay HOLD YES')
    t.match(await f.error('XADD s 12 n 12'), /^BACKLOG group 'replay'/)
    await f.run('XCFGSET s GROUP replay HOLD NO; XADD s 12 n 12')
    t.match(await f.error('XADD s 13 n 13'), /^BACKLOG group 'billing'/)
  })

  t.test(`a prefix gives the option to ${form} streams, and takes it back`, form === 'packed' ? {} : SLOW, async t => {
    const f = await started(t, form)
    await f.run(
      'XGROUP DESTROY s replay; XGROUP SETID s billing 10; XPREFIXSET s GROUP g HOLD NO; XPREFIXSET s MAXLEN 8',
    )
    f.pass(1000)
    t.same([await f.run('XLEN s'), await missedOf(f, 'g'), await f.totals('s')], [8, 2, [1, 1, 8, 0]])
    await f.run('XPREFIXSET s GROUP g HOLD YES; XPREFIXSET s MAXLEN 5')
    await f.replay()
    f.pass(1000)
    t.equal(await f.run('XLEN s'), 8)
    await f.run('XPREFIXSET s GROUP g HOLD NO')
    f.pass(1000)
    t.same([await f.run('XLEN s'), await missedOf(f, 'g')], [5, 5])
    assertPrefixesRight(f.server.keyspace)
  })
}

for (const options of sized(
  ['FAIRBY t'],
  ['', 'ORDERBY t', 'FAIRBY t', 'FILTER t 1 a', 'ACKWAIT 2500 BACKOFF 1 2000'],
)) {
  t.test(`with '${options}', each entry is either acknowledged or missed`, SLOW, async t => {
    const random = seeded()
    for (const values of [{}, { packedMaxBytes: 0 }]) {
      const f = await PrefixFixture.start(t, values)
      await f.run('XGROUP CREATE s billing 0 MKSTREAM; XGROUP CREATE s replay 0')
      await f.run(`${`XCFGSET s GROUP replay HOLD NO ${options}`.trim()}; XCFGSET s MAXLEN 3`)
      let [wanted, acknowledged] = [0, 0]
      const work = async (group: string, share: number): Promise<number> => {
        const reply = (await f.run(`XREADGROUP GROUP ${group} c COUNT 3 STREAMS s >`)) as ReadReply
        const ids = (reply?.[0][1] ?? []).map(([id]) => id).filter(() => random.chance(share))
        return ids.length === 0 ? 0 : Number(await f.run(`XACK s ${group} ${ids.join(' ')}`))
      }
      for (let id = 1; id <= sized(60, 600); id++) {
        const tenant = random.pick(['a', 'b', 'c'])
        if (tenant === 'a' || !options.startsWith('FILTER')) wanted++
        await f.run(`XADD s ${id} n ${id} t ${tenant}`)
        if (random.chance(0.5)) await work('billing', 0.9)
        if (random.chance(0.15)) acknowledged += await work('replay', options.startsWith('ORDERBY') ? 1 : 0.6)
        if (random.chance(0.3)) f.pass(500)
      }
      await f.run('XGROUP DESTROY s billing; XCFGSET s MAXBYTES 0')
      f.pass(500)
      t.same([await f.run('XLEN s'), await pendingOf(f), await missedOf(f)], [0, 0, wanted - acknowledged])
      await f.replay()
    }
  })
}

t.test('many such groups all count, in steps', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.repeat(10, 'XADD s # n #')
  const groups = sized(300, 1100)
  await f.repeat(groups, 'XGROUP CREATE s g# 0; XCFGSET s GROUP g# HOLD NO; XREADGROUP GROUP g# c COUNT 2 STREAMS s >')
  await f.repeat(groups, 'XACK s g# 1')
  await f.run('XCFGSET s MAXBACKLOG 1 MAXLEN 5; XADD s 11 n 11')
  await f.replay()
  f.pass(1000)
  const counts = await Promise.all(Array.from({ length: groups }, (_, i) => missedOf(f, `g${i + 1}`)))
  t.same([[...new Set(counts)], await pendingOf(f, 'g200'), await f.run('XLEN s')], [[5], 0, 5])
  await f.replay()
})

t.test('the option changes neither deliveries nor deletions that are asked for', async t => {
  const f = await started(t, 'packed')
  await f.run('XGROUP SETID s billing 10')
  t.equal(await f.run('XTRIM s MAXLEN 0 ACKED'), 0)
  await f.run('XREADGROUP GROUP replay ann STREAMS s >; XGROUP DELCONSUMER s replay ann')
  t.equal(await pendingOf(f), 0, 'as in a group without a policy')
  t.match(await f.error('XCFGSET s GROUP replay HOLD MAYBE'), /HOLD must be YES, NO or NONE/)
})

t.test(
  'a stream file has the option and the count, and load-stream knows that the group keeps nothing',
  SLOW,
  async t => {
    const f = await started(t, 'packed')
    const file = join(tempDir(t), 'stream')
    await f.run('XGROUP DESTROY s billing; XCFGSET s MAXLEN 8')
    f.pass(1000)
    await f.run('XCFGSET s MAXLEN 2; SAVE')
    await dumpStreamTool([f.dir, 's', file], QUIET)
    await f.run('XPREFIXSET p: GROUP replay HOLD NO; XPREFIXSET p: MAXLEN 2')
    for (const args of [['copy'], ['p:copy', '--no-policies']])
      await loadStreamTool([file, '--port', String(f.server.tcpPort), '--key', ...args], QUIET)
    f.pass(1000)
    t.has(await f.config('copy GROUP replay'), { hold: 'no', missed: 2 })
    t.same([await f.run('XLEN copy'), await f.run('XLEN p:copy')], [8, 8])
  },
)

t.test('a work queue waits for a group that holds, and a job queue keeps its jobs', async t => {
  const f = await started(t, 'packed')
  await f.run('XGROUP DESTROY s billing; XCFGSET s MAXLEN 0; XREADGROUP GROUP replay ann NOACK STREAMS s >')
  await f.run('XPREFIXSET q GROUP g HOLD NO; XCFGSET q QUEUE GROUP g MAXLEN 0; XJOBADD q 0 job a')
  f.pass(1000)
  t.same([await f.run('XLEN s'), await f.run('XLEN q')], [10, 1])
  t.match(await f.error('XCFGSET q GROUP g HOLD NO'), /always holds its jobs/)
})

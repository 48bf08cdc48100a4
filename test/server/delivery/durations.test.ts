import t from 'tap'
import { GROUP_OPTIONS, policyArguments, STREAM_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupPolicy, StreamPolicy } from 'millrace-client'
import { TimerFixture } from './timer-fixture.js'

t.test('every duration of a policy takes a unit', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s MAXAGE 30d IDLETTL 2H')
  await f.run('XCFGSET s GROUP g ACKWAIT 30s BACKOFF 5ms 1m CONSUMERTTL 1h FAIRBY t RATE 5 1s RATEPER 2 1m PAUSE 1d')
  await f.run('XPREFIXSET p: MAXAGE 7d; XPREFIXSET p: GROUP g ACKWAIT 2m; XADD p:1 * n 1')
  await f.run('XCFGSET q QUEUE KEEP 2h KEEPDEAD 3d; XTENANT SET s g acme RATE 1 2s')
  await f.replay()
  t.has(await f.config('s'), { maxage: 2_592_000_000, idlettl: 7_200_000 })
  t.has(await f.config('s GROUP g'), { ackwait: 30_000, 'backoff-min': 5, 'backoff-max': 60_000, pause: 86_400_000 })
  t.has(await f.config('s GROUP g'), { consumerttl: 3_600_000, 'rate-ms': 1000, 'rateper-ms': 60_000 })
  t.has(await f.config('p:1'), { maxage: 604_800_000 })
  t.has(await f.config('p:1 GROUP g'), { ackwait: 120_000 })
  t.match(String(await f.run('XJOBINFO q')), /keep,7200000.*keepdead,259200000/)
  t.match(String(await f.run('XTENANT GET s g acme')), /rate-ms,2000/)
})

t.test('a bad duration is refused, and a count takes no unit', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s MAXAGE 5s')
  for (const text of ['1.5h', '-1s', '3w', 's', '1h30m', '5min', `${'9'.repeat(30)}d`])
    await t.rejects(f.run(`XCFGSET s MAXAGE ${text}`), /MAXAGE must be an integer .* or have a unit: ms, s, m, h or d/)
  await t.rejects(f.run('XCFGSET s MAXAGE 9999999999999999d'), /MAXAGE must be from 0 to \d+ milliseconds/)
  await t.rejects(f.run('XCFGSET s GROUP g ACKWAIT 0s'), /ACKWAIT must be from 1 to/)
  await t.rejects(f.run('XCFGSET s MAXLEN 5m'), /MAXLEN must be an integer/)
  await t.rejects(f.run('XCFGSET s GROUP g RATE 5m 1s'), /RATE count must be an integer/)
  t.has(await f.config('s'), { maxage: 5000, maxlen: null })
})

t.test('the libraries send milliseconds, which every release takes', async t => {
  t.same(policyArguments<StreamPolicy>(STREAM_OPTIONS, { maxAgeMs: '2d' }), ['MAXAGE', 172_800_000])
  const policy = { backoff: { minMs: 5, maxMs: '1m' }, rate: { count: 2, periodMs: '1s' } } as const
  t.same(policyArguments<GroupPolicy>(GROUP_OPTIONS, policy), ['BACKOFF', 5, 60_000, 'RATE', 2, 1000])
  t.throws(() => policyArguments<GroupPolicy>(GROUP_OPTIONS, { ackWaitMs: '1w' as never }), /ackWaitMs must be milli/)
})

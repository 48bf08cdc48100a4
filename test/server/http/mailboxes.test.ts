// The route and the metrics of mailbox shards.

import t from 'tap'
import { DAY_S, millraceMailbox, StreamDispatchLog, systemClock } from '../../../client/src/mailbox/index.js'
import { drain, serviceOf } from '../../../client/test/mailbox/contract/service.js'
import '../../support/slow-setup.js'
import { until } from '../../support/until.js'
import { metric } from './fixture.js'
import { startLinked } from './linked.js'

const { http, redis, run } = await startLinked(t, { httpStuckSeconds: 1 })

function setUp(keyPrefix: string) {
  const mailbox = millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S, keyPrefix })
  const shown = async () => (await http.get('/api/mailboxes')).shards.find(({ prefix }) => prefix === keyPrefix)
  const labels = `db="0",prefix=${JSON.stringify(keyPrefix)},mailbox_shard="0"`
  const figure = async (name: string, more = '') =>
    metric(await http.text('/metrics'), `mailbox_${name}{${labels}${more}}`)
  return { ...serviceOf(mailbox, new StreamDispatchLog(redis, keyPrefix)), shown, figure }
}

t.test('a shard shows its epoch, owner, watermark and lag, and is stalled while records wait', async t => {
  const s = setUp('a"b:')
  await s.own()
  t.has(await s.shown(), { epoch: 1, watermark: -1, lag: null, severity: 'ok' })
  await s.send('a')
  const owner = await s.own({ owner: 'second\n' })
  for (const id of 'bc') await s.send(id)
  t.has(await s.shown(), { db: 0, shard: 0, epoch: 2, owner: 'second\\x0a', watermark: 1, lag: 2, regressions: 0 })
  t.same(await Promise.all(['epoch', 'watermark', 'lag'].map(name => s.figure(name))), [2, 1, 2])
  t.equal(await s.figure('owner', ',owner="second\\\\x0a"'), 1)
  await until('it is stalled', async () => (await s.figure('stalled')) === 1)
  t.has(await s.shown(), { severity: 'stuck', reasons: ['records wait, and the watermark stands still'] })
  await drain(owner)
  t.has(await s.shown(), { watermark: 3, lag: 0, isStalled: false, severity: 'ok' })
  await redis.del(s.log.streamKey(0))
  await s.registry.raise(0, 'E3')
  t.has(await s.shown(), { epoch: 3, owner: '', watermark: -1, regressions: 0, severity: 'warning' })
  await redis.hset('a"b:wm:{0}', 'wm_blob', 'damaged')
  t.has(await s.shown(), { epoch: 3, watermark: null, lag: null, isStalled: true })
  await redis.flushall()
  t.equal(await s.shown(), undefined)
})

t.test('a shard without an owner is shown, and one whose old records wait is never healthy', async t => {
  const s = setUp('new:')
  await s.send('a')
  t.has(await s.shown(), { epoch: 0, owner: '', reasons: ['its log has 1 record, but no owner has opened it here'] })
  t.same([await s.figure('unopened_records'), await s.figure('owner', ',owner=""')], [1, 0])
  await s.own()
  t.has(await s.shown(), { lag: 0, waitingSinceAtMs: null, severity: 'ok' })

  const unseen = setUp('unseen:')
  await run('CONFIG SET http-stuck-seconds 600')
  const copies = ['mbregistry', 'wm'].map(kind => ['copy', `new:${kind}:{0}`, `unseen:${kind}:{0}`])
  await redis.multi([...copies, ['xadd', 'unseen:mblog:{0}', '2-0', 't', '1700000000000']]).exec()
  t.has(await unseen.shown(), { severity: 'unknown', waitingSinceAtMs: 1_700_000_000_000 })
  await run('CONFIG SET http-stuck-seconds 1')
})

t.test('a log whose shard is elsewhere raises no alarm', async t => {
  const mailbox = millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S, keyPrefix: 'elsewhere:' })
  const [apart, log, later] = [serviceOf(mailbox, new StreamDispatchLog(redis, 'log:')), setUp('log:'), setUp('later:')]
  await apart.send('a')
  await apart.own()
  await log.shown()
  await later.own()
  await later.send('a')
  await until('a shard that began to wait later is stalled', async () => (await later.figure('stalled')) === 1)
  t.has(await log.shown(), { severity: 'unknown', lag: null, waitingSinceAtMs: null })
  t.same([await log.figure('stalled'), await log.figure('lag')], [0, undefined])
})

t.test('records from which a user was erased still wait, and their owner goes on after a trim', async t => {
  const s = setUp('erased:')
  await s.send('a')
  const owner = await s.own()
  for (const id of 'bcd') await s.send(id)
  await s.store.eraseUser({ shard: 0, user: 'u' })
  t.equal(await redis.zcard('erased:mblog:{0}:redacted'), 3)
  t.has(await s.shown(), { watermark: 1, lag: 3 })
  const trim = () => http.post('/api/trim', { db: 0, stream: 'erased:mblog:{0}', maxLen: 0 })
  t.same(await trim(), { count: 0 })
  await drain(owner)
  t.same(await trim(), { count: 1 })
  await s.send('e')
  t.has(await s.shown(), { watermark: 4, lag: 1 })
  await s.own()
  t.has(await s.shown(), { watermark: 5, lag: 0, severity: 'ok' })
})

t.test('a regression counts when the server, a reader or the owner sees it', async t => {
  const s = setUp('back:')
  await s.send('a')
  const owner = await s.own()
  const copy = await redis.dumpBuffer('back:wm:{0}')
  await s.send('b')
  await drain(owner)
  const { token } = await s.reader.pull('u', await s.reader.begin('u', 0), 9)
  t.equal(await s.figure('seq_regressions_total'), 0)
  await redis.restore('back:wm:{0}', 0, copy, 'REPLACE')
  t.equal(await s.figure('seq_regressions_total'), 1)
  await s.reader.pull('u', token, 9)
  await redis.ping()
  t.same([s.reader.mailboxSeqRegressionCount, await s.figure('seq_regressions_total')], [1, 2])
  await s.send('c')
  await owner.step()
  t.has(await s.shown(), { regressions: 3, reasons: ['its sequence has gone backwards'] })
})

t.test('a user sees the shards whose keys it may read, and other keys are no shards', async t => {
  await redis.flushall()
  for (const prefix of ['one:', 'two:']) await setUp(prefix).own()
  await run('SET mbregistry:{1} text', 'HSET mbregistry:{01} epoch 1', 'HSET mbregistry:{x} epoch 1')
  await run('ACL SETUSER one on >p %R~one:* +xinfo|groups', 'ACL SETUSER info on >p ~* +info')
  const prefixesOf = async (client: typeof http, count?: number) =>
    (await client.get('/api/mailboxes', count === undefined ? {} : { count })).shards.map(({ prefix }) => prefix)
  const [one, info] = [http.basic('one', 'p'), http.basic('info', 'p')]
  t.same(
    [await prefixesOf(http), await prefixesOf(http, 1), await prefixesOf(one)],
    [['one:', 'two:'], ['one:'], ['one:']],
  )
  t.notMatch(await one.text('/metrics'), /two:/)
  t.equal(await info.status('/api/mailboxes'), 403)
  t.notMatch(await info.text('/metrics'), /millrace_mailbox/)
  await run('CONFIG SET http-metrics-max-groups 1')
  t.equal(metric(await http.text('/metrics'), 'mailbox_shards_truncated'), 1)
})

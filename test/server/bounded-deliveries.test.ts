// One reply delivers up to 8 MiB, and what becomes pending is exactly what it holds.

import t from 'tap'
import { DELIVERED_BYTES_MAX } from '../../src/commands/stream/groups/delivery-bound.js'
import { SLOW } from '../support/slow.js'
import { unloadEverything } from '../support/unload.js'
import { until } from '../support/until.js'
import { TimerFixture } from './delivery/timer-fixture.js'

const ENTRY_BYTES = 500_000
const FITTING = Math.floor(DELIVERED_BYTES_MAX / ENTRY_BYTES)
const range = (from, to) => Array.from({ length: to - from + 1 }, (_, i) => from + i)
const ids = entries => entries.map(([id]) => Number.parseInt(id))

async function fill(f, key, count, bytes = ENTRY_BYTES, from = 1) {
  await f.run(`XGROUP CREATE ${key} g 0 MKSTREAM`).catch(() => {})
  const script = `local value = string.rep('x', ${bytes})
    for i = ${from}, ${from + count - 1} do redis.call('XADD', KEYS[1], i .. '-0', 'f', value) end`
  await f.client.eval(script, 1, key)
}

const pendingOf = async (f, key, consumer) => ids(await f.run(`XPENDING ${key} g - + 999999 ${consumer}`))

t.test('a read of new entries stops at the bound, whatever its options', async t => {
  const f = await TimerFixture.start(t)
  await fill(f, 's', FITTING + 2)
  for (const option of ['', ' COUNT 5000 WITHDELIVERY', ' MAXCOUNT 5000', ' CLAIM 9999', ' NOACK']) {
    await f.run('XGROUP DESTROY s g; XGROUP CREATE s g 0')
    if (option === '') await unloadEverything(f.server)
    const read = async () => ids((await f.run(`XREADGROUP GROUP g ann${option} STREAMS s >`))[0][1])
    t.same(await read(), range(1, FITTING), option)
    t.same(await pendingOf(f, 's', 'ann'), option === ' NOACK' ? [] : range(1, FITTING))
    t.same(await read(), range(FITTING + 1, FITTING + 2))
  }
})

t.test('XAUTOCLAIM and CLAIM stop at the bound, and a transaction takes everything', async t => {
  const f = await TimerFixture.start(t)
  await fill(f, 's', FITTING + 3)
  const [[, [[, all]]]] = await f.client.multi().xreadgroup('GROUP', 'g', 'ann', 'STREAMS', 's', '>').exec()
  t.equal(all.length, FITTING + 3)
  await f.run(`XDEL s ${FITTING + 2}`)
  const [cursor, claimed, deleted] = await f.run('XAUTOCLAIM s g bob 0 0')
  t.same([cursor, ids(claimed), deleted], [`${FITTING + 1}-0`, range(1, FITTING), []])
  t.same(await pendingOf(f, 's', 'bob'), range(1, FITTING))
  const [end, rest, gone] = await f.run(`XAUTOCLAIM s g bob 0 ${cursor}`)
  t.same([end, ids(rest), gone], ['0-0', [FITTING + 1, FITTING + 3], [`${FITTING + 2}-0`]])
  const [[, taken]] = await f.run('XREADGROUP GROUP g cy CLAIM 0 STREAMS s >')
  t.same([ids(taken), await pendingOf(f, 's', 'cy')], [range(1, FITTING), range(1, FITTING)])
  t.equal((await f.run('XAUTOCLAIM s g ann 0 0 JUSTID'))[1].length, FITTING + 2, 'IDs alone are short')
})

t.test('an entry beyond the bound comes alone', async t => {
  const f = await TimerFixture.start(t)
  await fill(f, 's', 1, 10)
  await fill(f, 's', 1, DELIVERED_BYTES_MAX + 1, 2)
  await fill(f, 's', 1, 10, 3)
  for (const id of [1, 2, 3]) t.same(ids((await f.run('XREADGROUP GROUP g ann STREAMS s >'))[0][1]), [id])
  for (const id of [1, 2, 3]) t.same(ids((await f.run(`XAUTOCLAIM s g bob 0 ${id}`))[1]), [id])
})

t.test('a woken reader without COUNT gets no more than the bound', async t => {
  const f = await TimerFixture.start(t)
  await fill(f, 's', FITTING + 2)
  await f.run('XGROUP SETID s g $')
  const woken = f.connect().xreadgroup('GROUP', 'g', 'ann', 'BLOCK', 0, 'STREAMS', 's', '>')
  await until('the reader waits', async () => /blocked_clients:1/.test(await f.client.info('clients')))
  await f.run('XGROUP SETID s g 0; XADD s * f v')
  t.same([ids((await woken)[0][1]), await pendingOf(f, 's', 'ann')], [range(1, FITTING), range(1, FITTING)])
})

t.test('the streams of one read share the bound, so a backlog starves no later stream', async t => {
  const f = await TimerFixture.start(t)
  for (const key of ['a', 'policy', 'c']) await fill(f, key, 9)
  await fill(f, 'few', 1)
  await f.run('XCFGSET policy GROUP g RATE 1000 1000')
  const read = async () =>
    (await f.run('XREADGROUP GROUP g ann STREAMS a policy c few > > > >')).map(([, all]) => all.length)
  const counts = await read()
  t.ok(counts.length === 4 && counts.slice(0, 3).every(count => count >= 4), String(counts))
  t.ok(counts.reduce((sum, count) => sum + count) <= FITTING + 1)
  t.same(
    await read(),
    counts.slice(0, 3).map(count => 9 - count),
  )
})

t.test('pending records count towards the bound', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await fill(f, 's', 70_000, 1)
  const { length } = (await f.run('XREADGROUP GROUP g ann STREAMS s >'))[0][1]
  t.ok(length > 60_000 && length < 70_000, `${length} entries`)
  t.equal((await f.run('XPENDING s g'))[0], length)
  const [cursor, claimed] = await f.run('XAUTOCLAIM s g bob 0 0 COUNT 70000 JUSTID')
  t.same([cursor, claimed.length], ['8193-0', 8192])
})

t.test('trims behind a group lose no entry of a cold backlog', SLOW, async t => {
  const ENTRIES = 2000
  const f = await TimerFixture.start(t, { pageCacheBytes: 16 << 20 })
  await fill(f, 'first', ENTRIES, 10_000)
  await f.run('COPY first second')
  for (const [key, removal] of [
    ['first', id => ['XTRIM', 'first', 'MINID', id]],
    ['second', id => ['XDEL', 'second', id]],
  ]) {
    await unloadEverything(f.server)
    const [other, got] = [f.connect(), []]
    const lastId = async () => (await other.xinfo('GROUPS', key))[0][7]
    const removing = (async () => {
      for (let id; (id = await lastId()) !== `${ENTRIES}-0`;) await other.call(...removal(id))
    })()
    for (let reply; (reply = await f.run(`XREADGROUP GROUP g ann COUNT 5000 STREAMS ${key} >`));) {
      for (const id of ids(reply[0][1])) got.push(id)
    }
    await removing
    t.equal(got.join(), range(1, ENTRIES).join(), key)
  }
})

// MAXTOTALBYTES: which entries go, and which stay.

import t from 'tap'
import { getPrefixPolicy, setPrefixPolicy } from 'millrace-client'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { addAt, ENTRY_BYTES, idAt, range, TotalFixture } from './total-fixture.js'

const KEYS = ['t:a', 't:b', 't:c']

t.test('only a prefix takes the option, and shows the sum while it has it', async t => {
  const f = await TotalFixture.start(t)
  await f.run(`${addAt('t:a', 0)}; ${addAt('other', 0)}; SET t:text x; XPREFIXSET t: MAXLEN 9`)
  t.has(await f.fields('XPREFIXGET t:'), { maxtotalbytes: null, 'total-bytes': null })
  t.match(await f.error('XCFGSET t:a MAXTOTALBYTES 1gb'), /use XPREFIXSET prefix MAXTOTALBYTES/)
  for (const size of ['-1', '1.5gb', 'gb', '9999999tb'])
    t.match(await f.error(`XPREFIXSET t: MAXTOTALBYTES ${size}`), /MAXTOTALBYTES must be a number of bytes/)
  await setPrefixPolicy(f.client, 't:', { maxTotalBytes: '2tb', maxAgeMs: '30d' })
  t.has(await getPrefixPolicy(f.client, 't:'), { maxTotalBytes: 2 * 1024 ** 4, totalBytes: ENTRY_BYTES, maxLen: 9 })
  t.has(await f.config('t:a'), { bytes: ENTRY_BYTES, maxbytes: null })
  await f.run('XPREFIXSET t: MAXTOTALBYTES NONE')
  t.equal(await f.totalBytes(), null)
  for (let depth = 1; depth <= 8; depth++) await f.run(`XPREFIXSET ${'n'.repeat(depth)} MAXTOTALBYTES 1gb`)
  t.match(await f.error('XPREFIXSET nnnnnnnnn MAXTOTALBYTES 1gb'), /at most 8 prefixes with MAXTOTALBYTES/)
})

for (const [form, count] of Object.entries({ packed: 30, paged: 3000 })) {
  t.test(`the oldest entries of all ${form} streams go first`, async t => {
    const f = await TotalFixture.start(t)
    await f.deal(KEYS, 0, count)
    t.equal(f.isPacked('t:a'), form === 'packed')
    await unloadEverything(f.server)
    await f.run(`XPREFIXSET t: MAXTOTALBYTES ${(count / 3 + 1) * ENTRY_BYTES - 1}`)
    f.settle()
    t.same(await f.numbers(...KEYS), range((2 * count) / 3, count))
    await f.replay()
    await f.deal(['t:new'], count, count + 7)
    f.settle()
    t.same(await f.numbers(...KEYS, 't:new'), range((2 * count) / 3 + 7, count + 7))
    t.same([await f.totalBytes(), await f.info('timers')], [(count / 3) * ENTRY_BYTES, 0])
    await f.run('XPREFIXSET t: MAXTOTALBYTES 0')
    f.settle()
    t.has(await f.config('t:a'), { bytes: 0, trimmed: count / 3 })
    t.equal(await f.totalBytes(), 0)
  })
}

t.test('a group keeps what it has not finished, and costs the other streams nothing', async t => {
  const f = await TotalFixture.start(t)
  await f.deal(['t:held'], 0, 10)
  await f.deal(['t:b', 't:c'], 10, 30)
  await f.run('XGROUP CREATE t:held g 0; XPREFIXSET t: MAXTOTALBYTES 1500')
  f.settle()
  t.same(await f.numbers('t:held', 't:b', 't:c'), [...range(0, 10), ...range(15, 30)])
  await f.run(`SAVE; XREADGROUP GROUP g c COUNT 4 STREAMS t:held >; XACK t:held g ${idAt(0)} ${idAt(2)}`)
  await f.replay()
  f.settle()
  t.same(await f.numbers('t:held'), [1, ...range(3, 10)])
  await f.run('XCFGSET t:held DROP ANY')
  f.settle()
  t.has(await f.config('t:held'), { bytes: 0, 'dropped-unfinished': 8 })
  t.same([await f.numbers('t:b', 't:c'), await f.run('XPENDING t:held g - + 9')], [range(15, 30), []])
})

t.test('a group with HOLD NO misses the entries beyond the total', async t => {
  const f = await TotalFixture.start(t)
  await f.deal(KEYS, 0, 30)
  await f.run('XGROUP CREATE t:a replay 0; XPREFIXSET t: MAXTOTALBYTES 1500')
  f.settle()
  t.equal(await f.totalBytes(), 2000)
  await f.run('XCFGSET t:a GROUP replay HOLD NO')
  f.settle()
  t.same(await f.numbers(...KEYS), range(15, 30))
  t.has(await f.config('t:a GROUP replay'), { missed: 5 })
})

for (const [change, left] of Object.entries({
  'XPREFIXSET t: MAXTOTALBYTES 1300': range(7, 10),
  'XPREFIXSET t: MAXTOTALBYTES NONE': range(0, 10),
  'XPREFIXDEL t:': range(0, 10),
  'XTRIM t:b MAXLEN 4': range(4, 10),
  'RENAME t:held t:other; RENAME t:other t:held': [],
})) {
  t.test(`held entries are judged again after ${change}`, async t => {
    const f = await TotalFixture.start(t)
    await f.deal(['t:held'], 0, 10)
    await f.deal(['t:b'], 10, 20)
    await f.run('XGROUP CREATE t:held g 0; XPREFIXSET t: MAXTOTALBYTES 1000')
    f.settle()
    await f.run(`${change}; XGROUP DESTROY t:held g`)
    f.settle()
    t.same(await f.numbers('t:held'), left)
  })
}

t.test('nested limits both hold, and dead letters count towards neither', async t => {
  const f = await TotalFixture.start(t)
  await f.run('XPREFIXSET t: MAXTOTALBYTES 1000; XPREFIXSET t:in: MAXTOTALBYTES 400')
  await f.deal(['t:a'], 0, 8)
  await f.deal(['t:in:a', 't:in:b'], 8, 20)
  f.settle()
  t.same(await f.numbers('t:a', 't:in:a', 't:in:b'), [...range(2, 8), ...range(16, 20)])
  await f.run('XGROUP CREATE t:a g 0; XCFGSET t:a GROUP g MAXDELIVER 1; XREADGROUP GROUP g c COUNT 1 STREAMS t:a >')
  await f.run(`XNACK t:a g FATAL IDS 1 ${idAt(2)}`)
  f.settle()
  t.same([await f.run('XLEN t:a:dead'), await f.totalBytes(), await f.totalBytes('t:in:')], [1, 1000, 400])
})

t.test('an ID that is no past time counts from its arrival', async t => {
  const f = await TotalFixture.start(t)
  await f.run('XPREFIXSET t: MAXTOTALBYTES 1gb')
  const adds = ['t:future 9000000000000000', 't:time *', 't:counter 1', 't:time *', 't:counter 2', 't:later 1']
  for (const [n, add] of adds.entries()) {
    await f.run(`XADD ${add} n ${n}`)
    f.settle()
    f.pass(60_000)
  }
  for (let n = 1; n <= adds.length; n++) {
    await f.run(`XPREFIXSET t: MAXTOTALBYTES ${Number(await f.totalBytes()) - 1}`)
    f.settle()
    t.same(await f.numbers('t:future', 't:time', 't:counter', 't:later'), range(n, adds.length))
  }
})

t.test('batches keep to the order within a hundredth of the history', SLOW, async t => {
  const f = await TotalFixture.start(t)
  const [keys, count, bytes] = [range(0, 8).map(i => `t:${i}`), 6000, 10_044]
  await f.run(
    range(0, count)
      .map(n => addAt(keys[n % keys.length], n, bytes))
      .join(';'),
  )
  await f.run(`XPREFIXSET t: MAXTOTALBYTES ${Math.round(Number(await f.config('t:0').then(one => one.bytes)) * 4)}`)
  f.settle()
  const left = await f.numbers(...keys)
  t.equal(left.length, count / 2)
  t.same(left.slice(count / 100), range(count / 2 + count / 100, count))
})

t.test('among many groups, the entries wait for the last one', SLOW, async t => {
  const f = await TotalFixture.start(t)
  await f.deal(['t:a'], 0, 10)
  await f.repeat(1500, 'XGROUP CREATE t:a g# $')
  await f.run(`XGROUP SETID t:a g700 ${idAt(2)}; XPREFIXSET t: MAXTOTALBYTES 200`)
  f.settle()
  t.same(await f.numbers('t:a'), range(3, 10))
  await f.run('XGROUP DESTROY t:a g700')
  f.settle()
  t.same(await f.numbers('t:a'), [8, 9])
})

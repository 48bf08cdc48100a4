// A sample for test-process.test.ts: plain tap accepts all these cases, and the shared test object only the first.

import t from 'tap'

t.test('exact', async t => {
  const cycle = () => ((list: unknown[]) => (list.push(list), list))([1])
  t.same({ a: [1, '1', null, [], Buffer.of(1)] }, { a: [1, '1', null, [], Buffer.of(1)] })
  t.same(cycle(), cycle())
  t.same(new Set([1, '1']), new Set(['1', 1]))
  t.match({ a: 'text', b: [1], c: 2 }, { a: /ex/, b: [Number] })
})
t.test('number', async t => t.same([[1]], [['1']]))
t.test('zero', async t => t.same({ a: '' }, { a: 0 }))
t.test('null', async t => t.same([undefined], [null]))
t.test('map', async t => t.same(new Map([['a', 1]]), new Map([['a', '1']])))
t.test('set', async t => t.same(new Set([1]), new Set(['1'])))
t.test('has', async t => t.has({ a: 1, b: 2 }, { a: '1' }))
t.test('match', async t => t.test('nested', async t => t.match({ a: '1' }, { a: 1 }, 'why')))
for (const name of ['has', 'hasStrict', 'match'] as const)
  t.test(`empty ${name}`, async t => t[name]({ a: [] }, { a: [] }))

import t from 'tap'
import { GROUP_OPTIONS, STREAM_OPTIONS, takeOptions } from 'millrace-shared/policy-options'
import type { GroupOptions } from 'millrace-shared/policy-options'
import { policyChanges, policyRows } from '../../../console/lib/policy-options.js'
import { fromName, toName } from '../../../src/http/names.js'
import { fc } from '../../support/fast-check.js'

const UNSET = takeOptions(GROUP_OPTIONS, new Map())

function textsOf(policy: Partial<GroupOptions>): Record<string, string> {
  return Object.fromEntries(policyRows(GROUP_OPTIONS, { ...UNSET, ...policy }).map(row => [row.name, row.text]))
}

function edit(policy: Partial<GroupOptions>, texts: Record<string, string>): Partial<GroupOptions> {
  return policyChanges(policyRows(GROUP_OPTIONS, { ...UNSET, ...policy }), { ...textsOf(policy), ...texts })
}

t.test('any names in a filter or in weights survive the form', async t => {
  const name = fc.string({ unit: fc.constantFrom('a', ' ', ',', '=', '"', '\\', 'x2c', '\n', '\xff', '\xc2\xa0') })
  const property = fc.property(name, fc.uniqueArray(name, { minLength: 1 }), (field, values) => {
    const names = values.map(value => toName(value))
    const { filter, weights } = edit(
      {},
      textsOf({
        filter: { field: toName(field), values: names },
        weights: Object.fromEntries(names.map(tenant => [tenant, 2])),
      }),
    )
    const parsed = [filter!.field, ...filter!.values, ...Object.keys(weights!)].map(fromName)
    return JSON.stringify(parsed) === JSON.stringify([field, ...values, ...values])
  })
  await t.resolves(fc.assert(property))
})

t.test('only the weights that were edited are sent', async t => {
  const policy = { weights: { a: 2, 'b,': 3, c: 4 } }
  t.strictSame(edit(policy, { weights: 'b\\x2c=3, c = 5,d=1' }), { weights: { a: null, c: 5, d: 1 } })
  t.strictSame(edit(policy, { weights: 'c=4,a=2,b\\x2c=3' }), {})
  t.strictSame(edit(policy, { weights: ' ' }), { weights: null })
})

t.test('a size may have a unit', async t => {
  const rows = policyRows(STREAM_OPTIONS, takeOptions(STREAM_OPTIONS, new Map())).filter(row => row.kind === 'size')
  t.strictSame(policyChanges(rows, { maxBytes: ' 10 MB' }), { maxBytes: 10 << 20 })
  t.throws(() => policyChanges(rows, { maxBytes: 'mb' }), /^Max bytes: Enter a number of bytes/)
})

t.test('a mistake is reported with the label of its field', async t => {
  t.strictSame(edit({}, { rate: '5 per 2min' }), { rate: { count: 5, periodMs: 120_000 } })
  t.throws(() => edit({}, { rate: '5' }), /^Rate: Enter a number and a period/)
  t.throws(() => edit({}, { ratePer: '5 per 1' }), /^Rate per tenant: Enter a duration/)
  t.throws(() => edit({}, { weights: 'acme' }), /^Weights: Enter tenants/)
  t.throws(() => edit({}, { filter: 'type' }), /^Filter: Enter a field/)
  t.throws(() => edit({}, { filter: 'type = a,' }), /^Filter: A name is missing/)
})

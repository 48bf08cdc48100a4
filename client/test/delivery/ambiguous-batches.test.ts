// A batch's array with holes is read by the indexes of forEach(), and a result with two readings gets a warning.

import t from 'tap'
import { BatchArray } from '../../src/delivery/batch-array.js'
import { verdictsOf } from '../../src/delivery/batch-results.js'
import { addMany } from '../../src/delivery/index.js'
import { until } from '../../../test/support/until.js'
import { queue } from './queue.js'

const bad = new Error('bad')
const at = (elements: object) => Object.assign([], elements)
const each = (entries: string[], elements: object) => {
  const results: unknown[] = []
  entries.forEach((_, i) => i in elements && (results[i] = elements[i]))
  return results
}
const mapped = (entries: string[], ...elements: unknown[]) => entries.map((_, i) => elements[i])

t.test('which entries fail, and which results are ambiguous', async t => {
  for (const [handler, expected, isAmbiguous] of [
    [entries => each(entries, { 1: bad }), '-F--', false],
    [entries => each(entries, { 0: bad, 2: 'c' }), 'F---', false],
    [entries => each(entries, { 3: bad }), '---F', false],
    [entries => each(entries, { 1: 'b' }), '----', false],
    [() => at({ 1: bad }), 'FFFF', true],
    [entries => each(entries.toReversed(), { 1: bad }), 'FFFF', true],
    [entries => (each(entries, {}), each([...entries].reverse(), { 1: bad })), 'FFFF', true],
    [entries => [each(entries.reverse(), { 1: bad }), entries.reverse()][0], 'FFFF', true],
    [() => [], '----', false],
    [entries => Promise.allSettled(mapped(entries, 'a', Promise.reject(bad), 'c', 'd')), '-F--', false],
    [() => [bad], 'FFFF', true],
    [() => [undefined, bad], 'FFFF', true],
    [() => at({ 4: bad }), 'FFFF', true],
    [entries => (entries.reverse(), at({ 1: bad })), 'FFFF', true],
    [() => ({ errors: [bad] }), 'FFFF', true],
    [() => ['a'], '----', false],
    [entries => mapped(entries, 'a', { error: bad }, 'c', 'd'), '-F--', true],
    [entries => mapped(entries, 'a', { status: 'rejected', reason: 'income' }, 'c', 'd'), '-F--', true],
  ] as const) {
    const batch = new BatchArray([...'abcd'])
    let hasWarned = false
    const verdicts = await verdictsOf(batch, await handler(batch.given), () => (hasWarned = true))
    const found = verdicts.map(one => (one.kind === 'failed' ? 'F' : '-')).join('')
    t.strictSame([found, hasWarned], [expected, isAmbiguous], String(handler))
  }
})

t.test('a worker warns once', async t => {
  const { redis, startBatches, letters } = await queue(t, 'MAXDELIVER 3')
  const warnings = t.capture(process, 'emitWarning')
  await addMany(redis, 'q', [{ n: 1 }, { n: 2 }])
  await startBatches({ batch: { size: 2 }, handler: () => ({ errors: [bad] }) })
  await until(async () => (await letters()).length === 2)
  t.equal(warnings.calls.length, 1)
  t.match(warnings.calls[0].args, [/group 'g' .* all entries fail/, { detail: /entry\.nack/ }])
})

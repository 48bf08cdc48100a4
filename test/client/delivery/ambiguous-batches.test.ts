// A batch's array with holes is read by index, and a result with two readings gets a warning.

import t from 'tap'
import { BatchArray } from '../../../src/sdk/delivery/batch-array.js'
import { verdictsOf } from '../../../src/sdk/delivery/batch-results.js'
import { addMany } from '../../../src/sdk/delivery/index.js'
import { until } from '../../support/until.js'
import { queue } from './queue.js'

const bad = new Error('bad')
const at = (elements: object) => Object.assign([], elements)

t.test('which entries fail, and which results are ambiguous', async t => {
  for (const [handler, expected, isAmbiguous] of [
    [() => at({ 1: bad }), '-F--', false],
    [() => at({ 0: bad, 2: 'c' }), 'F-c-', false],
    [() => at({ 3: bad }), '---F', false],
    [() => at({ 1: 'b' }), '-b--', false],
    [() => [], '----', false],
    [() => Promise.allSettled(['a', Promise.reject(bad), 'c', 'd']), 'aFcd', false],
    [() => [bad], 'FFFF', true],
    [() => [undefined, bad], 'FFFF', true],
    [() => at({ 4: bad }), 'FFFF', true],
    [entries => (entries.reverse(), at({ 1: bad })), 'FFFF', true],
    [() => ({ errors: [bad] }), 'FFFF', true],
    [() => ['a'], '----', true],
    [() => ['a', { error: bad }, 'c', 'd'], 'aFcd', true],
    [() => ['a', { status: 'rejected', reason: 'income' }, 'c', 'd'], 'aFcd', true],
  ] as const) {
    const batch = new BatchArray([...'abcd'])
    let hasWarned = false
    const verdicts = await verdictsOf(batch, await handler(batch.given), () => (hasWarned = true))
    const found = verdicts.map(one => (one.kind === 'failed' ? 'F' : (one.outcome.value ?? '-'))).join('')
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

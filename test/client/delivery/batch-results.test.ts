// What each kind of value that a batch handler returns means for its entries.

import { runInNewContext } from 'node:vm'
import t from 'tap'
import { BatchArray } from '../../../src/sdk/delivery/batch-array.js'
import { verdictsOf } from '../../../src/sdk/delivery/batch-results.js'

const bad = new Error('bad')
const save = async (name: string) => (name === 'a' ? Promise.reject(bad) : name)

async function outcomesOf(handler: (entries: string[]) => unknown) {
  const batch = new BatchArray(['a', 'b', 'c'])
  const verdicts = await verdictsOf(batch, await handler(batch.given))
  return verdicts.map(one => (one.kind === 'failed' ? 'FAILED' : one.outcome.error ? 'UNKNOWN' : one.outcome.value))
}

t.test('a failure at the position of an entry fails only that entry', async t => {
  for (const handler of [
    () => [bad, 'b', 'c'],
    () => [runInNewContext('new Error()'), 'b', 'c'],
    () => [[bad, null], 'b', 'c'],
    () => [{ error: bad }, 'b', 'c'],
    () => [Promise.reject(undefined), 'b', 'c'],
    entries => entries.map(save),
    entries => Promise.allSettled(entries.map(save)).finally(() => entries.reverse().map(() => new Promise(() => {}))),
    entries => [entries.shift(), ...entries.splice(0, 2)].map(save),
    async function* () {
      yield* [bad, 'b', 'c']
    },
    entries => entries.reverse().map(save),
    entries => Promise.allSettled(entries.map(save)),
    entries => Promise.allSettled(entries.reverse().map(name => save(name).catch(error => error))),
  ]) {
    t.strictSame(await outcomesOf(handler), ['FAILED', 'b', 'c'], String(handler))
  }
})

t.test('a failure that belongs to no certain entry fails them all', async t => {
  for (const handler of [
    () => bad,
    entries => (entries.reverse().map(String), [bad, 'b', 'c']),
    () => [bad],
    () => [1, 2, 3, bad],
    () => ({ errors: [bad] }),
    () => new Map([['a', bad]]),
    entries => entries.map(save).values(),
    entries => [entries.slice(0, 2).map(save), entries.slice(2).map(save)],
    entries => [entries.pop(), entries.pop(), entries.pop()].map(save),
  ]) {
    t.strictSame(await outcomesOf(handler), ['FAILED', 'FAILED', 'FAILED'], String(handler))
  }
})

t.test('a result that belongs to no certain entry reaches no requester', async t => {
  for (const handler of [entries => entries.slice(1), entries => [...entries.reverse()]]) {
    t.strictSame(await outcomesOf(handler), ['UNKNOWN', 'UNKNOWN', 'UNKNOWN'], String(handler))
  }
})

t.test('other values are successes', async t => {
  for (const value of [undefined, 3, 'abc', [], { rows: 3 }]) {
    t.strictSame(await outcomesOf(() => value), [undefined, undefined, undefined])
  }
  const decisions = [{ status: 'rejected', loan: 1, reason: 'income' }, [1, [2]], null]
  t.strictSame(await outcomesOf(() => decisions), decisions)
})

// What each kind of value that a batch handler returns means for its entries.

import { runInNewContext } from 'node:vm'
import t from 'tap'
import { BatchArray } from '../../src/delivery/batch-array.js'
import { verdictsOf } from '../../src/delivery/batch-results.js'

const bad = new Error('bad')
const save = async (name: string) => (name === 'a' ? Promise.reject(bad) : name)

async function outcomesOf(handler: (entries: string[]) => unknown) {
  const batch = new BatchArray(['a', 'b', 'c'])
  const verdicts = await verdictsOf(batch, await handler(batch.given))
  return verdicts.map(({ kind }) => (kind === 'failed' ? 'FAILED' : 'ok'))
}

t.test('a failure that map() has made of an entry fails only that entry', async t => {
  const failing = (failure: unknown) => entries => entries.map(name => (name === 'a' ? failure : name))
  for (const handler of [
    ...[bad, runInNewContext('new Error()'), [bad, null], { error: bad }].map(failing),
    entries => failing(Promise.reject(undefined))(entries),
    entries => failing(Promise.reject('text'))(entries),
    entries => entries.map(save),
    entries => Promise.allSettled(entries.map(save)).finally(() => entries.reverse().map(() => new Promise(() => {}))),
    entries => entries.reverse().map(save),
    entries => Promise.allSettled(entries.map(save)),
    entries => Promise.allSettled(entries.reverse().map(name => save(name).catch(error => error))),
  ]) {
    t.strictSame(await outcomesOf(handler), ['FAILED', 'ok', 'ok'], String(handler))
  }
})

t.test('a failure that belongs to no certain entry fails them all', async t => {
  for (const handler of [
    () => bad,
    () => [bad, 'b', 'c'],
    entries => Promise.allSettled([...entries].reverse().map(save)),
    entries => Promise.allSettled(entries.map(String).reverse().map(save)),
    entries => Promise.allSettled(entries.map(save)).then(results => results.reverse()),
    entries => (entries.map(name => (name === 'a' ? new Error('bad') : name)), [bad, 'b', 'c']),
    entries => entries.splice(0, 3).reverse().map(save),
    async function* () {
      yield* [bad, 'b', 'c']
    },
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

t.test('other values are successes, in any order and number', async t => {
  const decisions = [{ status: 'rejected', loan: 1, reason: 'income' }, [1, [2]], null]
  for (const handler of [
    ...[undefined, 3, 'abc', [], { rows: 3 }].map(value => () => value),
    entries => entries.map((_, i) => decisions[i]),
    entries => entries.slice(1),
    entries => entries.toReversed(),
  ]) {
    t.strictSame(await outcomesOf(handler), ['ok', 'ok', 'ok'], String(handler))
  }
})

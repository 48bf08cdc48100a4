import t from 'tap'
import { InvariantError, stopIfInvariantBroken } from '../../../src/base/assert.js'

/** The callbacks that it leaves for the next tick, where no handler can catch what they throw. */
function deferredBy(error: Error): (() => void)[] {
  const { nextTick } = process
  const deferred: (() => void)[] = []
  process.nextTick = (callback: () => void) => void deferred.push(callback)
  try {
    stopIfInvariantBroken(error)
  } finally {
    process.nextTick = nextTick
  }
  return deferred
}

t.test('a handler that retries errors cannot swallow a broken invariant', async t => {
  const deferred = deferredBy(new InvariantError('the cause'))
  t.equal(deferred.length, 1)
  t.throws(deferred[0], { name: 'InvariantError', message: 'the cause' })
  t.same(deferredBy(new Error('disk full')), [])
})

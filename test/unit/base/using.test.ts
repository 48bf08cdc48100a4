import t from 'tap'
import { using } from '../../../src/base/using.js'

t.test('an error of close() replaces that of the use', async t => {
  const store = { close: () => Promise.reject(new Error('overwritten')) }
  await t.rejects(
    using(store, () => Promise.reject(new Error('corrupt'))),
    { name: 'Error', message: 'overwritten' },
  )
})

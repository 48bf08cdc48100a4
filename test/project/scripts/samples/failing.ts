// A sample for test-process.test.ts: it fails in the way that FAILURE names.

import t from 'tap'
import { SLOW } from '../../../support/slow.js'

const { FAILURE } = process.env

if (FAILURE === 'import') throw new Error('broken')
if (FAILURE === 'early exit') process.exit(0)
if (FAILURE === 'early kill') process.kill(process.pid, 'SIGKILL')
if (FAILURE !== 'no case') {
  t.test('case', async t => {
    t.ok(FAILURE !== 'assertion', 'wrong')
    if (FAILURE === 'kill') process.kill(process.pid, 'SIGKILL')
    if (FAILURE === 'uncaught') await new Promise(() => setImmediate(() => void Promise.reject(new Error('stray'))))
    if (FAILURE === 'unfinished') await new Promise(() => undefined)
    if (FAILURE === 'nested mark') await t.test('inner', SLOW, async t => t.pass())
  })
}

// A sample for test-process.test.ts: quick and slow cases, some of which share their options.

import t, { type Test } from 'tap'
import { SLOW } from '../../../support/slow.js'

const shared = { skip: false }
const passes = async (t: Test) => t.pass()

t.test('quick', shared, passes)
t.test('slow', { ...SLOW, ...shared }, async t => t.test('nested', passes))
t.teardown(() => console.log('# marked is torn down'))

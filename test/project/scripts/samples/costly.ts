// A sample for test-process.test.ts: its case is slow without a mark of its own.

import t from 'tap'
import '../../../support/slow-setup.js'

t.test('unmarked', async t => t.pass())

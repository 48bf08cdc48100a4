import t from 'tap'
import { Config } from '../../../src/config/config.js'
import { NodeLimitsJournal } from '../../../src/exec/node-limits-journal.js'

t.test('the limits head the first record, and the next one after each time they are due', async t => {
  const values = { ...new Config().values, streamIdmpDuration: 60, streamIdmpMaxsize: 50 }
  let taken = 0
  const journal = new NodeLimitsJournal(values, () => taken++)
  t.ok(journal.isDue)
  t.same(journal.take().slice(0, 5), ['XNODELIMITS', 100, 4096, 60, 50])
  t.notOk(journal.isDue)
  values.streamNodeMaxEntries = 7
  t.notOk(journal.isDue)
  journal.isDue = true
  t.same(journal.take().slice(0, 5), ['XNODELIMITS', 7, 4096, 60, 50], 'as they are then')
  t.equal(taken, 2)
  t.notOk(journal.isDue)
})

import { FakeClock } from 'millrace-shared/clock'
import t from 'tap'
import { ChangeBacklog } from '../../../src/cluster/reshard/change-backlog.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('the changes that a snapshot contains are skipped, also those that were still buffered', async t => {
  const { config } = (await startInProcess(t, tempDir(t))).server
  const journal = { nextSequence: 1 }
  const parts = { config, clock: new FakeClock(0), dataset: { feed: {}, store: { sink: { journal } } } }
  const backlog = new ChangeBacklog(parts, new Set(), error => t.error(error))
  t.teardown(() => backlog.close())
  backlog.add(0, { buffer: Buffer.from('change-before') })
  journal.nextSequence = 2
  backlog.snapshotPoint()
  backlog.add(0, { buffer: Buffer.from('change-after') })
  backlog.startAfter({ sequence: 2 })
  t.same(String(backlog.read()).match(/change-(before|after)/g), ['change-after'])
})

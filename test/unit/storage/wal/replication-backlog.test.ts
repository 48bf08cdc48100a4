import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { silentLog } from '../../../../src/base/log.js'
import { segmentName } from '../../../../src/storage/wal/journal-segment.js'
import { ReplicationBacklog } from '../../../../src/storage/wal/replication-backlog.js'
import { temporaryFolder } from './journal-fixture.js'

t.test('a trim keeps the segment that a reader is in, and all later ones', async t => {
  const folder = temporaryFolder(t)
  const backlog = new ReplicationBacklog(folder, silentLog())
  backlog.enable()
  for (const first of [1, 10, 20]) {
    writeFileSync(join(folder, segmentName(first)), 'records')
    backlog.take(join(folder, segmentName(first)))
  }
  const keptFor = (sequence: number) => (backlog.trim(0, sequence), backlog.segments.map(({ first }) => first))
  t.same([1, 9, 10, 19, 25, Infinity].map(keptFor), [[1, 10, 20], [1, 10, 20], [10, 20], [10, 20], [20], []])
})

// A node's view of the slots at a time may be noted in an earlier file than the one that covers that time.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Segment } from '../../../src/archive/catalog.js'
import { evidenceAt } from '../../../src/archive/extract.js'
import { encodeHeader } from '../../../src/archive/file-format.js'
import { tempDir } from '../../support/temp-dir.js'

t.test('a later note never stands for an earlier time', async t => {
  const dir = tempDir(t)
  const segments = [[10], [10, 30], [30]].map((times, i) => {
    const [name, path] = [`file${i}`, join(dir, `file${i}`)]
    const shards = times.map(atMs => ({ atMs, evidence: `as of ${atMs}` as never }))
    writeFileSync(path, encodeHeader({ name, address: '', shards }))
    return { path, kind: 'note' } as Segment
  })
  t.same(
    [5, 20, 30].map(ms => evidenceAt(segments, ms)),
    ['as of 10', 'as of 10', 'as of 30'],
  )
})

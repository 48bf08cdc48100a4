// Version 1 of a cluster node's evidence files can be read.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { JournalMark, NO_MARK } from '../../../src/cluster/evidence/journal-mark.js'
import { readEvidence } from '../../../src/cluster/evidence/shard-evidence.js'
import { tempDir } from '../../support/temp-dir.js'

const MARK = '4d4a4d31ca07d27600000000000070420000000000408f400000000000000840'
const SHARD =
  '{"version":1,"shard":{"id":"s","epoch":3,"primary":"p","nodes":["p"],"inSync":{"p":"d.0"},"forcedEpoch":2},' +
  '"revision":17,"nodes":[{"id":"p","host":"127.0.0.1","port":7000,"tlsPort":0,"hostname":"","incarnation":"d.0",' +
  '"starts":4}],"map":{"generation":1,"revision":12,"ranges":[{"from":0,"to":99,"shard":"s"},' +
  '{"from":100,"to":16383,"shard":"t"}]},"held":{"generation":1,"revision":12,"slots":[[0,99]]},' +
  '"move":{"source":"s","target":"t","slots":[[5,9]]},"copy":"backup"}\n'

t.test('journal.mark is read, and counts as empty when any byte is wrong', async t => {
  const dir = tempDir(t)
  const read = (bytes: Uint8Array) => {
    writeFileSync(join(dir, 'journal.mark'), bytes)
    return new JournalMark(dir).value
  }
  const bytes = Buffer.from(MARK, 'hex')
  t.same(read(bytes), { promised: 2 ** 40, confirmed: 1000, epoch: 3 })
  t.equal(read(bytes.subarray(1)), NO_MARK)
  for (const i of bytes.keys()) t.equal(read(bytes.map((byte, at) => (at === i ? byte ^ 1 : byte))), NO_MARK)
})

t.test('shard.json is read, and refused when it is malformed', async t => {
  const dir = tempDir(t)
  const read = (text: string) => {
    writeFileSync(join(dir, 'shard.json'), text)
    return readEvidence(dir)
  }
  t.has(read(SHARD), { shard: { id: 's', epoch: 3 }, held: { slots: [[0, 99]] }, copy: 'backup' })
  const changes = [
    ['"version":1', '"version":2'],
    ['"epoch":3', '"epoch":"3"'],
    ['[[0,99]]', '[[99,0]]'],
    ['"map"', '"other"'],
    [SHARD, ''],
    [SHARD, 'null'],
  ]
  for (const [from, to] of changes) t.throws(() => read(SHARD.replace(from, to)), /Cannot use .*shard\.json/)
})

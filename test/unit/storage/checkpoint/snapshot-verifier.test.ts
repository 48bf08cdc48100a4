import t from 'tap'
import { DirtyRows } from '../../../../src/storage/checkpoint/dirty-rows.js'
import { idKey, Table } from '../../../../src/storage/row.js'
import '../../../support/own-process.js'
import { NumberRow } from '../store-fixture.js'

process.env.MILLRACE_VERIFY_CHECKPOINTS = '1'

/** Runs the steps between a snapshot point and the encoding of its only row. */
function checkpointAround(...steps: ('touch' | 'change' | 'remove')[]): void {
  const dirty = new DirtyRows()
  const row = new NumberRow(Table.Metadata, idKey(7), undefined, 1)
  dirty.markDirty(row)
  const snapshot = dirty.takeSnapshot()
  for (const step of steps) {
    if (step === 'touch') dirty.markDirty(row)
    else if (step === 'change') row.value++
    else row.removed = true
  }
  snapshot.encodeNext(() => undefined)
}

for (const change of ['change', 'remove'] as const) {
  t.test(`to ${change} a row of a snapshot, it must be marked dirty first`, async t => {
    t.doesNotThrow(() => checkpointAround('touch', change))
    t.throws(() => checkpointAround(change, 'touch'), /NumberRow 000000000007 changed/)
    t.throws(() => checkpointAround(change), /NumberRow 000000000007 changed/)
  })
}

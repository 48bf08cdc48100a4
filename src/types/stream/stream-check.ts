// Reads every record and page of a stream for `millrace check`.

import type { Inspection } from '../../storage/btree/inspection.js'
import type { Entries } from './entries/entries.js'
import { extensionType } from './extension-type.js'
import type { Groups } from './groups/groups.js'
import type { StreamRecord } from './stream-record.js'
import type { StreamValue } from './stream-value.js'
import type { MacroNodes } from './trim/macro-nodes.js'

interface CheckedStream {
  readonly record: StreamRecord & StreamValue
  readonly entries: Entries
  readonly nodes: Pick<MacroNodes, 'check'>
  readonly groups: Pick<Groups, 'all'>
}

export function checkStream({ record, entries, nodes, groups }: CheckedStream, inspection: Inspection): void {
  inspection.owns(record.object.id)
  const entriesIntact = entries.check(inspection, record.lastId)
  nodes.check(inspection, entriesIntact ? entries : undefined)
  if (record.isExtended) extensionType().check(inspection, record)
  inspection.attempt(() => {
    for (const group of groups.all()) group.check(inspection)
  })
  inspection.attempt(() => {
    for (const { size, number } of record.idempotence.producers()) {
      if (size === 0) inspection.foundRecoverable(`producer ${number} has lost its idempotent IDs; no entry is lost`)
    }
  })
}

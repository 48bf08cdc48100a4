// Rebuilds a corrupt stream from what is still readable, for `millrace check --repair`.

import type { Entries } from './entries/entries.js'
import { salvageGroup } from './groups/group-salvage.js'
import type { Groups } from './groups/groups.js'
import type { StreamRecord } from './stream-record.js'
import type { Stream } from './stream.js'
import type { NodeLimits } from './trim/node-rules.js'

/** What stream-node-max-entries and -bytes are unless they are set. */
const NODE_LIMITS_DEFAULT: NodeLimits = { entriesMax: 100, bytesMax: 4096 }

interface CorruptStream {
  readonly record: StreamRecord
  readonly entries: Pick<Entries, 'eachIntact'>
  readonly groups: Pick<Groups, 'readable'>
}

/**
 * Readable groups keep all that is known of their pending entries; idempotent IDs are not kept.
 * @param step as for KeyValue.salvaged
 */
export function salvageStream(
  { record, entries, groups }: CorruptStream,
  target: Pick<Stream, 'append' | 'setId' | 'createGroup'>,
  step: () => void,
): void {
  entries.eachIntact((id, pairs, bytes, from, to) => {
    target.append(id, pairs, bytes, from, to, NODE_LIMITS_DEFAULT)
    step()
  })
  target.setId(record.lastId, record.entriesAdded, record.maxDeletedId)
  for (const group of groups.readable()) {
    salvageGroup(group, target.createGroup(group.name, group.lastDeliveredId, group.entriesRead), step)
  }
}

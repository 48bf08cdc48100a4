// What a copy needs of its source and of its target, which are paged streams.

import type { Groups } from '../groups/groups.js'
import type { ConsumerGroup } from '../groups/group.js'
import type { EncodedEntries, EntryRun } from '../entries/entry-run.js'
import type { EntryRange } from '../entries/entry-reads.js'
import type { KeyValue } from '../../key-value.js'
import type { StreamRecord } from '../stream-record.js'
import type { StreamValue } from '../stream-value.js'

export interface CopiedStream extends StreamRecord {
  readonly groupTable: Groups
  readonly firstId: StreamValue['firstId']
  countFitting: StreamValue['countFitting']
  range(...args: Parameters<StreamValue['range']>): EntryRange<EntryRun>
  addRun(run: EncodedEntries): void
  createGroup(...args: Parameters<StreamValue['createGroup']>): ConsumerGroup
  destroyGroup(name: string, freeLazily?: (rest: KeyValue) => void): boolean
}

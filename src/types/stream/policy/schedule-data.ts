// The fields of scheduled entries. Layout: docs/format/policy.md.

import type { Item } from './item-tree.js'
import { decodeScheduled } from './schedule.js'
import type { StreamPolicy } from './stream-policy.js'

/** The fields of an item of the schedule, as a RESP array. @throws PageMiss, CorruptionError */
export function scheduledFields(_policy: StreamPolicy, item: Item): Buffer {
  return decodeScheduled(item.value).fields
}

// Compares the references of a schedule with the stored fields for `millrace check`, by a checksum that does not depend
// on their order.

import { crc32c } from '../../../native/crc32c.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import type { Item } from './item-tree.js'
import { dataKeyOf, SCHEDULE_TREE } from './schedule-data.js'

export class ScheduleCheck {
  readonly #references = { count: 0, sum: 0 }
  readonly #data = { count: 0, sum: 0 }

  visit(tree: number, item: Item): void {
    if (tree !== SCHEDULE_TREE.ENTRIES && tree !== SCHEDULE_TREE.DATA) return
    const [keys, key] = tree === SCHEDULE_TREE.DATA ? [this.#data, item.key] : [this.#references, dataKeyOf(item)]
    if (key === undefined) return
    keys.count++
    keys.sum = (keys.sum + crc32c(key, 0, key.length)) >>> 0
  }

  /** Call only if every item was visited. */
  report(inspection: Inspection): void {
    const [references, data] = [this.#references, this.#data]
    if (references.count === data.count && references.sum === data.sum) return
    inspection.found(
      `the scheduled entries do not match their fields (${references.count} references for ${data.count} items)`,
    )
  }
}

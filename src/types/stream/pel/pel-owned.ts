// What one consumer has pending that is idle: its IDs, each looked up among the records. Pages of records that hold
// nothing idle are passed over, and with them all IDs that lie in them.

import { compareIds, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import type { ReadRecord } from './pel-search.js'
import { brokenPel } from './pel-trees.js'
import type { Pending } from './pending.js'

type Tree = OrderedPages<StreamId, RecordPage>

export interface OwnedQuery {
  /** The tree of the consumer's IDs. */
  readonly owned: Tree
  readonly start: StreamId
  readonly end: StreamId
  /** What was delivered then or before is idle; Unix ms. */
  readonly deliveredMaxMs: number
}

/** Ascending; they may change while they are taken. @param version counts the changes of both trees */
export function* ownedIdle(
  tree: Tree,
  read: ReadRecord,
  version: () => number,
  { owned, start, end, deliveredMaxMs }: OwnedQuery,
): Generator<Pending> {
  let from: StreamId | undefined = start
  while (from !== undefined) {
    const position = owned.seek(from)
    if (position === undefined) return
    const ids: RecordPage = owned.page(position.node)
    let id: StreamId = ids.keyAt(position.index)
    if (compareIds(id, end) > 0) return
    const node = tree.nodeFor(id)
    if (node !== undefined && node.summary > deliveredMaxMs) {
      from = tree.nextWithSummaryAtMost(node, deliveredMaxMs)?.firstKey
      continue
    }
    const page = node && tree.page(node)
    let index = page?.indexOf(id) ?? -1
    if (page === undefined || index < 0) throw brokenPel(id)
    // What was delivered together lies side by side in both trees.
    for (let at = position.index, before = version(); ;) {
      const row = read(page, index)
      id = row.id
      if (row.deliveredMs <= deliveredMaxMs) yield row
      if (version() !== before || ++at === ids.count || ++index === page.count) break
      if (!page.isAt(index, ids.keyAt(at)) || page.compareAt(index, end) > 0) break
    }
    from = nextId(id)
  }
}

// Finds the IDs in a page of large entries without reading that page, so that bookkeeping costs no entry's body.
// A page of small entries is read instead: it is the only index of their IDs, and is at most 16 KiB.

import type { StreamId } from '../../../base/stream-id.js'
import type { PageNode } from '../../../storage/btree/page-node.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'
import type { MetadataRow } from '../metadata-row.js'

/** With the default `stream-node-max-bytes`, smaller entries share their logical node. */
const LARGE_ENTRY_BYTES = 2000

/** Ascending. Undefined if the page is in memory, or has to be read. @throws PageMiss */
export function coldIdsOf(
  metadata: MetadataRow,
  node: PageNode<StreamId, WirePage> | undefined,
): StreamId[] | undefined {
  if (node === undefined || node.resident !== undefined || node.bodyBytes < node.count * LARGE_ENTRY_BYTES)
    return undefined
  return metadata.soleIds?.(node.firstKey, node.count)
}

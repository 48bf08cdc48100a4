// The deltas of directory versions 5 and 6: one row each, behind the key of the page. Such a delta is read as it is,
// and deleted at its page's next change.

import { CorruptionError } from '../../base/errors.js'
import { PAGE_KIND } from '../pages/page.js'
import { decodePageRow } from '../pages/page-row.js'
import { numberedKey, Row, Table } from '../row.js'
import type { StoreObject } from '../row.js'
import type { DeltaHolder } from './page-delta.js'

const KEY_SUFFIX = Buffer.from([1])

export function hasLeafDelta(node: { readonly deltaBytes: number; readonly deltaRuns: number }): boolean {
  return node.deltaRuns === 0 && node.deltaBytes > 0
}

export function leafDeltaKey(treeId: number, pageNo: number): Buffer {
  return Buffer.concat([numberedKey(treeId, pageNo), KEY_SUFFIX])
}

/** The changes in the record `value`. @param bytes what the descriptor says @throws CorruptionError */
export function decodeLeafDelta(node: DeltaHolder, value: Buffer | undefined, bytes: number): Buffer {
  const what = `the delta of ${node.what}`
  const changes = decodePageRow(value, PAGE_KIND.delta, 0, what)
  if (changes.length === bytes) return changes
  throw new CorruptionError(`${what} has ${changes.length} bytes where ${bytes} are expected`)
}

export class RemovedLeafDelta extends Row {
  override removed = true
  readonly table = Table.Pages
  readonly #node: DeltaHolder

  constructor(node: DeltaHolder) {
    super()
    this.#node = node
  }

  get owner(): StoreObject {
    return this.#node.tree.owner
  }

  rowKey(): Buffer {
    return leafDeltaKey(this.#node.tree.id, this.#node.pageNo)
  }

  encodeRow(): Buffer {
    return Buffer.alloc(0)
  }

  rowBytes(): number {
    return 0
  }
}

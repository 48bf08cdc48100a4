// Changes of one of the two trees of a PEL.

import { CorruptionError } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'

type RecordTree = OrderedPages<StreamId, RecordPage>

export function insertId(tree: RecordTree, id: StreamId): void {
  const node = tree.nodeForInsert(id)
  tree.page(node).insert(id)
  tree.changed(node)
}

/** Inserts the IDs of records [from, to) of `ids`. */
export function insertIdsOf(tree: RecordTree, ids: RecordPage, from: number, to: number): void {
  for (let at = from; at < to;) {
    const node = tree.nodeForInsert(ids.keyAt(at))
    const page = tree.page(node)
    const next = at + 1 < to ? tree.keyAfter(node) : undefined
    do page.insert(ids.keyAt(at++))
    while (at < to && page.bodyBytes <= tree.codec.bodyBytesMax && (next === undefined || ids.compareAt(at, next) < 0))
    tree.changed(node)
  }
}

/** Removes record `from` of `ids` from `tree`, and those up to `to` that follow it there; returns how many. */
export function removeRunOf(tree: RecordTree, ids: RecordPage, from: number, to = ids.count): number {
  const found = tree.find(ids.keyAt(from))
  if (found === undefined) throw brokenPel(ids.keyAt(from))
  const page = tree.willChange(found.node)
  const max = Math.min(to - from, page.count - found.index)
  let run = 1
  while (run < max && page.compareAt(found.index + run, ids.keyAt(from + run)) === 0) run++
  page.removeRange(found.index, found.index + run)
  tree.changed(found.node)
  return run
}

export function brokenPel(id: StreamId): CorruptionError {
  return new CorruptionError(`the pending entry ${formatId(id)} is missing from one of the two trees of its PEL`)
}

// Records a small change to a page in the page's delta, so that a checkpoint need not rewrite the page. A delta has one
// run for each epoch in which it grew. See docs/format/pages.md.

import type { Page } from '../pages/page.js'
import type { Rows } from '../rows.js'
import { MERGE_BELOW } from './index-blocks.js'
import { hasLeafDelta, RemovedLeafDelta } from './leaf-delta.js'
import { DELTA_BYTES_MAX, DELTA_RUNS_MAX, DeltaRun } from './page-delta.js'
import type { PageNode } from './page-node.js'

/** A shorter page is rewritten to grow, which costs no more than a run. */
const GROWN_BYTES_MIN = 1024

/** Whether the delta takes `bytes` more, for a change after which the page needs neither a split nor a merge. */
export function fitsDelta<K, P extends Page<K>>(
  rows: Rows,
  node: PageNode<K, P>,
  bytes: number,
  growth: number,
): boolean {
  if (node.dirtyEpoch === rows.epoch || rows.takesDeltas !== true || node.isChunk) return false
  const { codec } = node.tree
  const max = codec.bodyBytesMax
  const bytesAfter = node.bodyBytes + growth
  const isInBounds =
    growth > 0 ? node.bodyBytes >= GROWN_BYTES_MIN && bytesAfter <= max : bytesAfter >= max * MERGE_BELOW
  const takesRun = node.run?.dirtyEpoch === rows.epoch || (node.deltaRuns < DELTA_RUNS_MAX && !hasLeafDelta(node))
  return isInBounds && takesRun && node.deltaBytes + bytes <= DELTA_BYTES_MAX && codec.applyChanges !== undefined
}

/**
 * Returns the run of this epoch, dirty and with room for `bytes`. The node's block must already be dirty.
 * @param leafDelta the page's delta in the form of formats 5 and 6, which moves into the run
 */
export function openRun<K, P extends Page<K>>(
  rows: Rows,
  node: PageNode<K, P>,
  bytes: number,
  leafDelta: Buffer | undefined,
): DeltaRun {
  if (leafDelta !== undefined) deleteDelta(rows, node)
  let { run } = node
  if (run === undefined || run.dirtyEpoch !== rows.epoch) {
    run = node.run = new DeltaRun(node, node.deltaBytes)
    node.deltaRuns++
  }
  const heldBytes = run.reserve(bytes + (leafDelta?.length ?? 0))
  rows.packed?.deltas.hold(heldBytes)
  rows.markDirty(run)
  if (leafDelta !== undefined) run.length = leafDelta.copy(run.bytes)
  return run
}

/** The caller must have marked the node's block dirty. */
export function deleteDelta<K, P extends Page<K>>(rows: Rows, node: PageNode<K, P>): void {
  if (hasLeafDelta(node)) rows.markDirty(new RemovedLeafDelta(node))
  else {
    const run = node.run !== undefined && node.run.dirtyEpoch === rows.epoch ? node.run : new DeltaRun(node, 0)
    rows.markDirty(run)
    run.remove()
    node.run = undefined
  }
  node.deltaBytes = node.deltaRuns = 0
}

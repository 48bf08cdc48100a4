// Copies the entries of a stream that goes on changing: it follows appends, trims and deletions. The copy's logical
// nodes may not match its entries until the end, so the copy is searched only through its tree.

import { compareIds, ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { CopyStep } from './copy-step.js'
import { SequenceCopy } from './sequence-copy.js'

/** Dropping a page needs no read. */
const PAGES_DROPPED_PER_COPIED = 32

export class EntriesCopy extends SequenceCopy {
  /** The source has lost this entry, which the copy may have. */
  remove(id: StreamId, step: CopyStep): void {
    const tree = this.target.entries.tree!
    const found = tree.find(id)
    if (found === undefined) return
    const { node, index } = found
    // A page that becomes dirty counts whole.
    const bytes = node.dirtyEpoch === 0 ? node.bodyBytes : 0
    step.write({ rows: 1, bytes }, () => {
      tree.willChange(node).removeRange(index, index + 1)
      tree.changed(node)
    })
  }

  protected trim(step: CopyStep): boolean {
    const [source, { entries }] = [this.source, this.target]
    if (entries.count === 0) return true
    const excess = source.length === 0 ? entries.count : entries.tree!.rank(source.firstId)
    const count = Math.min(excess, step.entriesLeft, entries.countCovering(step.bytesLeft * PAGES_DROPPED_PER_COPIED))
    if (count === 0) return true
    entries.prepareDropFirst(count)
    step.write({ entries: count === excess ? count : step.entriesLeft }, () => entries.dropFirst(count))
    return count === excess
  }

  protected append(step: CopyStep): boolean {
    const { windows } = this.source.rows
    return windows === undefined ? this.#appendRuns(step) : windows.briefly(() => this.#appendRuns(step))
  }

  #appendRuns(step: CopyStep): boolean {
    const { source, target } = this
    const start = nextId(target.lastId)
    if (start === undefined || compareIds(start, this.end) > 0) return true
    const count = source.countFitting(start, step.entriesLeft, step.bytesLeft)
    const runs = source.range(start, ID_MAX, count).read()
    for (const run of runs) {
      step.write({ entries: run.entries, bytes: run.to - run.from }, () => target.addRun(run))
    }
    return runs.length === 0
  }
}

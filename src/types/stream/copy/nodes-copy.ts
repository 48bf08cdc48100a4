// Copies the closed logical nodes of a stream that goes on changing. A closed node changes in three ways: a trim
// changes the first, a deletion changes that of its entry, and an append reopens the last. No key is used twice.

import { compareIds, equalIds, ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import { CLOSED_NODE, ClosedNodes } from '../trim/closed-nodes.js'
import type { CopiedStream } from './copied-stream.js'
import type { CopyStep } from './copy-step.js'
import { SequenceCopy } from './sequence-copy.js'

interface NodeRecord {
  readonly key: StreamId
  readonly payload: Buffer
}

/** A few pages, because a miss wastes what was read before it. */
const NODES_AT_ONCE = 128

export class NodesCopy extends SequenceCopy {
  /** Brings the node that holds this ID up to date, if the copy has it. */
  refresh(id: StreamId, step: CopyStep): void {
    const [copied] = recordsFrom(this.target, id, 1)
    if (copied !== undefined && compareIds(copied.key, id) <= 0) this.#refresh(copied, step)
  }

  /** True if the node was up to date. */
  #refresh({ key, payload }: NodeRecord, step: CopyStep): boolean {
    const [original] = recordsFrom(this.source, key, 1)
    const exists = original !== undefined && equalIds(original.key, key)
    if (exists && original.payload.equals(payload)) return true
    step.write({ rows: 1 }, () => {
      this.target.nodes.closed!.changeAt(key, (page, index) => {
        if (exists) page.bytes.set(original.payload, page.payloadAt(index))
        else page.removeRange(index, index + 1)
      })
    })
    return false
  }

  protected trim(step: CopyStep): boolean {
    const copied = recordsFrom(this.target, ID_MIN, 1).at(0)
    if (copied === undefined) return true
    const first = recordsFrom(this.source, ID_MIN, 1).at(0)?.key ?? ID_MAX
    if (compareIds(copied.key, first) >= 0) return this.#refresh(copied, step)
    const gone = recordsFrom(this.target, ID_MIN, step.rowsLeft).filter(({ key }) => compareIds(key, first) < 0)
    step.write({ rows: gone.length }, () => this.target.nodes.closed!.dropFirst(gone.length))
    return false
  }

  protected append(step: CopyStep): boolean {
    const target = this.target
    const [last] = recordsFrom(target, ID_MAX, 1)
    // A node is reopened only after all later ones have gone, so the last one that is up to date vouches for the rest.
    if (last !== undefined && !this.#refresh(last, step)) return false
    const max = Math.min(step.rowsLeft, NODES_AT_ONCE)
    const records = recordsFrom(this.source, last?.key ?? ID_MIN, max + 1)
      .slice(last === undefined ? 0 : 1)
      .filter(({ key }) => compareIds(key, this.end) <= 0)
    if (records.length === 0) return true
    step.write({ rows: records.length }, () => {
      const closed = (target.nodes.closed ??= new ClosedNodes(target))
      for (const { key, payload } of records) closed.add(key, (page, at) => page.bytes.set(payload, page.payloadAt(at)))
    })
    return false
  }
}

/** Copies of `max` records, from the last whose key is <= `id`, or from the first. */
function recordsFrom({ nodes }: CopiedStream, id: StreamId, max: number): NodeRecord[] {
  const records: NodeRecord[] = []
  const take = (page: RecordPage, index: number): boolean => {
    const at = page.payloadAt(index)
    const key = page.keyAt(index)
    // The latest records are visited from their first one on.
    if (compareIds(key, id) <= 0) records.length = 0
    records.push({ key, payload: Buffer.from(page.bytes.subarray(at, at + CLOSED_NODE.PAYLOAD_BYTES)) })
    return records.length < max || (index + 1 < page.count && page.compareAt(index + 1, id) <= 0)
  }
  nodes.closed?.everyFrom(id, take)
  return records
}

// The ascending IDs that a long read looks up. A read walks them twice, because it chooses its pages ahead of
// sending them, and neither walk holds more than a page of IDs.

import { compareIds, getId, ID_MAX, STREAM_ID_BYTES } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { PageTree } from '../../storage/btree/page-tree.js'
import { NO_COST } from '../../base/read-cost.js'
import type { HeldView, ReadCost } from '../../base/read-cost.js'
import type { PageFilter } from '../../storage/btree/snapshot-spans.js'
import type { TreeSnapshot } from '../../storage/btree/tree-snapshot.js'
import type { RecordPage } from '../../storage/pages/record-page.js'

export interface IdCursor extends HeldView {
  /** Undefined at the end. */
  readonly id: StreamId | undefined
  advance(): void
}

export interface IdSource {
  /** No ID lies outside these. */
  readonly first: StreamId
  readonly last: StreamId
  /** Opens a cursor over the IDs as they are now. The cursor may leave out those below `from`. */
  open(from?: StreamId): IdCursor
}

export interface IdList {
  readonly length: number
  at(index: number): StreamId | undefined
}

/** The list must not be empty, and must not change while it is read. */
export function listedIds(ids: IdList): IdSource {
  const open = (): IdCursor => {
    let index = 0
    return {
      get id() {
        return index < ids.length ? ids.at(index) : undefined
      },
      cost: NO_COST,
      advance: () => void index++,
      renew: () => undefined,
      close: () => undefined,
    }
  }
  return { first: ids.at(0)!, last: ids.at(ids.length - 1)!, open }
}

/** The IDs of ranks [from, to) of a consumer's tree, of which there are some. */
export function ownedIds(owned: PageTree<StreamId, RecordPage>, from: number, to: number): IdSource {
  const open = (first?: StreamId): IdCursor => {
    const start = first === undefined ? from : Math.max(from, owned.rank(first))
    return new OwnedCursor(start < to ? owned.snapshot(start, to) : undefined)
  }
  const [first, last] = owned.rows.misses.blocking(() => [owned.at(from)!.node, owned.at(to - 1)!.node])
  const lastId = last.resident?.keyAt(last.count - 1) ?? owned.keyAfter(last) ?? ID_MAX
  return { first: first.firstKey, last: lastId, open }
}

class OwnedCursor implements IdCursor {
  #ids: Buffer = Buffer.alloc(0)
  #at = 0

  constructor(private readonly snapshot: TreeSnapshot<StreamId, RecordPage> | undefined) {}

  get id(): StreamId | undefined {
    if (this.#at === this.#ids.length) {
      const span = this.snapshot?.next()
      if (span === undefined) return undefined
      // A copy, because the page may change before the next call.
      this.#ids = Buffer.from(
        span.page.bytes.subarray(span.page.keyOffsetAt(span.from), span.page.keyOffsetAt(span.to)),
      )
      this.#at = 0
    }
    return getId(this.#ids, this.#at)
  }

  get cost(): ReadCost {
    return this.snapshot?.cost ?? NO_COST
  }

  advance(): void {
    this.#at += STREAM_ID_BYTES
  }

  renew(bytesMax: number): void {
    this.snapshot?.renew(bytesMax)
  }

  close(): void {
    this.snapshot?.close()
  }
}

/** Accepts the pages that may hold one of the cursor's IDs. */
export function pagesOf(cursor: IdCursor): PageFilter<StreamId> {
  return (first, next) => {
    let { id } = cursor
    for (; id !== undefined && compareIds(id, first) < 0; id = cursor.id) cursor.advance()
    return id !== undefined && (next === undefined || compareIds(id, next) < 0)
  }
}

// A read of many items of a collection that goes on after its command, a page at a time: the items are those of the
// moment it was begun. Made by the values (`longRead`); what a page's items are to a reader is said by a visitor of the
// type.

import type { Page } from '../storage/pages/page.js'
import { addCosts } from '../base/read-cost.js'
import type { HeldView, OpenRead, ReadCost } from '../base/read-cost.js'
import type { TreeSnapshot } from '../storage/btree/tree-snapshot.js'

export interface LongRead<V> extends OpenRead {
  /**
   * Shows the next items to `visit`; false when there is none left.
   * @param bytesMax about the most to show. The items of one page may exceed it.
   * @throws CorruptionError
   */
  next(visit: V, bytesMax?: number): boolean
}

/** Shows items [from, to) of a page to a visitor. */
export type ShowItems<P, V> = (page: P, from: number, to: number, visit: V) => void

/** A read of the pages of `snapshot`. A subclass says what they are to a visitor. */
export abstract class SnapshotRead<S extends OpenRead, V> implements LongRead<V> {
  /** @param others what else it reads, and renews and closes with the snapshot */
  constructor(
    protected readonly snapshot: S,
    private readonly others: readonly HeldView[] = [],
  ) {}

  abstract next(visit: V, bytesMax?: number): boolean

  get cost(): ReadCost {
    return this.others.reduce((sum, other) => addCosts(sum, other.cost), this.snapshot.cost)
  }

  get nextBytes(): number {
    return this.snapshot.nextBytes
  }

  fetch(): Promise<void> | undefined {
    return this.snapshot.fetch()
  }

  renew(bytesMax: number): void {
    for (const part of [this.snapshot, ...this.others]) part.renew(bytesMax / (1 + this.others.length))
  }

  close(): void {
    for (const part of [this.snapshot, ...this.others]) part.close()
  }
}

export class TreeRead<K, P extends Page<K>, V> extends SnapshotRead<TreeSnapshot<K, P>, V> {
  constructor(
    snapshot: TreeSnapshot<K, P>,
    private readonly show: ShowItems<P, V>,
    others?: readonly HeldView[],
  ) {
    super(snapshot, others)
  }

  next(visit: V): boolean {
    const span = this.snapshot.next()
    if (span === undefined) return false
    this.show(span.page, span.from, span.to, visit)
    return true
  }
}

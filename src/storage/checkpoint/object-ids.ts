// Allocates the ids of objects and trees, and queues dropped ones for deletion by a checkpoint.

import type { Mutable } from 'millrace-shared/mutable'
import type { ExtraRow } from './checkpoint.js'
import type { DeletionKind } from '../lmdb/pending-deletions.js'
import { idKey, Table } from '../row.js'

export class ObjectIds {
  /** Dropped ids that are recorded in LMDB and whose records are not deleted yet. */
  pendingDeletionCount: number
  readonly next: number
  #nextAtSnapshot: number
  /** Deletion markers for the next checkpoint, and those of the running one. */
  #queued: ExtraRow[] = []
  #inSnapshot: readonly ExtraRow[] = []

  constructor(next: number, pendingDeletionCount: number) {
    this.next = this.#nextAtSnapshot = next
    this.pendingDeletionCount = pendingDeletionCount
  }

  get queuedCount(): number {
    return this.#queued.length
  }

  allocate(this: Mutable<ObjectIds>): number {
    return this.next++
  }

  /** Whether the id was allocated after the last snapshot point. */
  isNew(id: number): boolean {
    return id >= this.#nextAtSnapshot
  }

  retire(id: number, kind: DeletionKind): void {
    // No checkpoint has written, or will write, a record under it.
    if (this.isNew(id)) return
    this.#queued.push({ table: Table.PendingDeletions, key: idKey(id), value: Buffer.of(kind) })
  }

  /** Returns the deletion markers that the starting checkpoint must write. */
  snapshot(): readonly ExtraRow[] {
    this.#nextAtSnapshot = this.next
    this.#inSnapshot = this.#queued
    this.#queued = []
    return this.#inSnapshot
  }

  committed(): void {
    this.pendingDeletionCount += this.#inSnapshot.length
    this.#inSnapshot = []
  }

  failed(): void {
    this.#queued = [...this.#inSnapshot, ...this.#queued]
    this.#inSnapshot = []
  }
}

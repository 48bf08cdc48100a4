// Restores the disk space claims of open jobs after a start. It reads the metadata record of each paged stream that has
// a policy, and loads no stream. If the timer index is being rebuilt, that pass restores the claims instead.

import { setImmediate as nextIteration } from 'node:timers/promises'
import { unlessCorrupt } from '../base/errors.js'
import { ReadRows } from '../storage/read-rows.js'
import { idKey, StoreObject, Table } from '../storage/row.js'
import type { Store } from '../storage/store.js'
import { JOB_TREE } from '../types/queue/jobs/job-indexes.js'
import { JOB_CLAIM_BYTES } from '../types/queue/jobs/job-records.js'
import { ItemTree } from '../types/queue/policy/item-tree.js'
import { decodePolicy } from '../types/queue/policy/policy-codec.js'
import type { TimerIndex } from '../types/queue/policy/timer-index.js'
import { decodeMetadata } from '../types/stream/stream-metadata.js'

const BATCH_STREAMS = 64

export class ClaimRestore {
  readonly #store: Store
  readonly #timers: TimerIndex
  #rows: ReadRows | undefined
  #lastId = 0
  #isDone = false

  constructor(store: Store, timers: TimerIndex) {
    this.#store = store
    this.#timers = timers
  }

  /** One batch is all that most servers have, so their claims are complete before the first command. */
  begin(): void {
    this.#restore(this.#nextIds())
  }

  async finishInBackground(): Promise<void> {
    const store = this.#store
    while (!this.#isDone) {
      await nextIteration()
      if (store.closed) return
      const ids = this.#nextIds()
      await store.fetch(ids.map(id => ({ table: Table.Metadata, key: idKey(id) })))
      if (!store.closed) this.#restore(ids)
    }
  }

  #nextIds(): number[] {
    const ids: number[] = []
    while (ids.length < BATCH_STREAMS) {
      const next = unlessCorrupt(() => this.#timers.streamAfter(this.#lastId), undefined)
      if (next === undefined) break
      ids.push((this.#lastId = next.streamId))
    }
    return ids
  }

  #restore(ids: readonly number[]): void {
    const { claims } = this.#store
    for (const id of ids) claims.restore(id, JOB_CLAIM_BYTES * unlessCorrupt(() => this.#storedOpenJobs(id), 0))
    this.#isDone = ids.length < BATCH_STREAMS
    if (this.#isDone) claims.endRestoring()
  }

  #storedOpenJobs(streamId: number): number {
    const what = `head of stream ${streamId}`
    const metadata = this.#store.read(Table.Metadata, idKey(streamId), 'pooled')
    const policy = metadata && decodeMetadata(metadata, what).extension
    const root = policy && decodePolicy(policy, what).roots.at(JOB_TREE.OPEN)
    if (root === undefined) return 0
    const rows = (this.#rows ??= new ReadRows(this.#store))
    const tree = new ItemTree({ rows, object: new StoreObject(streamId), markDirty: () => rows.markDirty() }, root)
    const { count } = tree
    tree.release()
    return count
  }
}

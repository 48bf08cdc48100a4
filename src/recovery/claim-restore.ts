// Restores the disk space claims of open jobs after a start. It reads the metadata record of each paged stream that has
// a policy, and loads no stream. If the timer index is being rebuilt, that pass restores the claims instead.

import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises'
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
/** The waits before a pass that has met a read error is repeated. After the last, a stream claims at its next write. */
const RETRY_MS = [0, 1000, 10_000, 100_000]

export class ClaimRestore {
  readonly #store: Store
  readonly #timers: TimerIndex
  #rows: ReadRows | undefined
  #lastId = 0
  #isDone = false
  #hasFailed = false

  constructor(store: Store, timers: TimerIndex) {
    this.#store = store
    this.#timers = timers
  }

  /** One batch is all that most servers have, so their claims are complete before the first command. */
  begin(): void {
    this.#restore(this.#nextIds())
  }

  async finishInBackground(): Promise<void> {
    await this.#finishPass()
    for (const waitMs of RETRY_MS) {
      if (!this.#hasFailed || this.#store.closed) break
      await sleep(waitMs, undefined, { ref: false })
      this.#isDone = this.#hasFailed = false
      this.#lastId = 0
      await this.#finishPass()
    }
    this.#store.claims.endRestoring()
  }

  async #finishPass(): Promise<void> {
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
      const next = this.#read(() => this.#timers.streamAfter(this.#lastId))
      if (next === undefined) break
      ids.push((this.#lastId = next.streamId))
    }
    return ids
  }

  #restore(ids: readonly number[]): void {
    const { claims } = this.#store
    for (const id of ids) claims.restore(id, JOB_CLAIM_BYTES * (this.#read(() => this.#storedOpenJobs(id)) ?? 0))
    this.#isDone = ids.length < BATCH_STREAMS
  }

  #read<T>(work: () => T): T | undefined {
    const result = unlessCorrupt<T | null>(work, null)
    this.#hasFailed ||= result === null
    return result ?? undefined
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

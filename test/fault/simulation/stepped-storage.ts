// Stands in for the checkpoint thread, over the real LMDB environment. Nothing happens until the simulation takes a
// step.

import type { CheckpointSink } from '../../../src/storage/checkpoint/checkpoint.js'
import type { BatchMessage, WriterReply } from '../../../src/storage/checkpoint/checkpoint-writer.js'
import { BATCH_BYTES, readBatch } from '../../../src/storage/checkpoint/write-batch.js'
import type { Batch } from '../../../src/storage/checkpoint/write-batch.js'
import { sealValue } from '../../../src/storage/lmdb/row-checksum.js'
import type { Environment } from '../../../src/storage/lmdb/environment.js'
import { PageReturner } from '../../../src/storage/lmdb/page-returner.js'
import type { ReturnReply, ReturnRequest } from '../../../src/storage/lmdb/page-returner.js'
import { PageWriter } from '../../../src/storage/lmdb/page-writer.js'
import { RunIndex } from '../../../src/storage/deltas/run-index.js'
import { Table } from '../../../src/storage/row.js'
import { reclaimSome } from '../../../src/storage/lmdb/pending-deletions.js'
import type { Reclaimed } from '../../../src/storage/lmdb/pending-deletions.js'

/** In 'committed' LMDB holds the checkpoint, and the server does not know yet. */
export type Phase = 'idle' | 'encoding' | 'encoded' | 'committed'

const NOTHING: Reclaimed = { rows: 0, ids: 0 }
const spares: SharedArrayBuffer[] = []

export class SteppedStorage implements CheckpointSink {
  phase: Phase = 'idle'
  readonly environment: Environment
  readonly returner: PageReturner
  #pages: PageWriter | undefined
  #batches: Batch[] = []
  #sliceAllowed = false
  #reclaimed = NOTHING
  #finish: ((reply: WriterReply) => void) | undefined

  constructor(environment: Environment) {
    this.environment = environment
    this.returner = new PageReturner(environment)
  }

  /** Lets the checkpoint encode one slice, commit, or learn of its commit. */
  step(reclaimRowsMax: number): void {
    if (this.phase === 'encoding') this.#sliceAllowed = true
    else if (this.phase === 'encoded') this.#commit(reclaimRowsMax)
    else if (this.phase === 'committed') this.#end(undefined)
  }

  fail(): void {
    if (this.phase === 'encoding' || this.phase === 'encoded') this.#end('simulated failure')
  }

  warmUp(): void {}

  begin(): Promise<WriterReply> {
    this.phase = 'encoding'
    this.#reclaimed = NOTHING
    return new Promise(resolve => (this.#finish = resolve))
  }

  /** Asked once before each slice. */
  get isBehind(): boolean {
    const allowed = this.#sliceAllowed
    this.#sliceAllowed = false
    return !allowed
  }

  spareMemory(): SharedArrayBuffer | undefined {
    return spares.pop()
  }

  send(batch: Batch | undefined, next: BatchMessage['next']): void {
    if (this.phase !== 'encoding') return
    if (batch !== undefined) {
      const { bytes, used } = batch
      this.#batches.push({ bytes: new Uint8Array(bytes, 0, used).slice().buffer, used })
      if (bytes instanceof SharedArrayBuffer && bytes.byteLength === BATCH_BYTES) spares.push(bytes)
    }
    if (next === 'commit') this.phase = 'encoded'
    else if (next === 'abort') this.fail()
  }

  async returnSome(request: ReturnRequest | undefined): Promise<ReturnReply> {
    if (request !== undefined) return this.returner.step(request, () => true)
    this.returner.stop()
    return { isDone: true, returnedBytes: 0 }
  }

  async close(): Promise<void> {
    this.returner.stop()
    if (this.phase === 'committed') this.#end(undefined)
    else this.fail()
  }

  #commit(reclaimRowsMax: number): void {
    const { root, tables } = this.environment
    this.returner.beforeWrite()
    root.transactionSync(() => {
      const runs = new RunIndex(this.environment)
      for (const batch of this.#batches) {
        readBatch(batch, (table, key, value, compression) => {
          if (table === Table.Deltas) return runs.write(key, value)
          if (value === undefined) return void tables[table].removeSync(key)
          sealValue(table, key, value)
          if (table === Table.Pages) (this.#pages ??= new PageWriter(this.environment)).put(key, value, compression)
          else tables[table].putSync(key, value)
        })
      }
      runs.finish()
      this.#reclaimed = reclaimSome(this.environment, reclaimRowsMax)
    })
    this.phase = 'committed'
  }

  #end(failure: string | undefined): void {
    this.phase = 'idle'
    this.#batches = []
    this.#sliceAllowed = false
    this.#finish?.({ run: 0, failure, reclaimed: this.#reclaimed })
  }
}

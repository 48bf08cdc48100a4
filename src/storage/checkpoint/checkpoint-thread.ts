// The main thread's side of the checkpoint writer: starts its thread, sends it write batches, and reports the outcome
// of each transaction.

import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { assert } from '../../base/assert.js'
import { startWorker } from '../../runtime/worker-thread.js'
import type { ReturnReply } from '../lmdb/page-returner.js'
import type { SyncWatch } from '../sync-watch.js'
import type {
  BatchMessage,
  FileRequest,
  SyncNotice,
  WriterCommand,
  WriterData,
  WriterReply,
} from './checkpoint-writer.js'
import type { Batch } from './write-batch.js'

/** Batches in flight before the sender has to wait. */
const BATCHES_IN_FLIGHT_MAX = 2
/** A bulk load returns to the event loop seldom, and the writer must not run out meanwhile. */
const BULK_BATCHES_IN_FLIGHT_MAX = 12
/** A thread's stack, heap and code, as `ulimit -d` counts them. */
const START_BYTES = 96 << 20

export class CheckpointThread {
  readonly #dir: string
  readonly #batchesMax: number
  readonly #watch: SyncWatch | undefined
  #unwatch: (() => void) | undefined
  #worker: Worker | undefined
  /** What the thread has yet to allocate for its start. */
  startBytes = START_BYTES
  #batches: MessagePort | undefined
  #counters = new Int32Array(new SharedArrayBuffer(8))
  #batchesSent = 0
  #run = 0
  #isClosing = false
  #transaction: PromiseWithResolvers<WriterReply> | undefined
  #finishReturn: ((reply: ReturnReply) => void) | undefined

  /** @param dir of the LMDB environment, which must be open in this process already */
  constructor(dir: string, bulkLoad = false, watch?: SyncWatch) {
    this.#watch = watch
    this.#batchesMax = bulkLoad ? BULK_BATCHES_IN_FLIGHT_MAX : BATCHES_IN_FLIGHT_MAX
    this.#dir = dir
  }

  /** Starts the thread early, because that takes a core for 0.2 s and checkpoints come under load. */
  warmUp(): void {
    if (this.#run === 0) this.#worker ??= this.#start()
  }

  /** Begins a transaction. Resolves when it is committed or has failed; never rejects. One at a time. */
  begin(): Promise<WriterReply> {
    assert(this.#transaction === undefined, 'a checkpoint is being written already')
    this.#worker ??= this.#start()
    this.#run++
    this.#worker.ref()
    this.#worker.postMessage({ kind: 'run', run: this.#run } satisfies WriterCommand)
    return (this.#transaction = Promise.withResolvers<WriterReply>()).promise
  }

  /**
   * Runs one step of returning or wiping free pages, after any open transaction. An undefined request ends the pass
   * that returns them. Never rejects. The previous step must have finished.
   */
  returnSome(request: FileRequest | undefined): Promise<ReturnReply> {
    assert(this.#finishReturn === undefined, 'pages are returned one step at a time')
    this.#worker ??= this.#start()
    this.#worker.ref()
    this.#worker.postMessage({ kind: 'return', request } satisfies WriterCommand)
    return new Promise(resolve => (this.#finishReturn = resolve))
  }

  /** True when the writer is so far behind that the next batch should wait. */
  get isBehind(): boolean {
    return this.#batchesSent - Atomics.load(this.#counters, 1) >= this.#batchesMax
  }

  /** The memory of a batch that was written, for reuse. */
  spareMemory(): SharedArrayBuffer | undefined {
    if (this.#batches === undefined) return undefined
    return (receiveMessageOnPort(this.#batches) as { message: SharedArrayBuffer } | undefined)?.message
  }

  /** Sends a batch, or none to end the transaction with what was sent. Does nothing if the transaction has failed. */
  send(batch: Batch | undefined, next: BatchMessage['next'], reclaimRowsMax = 0): void {
    if (this.#transaction === undefined || this.#batches === undefined) return
    const message: BatchMessage = { run: this.#run, next, batch, reclaimRowsMax }
    if (batch !== undefined) this.#batchesSent++
    this.#batches.postMessage(message, batch?.bytes instanceof ArrayBuffer ? [batch.bytes] : [])
    Atomics.add(this.#counters, 0, 1)
    Atomics.notify(this.#counters, 0)
  }

  /** Ends the thread, after aborting a transaction that is open. */
  async close(): Promise<void> {
    const worker = this.#worker
    if (worker === undefined) return
    this.#isClosing = true
    if (this.#transaction !== undefined) {
      this.send(undefined, 'abort')
      await this.#transaction.promise
    }
    worker.ref()
    const ended = new Promise<void>(resolve => worker.once('exit', () => resolve()))
    worker.postMessage({ kind: 'close' } satisfies WriterCommand)
    await ended
    this.#isClosing = false
  }

  #start(): Worker {
    const { port1, port2 } = new MessageChannel()
    this.#batches = port1
    this.#counters = new Int32Array(new SharedArrayBuffer(8))
    this.#batchesSent = 0
    port1.unref()
    const data: WriterData = { dir: this.#dir, batches: port2, counters: this.#counters }
    const worker = startWorker('./checkpoint-writer.js', import.meta.url, data, [port2])
    worker.once('online', () => (this.startBytes = 0))
    worker.on('message', (message: WriterReply | ReturnReply | SyncNotice) => {
      this.#syncEnded()
      if ('syncBytes' in message) this.#unwatch = this.#watch?.begin(message.syncBytes)
      else if ('run' in message) this.#over(message)
      else this.#returned(message)
    })
    worker.on('error', (error: Error) => this.#died(worker, error.message))
    worker.on('exit', code => this.#died(worker, `its thread ended with status ${code}`))
    worker.unref()
    return worker
  }

  #syncEnded(): void {
    this.#unwatch?.()
    this.#unwatch = undefined
  }

  #died(worker: Worker, reason: string): void {
    if (this.#worker !== worker) return
    this.#syncEnded()
    this.#worker = undefined
    this.#batches?.close()
    this.#batches = undefined
    this.#over({ run: this.#run, failure: reason, reclaimed: { rows: 0, ids: 0 } })
    this.#returned({ isDone: true, returnedBytes: 0 })
  }

  #returned(reply: ReturnReply): void {
    const finish = this.#finishReturn
    this.#finishReturn = undefined
    this.#unrefIfIdle()
    finish?.(reply)
  }

  #unrefIfIdle(): void {
    if (this.#transaction === undefined && this.#finishReturn === undefined && !this.#isClosing) this.#worker?.unref()
  }

  #over(reply: WriterReply): void {
    const transaction = this.#transaction
    if (transaction === undefined || reply.run !== this.#run) return
    this.#transaction = undefined
    this.#unrefIfIdle()
    // The writer skips the batches that it has not reached, so they count as written.
    this.#batchesSent = Atomics.load(this.#counters, 1)
    transaction.resolve(reply)
  }
}

// Changes the keys of slots that this primary does not own: imports them or deletes them. Every change is journaled, so
// it reaches the replicas, and waits for checkpoints like a client's write.

import { setTimeout as sleep } from 'node:timers/promises'
import { printable } from '../../base/printable.js'
import { NODE_LIMITS_COMMAND } from '../../commands/stream/write/node-limits.js'
import { NO_TRANSPORT } from '../../exec/clients/no-transport.js'
import { ClientSession } from '../../exec/clients/session.js'
import { newKeyRefusal } from '../../exec/key-admission.js'
import type { Database } from '../../keyspace/keyspace.js'
import { Applier } from '../../replication/applier.js'
import { requestOf } from '../../resp/request.js'
import type { Request } from '../../resp/request.js'
import { keysInSlots } from './change-backlog.js'
import { FrameReader } from './frames.js'
import type { ReshardParts } from './parts.js'
import { NO_ROOM } from './plan.js'

/** Waiting for the replicas after so many keeps clients' writes from queuing behind a long cleanup. */
const DELETIONS_PER_ROUND = 1024
const UNWRITABLE_POLL_MS = 10
/** A margin for what imported bytes take in the store. */
const STORED_BYTES_FACTOR = 2

/** One call at a time, and none after one has failed. */
export class SlotWriter {
  readonly #parts: ReshardParts
  readonly #slots: ReadonlySet<number>
  readonly #signal: AbortSignal
  readonly #applier: Applier
  readonly #frames = new FrameReader()
  readonly #db: Database
  /** Changes when the database is flushed. */
  readonly #generation: number
  /** Imported since this writer last made a checkpoint. */
  #unstoredBytes = 0

  /** @param signal must abort before the shard can own any of the slots */
  constructor(parts: ReshardParts, slots: readonly number[], signal: AbortSignal) {
    if (slots.some(slot => parts.router.owns(slot))) throw new Error('the plan contradicts the slot map')
    const { executor } = parts
    this.#parts = parts
    this.#slots = new Set(slots)
    this.#signal = signal
    this.#applier = new Applier(parts, new ClientSession(0, NO_TRANSPORT, executor), signal)
    this.#applier.strict = true
    this.#db = executor.keyspace.database(0)
    this.#generation = this.#db.generationNumber
  }

  async deleteAll(): Promise<void> {
    using keys = this.#keys()
    for (let more = true; more;) {
      let left = DELETIONS_PER_ROUND
      await this.#run(() => {
        const next = keys.next()
        if (next.done === true) return (more = false)
        this.#write(this.#parts.clock.nowMs(), requestOf(['UNLINK', next.value]))
        return --left > 0
      })
    }
  }

  async deleteLibraries(): Promise<void> {
    const { executor, clock, log } = this.#parts
    await this.#run(() => {
      const names = [...executor.keyspace.libraries.codes.keys()]
      if (names.length === 0) return false
      log.notice(`Deleting function libraries, which those of the source will replace: ${printable(names.join(', '))}`)
      this.#write(clock.nowMs(), requestOf(['FUNCTION', 'FLUSH']))
      return false
    })
  }

  /** Takes the next bytes of a move's stream. */
  async import(chunk: Buffer): Promise<void> {
    const { dataset, executor } = this.#parts
    await this.#requireDiskRoom(chunk.length)
    const refusal = dataset.store.disk.refusal('growth', chunk.length)
    if (refusal !== undefined) throw new Error(refusal)
    if (executor.memory.bytesMax > 0 && executor.memory.makeRoom())
      throw new Error(`OOM 'maxmemory' is reached, so ${NO_ROOM}`)
    this.#frames.feed(chunk)
    let waiting: ReturnType<FrameReader['next']>
    await this.#run(() => {
      const frame = waiting ?? this.#frames.next()
      if (frame === undefined) return false
      this.#admit(frame.effect)
      waiting = frame !== waiting && this.#applier.prepare(0, frame.effect) ? frame : undefined
      if (waiting === undefined) this.#write(frame.nowMs, frame.effect)
      return true
    })
  }

  /** The source is about to delete data that may have been durable for long, so `appendfsync` does not apply. */
  async sync(): Promise<void> {
    this.#check()
    await Promise.all([this.#parts.dataset.store.synced(), this.#parts.node.confirmed()])
    this.#check()
  }

  /** Gives up before the disk is full, so that the shard's own slots keep taking writes. */
  async #requireDiskRoom(chunkBytes: number): Promise<void> {
    const { store } = this.#parts.dataset
    const bytes = this.#frames.bytes + chunkBytes
    const fits = (): boolean =>
      STORED_BYTES_FACTOR * (this.#unstoredBytes + bytes) <= store.disk.figures().diskAvailableBytes &&
      store.disk.refusal('growth', bytes) === undefined
    // A checkpoint makes the figures exact. The first may have begun earlier, and later ones may free deleted values.
    for (let count = 0, usedBytes = Infinity; !fits(); count++) {
      if (count >= 2 && store.disk.usage.usedBytes >= usedBytes) {
        throw new Error(`MISCONF Too little is left of the disk or of 'max-disk-bytes', so ${NO_ROOM}`)
      }
      usedBytes = store.disk.usage.usedBytes
      await store.checkpoint().catch((error: Error) => {
        if (store.disk.fault === undefined) throw error
      })
      this.#check()
      this.#unstoredBytes = 0
    }
    this.#unstoredBytes += chunkBytes
  }

  *#keys(): Generator<string, void> {
    for (const slot of this.#slots) for (const { name } of this.#db.scanner.keysInHashSlot(slot)) yield name
  }

  async #run(step: () => boolean): Promise<void> {
    const { node } = this.#parts
    for (let more = true; more;) {
      await this.#applier.run(() => {
        this.#check()
        return node.writable && (more = step())
      })
      // Rejects if the shard is down, and not merely waiting for a replica or handing over.
      await node.confirmed()
      if (more) await sleep(UNWRITABLE_POLL_MS)
    }
  }

  #check(): void {
    const { executor } = this.#parts
    this.#signal.throwIfAborted()
    if (executor.keyspace.database(0) !== this.#db || this.#db.generationNumber !== this.#generation) {
      throw new Error('the data was flushed or reloaded')
    }
  }

  #admit(effect: Request): void {
    const { table, keyspace } = this.#parts.executor
    const command = table.lookup(effect)
    if (effect.is(0, NODE_LIMITS_COMMAND) || command?.name === 'function|load') return
    if (command?.takes(effect.argc) !== true || keysInSlots(command, effect, this.#slots) !== 'all') {
      throw new Error('a command is not confined to the moving slots')
    }
    const refusal = newKeyRefusal(keyspace, 0, command, effect)
    if (refusal !== undefined) throw new Error(`${refusal}, so ${NO_ROOM}`)
  }

  #write(nowMs: number, effect: Request): void {
    this.#applier.begin(nowMs)
    this.#applier.effect(0, effect)
    this.#applier.end()
  }
}

// Collects the effects on the slots that are being moved, on disk, until the target can take them.

import { hashSlotOfBytes } from 'millrace-shared/hash-slot'
import { assert, stopIfInvariantBroken } from '../../base/assert.js'
import { NODE_LIMITS_COMMAND } from '../../commands/stream/write/node-limits.js'
import { keysOf } from '../../commands/table/table.js'
import type { CommandEntry } from '../../commands/table/table.js'
import { settingsEffect } from '../../replication/apply-state.js'
import type { FeedTap } from '../../replication/change-feed.js'
import type { ReplicationParts } from '../../replication/parts.js'
import { Spool } from '../../replication/spool.js'
import type { Request } from '../../resp/request.js'
import type { StoreSnapshot } from '../../storage/lmdb/store-snapshot.js'
import { CHUNK_BYTES, FrameWriter } from './frames.js'

const CHANGE_ALL_KEYS: ReadonlySet<string> = new Set(['flushall', 'flushdb', 'swapdb'])

/** Which of the effect's keys are in `slots`. */
export function keysInSlots(
  command: CommandEntry,
  effect: Request,
  slots: ReadonlySet<number>,
): 'none' | 'some' | 'all' {
  const keys = keysOf(command.spec, effect) ?? []
  let inside = 0
  for (const at of keys) if (slots.has(hashSlotOfBytes(effect.buffer, effect.starts[at], effect.lengths[at]))) inside++
  return inside === 0 ? 'none' : inside < keys.length ? 'some' : 'all'
}

export class ChangeBacklog implements FeedTap {
  /** Counts the effects on keys. */
  changes = 0
  readonly #parts: ReplicationParts
  readonly #slots: ReadonlySet<number>
  readonly #onGap: (error: Error) => void
  readonly #spool: Spool
  readonly #frames = new FrameWriter()
  #readOffset = 0
  /** Until there is a snapshot: offsets by the journal positions that it may have. */
  #marks: Map<number, number> | undefined = new Map()

  /** @param onGap called, possibly inside a command, when a change cannot be passed on */
  constructor(parts: ReplicationParts, slots: ReadonlySet<number>, onGap: (error: Error) => void) {
    assert(parts.dataset.feed.tap === undefined, 'one slot move at a time collects changes')
    this.#parts = parts
    this.#slots = slots
    this.#onGap = onGap
    this.#spool = new Spool(parts.config.values.dir)
    this.snapshotPoint()
    parts.dataset.feed.tap = this
  }

  /** Not read yet. */
  get bytes(): number {
    return this.#spool.end + this.#frames.bytes - this.#readOffset
  }

  /** Skips what a snapshot that was requested after construction contains. */
  startAfter(snapshot: StoreSnapshot): void {
    const offset = this.#marks?.get(snapshot.sequence)
    if (offset === undefined) throw new Error('the checkpoint is older than the move')
    this.#readOffset = offset
    this.#marks = undefined
  }

  /** In place of startAfter(), for slots that were empty at construction. */
  startNow(): void {
    assert(this.#marks !== undefined, 'a backlog starts once')
    this.#marks = undefined
  }

  /** The next bytes, of which there must be some. */
  read(): Buffer {
    assert(this.#marks === undefined, 'a backlog is read only after the copy that it follows')
    this.#flush()
    const chunk = Buffer.allocUnsafe(Math.min(this.bytes, CHUNK_BYTES))
    const length = this.#spool.read(chunk, this.#readOffset)
    this.#spool.discardBefore((this.#readOffset += length))
    return chunk.subarray(0, length)
  }

  snapshotPoint(): void {
    if (this.#marks === undefined) return
    const { dataset, clock, config } = this.#parts
    this.#marks.set(dataset.store.sink.journal.nextSequence, this.bytes)
    this.add(clock.nowMs(), settingsEffect(config.values))
  }

  effect(database: number, effect: Request, nowMs: number): void {
    if (effect.is(0, NODE_LIMITS_COMMAND)) return this.add(nowMs, effect)
    const command = this.#parts.executor.table.lookup(effect)
    if (command === undefined || database !== 0) return
    const inside = keysInSlots(command, effect, this.#slots)
    if (inside === 'all') {
      this.changes++
      this.add(nowMs, effect)
    } else if (inside === 'some' || CHANGE_ALL_KEYS.has(command.name)) {
      this.#onGap(new Error(`${command.name.toUpperCase()} changed moving slots together with others`))
    }
  }

  /** `effect.buffer` holds exactly the effect. */
  add(nowMs: number, effect: Request): void {
    try {
      this.#frames.add(nowMs, effect.buffer)
      if (this.#frames.bytes >= CHUNK_BYTES) this.#flush()
    } catch (error) {
      stopIfInvariantBroken(error)
      this.#onGap(error as Error)
    }
  }

  /** Nobody sees the target's copy between two effects, so records need not stay whole. */
  endRecord(): void {}

  abandonRecord(): void {
    this.#onGap(new Error('a script was aborted'))
  }

  reopening(): void {
    this.#onGap(new Error('the data was reloaded'))
  }

  close(): void {
    this.#parts.dataset.feed.tap = undefined
    this.#spool.close()
  }

  #flush(): void {
    if (this.#frames.bytes > 0) this.#spool.append(this.#frames.take())
  }
}

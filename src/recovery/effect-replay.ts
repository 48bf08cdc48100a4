// Runs or defers each effect that recovery reads, and asks for a pause when the effects have taken memory. The size of
// an effect says nothing about that: a COPY or a SETRANGE of a few bytes can make any amount dirty.

import type { RecordReader } from '../storage/wal/record-reader.js'
import type { EffectApplier } from '../storage/wal/recovery.js'
import type { DeferredParts, DeferredReplay } from './deferred-replay.js'
import type { Replay } from './replay.js'

const BYTES_PER_PAUSE = 1 << 20

export class EffectReplay implements EffectApplier {
  #pausedBytes = 0

  constructor(
    private readonly parts: DeferredParts,
    private readonly replay: Replay,
    private readonly deferred: DeferredReplay,
  ) {
    this.paused()
  }

  /** @throws CorruptionError */
  apply(reader: RecordReader, mayDefer: boolean): Iterable<void> | undefined {
    if (mayDefer && this.deferred.defer(reader)) return undefined
    this.parts.keyspace.releaseCursors()
    this.replay.enter(reader.sequence, reader.nowMs, reader.version)
    return this.replay.beginEffect(reader.database, reader.bytes, reader.from, reader.to)
  }

  get needsPause(): boolean {
    return this.#bytes - this.#pausedBytes >= BYTES_PER_PAUSE
  }

  /** Call at the end of each pause. */
  paused(): void {
    this.#pausedBytes = this.#bytes
  }

  get #bytes(): number {
    const { cache, dirtyBytes } = this.parts.store
    return cache.bytesUsed + cache.heldBytes + dirtyBytes
  }
}

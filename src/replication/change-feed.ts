// Shows every effect to the command stream of Redis replicas and SYNC clients, and to a slot move. It observes the
// journal's sink only while one of them listens.

import { viewCommand } from '../recovery/replay.js'
import { Request } from '../resp/request.js'
import type { EffectObserver } from '../storage/wal/effects.js'

export interface FeedListener {
  /** `effect` owns its bytes. `isRemoval`: a DEL that no client sent, as for an expired key. */
  effect(database: number, effect: Request, nowMs: number, isRemoval?: boolean): void
  endRecord(): void
  abandonRecord(): void
}

/** A second listener, for a slot move. */
export interface FeedTap extends FeedListener {
  /** A checkpoint of the present state begins. */
  snapshotPoint(): void
  /** The store is about to be closed and replaced. */
  reopening(): void
}

interface Observed {
  observer: EffectObserver | undefined
}

export class ChangeFeed implements EffectObserver {
  #sink: Observed
  #listener: FeedListener | undefined = undefined
  #tap: FeedTap | undefined = undefined

  constructor(sink: Observed) {
    this.#sink = sink
  }

  /** After a reload. */
  set sink(sink: Observed) {
    this.#sink = sink
    this.#attach()
  }

  set listener(listener: FeedListener | undefined) {
    this.#listener = listener
    this.#attach()
  }

  get tap(): FeedTap | undefined {
    return this.#tap
  }

  set tap(tap: FeedTap | undefined) {
    this.#tap = tap
    this.#attach()
  }

  effect(database: number, command: Buffer, nowMs: number, isRemoval: boolean): void {
    const request = new Request()
    viewCommand(request, command)
    this.#listener?.effect(database, request, nowMs, isRemoval)
    this.#tap?.effect(database, request, nowMs, isRemoval)
  }

  end(): void {
    this.#listener?.endRecord()
    this.#tap?.endRecord()
  }

  abandon(): void {
    this.#listener?.abandonRecord()
    this.#tap?.abandonRecord()
  }

  #attach(): void {
    this.#sink.observer = (this.#listener ?? this.#tap) && this
  }
}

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

function combined(first: FeedListener | undefined, second: FeedListener | undefined): FeedListener | undefined {
  if (first === undefined || second === undefined) return first ?? second
  const both = [first, second]
  return {
    effect: (database, effect, nowMs, isRemoval) => both.forEach(one => one.effect(database, effect, nowMs, isRemoval)),
    endRecord: () => both.forEach(one => one.endRecord()),
    abandonRecord: () => both.forEach(one => one.abandonRecord()),
  }
}

interface Observed {
  observer: EffectObserver | undefined
}

export class ChangeFeed implements EffectObserver {
  #sink: Observed
  #listener: FeedListener | undefined = undefined
  #tap: FeedTap | undefined = undefined
  /** Either or both of them. */
  #active: FeedListener | undefined = undefined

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
    this.#active?.effect(database, request, nowMs, isRemoval)
  }

  end(): void {
    this.#active?.endRecord()
  }

  abandon(): void {
    this.#active?.abandonRecord()
  }

  #attach(): void {
    this.#active = combined(this.#listener, this.#tap)
    this.#sink.observer = this.#active && this
  }
}

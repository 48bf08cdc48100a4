// The sink in front of the journal. While Redis replicas or SYNC clients follow, it also shows every effect to their
// command stream; otherwise it only passes on.

import { viewCommand } from '../recovery/replay.js'
import { Request, requestOf } from '../resp/request.js'
import type { EffectSink, Staging } from '../storage/wal/effects.js'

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

export class ChangeFeed implements EffectSink {
  /** The journal's; another one after a reload. */
  inner: EffectSink
  #listener: FeedListener | undefined = undefined
  #tap: FeedTap | undefined = undefined
  /** Either or both of them. */
  #active: FeedListener | undefined = undefined
  #nowMs = 0

  constructor(inner: EffectSink) {
    this.inner = inner
  }

  set listener(listener: FeedListener | undefined) {
    this.#active = combined((this.#listener = listener), this.#tap)
  }

  get tap(): FeedTap | undefined {
    return this.#tap
  }

  set tap(tap: FeedTap | undefined) {
    this.#active = combined(this.#listener, (this.#tap = tap))
  }

  get staging(): Staging | undefined {
    return this.#active === undefined ? this.inner.staging : undefined
  }

  reserve(bytes: number): void {
    this.inner.reserve?.(bytes)
  }

  begin(nowMs: number): void {
    this.inner.begin(nowMs)
    if (this.#active !== undefined) this.#nowMs = nowMs
  }

  add(database: number, bytes: Buffer, from: number, to: number): void {
    this.inner.add(database, bytes, from, to)
    if (this.#active !== undefined) this.#show(database, Buffer.from(bytes.subarray(from, to)))
  }

  addArguments(database: number, args: readonly (Buffer | string | number | bigint)[]): void {
    this.inner.addArguments(database, args)
    this.#active?.effect(database, requestOf(args), this.#nowMs, args.length === 2 && args[0] === 'DEL')
  }

  addSpliced(
    database: number,
    bytes: Buffer,
    from: number,
    to: number,
    cutFrom: number,
    cutTo: number,
    piece: Buffer,
    pieceBytes: number,
  ): void {
    this.inner.addSpliced(database, bytes, from, to, cutFrom, cutTo, piece, pieceBytes)
    if (this.#active === undefined) return
    const parts = [bytes.subarray(from, cutFrom), piece.subarray(0, pieceBytes), bytes.subarray(cutTo, to)]
    this.#show(database, Buffer.concat(parts))
  }

  end(): void {
    this.inner.end()
    this.#active?.endRecord()
  }

  abandon(): void {
    this.inner.abandon()
    this.#active?.abandonRecord()
  }

  #show(database: number, bytes: Buffer): void {
    const request = new Request()
    viewCommand(request, bytes)
    this.#active?.effect(database, request, this.#nowMs)
  }
}

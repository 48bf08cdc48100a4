// The executor's interface to the journal. An effect is a command in deterministic form, stored as a RESP array, and
// replay runs these commands again. All effects of one command, transaction or script are in one record, which is
// replayed completely or not at all.

import type { EffectArgument } from '../../base/bulk.js'

export type { EffectArgument }

/** Coordinates checkpoints with staging, which journals a long argument in chunks before its command. */
export interface Staging {
  /** Counts checkpoint snapshots. Chunks from before one are not replayed once its checkpoint is committed. */
  snapshots: number
  /** No snapshot is taken while this is above 0. */
  holders: number
}

export interface EncodedCommand {
  readonly buffer: Buffer
  readonly from: number
  readonly to: number
}

export interface EffectSink {
  /** Undefined while an observer reads the effects, since it needs each command in one piece. */
  readonly usableStaging?: Staging | undefined
  /** Makes room for `bytes` of further effects; absent in a sink without limits. @throws ReplyError when it cannot */
  reserve?(bytes: number): void
  /** The effects that fit without an allocation. */
  readonly freeBytes?: number
  /** What reserve() would allocate. */
  growthFor?(bytes: number): number
  /**
   * Effects until `end` belong together.
   * @param nowMs the frozen clock of the command
   * @param mayShare whether the record may also hold other commands that allow it
   */
  begin(nowMs: number, mayShare?: boolean): void
  /** The arguments are copied. */
  add(database: number, args: readonly EffectArgument[]): void
  /** As add(), for a command that is a complete RESP array already. */
  addRequest(database: number, request: EncodedCommand): void
  /** A record without effects is not written. */
  end(): void
  /** Discards the effects since `begin`. */
  abandon(): void
}

/** Sees each effect as it is recorded. */
export interface EffectObserver {
  /** @param command its own copy @param isRemoval a DEL that no client sent, as for an expired key */
  effect(database: number, command: Buffer, nowMs: number, isRemoval: boolean): void
  end(): void
  abandon(): void
}

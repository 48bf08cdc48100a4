// The journal as the executor sees it. An effect is a command in its deterministic form, kept as the RESP array that a
// client would have sent ('*3\r\n$4\r\nXDEL\r\n…'); replaying a data directory means running those commands again.
// All effects of one command, transaction or script are in one record, which is replayed whole or not at all.

import type { EffectArgument } from '../../base/bulk.js'

export type { EffectArgument }

/** What must be known of those who bring the bytes of a command in records of their own before it. */
export interface Staging {
  /** Cuts made ever: what was recorded before one is not read again once its checkpoint is committed. */
  snapshots: number
  /** While there are any, no cut is made. */
  holders: number
}

export interface EffectSink {
  /** Undefined where a command must have all its bytes: others than the journal read it. */
  readonly usableStaging?: Staging | undefined
  /** Makes room for `bytes` of further effects; absent in a sink without limits. @throws ReplyError when it cannot */
  reserve?(bytes: number): void
  /**
   * Effects until `end` belong together.
   * @param nowMs the frozen clock of the command
   * @param mayShare whether the record may also hold other commands that allow it
   */
  begin(nowMs: number, mayShare?: boolean): void
  /** The arguments are copied. */
  add(database: number, args: readonly EffectArgument[]): void
  /** Without effects nothing is left behind. */
  end(): void
  /** Nothing since `begin` is written. */
  abandon(): void
}

/** Sees each effect as it is recorded. */
export interface EffectObserver {
  /** @param command its own copy @param isRemoval a DEL that no client sent, as for an expired key */
  effect(database: number, command: Buffer, nowMs: number, isRemoval: boolean): void
  end(): void
  abandon(): void
}

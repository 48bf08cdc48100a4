// The sink for effects. It exists before the journal does, which opens for writing only after replay.

import { assert } from '../../base/assert.js'
import type { EffectSink, Staging } from './effects.js'
import { Journal } from './journal.js'

export class JournalSink implements EffectSink {
  readonly staging: Staging = { cuts: 0, holders: 0 }
  /** Undefined until replay has ended. */
  opened: Journal | undefined

  get journal(): Journal {
    assert(this.opened !== undefined, 'the journal is not open: replay() comes first')
    return this.opened
  }

  reserve(bytes: number): void {
    this.journal.reserve(bytes)
  }

  begin(nowMs: number): void {
    this.journal.begin(nowMs)
  }

  add(database: number, bytes: Buffer, from: number, to: number): void {
    this.journal.add(database, bytes, from, to)
  }

  addArguments(database: number, args: readonly (Buffer | string | number | bigint)[]): void {
    this.journal.addArguments(database, args)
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
    this.journal.addSpliced(database, bytes, from, to, cutFrom, cutTo, piece, pieceBytes)
  }

  end(): void {
    this.journal.end()
  }

  abandon(): void {
    this.journal.abandon()
  }
}

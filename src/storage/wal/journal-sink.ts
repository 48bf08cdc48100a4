// The sink for effects. It exists before the journal does, which opens for writing only after replay.

import { assert } from '../../base/assert.js'
import type { EffectArgument, EffectObserver, EffectSink, EncodedCommand, Staging } from './effects.js'
import type { Journal } from './journal.js'

export class JournalSink implements EffectSink {
  readonly staging: Staging = { snapshots: 0, holders: 0 }
  /** Undefined until replay has ended. */
  opened: Journal | undefined = undefined
  observer: EffectObserver | undefined = undefined
  #nowMs = 0

  /** @param backlog enabled while replicas may follow */
  constructor(readonly backlog: { readonly enabled: boolean }) {}

  get journal(): Journal {
    assert(this.opened !== undefined, 'the journal is not open: replaying() comes first')
    return this.opened
  }

  get usableStaging(): Staging | undefined {
    return this.observer === undefined ? this.staging : undefined
  }

  reserve(bytes: number): void {
    this.journal.records.reserve(bytes)
  }

  get freeBytes(): number {
    return this.opened?.records.freeBytes ?? Infinity
  }

  growthFor(bytes: number): number {
    return this.opened?.records.growthFor(bytes) ?? 0
  }

  begin(nowMs: number, mayShare = false): void {
    // A replica applies a record in one step. If commands shared it, blocked readers would miss the states between.
    this.journal.begin(nowMs, mayShare && !this.backlog.enabled)
    if (this.observer !== undefined) this.#nowMs = nowMs
  }

  add(database: number, args: readonly EffectArgument[]): void {
    const { records } = this.journal
    const from = records.add(database, args)
    this.observer?.effect(database, records.copyFrom(from), this.#nowMs, args.length === 2 && args[0] === 'DEL')
  }

  addRequest(database: number, request: EncodedCommand): void {
    const { records } = this.journal
    const from = records.addRequest(database, request)
    this.observer?.effect(database, records.copyFrom(from), this.#nowMs, false)
  }

  end(): void {
    this.journal.end()
    this.observer?.end()
  }

  abandon(): void {
    this.journal.records.abandon()
    this.observer?.abandon()
  }
}

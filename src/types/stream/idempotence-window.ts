// What a stream remembers of its producers' idempotent IDs, whether it is packed or in pages. An ID is forgotten when
// the window's duration has passed, or when its producer has sent as many later ones as the window's size.

import type { StreamId } from '../../base/stream-id.js'

export interface IdempotenceLimits {
  /** How long an ID is known. */
  durationS: number
  /** IDs per producer. */
  sizeMax: number
}

export interface IdempotenceTotals extends IdempotenceLimits {
  /** Over the stream's life. */
  readonly added: number
  readonly duplicates: number
}

export interface IdempotenceFigures extends IdempotenceTotals {
  readonly producers: number
  readonly ids: number
}

export interface IdempotentEntry {
  readonly digest: string
  readonly id: StreamId
  readonly addedMs: number
}

export interface ProducerWindow {
  /** latin1. */
  readonly name: string
  readonly size: number
  /** Unlike `size`, it reads nothing. */
  readonly sizeAtMost: number
  /** The oldest first. Their times never decrease. */
  contents(): Iterable<IdempotentEntry>
}

export interface IdempotenceWindow {
  /** Undefined until it is first used. */
  readonly limits: IdempotenceLimits | undefined
  /** Undefined until it is first used. Unlike figures(), it reads no producer. */
  readonly totals: IdempotenceTotals | undefined
  readonly producerCount: number
  /** Whether the last XADD was a duplicate, which its effect does not show. Not stored. */
  readonly lastWasDuplicate: boolean

  /** The entry that the producer sent before under this ID; undefined when it is new, or forgotten. */
  find(producer: string, digest: string, nowMs: number): StreamId | undefined
  /** Notes an entry that was added at `addedMs`. @param defaults taken over at the first use */
  add(producer: string, digest: string, id: StreamId, addedMs: number, defaults: IdempotenceLimits): void
  /** No producer expires before this time, in Unix ms; Infinity without producers. @throws PageMiss */
  readonly nextExpiryMs: number
  /** Whether a producer has no known ID left. Reads what expire() needs. @throws PageMiss */
  hasExpired(nowMs: number): boolean
  /** Deletes such producers, in pages only the first few. Which ones does not depend on what is loaded. */
  expire(nowMs: number): void
  /** Counts an entry that was sent again. */
  countDuplicate(): void
  /** Sets limits; those that differ from what was in force end the windows of all producers. True when they do. */
  configure(limits: Partial<IdempotenceLimits>, defaults: IdempotenceLimits): boolean
  /** Sets what a copy has beside the entries that were added. */
  adopt(limits: IdempotenceLimits, added: number, duplicates: number): void
  /** @param defaults in force while it was never used */
  figures(nowMs: number, defaults: IdempotenceLimits): IdempotenceFigures
  /** Names ascending by bytes. */
  producers(): readonly ProducerWindow[]
  /** As StreamValue.groupsToCopy(). */
  producersToCopy(): Iterable<ProducerWindow>
}

/** In force while a window is copied, so that adding one producer's entries cuts no other's. */
export const UNLIMITED_WINDOW: IdempotenceLimits = { durationS: 0xffffffff, sizeMax: 0xffffffff }

/** When an entry from `addedMs` is no longer known. */
export function expiryMsOf(limits: IdempotenceLimits | undefined, addedMs: number): number {
  return limits === undefined ? Infinity : addedMs + limits.durationS * 1000
}

/** The earliest time of an entry that is still known. */
export function addedMsMin({ durationS }: IdempotenceLimits, nowMs: number): number {
  return nowMs - durationS * 1000 + 1
}

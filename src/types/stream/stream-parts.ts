// A stream as a sequence of parts. partsOf() reads either form, for a conversion, a repair or an encoder, and
// stream-builder.ts builds either form from parts. See docs/internals/storage.md#copying-a-stream.

import type { StreamId } from '../../base/stream-id.js'
import { PendingLists } from './groups/pending-lists.js'
import type { IdempotenceTotals, ProducerWindow } from './idempotence-window.js'
import type { GroupConsumer } from './pel/pending.js'
import type { StoredEntries, StreamGroup, StreamValue } from './stream-value.js'

export interface IdempotencePart {
  kind: 'idempotence'
  totals: IdempotenceTotals
  producerCount: number
  producers(): Iterable<ProducerWindow>
}

/** `records` are the bodies of the PEL's pages. `lists` has the same entries as clients see them. */
export type GroupPart =
  | { kind: 'group'; state: StreamGroup; lists: PendingLists }
  | { kind: 'consumer'; group: string; state: GroupConsumer; source: StreamGroup; lists: PendingLists }
  | { kind: 'pending'; group: string; records: Iterable<Buffer>; source: StreamGroup; lists: PendingLists }

export type StoredPart =
  | { kind: 'entries'; entries: StoredEntries }
  | { kind: 'counters'; state: StreamValue }
  | GroupPart
  | { kind: 'dropped'; first: StreamId; last: StreamId }
  | IdempotencePart

/**
 * A part refers only to earlier ones, and is valid until the next is taken. Its contents are read only on demand. On
 * read-only rows, memory does not grow with the number of groups, consumers or producers.
 * Extensions are no parts: see ExtensionType.copy().
 * @param intactOnly passes over groups and consumers whose records are corrupt
 * @throws PageMiss, CorruptionError
 */
export function* partsOf(stream: StreamValue, intactOnly = false): Generator<StoredPart> {
  yield { kind: 'entries', entries: stream.entriesToCopy() }
  yield { kind: 'counters', state: stream }
  if (stream.groupCount > 0) yield* groupPartsOf(stream, intactOnly)
  for (const { first, last } of stream.dropped?.ranges ?? []) yield { kind: 'dropped', first, last }
  const idempotence = idempotencePartOf(stream)
  if (idempotence !== undefined) yield idempotence
}

/** For each group: the group, its consumers, and one part of pending entries. */
export function* groupPartsOf(stream: StreamValue, intactOnly = false): Generator<GroupPart> {
  const lists = new PendingLists(stream)
  for (const source of stream.groupsToCopy(intactOnly)) {
    const group = source.name
    yield { kind: 'group', state: source, lists }
    for (const state of source.consumersToCopy(intactOnly)) yield { kind: 'consumer', group, state, source, lists }
    yield { kind: 'pending', group, records: recordsOf(source), source, lists }
  }
}

function* recordsOf(group: StreamGroup): Generator<Buffer> {
  if (group.pendingCount > 0) yield* group.pendingRecords()
}

export function idempotencePartOf(stream: StreamValue): IdempotencePart | undefined {
  if (!stream.usesIdempotence) return undefined
  const window = stream.idempotence
  const { totals, producerCount } = window
  return { kind: 'idempotence', totals: totals!, producerCount, producers: () => window.producersToCopy() }
}

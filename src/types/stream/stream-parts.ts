// A stream as a sequence of parts. partsOf() reads either form, for a conversion, a repair or an encoder, and
// stream-builder.ts builds either form from parts. See docs/internals/storage.md#copying-a-stream.

import type { StreamId } from '../../base/stream-id.js'
import { PendingLists } from './groups/pending-lists.js'
import type { IdempotenceTotals, ProducerWindow } from './idempotence-window.js'
import type { PolicyRecord } from '../queue/policy/policy-record.js'
import type { GroupConsumer, StoredEntries, StreamGroup, StreamValue } from './stream-value.js'

/** The policy of the stream or of a group. It is opaque here, and each target stores it in its own way. */
export interface PolicyPart {
  kind: 'policy'
  group: string | undefined
  policy: PolicyRecord
}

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
  | PolicyPart

export type StoredPart =
  | { kind: 'entries'; entries: StoredEntries }
  | { kind: 'counters'; state: StreamValue }
  | GroupPart
  | { kind: 'dropped'; first: StreamId; last: StreamId }
  | IdempotencePart

interface PartOptions {
  /** Passes over groups and consumers whose records are corrupt. */
  readonly intactOnly?: boolean
  /** Saves opening the policies of a packed stream. */
  readonly withoutPolicies?: boolean
}

/**
 * A part refers only to earlier ones, and is valid until the next is taken. Its contents are read only on demand. On
 * read-only rows, memory does not grow with the number of groups, consumers or producers.
 * @throws PageMiss, CorruptionError
 */
export function* partsOf(stream: StreamValue, options: PartOptions = {}): Generator<StoredPart> {
  yield { kind: 'entries', entries: stream.entriesToCopy() }
  yield { kind: 'counters', state: stream }
  const policy = options.withoutPolicies === true ? undefined : stream.policy
  if (policy !== undefined) yield { kind: 'policy', group: undefined, policy }
  if (stream.groupCount > 0) yield* groupPartsOf(stream, options)
  for (const { first, last } of stream.dropped?.ranges ?? []) yield { kind: 'dropped', first, last }
  const idempotence = idempotencePartOf(stream)
  if (idempotence !== undefined) yield idempotence
}

/** For each group: the group, its consumers, one part of pending entries, and its policy if it has one. */
export function* groupPartsOf(stream: StreamValue, { intactOnly, withoutPolicies }: PartOptions): Generator<GroupPart> {
  const lists = new PendingLists(stream)
  for (const source of stream.groupsToCopy(intactOnly)) {
    const group = source.name
    yield { kind: 'group', state: source, lists }
    for (const state of source.consumersToCopy(intactOnly)) yield { kind: 'consumer', group, state, source, lists }
    yield { kind: 'pending', group, records: recordsOf(source), source, lists }
    const policy = withoutPolicies === true ? undefined : source.policy
    if (policy !== undefined) yield { kind: 'policy', group, policy }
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

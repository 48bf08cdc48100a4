// A stream's state as a sequence of parts, for copying it between forms and between servers. partsOf() reads either
// form, and addPart() builds either. Entries come before all parts, and are copied in bulk from range().
// COPY, repair, stream files and RDB files do not use parts: see docs/internals/architecture.md#adding-a-stored-field.

import { assert } from '../../base/assert.js'
import type { StreamId } from '../../base/stream-id.js'
import type { Count } from './count.js'
import type { GroupCounters } from './groups/read-progress.js'
import { UNLIMITED_WINDOW } from './idempotence-window.js'
import type { IdempotenceTotals, IdempotentEntry } from './idempotence-window.js'
import type { PolicyRecord } from './policy/policy-record.js'
import type { GroupConsumer, StreamGroup, StreamValue } from './stream-value.js'

type ConsumerState = Pick<GroupConsumer, 'number' | 'name' | 'seenMs' | 'activeMs'>
type GroupState = Pick<StreamGroup, 'name' | 'lastDeliveredId' | 'entriesRead'> & { readonly counters: GroupCounters }

export type StatePart =
  | { kind: 'counters'; lastId: StreamId; entriesAdded: Count; maxDeletedId: StreamId }
  | { kind: 'group'; state: GroupState }
  | { kind: 'consumer'; group: string; state: ConsumerState }
  | { kind: 'pending'; group: string; records: Buffer }
  | { kind: 'dropped'; first: StreamId; last: StreamId }
  | { kind: 'producer'; name: string; entries: Iterable<IdempotentEntry> }
  | { kind: 'idempotence'; totals: IdempotenceTotals }

/** The policy of the stream or of a group. It is opaque here, and each target stores it in its own way. */
export interface PolicyPart {
  kind: 'policy'
  group: string | undefined
  policy: PolicyRecord
}

/**
 * A part refers only to earlier ones, and is valid until the next is taken. On read-only rows, memory does not grow
 * with the number of groups, consumers or producers.
 * @throws PageMiss, CorruptionError
 */
export function* partsOf(stream: StreamValue): Generator<StatePart | PolicyPart> {
  const { lastId, entriesAdded, maxDeletedId, policy } = stream
  yield { kind: 'counters', lastId, entriesAdded, maxDeletedId }
  if (policy !== undefined) yield { kind: 'policy', group: undefined, policy }
  for (const state of stream.groupsToCopy()) {
    const group = state.name
    yield { kind: 'group', state }
    for (const consumer of state.consumersToCopy()) yield { kind: 'consumer', group, state: consumer }
    if (state.pendingCount > 0) for (const records of state.pendingRecords()) yield { kind: 'pending', group, records }
    if (state.policy !== undefined) yield { kind: 'policy', group, policy: state.policy }
  }
  for (const { first, last } of stream.dropped?.ranges ?? []) yield { kind: 'dropped', first, last }
  if (!stream.usesIdempotence) return
  for (const producer of stream.idempotence.producersToCopy()) {
    yield { kind: 'producer', name: producer.name, entries: producer.contents() }
  }
  yield { kind: 'idempotence', totals: stream.idempotence.totals! }
}

/** The stream is valid after each part. The caller has checked that the part fits the stream. */
export function addPart(stream: StreamValue, part: StatePart): void {
  switch (part.kind) {
    case 'counters':
      return stream.setId(part.lastId, part.entriesAdded, part.maxDeletedId)
    case 'group': {
      const { name, lastDeliveredId, entriesRead, counters } = part.state
      return stream.createGroup(name, lastDeliveredId, entriesRead).restoreCounters(counters)
    }
    case 'consumer': {
      const { number, name, seenMs, activeMs } = part.state
      const consumer = stream.group(part.group)!.addConsumer(number, name, seenMs)
      return activeMs === undefined ? undefined : consumer.setActive(activeMs)
    }
    case 'pending':
      return stream.group(part.group)!.restorePending(part.records)
    case 'dropped':
      assert(stream.noteDropped !== undefined, 'only a paged stream has dropped references')
      return stream.noteDropped(dropped => dropped.addRange(part.first, part.last))
    case 'producer':
      for (const { digest, id, addedMs } of part.entries) {
        stream.idempotence.add(part.name, digest, id, addedMs, UNLIMITED_WINDOW)
      }
      return
    case 'idempotence': {
      const { durationS, sizeMax, added, duplicates } = part.totals
      return stream.idempotence.adopt({ durationS, sizeMax }, added, duplicates)
    }
  }
}

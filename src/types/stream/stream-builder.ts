// Builds a stream of either form from parts: those of stream-parts.ts, or those that a decoder makes. A part may leave
// out what its source does not know, such as the numbers of consumers in an RDB file. The stream then chooses.

import { assert } from '../../base/assert.js'
import type { StreamId } from '../../base/stream-id.js'
import type { Count } from './count.js'
import { eachEntry } from './entries/entry-run.js'
import type { EncodedEntries } from './entries/entry-run.js'
import type { GroupCounters } from './groups/read-progress.js'
import { UNLIMITED_WINDOW } from './idempotence-window.js'
import type { IdempotenceLimits, IdempotenceTotals, IdempotentEntry, ProducerWindow } from './idempotence-window.js'
import type { GroupConsumer, Located } from './pel/pending.js'
import type { StoredEntries, StreamGroup, StreamValue } from './stream-value.js'
import type { NodeLimits } from './trim/node-rules.js'

type GroupState = Pick<StreamGroup, 'name' | 'lastDeliveredId' | 'entriesRead'> & { readonly counters?: GroupCounters }
type ConsumerState = Pick<GroupConsumer, 'name' | 'seenMs' | 'activeMs'> & { readonly number?: number }

/** A pending entry that names its owner. */
export interface Claim {
  readonly id: StreamId
  /** Is created if necessary. Undefined puts the entry behind all that were released before. */
  readonly owner: string | undefined
  readonly deliveredMs: number
  readonly deliveries: Count
  /** Saves the search for an entry that is pending already. */
  readonly located?: Located | undefined
}

/** `entries` and `pending` are copied a page at a time. `appends` and `claims` take one item at a time. */
export type Part =
  | { kind: 'entries'; entries: StoredEntries }
  | { kind: 'appends'; run: EncodedEntries; limits: NodeLimits }
  | { kind: 'counters'; state: Pick<StreamValue, 'lastId' | 'entriesAdded' | 'maxDeletedId'> }
  | { kind: 'group'; state: GroupState }
  | { kind: 'consumer'; group: string; state: ConsumerState }
  | { kind: 'pending'; group: string; records: Iterable<Buffer> }
  | { kind: 'claims'; group: string; claims: Iterable<Claim> }
  | { kind: 'dropped'; first: StreamId; last: StreamId }
  | { kind: 'producer'; name: string; entries: Iterable<IdempotentEntry>; limits?: IdempotenceLimits }
  | { kind: 'idempotence'; totals: IdempotenceTotals; producers?(): Iterable<ProducerWindow> }

/** The stream is valid after each part. The caller has checked that the part fits the stream. */
export function addPart(stream: StreamValue, part: Part): void {
  switch (part.kind) {
    case 'entries':
      return stream.restoreEntries(part.entries)
    case 'appends':
      return eachEntry(part.run, (id, pairs, bytes, from, to) => stream.append(id, pairs, bytes, from, to, part.limits))
    case 'counters':
      return stream.setId(part.state.lastId, part.state.entriesAdded, part.state.maxDeletedId)
    case 'group': {
      const { name, lastDeliveredId, entriesRead, counters } = part.state
      const group = stream.createGroup(name, lastDeliveredId, entriesRead)
      return counters && group.restoreCounters(counters)
    }
    case 'consumer':
      return addConsumer(stream.group(part.group)!, part.state)
    case 'pending':
      for (const records of part.records) stream.group(part.group)!.restorePending(records)
      return
    case 'claims':
      return addClaims(stream.group(part.group)!, part.claims)
    case 'dropped':
      assert(stream.noteDropped !== undefined, 'only a paged stream has dropped references')
      return stream.noteDropped(dropped => dropped.addRange(part.first, part.last))
    case 'producer':
      return addProducer(stream, part.name, part.entries, part.limits)
    case 'idempotence': {
      for (const producer of part.producers?.() ?? []) addProducer(stream, producer.name, producer.contents())
      const { durationS, sizeMax, added, duplicates } = part.totals
      return stream.idempotence.adopt({ durationS, sizeMax }, added, duplicates)
    }
  }
}

function addConsumer(group: StreamGroup, { number, name, seenMs, activeMs }: ConsumerState): void {
  const consumer =
    number === undefined ? group.ensureConsumer(name, seenMs).consumer : group.addConsumer(number, name, seenMs)
  if (activeMs !== undefined) consumer.setActive(activeMs)
}

function addClaims(group: StreamGroup, claims: Iterable<Claim>): void {
  for (const { id, owner, deliveredMs, deliveries, located } of claims) {
    if (owner === undefined) {
      group.release(id, deliveries)
      continue
    }
    const consumer = group.consumer(owner) ?? group.ensureConsumer(owner, deliveredMs).consumer
    if (located === undefined) group.setPending(id, consumer, deliveredMs, deliveries)
    else group.setLocated(located, consumer, deliveredMs, deliveries)
  }
  group.settlePending()
}

function addProducer(
  { idempotence }: StreamValue,
  name: string,
  entries: Iterable<IdempotentEntry>,
  limits = UNLIMITED_WINDOW,
): void {
  for (const { digest, id, addedMs } of entries) idempotence.add(name, digest, id, addedMs, limits)
}

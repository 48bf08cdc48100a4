// Encodes the parts of a stream for another Millrace server. See docs/format/resharding.md.

import { formatId } from '../base/stream-id.js'
import { policyOf, policyRecordOf } from '../types/queue/accessors.js'
import type { PolicyRecord } from '../types/queue/policy/policy-record.js'
import { bytesOfRun } from '../types/stream/entries/entry-run.js'
import type { ItemTree } from '../types/queue/policy/item-tree.js'
import type { StoredPart } from '../types/stream/stream-parts.js'
import { batched } from './effect-batches.js'
import type { Effect } from './effect-batches.js'

/** The arguments of XIMPORT after the key. @throws CorruptionError */
export function* encodePart(part: StoredPart): Generator<Effect> {
  switch (part.kind) {
    case 'entries':
      for (const run of part.entries.runs()) yield ['ENTRIES', bytesOfRun(run)]
      return
    case 'counters': {
      const { lastId, entriesAdded, maxDeletedId } = part.state
      yield ['COUNTERS', formatId(lastId), entriesAdded, formatId(maxDeletedId)]
      return yield* encodePolicy(policyOf(part.state), [])
    }
    case 'group': {
      const { name, lastDeliveredId, entriesRead = '', counters } = part.state
      const { position = '', nextConsumer, nextRelease } = counters
      return yield ['GROUP', name, formatId(lastDeliveredId), entriesRead, position, nextConsumer, nextRelease]
    }
    case 'consumer': {
      const { number, name, seenMs, activeMs = '' } = part.state
      return yield ['CONSUMER', part.group, number, name, seenMs, activeMs]
    }
    case 'pending':
      for (const records of part.records) yield ['PENDING', part.group, records]
      return yield* encodePolicy(policyRecordOf(part.source), ['GROUP', part.group])
    case 'dropped':
      return yield ['DROPPED', formatId(part.first), formatId(part.last)]
    case 'idempotence': {
      for (const producer of part.producers()) {
        const entries = Array.from(producer.contents(), ({ digest, id, addedMs }) => [digest, formatId(id), addedMs])
        yield* batched(['PRODUCER', producer.name], entries)
      }
      const { durationS, sizeMax, added, duplicates } = part.totals
      yield ['IDMP', durationS, sizeMax, added, duplicates]
    }
  }
}

function* encodePolicy(policy: PolicyRecord | undefined, selector: readonly string[]): Generator<Effect> {
  if (policy === undefined) return
  yield ['POLICY', ...selector, policy.encodePortable()]
  for (const [number, tree] of policy.trees.entries()) yield* batched(['ITEMS', ...selector, number], itemsOf(tree))
}

function* itemsOf(tree: ItemTree): Generator<Effect> {
  for (const { key, value } of tree.from()) yield [key, value]
}

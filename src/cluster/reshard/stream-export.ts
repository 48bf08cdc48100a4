// Encodes a stream as XIMPORT effects. See docs/format/resharding.md.

import { formatId, ID_MAX, ID_MIN } from '../../base/stream-id.js'
import { IMPORT_COMMAND } from '../../commands/stream/stream-import.js'
import type { ItemTree } from '../../types/stream/policy/item-tree.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { partsOf } from '../../types/stream/stream-parts.js'
import type { PolicyPart, StatePart } from '../../types/stream/stream-parts.js'
import { batched } from './effect-batches.js'
import type { Effect } from './effect-batches.js'

/** @throws CorruptionError */
export function* exportStream(key: string, stream: StreamValue): Generator<Effect> {
  yield [IMPORT_COMMAND, key, 'CREATE']
  for (const { bytes, from, to } of stream.range(ID_MIN, ID_MAX, Infinity)) {
    yield [IMPORT_COMMAND, key, 'ENTRIES', bytes.subarray(from, to)]
  }
  for (const part of partsOf(stream)) for (const args of encode(part)) yield [IMPORT_COMMAND, key, ...args]
}

function encode(part: StatePart | PolicyPart): Iterable<Effect> {
  switch (part.kind) {
    case 'counters':
      return [['COUNTERS', formatId(part.lastId), part.entriesAdded, formatId(part.maxDeletedId)]]
    case 'group': {
      const { name, lastDeliveredId, entriesRead = '', counters } = part.state
      const { position = '', nextConsumer, nextRelease } = counters
      return [['GROUP', name, formatId(lastDeliveredId), entriesRead, position, nextConsumer, nextRelease]]
    }
    case 'consumer': {
      const { number, name, seenMs, activeMs = '' } = part.state
      return [['CONSUMER', part.group, number, name, seenMs, activeMs]]
    }
    case 'pending':
      return [['PENDING', part.group, part.records]]
    case 'policy':
      return encodePolicy(part)
    case 'dropped':
      return [['DROPPED', formatId(part.first), formatId(part.last)]]
    case 'producer': {
      const entries = Array.from(part.entries, ({ digest, id, addedMs }) => [digest, formatId(id), addedMs])
      return batched(['PRODUCER', part.name], entries)
    }
    case 'idempotence': {
      const { durationS, sizeMax, added, duplicates } = part.totals
      return [['IDMP', durationS, sizeMax, added, duplicates]]
    }
  }
}

function* encodePolicy({ group, policy }: PolicyPart): Generator<Effect> {
  const selector = group === undefined ? [] : ['GROUP', group]
  yield ['POLICY', ...selector, policy.encodePortable()]
  for (const [number, tree] of policy.trees.entries()) yield* batched(['ITEMS', ...selector, number], itemsOf(tree))
}

function* itemsOf(tree: ItemTree): Generator<Effect> {
  for (const { key, value } of tree.from()) yield [key, value]
}

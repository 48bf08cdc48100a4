// Turns a stored stream into XIMPORT effects. It reads the records directly, one at a time, so that memory does not
// grow with the number of entries, groups, consumers or producers.

import { CorruptionError } from '../../base/errors.js'
import { formatId, ID_MAX, ID_MIN } from '../../base/stream-id.js'
import { IMPORT_COMMAND } from '../../commands/stream/stream-import.js'
import { OrderedPages } from '../../storage/btree/ordered-pages.js'
import type { Page, PageCodec } from '../../storage/pages/page.js'
import { wireCodec } from '../../storage/pages/wire-page.js'
import { getU48, idKey, StoreObject, Table } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import { getCount } from '../../types/stream/count.js'
import { Consumer } from '../../types/stream/groups/consumer.js'
import { DroppedReferences } from '../../types/stream/groups/dropped-references.js'
import { decodeGroupRow } from '../../types/stream/groups/group-row.js'
import type { GroupRow } from '../../types/stream/groups/group-row.js'
import type { GroupCounters } from '../../types/stream/groups/read-progress.js'
import { IDEMPOTENCE } from '../../types/stream/idempotence.js'
import type { ProducerWindow } from '../../types/stream/idempotence-window.js'
import { PART, PART_PREFIX_BYTES, partPrefix } from '../../types/stream/part-key.js'
import { pelCodec } from '../../types/stream/pel/pel-record.js'
import { ItemTree } from '../../types/stream/policy/item-tree.js'
import type { TreeOwner } from '../../types/stream/policy/item-tree.js'
import { decodePolicy, encodePolicy } from '../../types/stream/policy/policy-codec.js'
import type { PolicyRecord } from '../../types/stream/policy/policy-record.js'
import { loadSettings } from '../../types/stream/prefix/shared-settings.js'
import { Producer } from '../../types/stream/producer.js'
import type { GroupConsumer, PackedStream, StreamValue } from '../../types/stream/stream-api.js'
import { decodeMetadata } from '../../types/stream/stream-metadata.js'
import { batched } from './effect-batches.js'
import type { Effect } from './effect-batches.js'

/** @throws CorruptionError */
export function* exportStream(rows: Rows, key: string, objectId: number): Generator<Effect> {
  for (const part of streamParts(ownerOf(rows, objectId))) yield [IMPORT_COMMAND, key, ...part]
}

/** @param isAdopted it has the settings that the present definitions give its key */
export function* exportPackedStream(key: string, stream: PackedStream, isAdopted: boolean): Generator<Effect> {
  const { record } = stream
  // The number of a shared policy is this server's own.
  if (isAdopted && stream.isMember && !stream.hasOwnPolicy)
    return yield [IMPORT_COMMAND, key, 'RECORD', record.slice(0, record.length)]
  for (const part of packedParts(stream)) yield [IMPORT_COMMAND, key, ...part]
}

function* packedParts(stream: PackedStream): Generator<Effect> {
  yield ['CREATE']
  for (const { bytes, from, to } of stream.range(ID_MIN, ID_MAX, Infinity)) yield ['ENTRIES', bytes.subarray(from, to)]
  yield countersPart(stream)
  if (stream.policy !== undefined) yield* packedPolicyParts([], stream.policy)
  for (const group of stream.groups()) {
    yield groupPart(group)
    for (const consumer of group.consumers()) yield consumerPart(group.name, consumer)
    if (group.pendingCount > 0) yield ['PENDING', group.name, group.pendingRecords()]
    if (group.policy !== undefined) yield* packedPolicyParts(['GROUP', group.name], group.policy)
  }
  const { idempotence } = stream
  if (idempotence.limits === undefined) return
  for (const producer of idempotence.producers()) yield* producerParts(producer)
  const { durationS, sizeMax, added, duplicates } = idempotence.figures(0, idempotence.limits)
  yield ['IDMP', durationS, sizeMax, added, duplicates]
}

function producerParts(producer: ProducerWindow): Iterable<Effect> {
  const window = Array.from(producer.contents(), ({ digest, id, addedMs }) => [digest, formatId(id), addedMs])
  return batched(['PRODUCER', producer.name], window)
}

function* packedPolicyParts(selector: Effect, { settings, state, trees }: PolicyRecord): Generator<Effect> {
  yield ['POLICY', ...selector, encodePolicy({ settings, state, roots: [], dueMs: 0 })]
  for (const [number, tree] of trees.entries()) {
    yield* batched(
      ['ITEMS', ...selector, number],
      Array.from(tree.from(), ({ key, value }) => [key, value]),
    )
  }
}

function countersPart(head: Pick<StreamValue, 'lastId' | 'entriesAdded' | 'maxDeletedId'>): Effect {
  return ['COUNTERS', formatId(head.lastId), head.entriesAdded, formatId(head.maxDeletedId)]
}

function groupPart(group: Pick<GroupRow, 'name' | 'lastDeliveredId' | 'entriesRead' | keyof GroupCounters>): Effect {
  const { name, entriesRead = '', position = '' } = group
  return ['GROUP', name, formatId(group.lastDeliveredId), entriesRead, position, group.nextConsumer, group.nextRelease]
}

function consumerPart(group: string, { number, name, seenMs, activeMs }: GroupConsumer): Effect {
  return ['CONSUMER', group, number, name, seenMs, activeMs ?? '']
}

function ownerOf(rows: Rows, objectId: number): TreeOwner {
  return { rows, object: new StoreObject(objectId), markDirty: () => undefined }
}

function* streamParts(stream: TreeOwner): Generator<Effect> {
  const { rows, object } = stream
  const what = `stream ${object.id}`
  const record = rows.read(Table.Metadata, idKey(object.id))
  if (record === undefined) throw new CorruptionError(`${what} is missing`)
  const metadata = decodeMetadata(record, what)
  yield ['CREATE']
  for (const entries of pageBodies(stream, wireCodec, metadata.entriesRoot)) yield ['ENTRIES', entries]
  yield countersPart(metadata)
  if (metadata.policy !== undefined) yield* policyParts(stream, undefined, metadata.policy)
  for (const { key, value } of records(stream, 'group', metadata.groupCount)) {
    yield* groupParts(ownerOf(rows, getU48(key, PART_PREFIX_BYTES)), decodeGroupRow(value, `a group of ${what}`))
  }
  if (metadata.dropped !== undefined) {
    const { ranges, ids } = DroppedReferences.decode(metadata.dropped, what).since(0)
    for (const { first, last } of ranges) yield ['DROPPED', formatId(first), formatId(last)]
    for (const id of ids) yield ['DROPPED', formatId(id), formatId(id)]
  }
  if (metadata.idempotence !== undefined) yield* idempotenceParts(stream, metadata.idempotence)
}

function* groupParts(group: TreeOwner, row: GroupRow): Generator<Effect> {
  const { name } = row
  yield groupPart(row)
  for (const { key, value } of records(group, 'consumer', row.consumers)) {
    yield consumerPart(name, Consumer.decode(group, key, value))
  }
  for (const pending of pageBodies(group, pelCodec, row.pelRoot)) yield ['PENDING', name, pending]
  if (row.policy !== undefined) yield* policyParts(group, name, row.policy)
}

function* policyParts(owner: TreeOwner, group: string | undefined, section: Buffer): Generator<Effect> {
  const selector = group === undefined ? [] : ['GROUP', group]
  const policy = decodePolicy(section, `object ${owner.object.id}`)
  const { settings } = loadSettings(owner.rows, policy.settings, group)
  yield ['POLICY', ...selector, encodePolicy({ ...policy, settings, roots: [], membership: undefined })]
  for (const [number, root] of policy.roots.entries()) {
    yield* batched(['ITEMS', ...selector, number], treeItems(new ItemTree(owner, root)))
  }
}

function* treeItems(tree: ItemTree): Generator<Effect> {
  for (const { key, value } of tree.from()) yield [key, value]
  tree.release()
}

function* idempotenceParts(stream: TreeOwner, section: Buffer): Generator<Effect> {
  for (const { key, value } of records(stream, 'producer', section.readUInt32BE(IDEMPOTENCE.PRODUCERS))) {
    yield* producerParts(Producer.decode(stream.rows, stream.object, key, value))
  }
  yield [
    'IDMP',
    section.readUInt32BE(IDEMPOTENCE.DURATION),
    section.readUInt32BE(IDEMPOTENCE.SIZE_MAX),
    getCount(section, IDEMPOTENCE.ADDED),
    getCount(section, IDEMPOTENCE.DUPLICATES),
  ]
}

function* records(
  { rows, object }: TreeOwner,
  kind: keyof typeof PART,
  expected: number,
): Generator<{ key: Buffer; value: Buffer }> {
  if (expected === 0) return
  let found = 0
  for (const record of rows.scan(Table.Parts, partPrefix(object, PART[kind]))) {
    found++
    yield record
  }
  if (found !== expected) throw new CorruptionError(`object ${object.id} has ${found} ${kind}s instead of ${expected}`)
}

function* pageBodies<K, P extends Page<K>>(
  { rows, object, markDirty }: TreeOwner,
  codec: PageCodec<K, P>,
  root: Buffer | undefined,
): Generator<Buffer> {
  if (root === undefined || root.length === 0) return
  const tree = new OrderedPages(rows, object, codec, markDirty, root)
  for (let node = tree.first(); node !== undefined; node = tree.next(node)) yield tree.page(node).encodeBody()
  tree.release()
}

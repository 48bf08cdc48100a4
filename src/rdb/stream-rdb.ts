// Streams in Redis' dumps: nodes, counters, groups with their pending entries, consumers. Written as type 19 (Redis
// 7.0), as 26 (8.6) when the stream uses idempotence, as 27 (8.8) when entries were released: what an older Redis can
// read, it can read. Read also as 15 (5.0: no counters) and 21 (7.2: with the active time of consumers).
//
// nodes: number, then each: ID of its first entry ever (a string of 16 bytes), listpack (a string)
// length, last ID, and from 19 on: first ID, max deleted ID, entries ever added
// groups: number, then each: name, last delivered ID, from 19 on entries read (-1: unknown),
//   pending: number, then each: ID (16 bytes), delivery time (ms, int64; 0 of a released one), deliveries
//   consumers: number, then each: name, seen (ms, int64), from 21 on active (likewise, -1: never), number of IDs, IDs
//   with 27 released: number, IDs in the order in which they were released
// from 26 on: idempotence (stream-idempotence-rdb.ts)
//
// Millrace's own type has the nodes, and then the parts of stream-parts-rdb.ts.

import { compareIds, getId, ID_MIN, STREAM_ID_BYTES } from '../base/stream-id.js'
import type { StreamId } from '../base/stream-id.js'
import { packedIfSmall } from '../types/key-value.js'
import { deliveryOf, policyOf } from '../types/queue/accessors.js'
import type { Count } from '../types/stream/count.js'
import { entriesAddedUpTo } from '../types/stream/groups/read-progress.js'
import { addPart } from '../types/stream/stream-builder.js'
import { groupPartsOf, idempotencePartOf, partsOf } from '../types/stream/stream-parts.js'
import type { IdempotencePart } from '../types/stream/stream-parts.js'
import { Stream } from '../types/stream/stream.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import { PayloadError } from './payload-error.js'
import { RDB_VERSION } from './rdb-dialect.js'
import type { Dialect } from './rdb-dialect.js'
import type { RdbReader } from './rdb-reader.js'
import type { RdbWriter } from './rdb-writer.js'
import { unsigned, writeGroupPart } from './stream-group-rdb.js'
import { readIdempotence, writeIdempotence } from './stream-idempotence-rdb.js'
import { hasBoundaryElement, readNode, writeNodes } from './stream-node-rdb.js'
import { readStoredParts, writeStoredPart } from './stream-parts-rdb.js'
import { readOwned, readPending, signed, timeOf } from './stream-pel-rdb.js'
import { filled } from './value-codec.js'
import type { Steps, ValueCodec } from './value-codec.js'

const LISTPACKS = 15
const LISTPACKS_2 = 19
const LISTPACKS_3 = 21
const LISTPACKS_4 = 26
const LISTPACKS_5 = 27
const OWN = 208
const CODE_BY_VERSION: Readonly<Record<number, number>> = {
  [RDB_VERSION.BASE]: LISTPACKS_2,
  [RDB_VERSION.ACTIVE_TIMES]: LISTPACKS_3,
  [RDB_VERSION.IDEMPOTENCE]: LISTPACKS_4,
  [RDB_VERSION.RELEASED]: LISTPACKS_5,
}

/** The least that these take in a dump. */
const NODE_BYTES_MIN = 1 + STREAM_ID_BYTES + 1
const GROUP_BYTES_MIN = 5
const CONSUMER_BYTES_MIN = 1 + 8 + 1
/** What these take in memory here, about. */
const NODE_BYTES = 200
const GROUP_BYTES = 600
const CONSUMER_BYTES = 400

export const NEEDS_REDIS_8_8 = 'an element in the encoding of Redis 8.8'

export const streamCodec: ValueCodec = {
  type: 'stream',
  codes: [LISTPACKS, LISTPACKS_2, LISTPACKS_3, LISTPACKS_4, LISTPACKS_5, OWN],

  write(writer, value) {
    const stream = value as StreamValue
    if (writer.dialect.isOwn === true) return writeOwn(writer, stream)
    const version = streamVersion(stream, writer.dialect, writer.key === undefined)
    writer.type(CODE_BY_VERSION[version])
    writer.needsVersion(version)
    if (version > writer.dialect.version) writer.onLoss?.(NEEDS_REDIS_8_8)
    writeParts(writer, stream, version)
  },

  *read(reader, code, rows) {
    const stream = Stream.create(rows)
    yield* filled(stream, () => readStream(reader, code, stream))
    // RESTORE has yet to admit the policies.
    return policyOf(stream) === undefined ? packedIfSmall(stream) : stream
  },
}

/**
 * The oldest RDB version that holds as much of the stream as the dialect allows.
 * @param isDump its reader is unknown, so entries that a policy holds must not raise the version
 */
export function streamVersion(stream: StreamValue, dialect: Dialect, isDump = false): number {
  let released = 0
  for (const group of dialect.releasedEntries ? stream.groupsToCopy() : []) {
    released += group.releasedCount - (isDump ? (deliveryOf(group)?.scheduler.heldCount ?? 0) : 0)
  }
  if (released > 0 || (dialect.marksBackLengths === true && hasBoundaryElement(stream))) return RDB_VERSION.RELEASED
  if (dialect.idempotence && stream.usesIdempotence) return RDB_VERSION.IDEMPOTENCE
  return dialect.activeTimes ? RDB_VERSION.ACTIVE_TIMES : RDB_VERSION.BASE
}

/** The idempotence state, and optionally the groups, on a stream that has never had an entry. Needs Redis 8.8. */
export function writeWithoutEntries(writer: RdbWriter, stream: StreamValue, withGroups: boolean): void {
  writer.type(LISTPACKS_5)
  writer.needsVersion(RDB_VERSION.RELEASED)
  writer.length(0) // nodes
  writer.length(0) // entries
  for (let i = 0; i < 3; i++) writer.id(ID_MIN) // last, first and greatest deleted
  writer.length(0) // entries ever added
  writer.length(withGroups ? stream.groupCount : 0)
  for (const part of withGroups ? groupPartsOf(stream) : []) {
    writeGroupPart(writer, part, RDB_VERSION.RELEASED)
  }
  writeIdempotence(writer, idempotencePartOf(stream))
}

function writeOwn(writer: RdbWriter, stream: StreamValue): void {
  writer.type(OWN)
  writer.needsVersion(RDB_VERSION.OWN)
  for (const part of partsOf(stream)) {
    if (part.kind === 'entries') writeNodes(writer, part.entries)
    else writeStoredPart(writer, part)
  }
  writer.length(0)
}

function writeParts(writer: RdbWriter, stream: StreamValue, version: number): void {
  let idempotence: IdempotencePart | undefined
  for (const part of partsOf(stream)) {
    if (part.kind === 'entries') writeNodes(writer, part.entries)
    else if (part.kind === 'counters') {
      const { length, lastId, firstId, maxDeletedId, entriesAdded, groupCount } = part.state
      writer.length(length)
      writer.id(lastId)
      writer.id(firstId)
      writer.id(maxDeletedId)
      writer.length(unsigned(entriesAdded))
      writer.length(groupCount)
    } else if (part.kind === 'idempotence') idempotence = part
    // The lists of pending entries leave out dropped references.
    else if (part.kind !== 'dropped') writeGroupPart(writer, part, version)
  }
  // Redis would recognize none of the digests, and yet report them as tracked.
  const withoutIds = idempotence && { ...idempotence, producerCount: 0, producers: () => [] }
  if (version >= RDB_VERSION.IDEMPOTENCE) writeIdempotence(writer, withoutIds)
}

function* readStream(reader: RdbReader, code: number, stream: Stream): Steps {
  yield* readNodes(reader, stream)
  if (code === OWN) return yield* readStoredParts(reader, stream)
  const length = reader.length()
  if (length !== stream.length) throw new PayloadError('stream of another length than its nodes')
  const lastId = reader.id()
  if (compareIds(lastId, stream.lastId) < 0) throw new PayloadError('stream with an entry behind its last ID')
  let maxDeletedId = ID_MIN
  let entriesAdded: Count = length
  if (code !== LISTPACKS) {
    reader.id() // of the first entry, which follows from the nodes
    maxDeletedId = reader.id() // may exceed the last ID after an XSETID of Redis 7.0
    entriesAdded = signed(reader.wide())
  }
  addPart(stream, { kind: 'counters', state: { lastId, entriesAdded, maxDeletedId } })
  for (let rest = reader.count(GROUP_BYTES_MIN); rest > 0; rest--) yield* readGroup(reader, code, stream)
  if (code >= LISTPACKS_4) yield* readIdempotence(reader, stream)
}

function* readNodes(reader: RdbReader, stream: Stream): Steps {
  let before: StreamId | undefined
  for (let rest = reader.count(NODE_BYTES_MIN); rest > 0; rest--) {
    const key = reader.string()
    if (key.length !== STREAM_ID_BYTES) throw new PayloadError('stream node without an ID')
    const firstId = getId(key, 0)
    if (compareIds(firstId, stream.lastId) <= 0 || (before !== undefined && compareIds(firstId, before) <= 0)) {
      throw new PayloadError('stream nodes out of order')
    }
    before = firstId
    reader.spend(NODE_BYTES)
    addPart(stream, { kind: 'entries', entries: readNode(reader, firstId, reader.string()) })
    if (reader.shouldPause) yield
  }
}

function* readGroup(reader: RdbReader, code: number, stream: Stream): Steps {
  const name = reader.text()
  const lastDeliveredId = reader.id()
  const read = code === LISTPACKS ? entriesAddedUpTo(stream, lastDeliveredId) : signed(reader.wide())
  if (stream.group(name) !== undefined) throw new PayloadError('stream with two groups of one name')
  reader.spend(GROUP_BYTES + name.length)
  addPart(stream, { kind: 'group', state: { name, lastDeliveredId, entriesRead: read === -1 ? undefined : read } })
  const pending = yield* readPending(reader, stream, name)
  for (let rest = reader.count(CONSUMER_BYTES_MIN); rest > 0; rest--) {
    yield* readOwned(reader, pending, readConsumer(reader, code, stream, name))
    if (reader.shouldPause) yield
  }
  if (code >= LISTPACKS_5) yield* readOwned(reader, pending, undefined)
  pending.finish()
  if (reader.shouldPause) yield
}

/** Returns its name. */
function readConsumer(reader: RdbReader, code: number, stream: Stream, group: string): string {
  const name = reader.text()
  const seenMs = timeOf(reader.int64())
  const activeMs = code >= LISTPACKS_3 ? reader.int64() : seenMs
  reader.spend(CONSUMER_BYTES + name.length)
  if (stream.group(group)!.consumer(name) !== undefined) throw new PayloadError('group with two consumers of one name')
  const state = { name, seenMs, activeMs: activeMs < 0 ? undefined : timeOf(activeMs) }
  addPart(stream, { kind: 'consumer', group, state })
  return name
}

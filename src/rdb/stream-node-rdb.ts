// The nodes of a stream in Redis' dumps: listpacks of entries, each encoded as its difference from the first. One node
// is one macro node. Redis' nodes still hold deleted entries: reading counts them, and writing leaves them out.
//
// Listpack: live entries, deleted entries, number of master fields, master fields, 0; then for each entry
//   flags (1 deleted, 2 fields are the master's), ms and sequence minus those of the node's first ID,
//   [number of fields, field, value, …] or [value, …], and the number of elements of the entry before this one.

import { allocate } from '../base/allocation.js'
import { CorruptionError } from '../base/errors.js'
import { ID_MAX, ID_MIN, parseId, SAFE_HI_MAX, STREAM_ID_BYTES } from '../base/stream-id.js'
import type { StreamId } from '../base/stream-id.js'
import { NODE_INDEX, NODE_RESULT, unpackStreamNode } from '../native/rdb.js'
import { WireCursor } from '../storage/pages/wire-cursor.js'
import type { EncodedEntries } from '../types/stream/entries/entry-run.js'
import { fieldNamesOfEntry } from '../types/stream/trim/listpack-size.js'
import type { MacroNode } from '../types/stream/trim/node-rules.js'
import type { StoredEntries, StreamValue } from '../types/stream/stream-value.js'
import { isBoundaryLength, ListpackWriter } from './listpack.js'
import { PayloadError } from './payload-error.js'
import type { RdbReader } from './rdb-reader.js'
import type { RdbWriter } from './rdb-writer.js'

const SAME_FIELDS = 2
const TWO_32 = 4294967296
/** Elements of an entry beside fields and values: flags, both differences; and with fields of its own their number. */
const ELEMENTS_SAME = 3
const ELEMENTS_OWN = 4
const OUTPUT_BYTES_MAX = 2 ** 31

/** Enough for a node of the default size. */
const scratch = { output: Buffer.allocUnsafeSlow(64 * 1024) as Buffer, index: new Uint32Array(1024 * NODE_INDEX.WORDS) }

/** Unpacks a node in the addon. The result is valid until the next call. @throws PayloadError */
export function readNode(reader: RdbReader, firstId: StreamId, packed: Buffer): StoredEntries {
  const { END, WORDS } = NODE_INDEX
  const { output, index } = unpack(reader, firstId, packed)
  const live = index[NODE_INDEX.LIVE]
  // The index has a record for the node, then one for each entry.
  const startOf = (entry: number): number => index[entry * WORDS + END]
  reader.spendAppended(startOf(live))
  const run: EncodedEntries = { bytes: output, count: live, startOf, idAt: entry => idAt(index, (entry + 1) * WORDS) }
  const masterFields = output.latin1Slice(0, index[END])
  const deleted = index[NODE_INDEX.DELETED]
  const node = { firstId, lastId: idAt(index, 0), live, deleted, bytes: packed.length, masterFields }
  return { runs: () => [run], nodes: () => [node], isOpen: true }
}

function unpack(reader: RdbReader, key: StreamId, packed: Buffer): typeof scratch {
  let { output, index } = scratch
  for (;;) {
    index[0] = key.msHi
    index[1] = key.msLo
    index[2] = key.seqHi
    index[3] = key.seqLo
    const result = unpackStreamNode(packed, output, index)
    if (result === NODE_RESULT.OK) return { output, index }
    if (result === NODE_RESULT.INDEX_FULL) index = new Uint32Array(2 * index.length)
    else if (result !== NODE_RESULT.OUTPUT_FULL) throw new PayloadError('malformed stream node')
    else if (output.length < Math.min(reader.limits.unpackedBytesMax, OUTPUT_BYTES_MAX)) {
      output = allocate(Math.min(Math.max(output.length, packed.length) + output.length, OUTPUT_BYTES_MAX))
    } else throw new PayloadError('unpacks to too much')
  }
}

function idAt(index: Uint32Array, at: number): StreamId {
  return { msHi: index[at], msLo: index[at + 1], seqHi: index[at + 2], seqLo: index[at + 3] }
}

/** Writes the nodes that have a live entry. @throws CorruptionError */
export function writeNodes(writer: RdbWriter, { runs, nodes }: StoredEntries): void {
  let count = 0
  for (const { live } of nodes()) if (live > 0) count++
  writer.length(count)
  const listpack = new ListpackWriter(writer)
  const entries = cursorsOf(runs())
  for (const node of nodes()) {
    if (node.live === 0) continue
    writer.length(STREAM_ID_BYTES)
    writer.rawId(node.firstId)
    writer.string(packNode(listpack, node, entries))
  }
}

type Cursors = Iterator<WireCursor, never>

/** A cursor at each entry, across runs. The caller moves it to the entry's end. */
function* cursorsOf(runs: Iterable<EncodedEntries>): Cursors {
  for (const run of runs) {
    const cursor = new WireCursor(run.bytes, run.startOf(0))
    for (let left = run.count; left > 0; left--) yield cursor
  }
  throw new CorruptionError('the macro nodes of a stream count more entries than it has')
}

function packNode(listpack: ListpackWriter, { firstId, live, masterFields }: MacroNode, entries: Cursors): Buffer {
  let master: Buffer | undefined
  listpack.clear()
  listpack.integer(live)
  listpack.integer(0)
  for (let i = 0; i < live; i++) {
    const cursor = entries.next().value
    if (master === undefined) {
      master = Buffer.from(masterFields || fieldNamesOfEntry(cursor.bytes, cursor.at), 'latin1')
      writeMaster(listpack, master)
    }
    cursor.header()
    cursor.bulk()
    const id = parseId(cursor.bytes, cursor.from, cursor.to)!
    writeEntry(listpack, firstId, id, cursor, cursor.header() / 2, master)
  }
  return listpack.done()
}

/** Whether a field or value has an encoding that depends on the reader. */
export function hasBoundaryElement(stream: StreamValue): boolean {
  // A node keeps the fields of its first entry even after that is deleted.
  for (const { live, masterFields } of stream.macroNodes()) {
    if (live === 0 || !masterFields) continue
    for (const cursor = new WireCursor(Buffer.from(masterFields, 'latin1'), 0); cursor.at < masterFields.length;) {
      cursor.bulk()
      if (isBoundaryLength(cursor.to - cursor.from)) return true
    }
  }
  for (const slice of stream.range(ID_MIN, ID_MAX, Infinity)) {
    const cursor = new WireCursor(slice.bytes, slice.from)
    for (let i = 0; i < slice.entries; i++) {
      cursor.header()
      cursor.bulk()
      for (let elements = cursor.header(); elements > 0; elements--) {
        cursor.bulk()
        if (isBoundaryLength(cursor.to - cursor.from)) return true
      }
    }
  }
  return false
}

function writeMaster(listpack: ListpackWriter, master: Buffer): void {
  const counting = new WireCursor(master, 0)
  let pairs = 0
  for (; counting.at < master.length; pairs++) counting.bulk()
  listpack.integer(pairs)
  const cursor = new WireCursor(master, 0)
  for (let i = 0; i < pairs; i++) {
    cursor.bulk()
    listpack.bytes(master, cursor.from, cursor.to)
  }
  listpack.integer(0)
}

/** Writes the entry whose first field is at the cursor, and moves that behind it. */
function writeEntry(
  listpack: ListpackWriter,
  firstId: StreamId,
  id: StreamId,
  cursor: WireCursor,
  pairs: number,
  master: Buffer,
): void {
  const { bytes } = cursor
  const same = hasFields(bytes, cursor.at, pairs, master)
  listpack.integer(same ? SAME_FIELDS : 0)
  listpack.integer(difference(id.msHi, id.msLo, firstId.msHi, firstId.msLo))
  listpack.integer(difference(id.seqHi, id.seqLo, firstId.seqHi, firstId.seqLo))
  if (!same) listpack.integer(pairs)
  for (let i = 0; i < pairs; i++) {
    cursor.bulk()
    if (!same) listpack.bytes(bytes, cursor.from, cursor.to)
    cursor.bulk()
    listpack.bytes(bytes, cursor.from, cursor.to)
  }
  listpack.integer(same ? pairs + ELEMENTS_SAME : 2 * pairs + ELEMENTS_OWN)
}

function hasFields(bytes: Buffer, at: number, pairs: number, master: Buffer): boolean {
  const cursor = new WireCursor(bytes, at)
  let masterAt = 0
  for (let i = 0; i < pairs; i++) {
    const from = cursor.at
    cursor.bulk()
    const length = cursor.at - from
    if (masterAt + length > master.length) return false
    for (let k = 0; k < length; k++) if (bytes[from + k] !== master[masterAt + k]) return false
    masterAt += length
    cursor.bulk()
  }
  return masterAt === master.length
}

/** a - b in 64 bits that wrap. */
function difference(aHi: number, aLo: number, bHi: number, bLo: number): number | bigint {
  const lo = aLo - bLo
  const hi = (aHi - bHi - (lo < 0 ? 1 : 0)) | 0
  if (hi >= -SAFE_HI_MAX && hi <= SAFE_HI_MAX) return hi * TWO_32 + (lo >>> 0)
  return (BigInt(hi) << 32n) | BigInt(lo >>> 0)
}

// How Redis 7.0 packs a stream's entries into nodes, as arithmetic on counts. Macro nodes are the unit of an
// approximate trim, so their boundaries are exactly Redis', deletes and CONFIG SET included.
//
// Every live entry belongs to the last node whose first ID is not above its own. A node may have no live entry: an
// exact trim by ID leaves it when the last entry it ever had was deleted but is not below the cut. When the open node
// loses its last entry, the one before takes the next entry, as in Redis, if there is room. Its master field names are
// then those of its first live entry: other than Redis' only if its first entry ever was deleted and had other names.

import { assert } from '../../../base/assert.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { OpenNode } from '../stream-metadata.js'
import {
  EntryMeasure,
  fieldNames,
  integerElementBytes,
  LISTPACK_BYTES_MAX,
  LISTPACK_EMPTY_BYTES,
  measureEntry,
} from './listpack-size.js'
import type { Trim, TrimPlan } from './trim.js'

export interface NodeLimits {
  /** stream-node-max-entries; 0 = no limit. */
  entriesMax: number
  /** stream-node-max-bytes; 0 = no limit. */
  bytesMax: number
}

/** A node as it is told to others. Its field names are empty when they were not kept. */
export type MacroNode = Pick<OpenNode, 'firstId' | 'live' | 'masterFields'>

export type NodeCounts = Pick<OpenNode, 'live' | 'deleted' | 'bytes'>

/** The node that XADD appends to. */
export interface GrowingCounts extends NodeCounts {
  readonly masterFields: string
  /** What `id` takes in its listpack. */
  idBytes(id: StreamId): number
}

const measure = new EntryMeasure()
/** An entry's flags are one small integer. */
const FLAGS_BYTES = integerElementBytes(0)
/** Streams that were made alike share the text of their field names. */
let lastFields = ''

/**
 * Counts an entry in `open` and returns undefined, or returns the node that the entry begins.
 * @param pairs of field and value, which are RESP bulk strings in `fields` from `from` on
 */
export function countEntry(
  open: GrowingCounts | undefined,
  id: StreamId,
  pairs: number,
  fields: Buffer,
  from: number,
  limits: NodeLimits,
): OpenNode | undefined {
  const master = open === undefined ? lastFields : open.masterFields
  measureEntry(measure, pairs, fields, from, master)
  if (open === undefined || isFull(open, measure.rawBytes, limits)) {
    lastFields = measure.sameFields ? master : fieldNames(pairs, fields, from)
    return nodeOf(id, pairs, lastFields)
  }
  let elements = pairs + 3
  let bytes = FLAGS_BYTES + open.idBytes(id) + measure.valueBytes
  if (!measure.sameFields) {
    elements += pairs + 1
    bytes += integerElementBytes(pairs) + measure.fieldBytes
  }
  bytes += integerElementBytes(elements)
  bytes += integerElementBytes(open.live + 1) - integerElementBytes(open.live)
  open.bytes += bytes
  open.live++
  return undefined
}

export function isFull(open: NodeCounts, rawBytes: number, limits: NodeLimits): boolean {
  const configured = limits.bytesMax
  const bytesMax = configured === 0 || configured > LISTPACK_BYTES_MAX ? LISTPACK_BYTES_MAX : configured
  if (open.bytes + rawBytes >= bytesMax) return true
  return limits.entriesMax > 0 && open.live + open.deleted >= limits.entriesMax
}

/** The node that begins with the entry in `measure`. */
function nodeOf(id: StreamId, pairs: number, masterFields: string): OpenNode {
  const master = 2 * integerElementBytes(1) + integerElementBytes(pairs) + measure.fieldBytes + integerElementBytes(0)
  const entry = FLAGS_BYTES + 2 * integerElementBytes(0) + measure.valueBytes + integerElementBytes(pairs + 3)
  return { firstId: id, lastId: id, live: 1, deleted: 0, bytes: LISTPACK_EMPTY_BYTES + master + entry, masterFields }
}

/** Deleted entries stay in Redis' listpack; only the two counts at its head may change in size. */
export function countDeleted(node: NodeCounts, entries: number): void {
  const { live, deleted } = node
  assert(live >= entries, 'no more entries are deleted than live in a node')
  node.live -= entries
  node.deleted += entries
  node.bytes += integerElementBytes(node.live) - integerElementBytes(live)
  node.bytes += integerElementBytes(node.deleted) - integerElementBytes(deleted)
}

/**
 * Whether a trim that removed `removed` entries so far takes the next node, which has `live` entries, as a whole.
 * @param below its last ID is below that of the trim
 */
export function goesWhole(trim: Trim, length: number, removed: number, live: number, below: boolean): boolean {
  if (trim.by === 'maxlen' && length - removed <= trim.length) return false
  if (trim.limit > 0 && removed + live > trim.limit) return false
  return trim.by === 'maxlen' ? length - removed - live >= trim.length : below
}

/** The entries that a trim removes after the whole nodes of its plan. */
export function partialOf(trim: Trim, plan: TrimPlan, stream: { length: number; rank(id: StreamId): number }): number {
  if (trim.approximate) return 0
  return (trim.by === 'maxlen' ? stream.length - trim.length : stream.rank(trim.id)) - plan.entries
}

// The row of a stream in Table.Metadata: everything about the stream as a whole, and the roots of its trees. Pure
// codec.
//
// Version 5. On disk, so frozen: add a version, never edit a row. docs/format/stream.md repeats the drawing.
// offset  size  field                          offset  size  field
//      0     1  version                            42     8  entries added, int64
//      1     1  zero                               50     4  groups
//      2     8  length                             54     .  section: root of the entries
//     10    16  last ID                             .     .  section: root of the closed macro nodes
//     26    16  max deleted ID                      .     .  section: open macro node, see below
//                                                   .     .  section: idempotence (idempotence.ts)
//                                                   .     .  section: dropped references (dropped-references.ts)
//                                                   .     .  section: latest closed macro nodes (closed-nodes.ts)
//                                                   .     .  section: extension
// Version 1 ends before idempotence, and each later one has a section more. The record is written in the lowest version
// from 2 on that has room for it. An unused section is empty, except for the extension: version 5 always has one, so an
// empty extension section is corrupt.
//
// Open macro node
// offset  size  field                          offset  size  field
//      0    16  ID of its first entry              40     4  bytes of Redis' listpack
//     16    16  ID of its last entry               44     .  master field names as RESP bulk strings
//     32     4  live entries
//     36     4  deleted entries

import { CorruptionError } from '../../base/errors.js'
import { compareIds, getId, putId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { getCount, putCount } from './count.js'
import type { Count } from './count.js'
import { copySection, joinSections, splitSections, versionOf } from './row-sections.js'

export const METADATA_VERSION = 5
export const METADATA = {
  VERSION: 0,
  LENGTH: 2,
  LAST_ID: 10,
  MAX_DELETED_ID: 26,
  ENTRIES_ADDED: 42,
  GROUPS: 50,
  SECTIONS: 54,
} as const

export const OPEN_NODE = {
  FIRST_ID: 0,
  LAST_ID: 16,
  LIVE: 32,
  DELETED: 36,
  BYTES: 40,
  FIELDS: 44,
} as const

/** The macro node that XADD appends to. */
export interface OpenNode {
  readonly firstId: StreamId
  /** Of the last entry ever appended to it, deleted or not. */
  lastId: StreamId
  live: number
  deleted: number
  /** What Redis' listpack for the same entries takes. */
  bytes: number
  /** Field names of the first entry as RESP bulk strings, in a latin1 string. */
  readonly masterFields: string
}

export interface StreamMetadata {
  length: number
  lastId: StreamId
  maxDeletedId: StreamId
  entriesAdded: Count
  groupCount: number
  entriesRoot: Buffer
  closedRoot: Buffer | undefined
  openNode: OpenNode | undefined
  idempotence: Buffer | undefined
  dropped: Buffer | undefined
  latestNodes: Buffer | undefined
  extension?: Buffer | undefined
}

/** A record has so many sections more than its version says. */
const SECTIONS_BEYOND_VERSION = 2
const SECTIONS_AT = {
  1: METADATA.SECTIONS,
  2: METADATA.SECTIONS,
  3: METADATA.SECTIONS,
  4: METADATA.SECTIONS,
  [METADATA_VERSION]: METADATA.SECTIONS,
} as const
const NOTHING = Buffer.alloc(0)

export function encodeMetadata(metadata: StreamMetadata): Buffer {
  const fixed = Buffer.allocUnsafe(METADATA.SECTIONS)
  fixed[METADATA.VERSION + 1] = 0
  putCount(fixed, METADATA.LENGTH, metadata.length)
  putId(fixed, METADATA.LAST_ID, metadata.lastId)
  putId(fixed, METADATA.MAX_DELETED_ID, metadata.maxDeletedId)
  putCount(fixed, METADATA.ENTRIES_ADDED, metadata.entriesAdded)
  fixed.writeUInt32BE(metadata.groupCount, METADATA.GROUPS)
  const open = metadata.openNode === undefined ? NOTHING : encodeOpenNode(metadata.openNode)
  const sections = [metadata.entriesRoot, metadata.closedRoot ?? NOTHING, open, metadata.idempotence ?? NOTHING]
  if (metadata.extension !== undefined)
    sections.push(metadata.dropped ?? NOTHING, metadata.latestNodes ?? NOTHING, metadata.extension)
  else if (metadata.latestNodes !== undefined) sections.push(metadata.dropped ?? NOTHING, metadata.latestNodes)
  else if (metadata.dropped !== undefined) sections.push(metadata.dropped)
  fixed[METADATA.VERSION] = sections.length - SECTIONS_BEYOND_VERSION
  return joinSections(fixed, sections)
}

/** @throws CorruptionError naming `what` */
export function decodeMetadata(value: Buffer, what: string): StreamMetadata {
  const version = versionOf(value, SECTIONS_AT, what)
  const sections = splitSections(value, METADATA.SECTIONS, version + SECTIONS_BEYOND_VERSION, what)
  const [entriesRoot, closedRoot, open, idempotence, dropped, latestNodes, extension] = sections
  return {
    length: Number(getCount(value, METADATA.LENGTH)),
    lastId: getId(value, METADATA.LAST_ID),
    maxDeletedId: getId(value, METADATA.MAX_DELETED_ID),
    entriesAdded: getCount(value, METADATA.ENTRIES_ADDED),
    groupCount: value.readUInt32BE(METADATA.GROUPS),
    entriesRoot,
    closedRoot: unlessEmpty(closedRoot),
    openNode: open.length === 0 ? undefined : decodeOpenNode(open, what),
    idempotence: copySection(idempotence),
    dropped: copySection(dropped),
    latestNodes: unlessEmpty(latestNodes),
    ...(extension !== undefined && { extension: copySection(extension) ?? NOTHING }),
  }
}

function unlessEmpty(section: Buffer | undefined): Buffer | undefined {
  return section?.length === 0 ? undefined : section
}

function encodeOpenNode(node: OpenNode): Buffer {
  const bytes = Buffer.allocUnsafe(OPEN_NODE.FIELDS + node.masterFields.length)
  putId(bytes, OPEN_NODE.FIRST_ID, node.firstId)
  putId(bytes, OPEN_NODE.LAST_ID, node.lastId)
  bytes.writeUInt32BE(node.live, OPEN_NODE.LIVE)
  bytes.writeUInt32BE(node.deleted, OPEN_NODE.DELETED)
  bytes.writeUInt32BE(node.bytes, OPEN_NODE.BYTES)
  bytes.write(node.masterFields, OPEN_NODE.FIELDS, 'latin1')
  return bytes
}

function decodeOpenNode(bytes: Buffer, what: string): OpenNode {
  if (bytes.length < OPEN_NODE.FIELDS) throw new CorruptionError(`${what} has a short open node`)
  const firstId = getId(bytes, OPEN_NODE.FIRST_ID)
  const lastId = getId(bytes, OPEN_NODE.LAST_ID)
  if (compareIds(firstId, lastId) > 0) throw new CorruptionError(`${what} has an open node that ends before it begins`)
  return {
    firstId,
    lastId,
    live: bytes.readUInt32BE(OPEN_NODE.LIVE),
    deleted: bytes.readUInt32BE(OPEN_NODE.DELETED),
    bytes: bytes.readUInt32BE(OPEN_NODE.BYTES),
    masterFields: bytes.toString('latin1', OPEN_NODE.FIELDS),
  }
}

// The root of a tree: bytes that the owner of the tree keeps in its own metadata record. They hold the tree's id and
// counters and, for each block, its number and sums; of a small tree, the descriptors themselves
// (docs/format/pages.md).

import { CorruptionError } from '../../base/errors.js'
import type { StoreObject } from '../row.js'
import { ByteReader } from '../pages/byte-reader.js'
import { ByteWriter } from '../pages/byte-writer.js'
import { BlockBody, NODES_INLINE_MAX, NODES_PER_BLOCK_MAX } from './block-body.js'
import { DescriptorBlock, INLINE_BLOCK_NO } from './descriptor-block.js'
import { DESCRIPTOR_BYTES_EXPECTED, PAGE_NO_MAX, scanDescriptors, separatorAt } from './encoded-descriptors.js'
import { ascends, type Page, type PageCodec } from '../pages/page.js'
import type { TreeIdentity } from './page-node.js'

const VERSION = 1
const FORM_INLINE = 0
const FORM_BLOCKS = 1
/** Added to either form: the list of chunks precedes the entries. */
const WITH_CHUNKS = 2
/** Of pages, and of blocks. */
export const FIRST_NO = 1

export function encodeRoot<K, P extends Page<K>>(
  tree: TreeIdentity<K, P>,
  nextPageNo: number,
  nextBlockNo: number,
  blocks: readonly DescriptorBlock<K, P>[],
): Buffer {
  const form = blocks.every(block => block.inline) ? FORM_INLINE : FORM_BLOCKS
  const body = blocks[0]?.body
  const entries = form === FORM_BLOCKS ? blocks.length : (body?.length ?? 0)
  const writer = new ByteWriter(20 + DESCRIPTOR_BYTES_EXPECTED * entries)
  writer.u8(VERSION)
  writer.u8(tree.codec.kind)
  writer.u8(tree.chunks === undefined ? form : form | WITH_CHUNKS)
  writer.u48(tree.id)
  writer.varint(nextPageNo)
  writer.varint(nextBlockNo)
  writer.varint(entries)
  if (tree.chunks !== undefined) {
    writer.varint(tree.chunks.length)
    for (const id of tree.chunks) writer.varint(id)
  }
  if (form === FORM_INLINE) body?.writeTo(writer)
  else for (const block of blocks) writeBlock(writer, block)
  return writer.done()
}

function readChunkIds(reader: ByteReader): number[] {
  const ids: number[] = []
  for (let left = reader.varint(); left > 0; left--) ids.push(reader.varint())
  return ids
}

export interface Root<K, P extends Page<K>> {
  readonly tree: TreeIdentity<K, P>
  readonly nextPageNo: number
  readonly nextBlockNo: number
  readonly blocks: readonly DescriptorBlock<K, P>[]
}

/** @throws CorruptionError */
export function decodeRoot<K, P extends Page<K>>(
  bytes: Buffer,
  codec: PageCodec<K, P>,
  owner: StoreObject,
): Root<K, P> {
  const reader = new ByteReader(bytes, `a tree root of object ${owner.id}`)
  const version = reader.u8()
  if (version !== VERSION) throw new CorruptionError(`${reader.what} has version ${version}, not ${VERSION}`)
  const kind = reader.u8()
  if (kind !== codec.kind) throw new CorruptionError(`${reader.what} has pages of kind ${kind}, not ${codec.kind}`)
  const form = reader.u8()
  if (form > (FORM_BLOCKS | WITH_CHUNKS)) throw new CorruptionError(`${reader.what} has the unknown form ${form}`)
  const tree: TreeIdentity<K, P> = { id: reader.u48(), codec, owner }
  const nextPageNo = reader.varint()
  const nextBlockNo = reader.varint()
  const entries = reader.varint()
  if ((form & WITH_CHUNKS) !== 0) tree.chunks = readChunkIds(reader)
  const blocks = (form & FORM_BLOCKS) === 0 ? readInline(reader, tree, entries) : readBlocks(reader, tree, entries)
  reader.end()
  const seen = new Set<number>()
  for (const block of blocks) {
    if (!block.inline && (block.number >= nextBlockNo || seen.has(block.number))) {
      throw new CorruptionError(`${reader.what} names block ${block.number} twice or too early`)
    }
    seen.add(block.number)
    for (const node of block.body?.nodes() ?? []) {
      if (node.pageNo >= nextPageNo) throw new CorruptionError(`${reader.what} names page ${node.pageNo} too early`)
    }
  }
  return { tree, nextPageNo, nextBlockNo, blocks }
}

/** The id of the tree whose root this is, the rest of which is not looked at. @throws CorruptionError */
export function treeIdOfRoot(bytes: Buffer): number {
  const reader = new ByteReader(bytes, 'a tree root')
  const version = reader.u8()
  if (version !== VERSION) throw new CorruptionError(`${reader.what} has version ${version}, not ${VERSION}`)
  reader.u8()
  reader.u8()
  return reader.u48()
}

// Block: varints number, pages, items, body bytes, lower bound of the summaries; then the separator with its length.

function writeBlock<K, P extends Page<K>>(writer: ByteWriter, block: DescriptorBlock<K, P>): void {
  writer.varint(block.number)
  writer.varint(block.nodeCount)
  writer.varint(block.count)
  writer.varint(block.bodyBytes)
  writer.varint(block.summaryMin)
  writer.sized(block.tree.codec.encodeKey(block.firstKey))
}

function readBlocks<K, P extends Page<K>>(
  reader: ByteReader,
  tree: TreeIdentity<K, P>,
  entries: number,
): DescriptorBlock<K, P>[] {
  const blocks: DescriptorBlock<K, P>[] = []
  for (let i = 0; i < entries; i++) {
    const number = reader.varint()
    const nodeCount = reader.varint()
    const count = reader.varint()
    const bodyBytes = reader.varint()
    const summaryMin = reader.varint()
    const block = new DescriptorBlock(tree, number, tree.codec.decodeKey(reader.sized()))
    block.setSums(nodeCount, count, bodyBytes, summaryMin)
    if (number === INLINE_BLOCK_NO || number > PAGE_NO_MAX) {
      throw new CorruptionError(`${reader.what} names block ${number}`)
    }
    if (nodeCount === 0 || nodeCount > NODES_PER_BLOCK_MAX) {
      throw new CorruptionError(`${reader.what} gives block ${number} ${nodeCount} pages`)
    }
    if (i > 0 && !ascends(tree.codec, blocks[i - 1].firstKey, block.firstKey)) {
      throw new CorruptionError(`${reader.what} has blocks out of order`)
    }
    blocks.push(block)
  }
  return blocks
}

function readInline<K, P extends Page<K>>(
  reader: ByteReader,
  tree: TreeIdentity<K, P>,
  entries: number,
): DescriptorBlock<K, P>[] {
  if (entries > NODES_INLINE_MAX) throw new CorruptionError(`${reader.what} describes ${entries} pages inline`)
  if (entries === 0) return []
  const { encoded, count, bodyBytes, summaryMin } = scanDescriptors(reader, tree.codec, entries, Buffer.allocUnsafe)
  const block = new DescriptorBlock(tree, INLINE_BLOCK_NO, tree.codec.decodeKey(separatorAt(encoded, 0)))
  block.setSums(entries, count, bodyBytes, summaryMin)
  block.body = new BlockBody(block, encoded)
  // The cache does not count an inline block, so its size must not change with reads.
  for (let i = 0; i < entries; i++) block.body.nodeAt(i)
  return [block]
}

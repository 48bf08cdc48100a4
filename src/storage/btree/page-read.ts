// From the records of a page and of its delta to the page, checked against the descriptor.

import { CorruptionError } from '../../base/errors.js'
import { peekChunk } from '../chunks.js'
import type { ChunkSource } from '../chunks.js'
import { chunkRow, NO_CHUNK } from '../deltas/stored-chunk.js'
import { numberedKey, Table } from '../row.js'
import type { PageArena } from '../cache/page-arena.js'
import type { RowRef } from '../cache/page-misses.js'
import type { Page } from '../pages/page.js'
import { deltaRow } from './delta-read.js'
import type { Descriptor } from './encoded-descriptors.js'
import { chunkOfPage, pageName } from './page-node.js'
import type { TreeIdentity } from './page-node.js'
import { countIn, decodePageRow, encodePageRow, PAGE_HEADER } from '../pages/page-row.js'

/** The rows that must be fetched to load a page. @param unstored the part of the page's delta that is in memory */
export function rowsOfPage(
  tree: { readonly id: number; readonly chunks?: readonly number[] | undefined },
  page: Readonly<Omit<Descriptor, 'count' | 'summary'>>,
  unstored: Buffer | undefined,
  load?: () => void,
): RowRef[] {
  const chunk = chunkOfPage(tree, page.pageNo)
  if (chunk !== NO_CHUNK) return [{ ...chunkRow(chunk), load }]
  const key = numberedKey(tree.id, page.pageNo)
  const row = { table: Table.Pages, key, from: undefined, bytes: PAGE_HEADER.BODY + page.bodyBytes, load }
  const delta = deltaRow(tree.id, page.pageNo, page, unstored)
  return delta === undefined ? [row] : [row, delta]
}

/** The row that a page would have, if the page lies in a chunk. @throws what Rows.read() does */
export function rowFromChunk<K, P extends Page<K>>(
  tree: TreeIdentity<K, P>,
  { pageNo, count, bodyBytes }: Readonly<Pick<Descriptor, 'pageNo' | 'count' | 'bodyBytes'>>,
  source: ChunkSource,
): Buffer | undefined {
  const chunk = chunkOfPage(tree, pageNo)
  if (chunk === NO_CHUNK) return undefined
  return encodePageRow(tree.codec.kind, count, peekChunk(source, chunk).subarray(-bodyBytes))
}

/**
 * Decodes a page from its row's value. The page takes ownership of the bytes.
 * @param count, bodyBytes the sizes in the page's descriptor, which include `changes`
 * @throws CorruptionError naming the page
 */
export function decodePageOf<K, P extends Page<K>>(
  { id, codec }: TreeIdentity<K, P>,
  pageNo: number,
  value: Buffer | undefined,
  count: number,
  bodyBytes: number,
  changes?: Buffer,
  arena?: PageArena,
): P {
  const what = pageName(id, pageNo)
  const claimedCount = countIn(value) ?? count
  const isTrimmed = changes === undefined && codec.restOf !== undefined && claimedCount > count
  const storedCount = changes === undefined && !isTrimmed ? count : claimedCount
  const body = decodePageRow(value, codec.kind, storedCount, what)
  if (changes === undefined && (isTrimmed ? body.length <= bodyBytes : body.length !== bodyBytes)) {
    throw new CorruptionError(`${what} has ${body.length} bytes where ${bodyBytes} are expected`)
  }
  let page: P | undefined
  try {
    if (isTrimmed) return codec.decode(codec.restOf!(body, count, bodyBytes), count, arena)
    page = codec.decode(body, storedCount, arena)
    if (changes === undefined) return page
    codec.applyChanges!(page, changes)
    if (page.count === count && page.bodyBytes === bodyBytes) return page
    throw new CorruptionError(
      `with its delta it has ${page.count} items in ${page.bodyBytes} bytes, which its descriptor denies`,
    )
  } catch (error) {
    page?.release?.(true)
    if (error instanceof CorruptionError) throw new CorruptionError(`${what}: ${error.message}`, { cause: error })
    throw error
  }
}

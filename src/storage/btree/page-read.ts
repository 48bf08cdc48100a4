// From the records of a page and of its delta to the page, checked against the descriptor.

import { CorruptionError } from '../../base/errors.js'
import { Table } from '../row.js'
import type { PageArena } from '../cache/page-arena.js'
import type { RowRef } from '../cache/page-misses.js'
import type { Rows } from '../rows.js'
import type { Page } from '../pages/page.js'
import { deltaRow, readDelta } from './delta-read.js'
import type { DeltaState } from './delta-read.js'
import type { PageNode } from './page-node.js'
import { countIn, decodePageRow, PAGE_HEADER } from '../pages/page-row.js'

/** What must be fetched for the page of `node`, as `state` describes it. */
export function rowsOfPage<K, P extends Page<K>>(
  node: PageNode<K, P>,
  state: DeltaState & { readonly bodyBytes: number },
  load?: () => void,
): RowRef[] {
  const page = { table: Table.Pages, key: node.rowKey(), bytes: PAGE_HEADER.BODY + state.bodyBytes, load }
  const delta = deltaRow(node, state)
  return delta === undefined ? [page] : [page, delta]
}

/**
 * Reads the page of `node` into the cache.
 * @param arena for a page whose items will not be looked at; its codec must be able to use it
 * @throws what Rows.read() and decodePageOf() do
 */
export function loadPage<K, P extends Page<K>>(
  node: PageNode<K, P>,
  rows: Rows,
  treeBytes?: number,
  arena?: PageArena,
): P {
  const changes = readDelta(node, node, rows)
  const value = rows.read(Table.Pages, node.rowKey(), arena && 'borrowed', PAGE_HEADER.BODY + node.bodyBytes)
  const page = decodePageOf(node, value, node.count, node.bodyBytes, changes, arena)
  node.resident = page
  node.filter = undefined
  node.cachedBytes = page.memoryBytes
  rows.cache.admitRead(node, treeBytes)
  return page
}

/**
 * The page of `node` out of its row's value, whose bytes become the page's own.
 * @param count, bodyBytes what the descriptor says of it, which is with `changes` applied
 * @throws CorruptionError naming the page
 */
export function decodePageOf<K, P extends Page<K>>(
  node: PageNode<K, P>,
  value: Buffer | undefined,
  count: number,
  bodyBytes: number,
  changes?: Buffer,
  arena?: PageArena,
): P {
  const { codec } = node.tree
  const storedCount = changes === undefined ? count : (countIn(value) ?? count)
  const body = decodePageRow(value, codec.kind, storedCount, node.what)
  if (changes === undefined && body.length !== bodyBytes) {
    throw new CorruptionError(`${node.what} has ${body.length} bytes where ${bodyBytes} are expected`)
  }
  let page: P | undefined
  try {
    page = codec.decode(body, storedCount, arena)
    if (changes === undefined) return page
    codec.applyChanges!(page, changes)
    if (page.count === count && page.bodyBytes === bodyBytes) return page
    throw new CorruptionError(
      `with its delta it has ${page.count} items in ${page.bodyBytes} bytes, which its descriptor denies`,
    )
  } catch (error) {
    page?.release?.(true)
    if (error instanceof CorruptionError) throw new CorruptionError(`${node.what}: ${error.message}`, { cause: error })
    throw error
  }
}

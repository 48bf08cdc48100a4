// Chooses where a reader finds a page of stream entries: in a window, or in the page cache.

import type { StreamId } from '../../base/stream-id.js'
import type { DescriptorCursor } from './descriptor-cursor.js'
import { readAhead } from './page-fetch.js'
import { chunkOfPage } from './page-node.js'
import type { PageNode } from './page-node.js'
import type { PageTree } from './page-tree.js'
import { PageMiss } from '../cache/page-misses.js'
import type { RowRef } from '../cache/page-misses.js'
import type { Requests } from '../cache/requests.js'
import type { Descriptor } from './encoded-descriptors.js'
import { NO_CHUNK } from '../deltas/stored-chunk.js'
import { WireIndex } from '../pages/wire-index.js'
import { WirePage } from '../pages/wire-page.js'
import { WindowPage } from '../cache/window.js'
import type { Window } from '../cache/window.js'

export type EntryTree = PageTree<StreamId, WirePage>
export type EntryCursor = DescriptorCursor<StreamId, WirePage>
type Node = PageNode<StreamId, WirePage>

/** The entries of a ready window, up to its first page that has failed. */
export function entriesIn(window: Window): WirePage {
  if (window.entries !== undefined) return window.entries as WirePage
  const { bytes, words } = window.buffer
  const last = window.pages.findLast(page => !page.hasFailed)!
  const [count, end] = [last.firstEntry + last.count, window.bodiesAt + last.bodyEnd]
  return (window.entries = WirePage.indexed(bytes, window.bodiesAt, end, WireIndex.over(words, 0, count)))
}

/** The last `count` entries of a ready page: a trim may have removed the others since the window was read. */
export function pageIn(page: WindowPage, count: number): WirePage {
  const end = page.firstEntry + page.count
  return entriesIn(page.window!).view(end - count, end)
}

/** For a page that is not in memory. Undefined if only the cache can put that page together. */
export function coldWindowPage(tree: EntryTree, page: Readonly<Descriptor>): WindowPage | undefined {
  const { windows, packed } = tree.rows
  if (windows === undefined || page.deltaBytes > 0) return undefined
  const known = windows.usable(tree.treeId, page.pageNo)
  if (known !== undefined) return known
  const chunkId = chunkOfPage(tree.identity, page.pageNo)
  return chunkId !== NO_CHUNK && packed?.chunks.has(chunkId) === true ? undefined : new WindowPage(page, chunkId)
}

/** For a page whose chunk is in memory. It must be requested before any chunk changes. */
export function cachedChunkPage({ rows, identity }: EntryTree, page: Readonly<Descriptor>): WindowPage | undefined {
  const [{ bodyBytes }, chunkId] = [page, chunkOfPage(identity, page.pageNo)]
  if (rows.windows === undefined || rows.packed?.chunks.has(chunkId) !== true) return undefined
  const copyBodyTo = (target: Buffer, at: number): number =>
    at + rows.packed!.chunks.read(rows, chunkId).subarray(-bodyBytes).copy(target, at)
  return new WindowPage(page, chunkId, { copyBodyTo })
}

/** The page of a node, valid until the command ends. A page that is in a window stays uncached. */
export function peekPage(tree: EntryTree, node: Node): WirePage {
  const { windows, buffers } = tree.rows
  const page = node.resident === undefined && buffers.isOpen ? windows?.find(tree.treeId, node.pageNo) : undefined
  if (page?.isReady !== true) return tree.page(node)
  windows!.hold(page.window!)
  page.window!.stays ||= node.count > 1 || !page.window!.pages.at(-1)!.isUsed
  return pageIn(page, node.count)
}

/** As peekPage(), and reads a cold page into a window unless that page was read recently. @throws PageMiss */
export function borrowPage(tree: EntryTree, node: Node): WirePage {
  const { rows, treeId } = tree
  const page = node.resident === undefined && rows.buffers.isOpen ? coldWindowPage(tree, node) : undefined
  if (page === undefined || page.isUsed || (page.window === undefined && !mayHold(tree))) return peekPage(tree, node)
  const isAlone = page.window === undefined || page.window.pages.length === 1
  const waits = rows.windows!.request(treeId, [page])
  if (waits.length > 0) throw new PageMiss(waits)
  page.isUsed = true
  const { recent, sequential } = rows.attempt.reads
  if (recent.isRepeated(treeId, 2 * node.pageNo, node.bodyBytes, rows.cache.bytesMax)) return tree.page(node)
  const body = node.body!
  sequential.passed(treeId, node.pageNo, body.pageNoAfter(node.index))
  if (isAlone) readAhead(tree, body, node.index, rows.misses.retrying)
  return peekPage(tree, node)
}

/** Has cold pages read together for borrowPage(), and returns what it would wait for. @param nodes ascending */
export function requestPages(tree: EntryTree, nodes: readonly Node[]): RowRef[] {
  const pages = nodes.flatMap(node => coldWindowPage(tree, node) ?? [])
  return pages.length === 0 ? [] : tree.rows.windows!.request(tree.treeId, pages)
}

/** Requests the page at the cursor. Returns that page if it lies in a window now, valid until the command ends. */
export function requestPage(tree: EntryTree, cursor: EntryCursor, requests: Requests): WirePage | undefined {
  const isCold = cursor.node?.resident === undefined && !requests.isAhead
  const page = isCold && (mayHold(tree) || !tree.rows.buffers.isOpen) ? coldWindowPage(tree, cursor.page) : undefined
  if (page === undefined || page.hasFailed) return void requests.add(cursor.rows())
  const isThere = requests.waitFor(tree.rows.windows!.request(tree.treeId, [page]))
  return isThere && page.isReady && tree.rows.buffers.isOpen ? pageIn(page, cursor.page.count) : undefined
}

/** Whether the running command may have further windows that it could do without. */
export function mayHold({ rows }: EntryTree): boolean {
  return rows.buffers.isOpen && rows.windows?.mayHoldMore === true
}

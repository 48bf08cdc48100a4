// Verifies a tree of pages against its own descriptors: every block and every page is read, and counts, lengths, order
// and summaries must agree, from the items up to the root. A corrupt page or block is noted with what is lost with it,
// and the walk goes on behind it.

import { CHUNK_ROWS } from '../deltas/stored-chunk.js'
import type { Inspection } from './inspection.js'
import { ascends } from '../pages/page.js'
import type { Page } from '../pages/page.js'
import type { PageNode } from './page-node.js'
import type { PageTree } from './page-tree.js'

export interface TreeCheck<K, P extends Page<K>> {
  /** What the items are, for messages: 'entries'. */
  readonly items: string
  /** A key in words; in hexadecimal digits when absent. */
  show?(key: K): string
  /** Looks into a page that is whole as far as the tree is concerned. */
  each?(page: P, node: PageNode<K, P>): void
}

/** True when all of the tree was read and is whole. */
export function checkTree<K, P extends Page<K>>(
  tree: PageTree<K, P>,
  inspection: Inspection,
  check: TreeCheck<K, P>,
): boolean {
  const { blocks, chunkIds, treeId } = tree
  for (const id of chunkIds) inspection.ownsTree(id, CHUNK_ROWS)
  const size = { pages: tree.pageCount - chunkIds.length, blocks: blocks.filter(one => !one.inline).length, deltas: 0 }
  inspection.ownsTree(treeId, size)
  const selected = inspection.portion?.select(treeId, blocks)
  const faultsOf = pageCheck(tree)
  let isWhole = true
  const checkPage = (node: PageNode<K, P>, limit: K | undefined): void => {
    const page = tree.page(node)
    for (const what of faultsOf(node, page, limit)) {
      isWhole = false
      inspection.found(what)
    }
    check.each?.(page, node)
  }
  const lost = ({ count, firstKey }: { count: number; firstKey: K }, to: K | undefined): string => {
    const words = `; ${count} ${check.items}`
    if (tree.codec.keyless === true) return `${words} are lost`
    const show = (key: K): string => check.show?.(key) ?? tree.codec.encodeKey(key).toString('hex')
    return `${words} from ${show(firstKey)} ${to === undefined ? 'on' : `up to ${show(to)}`} are lost`
  }
  for (const [i, block] of blocks.entries()) {
    const nextKey = blocks[i + 1]?.firstKey
    let nodes: readonly PageNode<K, P>[] = []
    const isSkipped = selected?.has(block.number) === false
    const readNodes = (): void => {
      nodes = tree.nodesOf(block)
    }
    if (isSkipped || !inspection.attempt(readNodes, lost(block, nextKey))) isWhole = false
    for (const [j, node] of nodes.entries()) {
      const limit = nodes[j + 1]?.firstKey ?? nextKey
      if (!inspection.attempt(() => checkPage(node, limit), lost(node, limit))) isWhole = false
      inspection.pageRead()
      if (node.deltaRuns > 0) size.deltas++
      else if (node.deltaBytes > 0) size.pages++
    }
  }
  return isWhole
}

/** Returns a function that is given the pages in order, each with the next separator, and yields what is wrong. */
function pageCheck<K, P extends Page<K>>({ codec, treeId }: PageTree<K, P>) {
  let last: K | undefined
  return function* (node: PageNode<K, P>, page: P, limit: K | undefined): Generator<string, void> {
    const { count, bodyBytes, summary = 0 } = page
    if (count !== node.count || bodyBytes !== node.bodyBytes) {
      yield `${node.what} has ${count} items in ${bodyBytes} bytes, which its descriptor denies`
    }
    if (node.summary > summary) yield `${node.what} has a record below the bound of its descriptor, ${node.summary}`
    // Compared with the page, not its descriptor: a root may be stored with a tighter bound than its unchanged block.
    const block = node.body?.block
    if (block !== undefined && !block.inline && block.summaryMin > summary) {
      yield `block ${block.number} of tree ${treeId} promises too much`
    }
    if (codec.keyless === true) return
    for (let i = 0; i < count; i++) {
      const key = page.keyAt(i)
      if (last !== undefined && !ascends(codec, last, key)) return yield `${node.what} is out of order at item ${i}`
      last = key
    }
    if (codec.compare(page.keyAt(0), node.firstKey) < 0) yield `${node.what} begins below its separator`
    if (limit !== undefined && last !== undefined && codec.compare(last, limit) >= 0) {
      yield `${node.what} reaches into the page behind it`
    }
  }
}

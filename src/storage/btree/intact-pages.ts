// The pages of a tree that can be read, in order; those that cannot, and what a corrupt block describes, are passed
// over. For a repair, whose check has reported what is lost.

import { unlessCorrupt } from '../../base/errors.js'
import type { Page } from '../pages/page.js'
import type { PageNode } from './page-node.js'
import type { PageTree } from './page-tree.js'

export function* intactPages<K, P extends Page<K>>(tree: PageTree<K, P>): Generator<P> {
  for (const block of tree.blocks) {
    const nodes: readonly PageNode<K, P>[] = unlessCorrupt(() => tree.nodesOf(block), [])
    for (const node of nodes) {
      const page = unlessCorrupt(() => tree.page(node), undefined)
      if (page !== undefined) yield page
    }
  }
}

// Looks up entries whose IDs come in the order of a PEL: what was delivered side by side lies side by side in the
// stream, so the next one asked for is mostly the next one there, and no tree is searched. The stream must not change
// while one is in use.

import { equalIds, getId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PageTree } from '../../../storage/btree/page-tree.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'
import { borrowPage } from '../../../storage/btree/entry-pages.js'

export class EntryFinder {
  /** How often it has turned to another page. */
  searches = 0
  readonly #tree: PageTree<StreamId, WirePage>
  #page: WirePage | undefined
  /** Index behind the entry that was found last. */
  #next = 0

  /** @param coldIdsAround as Entries.coldIdsAround() */
  constructor(
    tree: PageTree<StreamId, WirePage>,
    private readonly coldIdsAround: (id: StreamId) => StreamId[] | undefined = () => undefined,
  ) {
    this.#tree = tree
  }

  /** Whether there is an entry with the ID that lies encoded in `bytes` at `at`. */
  has(bytes: Uint8Array, at: number): boolean {
    const page = this.#page
    if (page !== undefined && this.#next < page.count && page.index().isAt(this.#next, bytes, at)) {
      this.#next++
      return true
    }
    this.searches++
    const id = getId(bytes, at)
    const coldIds = this.coldIdsAround(id)
    if (coldIds !== undefined) return coldIds.some(one => equalIds(one, id))
    const node = this.#tree.nodeFor(id)
    if (node === undefined || this.#tree.isBefore(id, node)) return false
    const found = borrowPage(this.#tree, node)
    const index = found.lowerBound(id)
    if (index === found.count || !found.isAt(index, id)) return false
    this.#page = found
    this.#next = index + 1
    return true
  }
}

// Rewrites the pages of a stream that have another codec than its setting, or that leave much of LMDB's pages unused.
// The entries are divided anew, because a page that only changed its codec would mostly take as many pages of LMDB.

import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { ID_MIN } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { Compression } from '../../native/row-codec.js'
import { FILLED_BYTES_MAX, PageFill, WIRE_BODY_BYTES_MAX } from '../pages/page-fill.js'
import { wireCodec } from '../pages/wire-page.js'
import type { WirePage } from '../pages/wire-page.js'
import { INLINE_VALUE_BYTES_MAX, occupiedBytes } from '../row.js'
import type { StoredForm } from '../lmdb/stored-page.js'
import type { OrderedPages, PageNode } from './ordered-pages.js'

type Tree = OrderedPages<StreamId, WirePage>
type Node = PageNode<StreamId, WirePage>
/** Undefined for a page without a row. */
type FormOf = (key: Buffer) => StoredForm | undefined

/** One step rewrites this much. Its last page stays partly empty. */
const RUN = { pages: 256, bytes: 2 << 20 } as const
/** Fewer pages cannot be filled much better. */
const REFILLED_PAGES_MIN = 4
const UNUSED_SHARE_MAX = 1 / 8

/** For a tree that nobody else changes, and whose pages are all stored. @throws CorruptionError */
export function* refillPages(tree: Tree, compression: Compression, formOf: FormOf): Steps {
  const fill = new PageFill(compression)
  const refillRun = (from: StreamId): StreamId | undefined => {
    const nodes = runFrom(tree, from)
    if (nodes.length === 0) return undefined
    const next = tree.keyAfter(nodes.at(-1)!)
    if (!gainsFromRefill(nodes, compression, formOf)) return next
    const pages: WirePage[] = []
    tree.rows.misses.readFirst(nodes.length, i => void (pages[i] = tree.page(nodes[i])))
    tree.replacePages(nodes, Array.from(refilled(pages, fill)))
    return next
  }
  for (let from: StreamId | undefined = ID_MIN; from !== undefined;) from = yield* step(() => refillRun(from!))
}

function runFrom(tree: Tree, from: StreamId): Node[] {
  const nodes: Node[] = []
  let bytes = 0
  for (let node = tree.nodeFor(from); node !== undefined; node = tree.next(node)) {
    if (nodes.push(node) === RUN.pages || (bytes += node.bodyBytes) >= RUN.bytes) break
  }
  return nodes
}

function gainsFromRefill(nodes: readonly Node[], compression: Compression, formOf: FormOf): boolean {
  let [pages, bodyBytes, storedBytes, fileBytes] = [0, 0, 0, 0]
  for (const node of nodes) {
    const form = formOf(node.rowKey())
    // A short page may be plain under any setting.
    const isShort = form?.compression === undefined && node.bodyBytes < INLINE_VALUE_BYTES_MAX
    if ((form?.compression ?? 'lz4') !== compression && !isShort) return true
    if (node.count === 1 && node.bodyBytes > FILLED_BYTES_MAX / 2) continue
    pages++
    bodyBytes += node.bodyBytes
    storedBytes += form?.bytes ?? 0
    fileBytes += occupiedBytes(form?.bytes ?? 0)
  }
  if (pages < REFILLED_PAGES_MIN) return false
  return bodyBytes < (pages * WIRE_BODY_BYTES_MAX) / 2 || storedBytes < fileBytes * (1 - UNUSED_SHARE_MAX)
}

function* refilled(pages: readonly WirePage[], fill: PageFill): Generator<WirePage> {
  let filling = wireCodec.empty()
  for (const page of pages) {
    for (let i = 0; i < page.count; i++) {
      const entry = page.view(i, i + 1)
      if (filling.count > 0 && !fill.takes(filling, entry.bodyBytes)) {
        yield filling
        filling = wireCodec.empty()
      }
      filling.absorb(entry)
    }
  }
  yield filling
}

// Reads the entries with given IDs inside a command, as claims and history reads do. The descriptors tell which pages
// the IDs need, so those that are cold are read together, into windows. The stream must not change meanwhile.

import { unlessCorrupt } from '../../../base/errors.js'
import { compareIds, equalIds, formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { borrowPage, requestPages } from '../../../storage/btree/entry-pages.js'
import type { EntryTree } from '../../../storage/btree/entry-pages.js'
import type { PageNode } from '../../../storage/btree/page-node.js'
import { PageMiss } from '../../../storage/cache/page-misses.js'
import type { RowRef } from '../../../storage/cache/page-misses.js'
import type { Requests } from '../../../storage/cache/requests.js'
import { STREAK_MIN } from '../../../storage/cache/sequential-reads.js'
import type { WirePage } from '../../../storage/pages/wire-page.js'
import type { MetadataRow } from '../metadata-row.js'
import { coldIdsOf } from './cold-ids.js'
import type { EntryList, Exists, Findings } from './entry-reads.js'
import { EntryRun } from './entry-run.js'
import { readOnFrom } from './read-ahead.js'
import { WindowSnapshot } from '../../../storage/btree/window-snapshot.js'
import { pagesOf } from '../id-source.js'
import type { IdSource } from '../id-source.js'
import { ListSnapshot, NO_ENTRIES } from './long-reads.js'

/** The IDs [from, to) of the list, which can only lie in the page of `node`. */
interface Part {
  readonly node: PageNode<StreamId, WirePage>
  readonly from: number
  readonly to: number
}

export class PagedList implements EntryList {
  readonly #parts: Part[] = []

  /** @throws PageMiss, CorruptionError */
  constructor(
    private readonly tree: EntryTree,
    private readonly metadata: MetadataRow,
    readonly ids: readonly StreamId[],
  ) {
    tree.rows.misses.readFirst(ids.length, from => {
      const node = tree.nodeFor(ids[from])
      if (node === undefined || tree.isBefore(ids[from], node)) return 1
      const count = tree.countWithin(node, ids, from)
      this.#parts.push({ node, from, to: from + count })
      return count
    })
  }

  get entryBytes(): number {
    return this.#parts.reduce((sum, { node, from, to }) => sum + ((to - from) * node.bodyBytes) / node.count, 0)
  }

  get heldBytes(): number {
    return nodesOf(this.#parts).reduce((sum, node) => sum + node.bodyBytes, 0)
  }

  countFitting(bytesMax: number, extraBytes = 0): number {
    let left = bytesMax
    for (const { node, from, to } of this.#parts) {
      const each = node.bodyBytes / node.count + extraBytes
      if ((to - from) * each > left) return from + Math.floor(left / each) + 1
      left -= (to - from) * each
    }
    return this.ids.length
  }

  get countInBatch(): number {
    const batch = this.#batch(this.#parts, 0)
    return batch.length === this.#parts.length ? this.ids.length : batch.at(-1)!.to
  }

  request(requests: Requests): void {
    requests.waitFor(this.#request(this.#batch(this.#parts, 0)))
  }

  read(): (EntryRun | undefined)[] {
    const entries = this.ids.map((): EntryRun | undefined => undefined)
    this.#visit(this.#parts, (at, page, index) => (entries[at] = new EntryRun(page, index, 1)))
    if (this.#parts.length > 0) this.#readOn()
    return entries
  }

  /** A reader that passes page after page gets the next ones read ahead, and keeps only its current window. */
  #readOn(): void {
    const { tree } = this
    const { windows, attempt, buffers } = tree.rows
    const { node } = this.#parts.at(-1)!
    const current = node.resident === undefined && buffers.isOpen ? windows?.find(tree.treeId, node.pageNo) : undefined
    if (current === undefined) return
    const streak = attempt.reads.sequential.continued(tree.treeId, node.pageNo, node.body!.pageNoAfter(node.index))
    if (streak < STREAK_MIN) return
    for (const part of this.#parts) {
      const window = windows!.find(tree.treeId, part.node.pageNo)?.window
      if (window !== undefined && window !== current.window) window.stays = false
    }
    unlessCorrupt(() => readOnFrom(tree, node.body!, node.index, this.entryBytes, streak), undefined)
  }

  exist(verifies: boolean, findings?: Findings): Exists[] | undefined {
    const { ids, tree } = this
    const { misses, windows } = tree.rows
    const exist = ids.map((): Exists => undefined)
    const unknown = this.#parts.filter(part => !this.#recall(part, exist, verifies, findings))
    for (let at = 0; at < unknown.length;) {
      const batch = this.#batch(unknown, at)
      const visit = (): void => this.#visit(batch, at => (exist[at] = true))
      const visitBriefly = (): void => (windows === undefined ? visit() : windows.briefly(visit))
      if (batch.length === unknown.length) visit()
      else if (at === 0) visitBriefly()
      else misses.blocking(visitBriefly)
      at += batch.length
      if (findings === undefined) continue
      for (const part of batch)
        findings.set(this.#nameOf(part), { ids: ids.slice(part.from, part.to), exist: exist.slice(part.from, part.to) })
      if (at < unknown.length) return undefined
    }
    return exist
  }

  /** Fills in `exist` for the part, if that needs no read of its page. */
  #recall(part: Part, exist: Exists[], verifies: boolean, findings: Findings | undefined): boolean {
    const { node, from, to } = part
    if (node.resident !== undefined) return false
    const coldIds = verifies ? undefined : coldIdsOf(this.metadata, node)
    const found = findings === undefined || findings.size === 0 ? undefined : findings.get(this.#nameOf(part))
    if (coldIds === undefined && found?.ids.every((id, i) => equalIds(id, this.ids[from + i])) !== true) return false
    for (let at = from; at < to; at++)
      exist[at] =
        coldIds === undefined ? found!.exist[at - from] : coldIds.some(id => equalIds(id, this.ids[at])) || undefined
    return true
  }

  /** A page that has lost or gained an entry gets another name. */
  #nameOf({ node, from, to }: Part): string {
    return `${this.tree.treeId} ${node.pageNo} ${node.count} ${node.bodyBytes} ${formatId(this.ids[from])} ${to - from}`
  }

  /** The parts from `first` on whose cold pages fit the windows together; at least one. */
  #batch(parts: readonly Part[], first: number): readonly Part[] {
    let left = this.tree.rows.windows?.rangeBytesMax ?? Infinity
    for (let end = first; end < parts.length; end++) {
      if (parts[end].node.resident === undefined) left -= parts[end].node.bodyBytes
      if (left < 0 && end > first) return parts.slice(first, end)
    }
    return first === 0 ? parts : parts.slice(first)
  }

  #request(parts: readonly Part[]): RowRef[] {
    const cold = parts.filter(({ node }) => node.resident === undefined)
    return cold.length === 0 ? [] : requestPages(this.tree, nodesOf(cold))
  }

  /** Calls `found` for each ID that has an entry. The pages beyond one batch go into the cache. */
  #visit(parts: readonly Part[], found: (at: number, page: WirePage, index: number) => void): void {
    const { ids, tree } = this
    const mayBorrow = !this.metadata.object.isResident && tree.rows.buffers.isOpen
    const waits = mayBorrow ? this.#request(this.#batch(parts, 0)) : undefined
    if (waits !== undefined && waits.length > 0) throw new PageMiss(waits)
    tree.rows.misses.readFirst(parts.length, i => {
      const { node, from, to } = parts[i]
      const page = borrowPage(tree, node)
      for (let at = from, next = page.count; at < to; at++) {
        // What was delivered together lies side by side.
        const isNext = next < page.count && page.isAt(next, ids[at])
        const index = isNext ? next : page.lowerBound(ids[at])
        if (!isNext && (index === page.count || !page.isAt(index, ids[at]))) continue
        found(at, page, index)
        next = index + 1
      }
    })
  }
}

/** Pages without one of the IDs are not read. */
export function openPagedList(tree: EntryTree, source: IdSource): ListSnapshot {
  const { misses, windows } = tree.rows
  if (tree.count === 0) return new ListSnapshot(NO_ENTRIES, [source.open()])
  // What may fail comes before the first snapshot is open.
  const [first, last] = misses.blocking(() => [tree.nodeFor(source.first)!, tree.nodeFor(source.last)!])
  const [from, to] = [tree.countBefore(first), tree.countBefore(last) + last.count]
  const ahead = misses.blocking(() => source.open(tree.blocks[0].firstKey))
  const snapshot = new WindowSnapshot(tree.spans(from, to, false, pagesOf(ahead)), windows)
  return new ListSnapshot(snapshot, [source.open(), ahead])
}

/** Each once, in the order of their IDs. */
function nodesOf(parts: readonly Part[]): Part['node'][] {
  const nodes = parts.map(({ node }) => node)
  return nodes.length < 2 ? nodes : [...new Set(nodes)].sort((one, other) => compareIds(one.firstKey, other.firstKey))
}

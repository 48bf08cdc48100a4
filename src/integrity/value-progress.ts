// Divides the check of one value into portions. Each portion loads the value anew from its own snapshot, so it never
// compares records of two checkpoints. Blocks keep their numbers, which say what is left; blocks that are added to a
// tree after its first portion wait for the next pass.

import type { NumberedBlock, Portion } from '../storage/btree/inspection.js'

/** Loading a block's summary costs about an eighth of reading a page. Portions grow so that reloading stays cheap. */
const SUMMARIES_PER_PAGE = 8
const NONE: ReadonlySet<number> = new Set()

export class ValueProgress implements Portion {
  /** False while the last portion has left something. */
  isComplete = true
  /** Block numbers by tree id. */
  readonly #unread = new Map<number, Set<number> | undefined>()
  #summaries = 0
  #pagesLeft = 0

  /** Begins a portion of about so many pages. */
  begin(pages: number): this {
    this.#pagesLeft = Math.max(pages, this.#summaries / SUMMARIES_PER_PAGE)
    this.#summaries = 0
    this.isComplete = true
    return this
  }

  select(treeId: number, blocks: readonly NumberedBlock[]): ReadonlySet<number> {
    this.#summaries += blocks.length + SUMMARIES_PER_PAGE
    const unread = this.#unread.has(treeId) ? this.#unread.get(treeId) : new Set(blocks.map(({ number }) => number))
    if (unread === undefined) return NONE
    const selected = new Set<number>()
    let isLeft = false
    for (const { number, nodeCount } of blocks) {
      if (!unread.has(number)) continue
      isLeft = this.#pagesLeft <= 0
      if (isLeft) break
      unread.delete(number)
      selected.add(number)
      this.#pagesLeft -= nodeCount
    }
    this.#unread.set(treeId, isLeft ? unread : undefined)
    if (isLeft) this.isComplete = false
    return selected
  }
}

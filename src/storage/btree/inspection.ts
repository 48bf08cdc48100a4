// What a check of stored data has come to know: the objects and trees that belong to somebody, and what is wrong. The
// values of keys walk their own trees and tell it (KeyValue.check, tree-check.ts).

import { CorruptionError } from '../../base/errors.js'
import { LargeMap } from '../../base/large-map.js'

export interface TreeSize {
  /** Rows of Pages; a check adds the leaf deltas as it meets them. */
  pages: number
  /** Rows of Deltas, as far as a check has met them. */
  deltas?: number
  /** Rows of Blocks; 0 while the descriptors stand in the root. */
  readonly blocks: number
}

/** `nodeCount` is the number of its pages. */
export interface NumberedBlock {
  readonly number: number
  readonly nodeCount: number
}

/** Limits a check to a part of a value. */
export interface Portion {
  /** The numbers of the blocks to read now, of all that the tree has. */
  select(treeId: number, blocks: readonly NumberedBlock[]): ReadonlySet<number>
}

export class Inspection {
  /** Ids of objects, in the order met. */
  readonly objects: number[] = []
  readonly trees = new LargeMap<number, TreeSize>()
  /** The value at hand awaits lazy freeing, so parts of it may be gone already. */
  beingDropped = false
  /** Everything is read without one. */
  portion: Portion | undefined
  readonly #onFound: (what: string, recoverable: boolean) => void
  /** Call after each page that was read. */
  readonly pageRead: () => void

  /** @param onFound called for each thing that is wrong, with a sentence without its full stop */
  constructor(onFound: (what: string, recoverable: boolean) => void, onPage: () => void) {
    this.#onFound = onFound
    this.pageRead = onPage
  }

  found(what: string): void {
    this.#onFound(what, false)
  }

  /** An inconsistency that a server copes with, so that it needs no repair. */
  foundRecoverable(what: string): void {
    this.#onFound(what, true)
  }

  owns(id: number): void {
    this.objects.push(id)
  }

  ownsTree(id: number, size: TreeSize): void {
    if (this.trees.get(id) !== undefined) this.found(`tree ${id} belongs to two values`)
    else this.trees.add(id, size)
  }

  /** Does `work`; notes the corruption it meets and says whether it met none. Other errors pass. */
  attempt(work: () => void, consequence = ''): boolean {
    try {
      work()
      return true
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error
      this.found(error.message.replace(/\.$/, '') + consequence)
      return false
    }
  }
}

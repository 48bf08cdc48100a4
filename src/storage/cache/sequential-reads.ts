// Recognizes readers that go through a tree page by page, so that their next pages can be read ahead. Each load leaves
// a mark for the page after it. Marks lie in a small table by hash, where later ones overwrite them, so many readers
// cost no memory and a wrong match costs only a needless read.

const SLOTS = 1 << 14

export class SequentialReads {
  #marks: Int32Array | undefined

  /** How many pages were loaded in a row right before this one. */
  streakBefore(treeId: number, pageNo: number): number {
    const hash = hashOf(treeId, pageNo)
    const at = 2 * (hash & (SLOTS - 1))
    return this.#marks?.[at] === hash ? this.#marks[at + 1] : 0
  }

  /** A page was loaded, and a reader who goes on would want `nextPageNo`. */
  loaded(treeId: number, pageNo: number, nextPageNo: number): void {
    const streak = this.streakBefore(treeId, pageNo)
    const marks = (this.#marks ??= new Int32Array(2 * SLOTS))
    if (streak > 0) marks[2 * (hashOf(treeId, pageNo) & (SLOTS - 1)) + 1] = 0
    const hash = hashOf(treeId, nextPageNo)
    marks[2 * (hash & (SLOTS - 1))] = hash
    marks[2 * (hash & (SLOTS - 1)) + 1] = Math.min(streak + 1, SLOTS)
  }
}

function hashOf(treeId: number, pageNo: number): number {
  const mixed = Math.imul(Math.imul(treeId, 0x9e3779b1) + pageNo, 0x85ebca6b)
  return mixed ^ (mixed >>> 16)
}

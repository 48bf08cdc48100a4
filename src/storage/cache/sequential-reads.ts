// Recognizes readers that go through a tree page by page, and says how far to read ahead of them. Each read leaves a
// mark for the page after it. Marks are kept in a fixed-size hash table, where a new mark overwrites an old mark, so
// memory does not grow with the number of readers and a collision costs only a needless read.
//
// A reader's window doubles only when the reader has had to wait. So a fast reader soon has a wide window, while
// thousands of slow readers do not push each other's pages out of the kernel's cache.

const SLOTS = 1 << 14
const MARK = { HASH: 0, STREAK: 1, AHEAD: 2, WINDOW: 3, WORDS: 4 } as const
/** The consecutive pages that make a reader sequential. A single short range also reads a few pages in a row. */
export const STREAK_MIN = 6
const WINDOW_MAX = 64

export class SequentialReads {
  #table: Int32Array | undefined

  get #marks(): Int32Array {
    return (this.#table ??= new Int32Array(SLOTS * MARK.WORDS))
  }

  /** Notes that a page was read, and that a sequential reader would want `nextPageNo` next. */
  passed(treeId: number, pageNo: number, nextPageNo: number): void {
    const marks = this.#marks
    const from = this.#find(treeId, pageNo)
    // The reader had stopped in the middle of this page, and has read it again.
    if (from < 0 && this.#find(treeId, nextPageNo) >= 0) return
    const streak = from < 0 ? 0 : marks[from + MARK.STREAK]
    const ahead = from < 0 ? 0 : marks[from + MARK.AHEAD]
    const window = from < 0 ? 0 : marks[from + MARK.WINDOW]
    if (from >= 0) marks[from + MARK.STREAK] = 0
    const hash = hashOf(treeId, nextPageNo)
    const to = slotOf(hash)
    marks[to + MARK.HASH] = hash
    marks[to + MARK.STREAK] = Math.min(streak + 1, WINDOW_MAX)
    marks[to + MARK.AHEAD] = Math.max(ahead - 1, 0)
    marks[to + MARK.WINDOW] = window
  }

  /** As passed(), for a read of any length between two places. Returns how many reads in a row have led there. */
  continued(treeId: number, from: number, to: number): number {
    this.passed(treeId, from, to)
    return this.#marks[this.#find(treeId, to) + MARK.STREAK]
  }

  /** Call after passed(). Returns the pages [from, to) to read ahead now, counted from `nextPageNo`; none twice. */
  claim(treeId: number, nextPageNo: number, hasWaited: boolean): { from: number; to: number } | undefined {
    const marks = this.#marks
    const at = this.#find(treeId, nextPageNo)
    const streak = at < 0 ? 0 : marks[at + MARK.STREAK]
    if (streak < STREAK_MIN) return undefined
    const grown = Math.min(marks[at + MARK.WINDOW] * (hasWaited ? 2 : 1), streak)
    const to = Math.min(Math.max(grown, STREAK_MIN), WINDOW_MAX)
    const from = marks[at + MARK.AHEAD]
    marks[at + MARK.WINDOW] = to
    if (from > to / 2) return undefined
    marks[at + MARK.AHEAD] = to
    return { from, to }
  }

  /** Call after claim() if only the first `pages` pages of the window could be read ahead. */
  stoppedAt(treeId: number, nextPageNo: number, pages: number): void {
    const at = this.#find(treeId, nextPageNo)
    if (at >= 0) this.#marks[at + MARK.AHEAD] = pages
  }

  /** The index of the page's mark in the table, or -1. */
  #find(treeId: number, pageNo: number): number {
    const hash = hashOf(treeId, pageNo)
    const at = slotOf(hash)
    return this.#marks[at + MARK.HASH] === hash && this.#marks[at + MARK.STREAK] > 0 ? at : -1
  }
}

function slotOf(hash: number): number {
  return (hash & (SLOTS - 1)) * MARK.WORDS
}

function hashOf(treeId: number, pageNo: number): number {
  const mixed = Math.imul(Math.imul(treeId, 0x9e3779b1) + pageNo, 0x85ebca6b)
  return mixed ^ (mixed >>> 16)
}

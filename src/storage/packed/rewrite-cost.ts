// Tells whether the large packed lists, hashes, sets and sorted sets cost more to rewrite than pages would. A record is
// written whole by each checkpoint, which pays only while it has several changes between two of them.

/** Records from this share of packed-max-bytes on count as large. */
const LARGE_SHARE = 1 / 4
/** A checkpoint that rewrites less is cheap, however few changes it holds. */
const REWRITTEN_BYTES_MIN = 8 << 20

export class RewriteCost {
  #changes = 0
  #rewrittenBytes = 0
  #bytesPerChange = 0

  /** @param isFirst it is the record's first change since a checkpoint took it */
  noteChange(recordBytes: number, bytesMax: number, isFirst: boolean): void {
    if (recordBytes < bytesMax * LARGE_SHARE) return
    this.#changes++
    if (isFirst) this.#rewrittenBytes += recordBytes
  }

  /** Call at each snapshot point. The verdict holds until the next. */
  endEpoch(): void {
    this.#bytesPerChange = this.#rewrittenBytes < REWRITTEN_BYTES_MIN ? 0 : this.#rewrittenBytes / this.#changes
    this.#changes = this.#rewrittenBytes = 0
  }

  /** The length beyond which a collection that grows is promoted now. @param pagedBytes what a change costs in pages */
  limit(bytesMax: number, pagedBytes: number): number {
    return this.#bytesPerChange > pagedBytes ? Math.min(pagedBytes, bytesMax) : bytesMax
  }
}

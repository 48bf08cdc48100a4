// A token bucket that bounds the write amplification of packed streams. A stream whose entries stay in its record is
// one read, but each checkpoint that finds it changed writes them again. Added entries earn credit, and rewritten
// records spend it. Why: docs/internals/storage.md#chunks.

/** The journal and the first copy take about two of the four bytes that an added byte may cost. */
const CREDIT_PER_BYTE = 1.5
/** The headers of those two copies take the credit of this many bytes, but at most a third of an entry's. */
const OVERHEAD_BYTES = 128
/** Sealing writes a record's entries once more, so this share of the epoch's rewrites is kept back for the next. */
const OWED_SHARE = 3 / 4
/** A fast fill has no processor time for rewrites, so it earns no more than this between two checkpoints. */
const EPOCH_CREDIT_MAX = 16 << 20
/** Bounds both credit and debt, so that an earlier load is soon forgotten. */
const BALANCE_MAX = 64 << 20
/** A record needs this many times its size, so the largest records are the first to go without. */
const RESERVE_FACTOR = 64

export class RewriteCredit {
  #balance = 0
  #earnable = EPOCH_CREDIT_MAX
  #rewrittenBytes = 0

  noteAdded(entryBytes: number): void {
    const earningBytes = entryBytes - Math.min(OVERHEAD_BYTES, entryBytes / 3)
    const earned = Math.min(Math.floor(earningBytes * CREDIT_PER_BYTE), this.#earnable)
    this.#earnable -= earned
    this.#balance = Math.min(this.#balance + earned, BALANCE_MAX)
  }

  noteRewrite(storedBytes: number): void {
    this.#balance = Math.max(this.#balance - storedBytes, -BALANCE_MAX)
    this.#rewrittenBytes += storedBytes
  }

  endEpoch(): void {
    this.#earnable = EPOCH_CREDIT_MAX
    this.#rewrittenBytes = 0
  }

  /** Whether a record may keep this many bytes of entries for further checkpoints. */
  affords(bytes: number): boolean {
    return this.#balance >= bytes * RESERVE_FACTOR + this.#rewrittenBytes * OWED_SHARE
  }
}

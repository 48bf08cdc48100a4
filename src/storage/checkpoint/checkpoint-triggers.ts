// Decides whether so much has changed that a checkpoint starts before its interval. See docs/internals/storage.md.

/** What starts a checkpoint; may be changed at any time. 0 switches a trigger off. */
export interface CheckpointTriggers {
  intervalMs: number
  dirtyBytes: number
  journalBytes: number
  /** Records that a start after a crash would replay; only when writing the checkpoint costs much less than that. */
  replayRecords: number
}

export interface DirtySizes {
  /** Rows; packed records count as the pages that they fill. */
  readonly count: number
  readonly bytes: number
  /** Rows and packed records, each counted for itself. */
  readonly rows: number
  readonly packed: number
  /** As DirtyRows has them. */
  readonly removedBytes?: number
  readonly discardedBytes?: number
  /** The most that the rows can have grown by. `bytes` has the present size of packed records. */
  readonly growthBytesMax?: number
}

interface CacheSizes {
  readonly bytesUsed: number
  readonly bytesMax: number
}

/** Writing a page into LMDB takes about as long as replaying ten records: then it costs a third of what it saves. */
const RECORDS_PER_ROW = 30
/** Large rows start a checkpoint at this share of what others do: until it is committed they are in memory twice. */
const LARGE_ROWS_SHARE = 1 / 4
const LARGE_ROW_BYTES = 8 * 1024
/**
 * Changed pages cannot leave the cache, and LMDB holds a copy of them until the commit: so a cache that is half full
 * gets a checkpoint for each quarter of its size that is recorded. Not for less than is worth a commit, and not while
 * the rows have so little each that the next checkpoint would write the same ones.
 */
const CACHE_SHARE = 1 / 4
const CACHE_FULL_SHARE = 1 / 2
const CACHE_TRIGGER_BYTES_MIN = 16 << 20
const CACHE_TRIGGER_ROW_BYTES = 2 * 1024
/**
 * Packed records are written whole, so a checkpoint of them in mid-burst adds to what the device takes. It waits for
 * this many times the replay length, and until each record has had several commands.
 */
const PACKED_REPLAY_LENGTHS = 8
const RECORDS_PER_PACKED = 4
/** Streams that lose this share of what they gain are capped or drained: entries that wait may never need a write. */
const ROLLING_SHARE = 1 / 2
/** Between two checkpoints that only shorten the replay. */
const REPLAY_PAUSE_MS = 1000

/** @param records, recordBytes what the journal has beyond the `last` checkpoint */
export function isTriggered(
  { dirtyBytes, journalBytes, replayRecords }: CheckpointTriggers,
  dirty: DirtySizes,
  records: number,
  recordBytes: number,
  last: { readonly ageMs: number },
  cache: CacheSizes,
): boolean {
  if (journalBytes > 0 && recordBytes >= journalBytes) return true
  const { removedBytes = 0, discardedBytes = 0, growthBytesMax = Infinity } = dirty
  const isRolling = removedBytes >= recordBytes * ROLLING_SHARE
  // A row is measured when it becomes dirty. It then grows by about as much as is journaled for it.
  const growthBytes = Math.min(recordBytes - discardedBytes, isRolling ? growthBytesMax : Infinity)
  if (dirtyBytes > 0 && dirty.bytes + growthBytes >= dirtyBytes) return true
  if (dirtyBytes > 0 && !isRolling && paysEarly(dirtyBytes, dirty, recordBytes, cache)) return true
  if (replayRecords === 0 || records < replayRecords || last.ageMs < REPLAY_PAUSE_MS) return false
  if (records >= dirty.count * RECORDS_PER_ROW) return true
  const worthRecords = dirty.rows * RECORDS_PER_ROW + dirty.packed * RECORDS_PER_PACKED
  return records >= Math.max(replayRecords * PACKED_REPLAY_LENGTHS, worthRecords)
}

/** Whether to write changes that will stay, before memory or replay time requires it. */
function paysEarly(dirtyBytes: number, dirty: DirtySizes, recordBytes: number, cache: CacheSizes): boolean {
  // A row that so much was recorded for is full, or new: what is written now will not have to be written again.
  const areLarge = recordBytes >= LARGE_ROW_BYTES * dirty.count
  if (areLarge && recordBytes >= dirtyBytes * LARGE_ROWS_SHARE) return true
  const dueBytes = Math.max(
    cache.bytesMax * CACHE_SHARE,
    CACHE_TRIGGER_BYTES_MIN,
    CACHE_TRIGGER_ROW_BYTES * dirty.count,
  )
  return recordBytes >= dueBytes && cache.bytesUsed >= cache.bytesMax * CACHE_FULL_SHARE
}

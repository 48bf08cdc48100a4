// Prefetches for a scan of groups, consumers or producers. LMDB prefetches keys, not ranges, but looking up a missing
// key also loads the leaf page where it would be. So a sample of keys across the range loads the range's leaves.

import type { RowRef } from '../../storage/cache/page-misses.js'
import { Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import { numberedPartKey, objectPartKey, PART, PART_PREFIX_BYTES, partPrefix } from './part-key.js'
import type { PartLetter } from './part-key.js'

/** Fewer than a leaf page holds. */
const PARTS_PER_SAMPLE = 8

/**
 * Call before scanning `count` parts from the first one, or after the key `behind`.
 * @throws PageMiss
 */
export function prefetchParts(
  { rows, object }: { readonly rows: Rows; readonly object: StoreObject },
  letter: PartLetter,
  behind: Buffer | undefined,
  count: number,
): void {
  const { misses } = rows
  if (!misses.armed || misses.kernel.probablyHolds(Table.Parts)) return
  const [keyOf, firstId, idMax] =
    letter === PART.group ? [objectPartKey, object.id, 2 ** 48 - 1] : [numberedPartKey, 0, 2 ** 32 - 1]
  const from = behind?.readUIntBE(PART_PREFIX_BYTES, behind.length - PART_PREFIX_BYTES) ?? firstId
  const sample: RowRef[] = [{ table: Table.Parts, key: keyOf(object, letter, idMax) }]
  // Evenly where consecutive ids would be, then ever further apart in case they are sparse.
  for (let offset = PARTS_PER_SAMPLE; count > PARTS_PER_SAMPLE && from + offset < idMax;) {
    sample.push({ table: Table.Parts, key: keyOf(object, letter, from + offset) })
    offset += offset <= count ? PARTS_PER_SAMPLE : offset
  }
  misses.expect(sample)
  // One byte longer than any part's key, so that an earlier sample is not taken for this scan's.
  misses.check(Table.Parts, Buffer.concat([behind ?? partPrefix(object, letter), Buffer.alloc(1)]))
}

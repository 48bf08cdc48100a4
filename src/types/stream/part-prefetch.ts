// Prefetches for a scan of groups, consumers or producers. Rows are fetched by key, but looking up a missing key also
// reads the leaf page where it would be. So a sample of keys across the range reads the range's leaves.

import { Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import { PART, partKey, PART_PREFIX_BYTES, partPrefix } from './part-key.js'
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
  if (!misses.armed) return
  const [firstId, idMax] = letter === PART.group ? [object.id, 2 ** 48 - 1] : [0, 2 ** 32 - 1]
  const from = behind?.readUIntBE(PART_PREFIX_BYTES, behind.length - PART_PREFIX_BYTES) ?? firstId
  const sample = [behind ?? partPrefix(object, letter), partKey(object, letter, idMax)]
  // Evenly where consecutive ids would be, then ever further apart in case they are sparse.
  for (let offset = PARTS_PER_SAMPLE; count > PARTS_PER_SAMPLE && from + offset < idMax;) {
    sample.push(partKey(object, letter, from + offset))
    offset += offset <= count ? PARTS_PER_SAMPLE : offset
  }
  // One byte longer than any part's key, so that no row is found and copied.
  misses.gather(sample.length, i => void rows.read(Table.Parts, Buffer.concat([sample[i], Buffer.alloc(1)])))
}

// One step of HSCAN, SSCAN or ZSCAN. A packed collection has no cursors of its own and gives all its items at once.
// Where Redis would have a hash table, clients page through it with COUNT, so it is divided by a hash of the names.

/** Cursors from 1 to this are places in a packed collection. Those of a tree lie above it. */
const PLACE_MAX = 2 ** 16
/** No packed collection has more items, except an intset. */
const ITEMS_MAX = 256

type Visit<V> = (name: string, value: V) => void
type Item<V> = readonly [name: string, value: V]

export interface Scanned<V> {
  scan(cursor: number, count: number, visit: Visit<V>): number
}

/**
 * Returns the next cursor. If the collection has changed its form since `cursor` was given, the pass starts over.
 * @param isCompact whether Redis keeps a collection of these names in an encoding that it returns in one call
 */
export function scanStep<V>(
  collection: Scanned<V>,
  cursor: number,
  count: number,
  isCompact: (names: readonly string[]) => boolean,
  visit: Visit<V>,
): number {
  const items: Item<V>[] = []
  const take: Visit<V> = (name, value) => {
    if (items.length > ITEMS_MAX) visit(name, value)
    else if (items.push([name, value]) > ITEMS_MAX) for (const item of items) visit(item[0], item[1])
  }
  let next = collection.scan(cursor > PLACE_MAX ? cursor : 0, count, take)
  while (next !== 0 && next <= PLACE_MAX) next = collection.scan(next, count, take)
  if (items.length > ITEMS_MAX) return next
  const isWhole = cursor <= PLACE_MAX && next === 0
  if (isWhole && (cursor > 0 || items.length > count) && !isCompact(items.map(([name]) => name))) {
    return visitFrom(items, cursor, count, visit)
  }
  for (const [name, value] of items) visit(name, value)
  return next
}

function visitFrom<V>(items: readonly Item<V>[], cursor: number, count: number, visit: Visit<V>): number {
  const ahead = items
    .map(item => ({ item, place: placeOf(item[0]) }))
    .filter(({ place }) => place >= cursor)
    .sort((a, b) => a.place - b.place)
  for (const [i, { item, place }] of ahead.entries()) {
    // A cursor cannot point between items that share a place.
    if (i >= count && place !== ahead[i - 1].place) return place
    visit(item[0], item[1])
  }
  return 0
}

/** FNV-1a, folded to 16 bits. */
function placeOf(name: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193)
  return ((hash ^ (hash >>> 16)) & 0xffff) + 1
}

// Bentley and McIlroy's three-way quicksort, limited to a window. Redis chooses the results of COUNT and LIMIT with it,
// and it is not stable: the same pivots and exchanges are needed to keep the same ones among equal items.

type Compare<T> = (a: T, b: T) => number

const INSERTION_ITEMS_MAX = 6
const MEDIAN_OF_THREE_ITEMS_MAX = 40

/** Afterwards items[from, to) are those of the sorted array, in order. */
export function partialSort<T>(items: T[], compare: Compare<T>, from: number, to: number): void {
  const parts = [[0, items.length]]
  for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
    const [start, end] = part
    if (end <= from || start >= to) continue
    if (end - start <= INSERTION_ITEMS_MAX) {
      for (let next = start + 1; next < end; next++) {
        for (let at = next; at > start && compare(items[at - 1], items[at]) > 0; at--) exchange(items, at - 1, at)
      }
      continue
    }
    exchange(items, start, pivotOf(items, compare, start, end))
    const { less, greater } = partition(items, compare, start, end)
    parts.push([end - greater, end], [start, start + less])
  }
}

function pivotOf<T>(items: readonly T[], compare: Compare<T>, start: number, end: number): number {
  const median = (a: number, b: number, c: number): number => {
    const direction = compare(items[a], items[b]) < 0 ? 1 : -1
    if (direction * compare(items[b], items[c]) < 0) return b
    return compare(items[a], items[c]) < 0 === direction > 0 ? c : a
  }
  const count = end - start
  const [middle, last] = [start + (count >>> 1), end - 1]
  if (count === INSERTION_ITEMS_MAX + 1) return middle
  if (count <= MEDIAN_OF_THREE_ITEMS_MAX) return median(start, middle, last)
  const step = count >>> 3
  const around = (at: number): number => median(at - step, at, at + step)
  return median(around(start + step), around(middle), around(last - step))
}

/** Around items[start]. Equal items collect at both ends, and then move to the middle. Returns the sides' sizes. */
function partition<T>(items: T[], compare: Compare<T>, start: number, end: number): { less: number; greater: number } {
  const pivot = items[start]
  let [lessFrom, left, right, greaterTo] = [start + 1, start + 1, end, end]
  while (left < right) {
    const order = compare(items[left], pivot)
    if (order === 0) exchange(items, lessFrom++, left)
    if (order <= 0) {
      left++
      continue
    }
    for (let other: number; left < right && (other = compare(items[right - 1], pivot)) >= 0; right--) {
      if (other === 0) exchange(items, right - 1, --greaterTo)
    }
    if (left < right) exchange(items, left++, --right)
  }
  const [less, greater] = [left - lessFrom, greaterTo - right]
  const [front, back] = [Math.min(lessFrom - start, less), Math.min(end - greaterTo, greater)]
  for (let i = 0; i < front; i++) exchange(items, start + i, left - front + i)
  for (let i = 0; i < back; i++) exchange(items, left + i, end - back + i)
  return { less, greater }
}

function exchange<T>(items: T[], a: number, b: number): void {
  const item = items[a]
  items[a] = items[b]
  items[b] = item
}

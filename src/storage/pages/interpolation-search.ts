// Interpolation search: a search begins where the wanted number would be if all numbers were evenly spread. Each probe
// is a cache miss in a large tree, and stream IDs are mostly spread evenly. Where they are not, an
// exponential search from the first guess costs twice the probes of a binary search.

/** Fewer are searched by halves. */
export const GUESSED_MIN = 8

/** A place in [0, count), of ascending numbers from `first` (at 0) to `last` (at count - 1). */
export function placeGuess(first: number, last: number, wanted: number, count: number): number {
  const span = last - first
  const ahead = wanted - first
  if (!(span > 0)) return count >>> 1
  if (ahead <= 0) return 0
  return ahead >= span ? count - 1 : Math.floor((ahead / span) * (count - 1) + 0.5)
}

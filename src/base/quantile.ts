// Estimates a quantile from the buckets of a histogram.

/**
 * Interpolates inside the bucket; the first is taken to begin at half of its bound. Null without samples.
 * @param buckets counts, not cumulative. One after the last bound counts as that bound.
 */
export function quantileOf(bounds: readonly number[], buckets: ArrayLike<number>, quantile: number): number | null {
  let total = 0
  for (let i = 0; i < buckets.length; i++) total += buckets[i]
  for (let i = 0, rank = quantile * total; i < buckets.length; i++) {
    const count = buckets[i]
    if (count > 0 && rank <= count) {
      const from = i === 0 ? bounds[0] / 2 : bounds[i - 1]
      return from + (((bounds[i] ?? from) - from) * rank) / count
    }
    rank -= count
  }
  return null
}

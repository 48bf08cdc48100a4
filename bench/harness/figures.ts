// Named figures, and the medians, percentiles and spreads that summarize them.

/** Names end in their unit. A figure that is not finite is null in run.json. */
export type Figures = Readonly<Record<string, number>>

/** @throws RangeError for no values */
export function median(values: readonly number[]): number {
  if (values.length === 0) throw new RangeError('no values have no median')
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2
}

/** Nearest-rank percentiles; NaN without values. */
export function percentiles(valuesMs: ArrayLike<number>): Record<'p50Ms' | 'p99Ms' | 'p999Ms' | 'maxMs', number> {
  const sorted = Float64Array.from(valuesMs).sort()
  const at = (share: number): number => sorted[Math.ceil(sorted.length * share) - 1] ?? NaN
  return { p50Ms: at(0.5), p99Ms: at(0.99), p999Ms: at(0.999), maxMs: at(1) }
}

export function spreadOf(values: readonly number[]): number {
  const middle = median(values)
  return middle === 0 ? 0 : (Math.max(...values) - Math.min(...values)) / middle
}

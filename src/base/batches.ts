// Groups the items of a sequence into arrays of bounded size.

export interface BatchLimits<T> {
  readonly items?: number
  /** A batch ends with the item that reaches this. */
  readonly bytes?: number
  readonly bytesOf?: (item: T) => number
}

/** No batch is empty. */
export function* batches<T>(source: Iterable<T>, limits: BatchLimits<T>): Generator<T[]> {
  const { items = Infinity, bytes = Infinity, bytesOf } = limits
  let batch: T[] = []
  let used = 0
  for (const item of source) {
    used += bytesOf?.(item) ?? 0
    if (batch.push(item) < items && used < bytes) continue
    yield batch
    batch = []
    used = 0
  }
  if (batch.length > 0) yield batch
}

// Processes a long string one part per step. The result reflects the moment at which the command ends: parts that have
// changed meanwhile are processed again then.

/** A mebibyte, of chunks of the usual size. */
export const CHUNKS_PER_PART = 16

export interface PartsWork<T> {
  /** Bytes [from, to) are gone through, in parts that end at multiples of `partBytes`. */
  readonly from: number
  readonly to: number
  readonly partBytes: number
  /** Differs whenever work() of these bytes may; undefined when that cannot be told. */
  stateOf(from: number, to: number): string | undefined
  /** Changes nothing. */
  work(from: number, to: number): T
  /** No part behind this one is needed. */
  isLast?(result: T): boolean
}

export interface Part<T> {
  readonly from: number
  readonly to: number
  readonly state: string | undefined
  readonly result: T
}

/**
 * Takes one step. After the last one, gives the results of the parts, in order.
 * @param done the parts of the earlier steps; empty before the first
 * @throws PageMiss
 */
export function inParts<T>(done: Part<T>[], task: PartsWork<T>): T[] | undefined {
  const endOf = (from: number): number => Math.min(from - (from % task.partBytes) + task.partBytes, task.to)
  const last = done.at(-1)
  const next = last?.to ?? task.from
  if (endOf(next) < task.to && (last === undefined || task.isLast?.(last.result) !== true)) {
    const to = endOf(next)
    done.push({ from: next, to, state: task.stateOf(next, to), result: task.work(next, to) })
    return undefined
  }
  const results: T[] = []
  for (let from = task.from; from < task.to; from = endOf(from)) {
    const to = endOf(from)
    const part = done.at(results.length)
    const holds =
      part?.state !== undefined && part.from === from && part.to === to && part.state === task.stateOf(from, to)
    const result = holds ? part.result : task.work(from, to)
    results.push(result)
    if (task.isLast?.(result) === true) break
  }
  return results
}

// Streams the latest checkpoint as an RDB file, which a child process encodes.

import type { Dialect } from '../rdb/rdb-dialect.js'
import { ChildFailure, childOutput } from '../runtime/child-process.js'
import type { ChildOptions } from '../runtime/child-process.js'

export interface SnapshotSource {
  readonly dir: string
  /** The checkpoint's journal position. */
  readonly sequence: number
  /** Called once, when the child holds the checkpoint or has failed. No later checkpoint may commit before. */
  onOpened(): void
  /** The child failed by itself, as it does on corrupt data. */
  onFailed?(): void
}

export interface SnapshotFormat {
  readonly dialect: Dialect
  readonly functionsOnly: boolean
}

export type SnapshotJob = Omit<SnapshotSource, 'onOpened' | 'onFailed'> & SnapshotFormat

/** Starts at once. The caller must iterate over the result, or abort the signal. */
export function rdbOfSnapshot(source: SnapshotSource, options: SnapshotFormat & ChildOptions): AsyncIterable<Buffer> {
  const job: SnapshotJob = {
    dir: source.dir,
    sequence: source.sequence,
    dialect: options.dialect,
    functionsOnly: options.functionsOnly,
  }
  const output = childOutput(new URL('./snapshot-main.js', import.meta.url), job, options)
  const first = output.next()
  const opened = (): void => source.onOpened()
  void first.then(opened, opened)
  return (async function* () {
    try {
      // The first byte only says that the checkpoint is open.
      const { done, value } = await first
      if (done !== true && value.length > 1) yield value.subarray(1)
      yield* output
    } catch (error) {
      if (error instanceof ChildFailure && options.signal?.aborted !== true) source.onFailed?.()
      throw error
    } finally {
      await output.return()
    }
  })()
}

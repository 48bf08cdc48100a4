// Streams the latest checkpoint as an RDB file, which a child process encodes.

import type { Handshake } from '../commands/table/replication.js'
import type { Dialect } from '../rdb/rdb-dialect.js'
import { ChildFailure, childOutput } from '../runtime/child-process.js'
import type { StoreSnapshot } from '../storage/lmdb/store-snapshot.js'
import type { ReplicationParts } from './parts.js'
import { dialectOf, isUnknownReader } from './redis-dialect.js'

export interface SnapshotJob {
  readonly dir: string
  /** The checkpoint's journal position. */
  readonly sequence: number
  readonly dialect: Dialect
  readonly functionsOnly: boolean
  /** What to do about data that the dialect cannot hold. With 'refuse', the output is '-' and the reason. */
  readonly onLoss: 'refuse' | 'allow' | 'own-format'
  readonly nowMs: number
}

/**
 * Starts at once, and must be called in the event-loop iteration in which the snapshot was taken. The caller must
 * iterate over the result, or abort the signal.
 */
export function encodeSnapshot(
  { config, dataset, log, clock }: ReplicationParts,
  snapshot: StoreSnapshot,
  replica: Handshake,
  signal: AbortSignal,
): AsyncIterable<Buffer> {
  const { dir, replRedisVersion, replAllowLoss } = config.values
  const job: SnapshotJob = {
    dir,
    sequence: snapshot.sequence,
    dialect: dialectOf(replica, replRedisVersion),
    functionsOnly: replica.functionsOnly,
    onLoss: isUnknownReader(replica, replRedisVersion) ? 'own-format' : replAllowLoss ? 'allow' : 'refuse',
    nowMs: clock.nowMs(),
  }
  // No later checkpoint may commit until the child holds this one, or has failed.
  const release = dataset.store.holdCheckpoints()
  const output = childOutput(new URL('./snapshot-main.js', import.meta.url), job, { log, signal })
  const first = output.next()
  void first.then(release, release)
  return (async function* () {
    try {
      // The first byte only says that the checkpoint is open.
      const { done, value } = await first
      if (done !== true && value.length > 1) yield value.subarray(1)
      yield* output
    } catch (error) {
      // The child fails by itself on corrupt data.
      const mayBeCorrupt = error instanceof ChildFailure && !signal.aborted
      if (mayBeCorrupt && dataset.integrity.corruption === undefined) dataset.integrity.requestScrub()
      throw error
    } finally {
      await output.return()
    }
  })()
}

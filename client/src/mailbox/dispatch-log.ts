// The dispatch log: what a materializer consumes.
// One partition is one shard, for ever. Offsets of a partition only grow.

import type { Dispatch, DispatchRecord } from './dispatch-record.js'
import { CorruptEntry, KeyHashRefused, LogLost, Malformed } from './mailbox-error.js'
import { checkOptions } from './options.js'

export interface LogBounds {
  /** The first offset that was ever possible. */
  readonly origin: number
  /** The oldest offset that can still be read, or `next` when the log is empty. */
  readonly oldest: number
  /** The offset that the next record will have, at least. */
  readonly next: number
  /** The greatest offset that was deleted from between `oldest` and `next`, if any was. */
  readonly lastDeleted?: number
}

/** Where a producer puts a dispatch. It names the partition itself; a `key` is refused. */
export interface Destination {
  readonly partition: number
}

export interface DispatchLog {
  /** Answers the offset. @throws KeyHashRefused, BadGroup, FutureWindow, TooOld, SeqOverflow */
  append(destination: Destination, dispatch: Dispatch): Promise<number>
  /** At most `count` records behind `afterOffset` (undefined: from the beginning), ascending. */
  read(partition: number, afterOffset: number | undefined, count: number): Promise<DispatchRecord[]>
  bounds(partition: number): Promise<LogBounds>
  /**
   * Removes the oldest records up to offset `upTo` whose time lies before `beforeMs`. It stops at the 'end' of those
   * offsets, when it has 'found' a later time, or after a bounded amount of work, with 'more' to do.
   */
  trimExpired?(partition: number, upTo: number, beforeMs: number): Promise<'end' | 'found' | 'more'>
  /**
   * Takes a recipient out of the records up to offset `upTo`, which keep their offsets and ids. Resolves with the last
   * offset that it has changed, or -1.
   */
  eraseUser?(partition: number, user: string, upTo: number): Promise<number>
}

/** A read met an entry that is not a dispatch record. */
export class CorruptLogEntry extends CorruptEntry {
  override readonly next = "keep a copy of the entry, then let onRefused return 'skip'"

  constructor(
    message: string,
    readonly logOffset: number,
    /** How many records of that read came before it. */
    readonly index: number,
  ) {
    super(message)
  }

  override get name(): string {
    return 'CorruptEntry'
  }
}

/** With `corruption`, it stands for an entry that cannot be decoded, and has no id and no recipients. */
export type LogRecord = DispatchRecord & { readonly corruption?: CorruptEntry }

/** As `log.read`, but a batch ends before a corrupt entry, which then comes as a batch of its own. */
export async function readPastCorruption(
  log: DispatchLog,
  partition: number,
  afterOffset: number | undefined,
  count: number,
): Promise<LogRecord[]> {
  try {
    return await log.read(partition, afterOffset, count)
  } catch (error) {
    if (!(error instanceof CorruptLogEntry)) throw error
    if (error.index > 0) return readPastCorruption(log, partition, afterOffset, error.index)
    return [{ logOffset: error.logOffset, dispatchId: '', committedAtMs: 0, recipients: [], corruption: error }]
  }
}

/**
 * The partition a producer named. Hashing a key to one is refused: a shard that splits would send a user's events where
 * nobody reads them. @throws KeyHashRefused
 */
export function checkedPartition(destination: Destination): number {
  if (typeof destination !== 'object' || destination === null) throw new Malformed('expected { partition }')
  const { partition } = destination
  if ('key' in destination || !Number.isSafeInteger(partition) || partition < 0) {
    throw new KeyHashRefused('a dispatch goes to a partition that the producer names, never to one of a hashed key')
  }
  checkOptions(destination, ['partition'])
  return partition
}

/** @throws LogLost unless the log still holds every record after `afterOffset` (undefined: every record) */
export function checkRetained(shard: number, bounds: LogBounds, afterOffset: number | undefined): void {
  const { origin, oldest, next, lastDeleted = -1 } = bounds
  const wanted = Math.max((afterOffset ?? -1) + 1, origin)
  if (oldest > wanted) throw new LogLost(`shard ${shard}: the log begins at ${oldest}, ${wanted} is wanted`)
  if (next < wanted) throw new LogLost(`shard ${shard}: the log ends before ${next}, ${wanted} is wanted`)
  if (lastDeleted >= wanted) throw new LogLost(`shard ${shard}: record ${lastDeleted} was deleted from the log`)
}

/** Whether the records follow `afterOffset` without a hole. A hole alone proves no loss: offsets may be sparse. */
export function areConsecutive(records: readonly DispatchRecord[], afterOffset: number | undefined): boolean {
  return records.every(({ logOffset }, i) => logOffset === (afterOffset ?? -1) + 1 + i)
}

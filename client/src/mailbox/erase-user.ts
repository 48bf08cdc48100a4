// Erases a user from a shard: from its dispatch log, and then from the mailboxes of all epochs.
//
// One trim watermark stays, in the last epoch that had an event for the user. It expires the cursors before it, and it
// stops an owner or a rebuild that has read a record before the erasure.

import type { DispatchLog } from './dispatch-log.js'
import { laneOf } from './lane.js'
import { Malformed, NotDrained } from './mailbox-error.js'
import { logOffsetOf } from './mailbox-seq.js'
import type { Erasure, EraseRequest, MailboxPlace, MailboxStore } from './mailbox-store.js'
import { checkOptions } from './options.js'
import type { ShardRegistry } from './shard-registry.js'
import { lowestOf } from './watermarks.js'
import type { Watermarks } from './watermarks.js'

/** Offsets, or -1. The trim watermark is the mailbox's highest offset, but at least `least`. */
export interface TrimMark {
  readonly least: number
  /** Stands for the highest offset of a mailbox that is damaged or is being rebuilt. */
  readonly end: number
}

export interface Eraser {
  readonly store: MailboxStore
  readonly registry: ShardRegistry
  readonly watermarks: Watermarks
  /** The log that lies beside the mailboxes, if there is one. */
  readonly log?: DispatchLog
  /** Deletes one mailbox. True if it left a trim watermark, which takes `mark` and an offset to put there. */
  remove(place: MailboxPlace, mark: TrimMark | undefined): Promise<boolean>
}

const ownersLogs = new WeakMap<MailboxStore, Map<number, DispatchLog>>()

/** Lets an erasure in the owner's process find a log that does not lie beside the mailboxes. */
export function noteOwnersLog(store: MailboxStore, shard: number, log: DispatchLog): void {
  ownersLogs.getOrInsert(store, new Map()).set(shard, log)
}

export async function eraseUser(eraser: Eraser, request: EraseRequest): Promise<Erasure> {
  checkOptions(request, ['shard', 'user', 'log'])
  const { shard, user } = request
  if (typeof user !== 'string' || user === '') throw new Malformed('a user is named by a string')
  if (!Number.isSafeInteger(shard) || shard < 0) throw new Malformed(`shard ${shard} is not a whole number`)
  if (request.log !== undefined && typeof request.log?.bounds !== 'function') {
    throw new Malformed('log must be a dispatch log')
  }
  const { epoch } = await eraser.registry.state(shard)
  let lastRecord: number | undefined
  try {
    const log = request.log ?? (await findLog(eraser, shard))
    lastRecord = await log?.eraseUser?.(shard, user, await lastToErase(eraser, log, shard, epoch))
  } finally {
    // A log that cannot be read must not keep the events in the mailboxes.
    await eraseMailboxes(eraser, request, lastRecord, epoch)
  }
  return { isLogErased: lastRecord !== undefined }
}

async function findLog({ store, log }: Eraser, shard: number): Promise<DispatchLog | undefined> {
  const bounds = await log?.bounds(shard)
  return bounds !== undefined && bounds.next > bounds.origin ? log : ownersLogs.get(store)?.get(shard)
}

/** An epoch without an id has an owner of release 1.5.0, which would skip a redacted record for all its recipients. */
async function lastToErase(eraser: Eraser, log: DispatchLog, shard: number, epoch: number): Promise<number> {
  const { oldest, next } = await log.bounds(shard)
  if (epoch === 0 || next === oldest || (await eraser.registry.epochId(shard, epoch)) !== undefined) return next - 1
  if ((lowestOf((await eraser.watermarks.read(shard)).lanes) ?? -1) >= next - 1) return next - 1
  throw new NotDrained(`shard ${shard}: its owner is too old to copy records after an erasure; upgrade the owner`)
}

/** @param lastRecord the user's last offset in the log of `logEpoch`, or -1; undefined if the log is unknown */
async function eraseMailboxes(
  { registry, watermarks, remove }: Eraser,
  { shard, user }: EraseRequest,
  lastRecord: number | undefined,
  logEpoch: number,
): Promise<void> {
  const state = await registry.state(shard)
  if (state.epoch === 0) return
  const { epoch: current, lanes } = await watermarks.read(shard)
  const boundaries = new Map((await registry.boundaries(shard)).map(boundary => [boundary.epoch, boundary]))
  const isNewLog = (epoch: number): boolean => ['E3', 'E4'].includes(boundaries.get(epoch)?.kind ?? '')
  let end = lanes[laneOf(user)]?.w ?? -1
  // A mark above the watermark is for an owner that is reading this log. In another, it would hide later events.
  const isReplaced = [...boundaries.keys()].some(epoch => epoch > logEpoch && isNewLog(epoch))
  let last = Math.min(lastRecord ?? end, state.isWaiting || isReplaced ? end : Infinity)
  // The mark comes first, so that no reader passes a deleted mailbox without CursorExpired.
  for (let epoch = current, isMarked = false; epoch >= 1; epoch--) {
    const boundary = boundaries.get(epoch)
    const least = boundary !== undefined && last >= logOffsetOf(boundary.start) ? last : -1
    if (await remove({ shard, user, epoch }, isMarked ? undefined : { least, end })) isMarked = true
    end = boundary?.previousEnd === undefined ? -1 : logOffsetOf(boundary.previousEnd)
    if (isNewLog(epoch)) last = -1
  }
}

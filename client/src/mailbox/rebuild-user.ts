// Mends a damaged mailbox from the dispatch log.
// Readers are held off from the moment the mailbox is emptied until it is complete again, across crashes too.

import { areConsecutive, checkRetained, readPastCorruption } from './dispatch-log.js'
import type { DispatchLog } from './dispatch-log.js'
import { groupOf } from './dispatch-record.js'
import { checkedEvents, copyOfEvent, DAY_S } from './event-group.js'
import type { EventGroup } from './event-group.js'
import { laneOf } from './lane.js'
import {
  BadGroup,
  CorruptEntry,
  DaySpan,
  FutureWindow,
  LogLost,
  MailboxError,
  Malformed,
  Rebuilding,
} from './mailbox-error.js'
import type { Mailbox } from './mailbox-backend.js'
import { ignoreUnreadable } from './mailbox-scripts.js'
import { beforeEpoch, endOfEpoch, logOffsetOf, mailboxSeq } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { lostUpTo } from './mailbox-store.js'
import type { MailboxPlace, MailboxStore } from './mailbox-store.js'
import type { Ownership } from './shard-registry.js'

const BATCH = 1_000
const ATTEMPTS_MAX = 20

export interface RebuiltUser {
  readonly groups: number
  readonly events: number
}

/**
 * Replays what the log holds for `user` in `epoch`. If trimmed records may have had events for the user, cursors before
 * the start of the log expire.
 * @param dedupWindowMs that of the materializer
 * @throws LogLost when the epoch's log was recreated, or an intact mailbox holds events that the log does not;
 * UnknownFormat, before any change, when another back end or a later release keeps the mailbox;
 * Rebuilding when other writes to the mailbox interrupted every attempt; Fenced
 */
export async function rebuildUser(
  mailbox: Mailbox,
  log: DispatchLog,
  ownership: Ownership,
  user: string,
  epoch: number = ownership.epoch,
  dedupWindowMs: number = DAY_S * 1000,
): Promise<RebuiltUser> {
  if (typeof user !== 'string') throw new Malformed('a user is named by a string')
  const { shard } = ownership
  const { store } = mailbox
  const place: MailboxPlace = { shard, user, epoch }
  const { first, last } = await offsetsOf(mailbox, shard, user, epoch)
  const { origin, oldest, lastDeleted = -1 } = await log.bounds(shard)
  const removedUpTo = Math.max(oldest - 1, lastDeleted)
  const missingUpTo = Math.min(removedUpTo, last)
  const isTrimmed = missingUpTo >= Math.max(first, origin)
  const oldestKept = isTrimmed ? await oldestIfIntact(store, place) : undefined
  if (oldestKept !== undefined && oldestKept <= mailboxSeq(epoch, missingUpTo)) {
    throw new LogLost(`shard ${shard}, user ${user}: a rebuild would drop events that the log no longer holds`)
  }
  // Only an intact mailbox can show that the missing records had no event for it.
  const lost = isTrimmed && oldestKept === undefined ? mailboxSeq(epoch, missingUpTo) : undefined
  const replay = new UserReplay(log, place, first, removedUpTo, dedupWindowMs)
  await replay.readUpTo(last)
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const rebuild = await store.openRebuild(place, ownership.epoch, lost)
    if (epoch === ownership.epoch) {
      // A running materializer may have written since, even a group that the watermark has yet to pass.
      const watermark = (await mailbox.watermarks.read(shard)).lanes[laneOf(user)]?.w ?? -1
      const written = rebuild.highest === undefined ? -1 : logOffsetOf(rebuild.highest)
      await replay.readUpTo(Math.max(watermark, written < (await log.bounds(shard)).next ? written : -1))
    }
    const groups = (await isTruncatedLater(store, place, ownership.epoch)) ? [] : replay.groups
    const rebuilt = await appendGroups(store, groups, ownership.epoch)
    if (rebuilt !== undefined && (await rebuild.finish())) return rebuilt
  }
  throw new Rebuilding(`shard ${shard}, user ${user}: other writes keep interrupting the rebuild; pause the owner`)
}

/** A trim watermark also stands for all earlier epochs, whose own may have been removed with their mailboxes. */
async function isTruncatedLater(store: MailboxStore, place: MailboxPlace, lastEpoch: number): Promise<boolean> {
  for (let epoch = place.epoch + 1; epoch <= lastEpoch; epoch++) {
    if ((await store.promote({ ...place, epoch }).catch(ignoreUnreadable))?.trimWatermark !== undefined) return true
  }
  return false
}

/** Collects one user's event groups from the log. */
class UserReplay {
  readonly groups: EventGroup[] = []
  /** committedAtMs by dispatch id. */
  readonly #seen = new Map<string, number>()

  constructor(
    private readonly log: DispatchLog,
    private readonly place: MailboxPlace,
    private readonly first: number,
    private after: number,
    private readonly dedupWindowMs: number,
  ) {}

  /** @throws LogLost when records are removed before they are read */
  async readUpTo(last: number): Promise<void> {
    const { shard, user, epoch } = this.place
    while (this.after < last) {
      // A corrupt entry never changes, so one below the watermark was skipped by the materializer too.
      const records = await readPastCorruption(this.log, shard, this.after < 0 ? undefined : this.after, BATCH)
      if (records.length === 0) throw new LogLost(`shard ${shard}: the log ends at ${this.after}, ${last} is wanted`)
      if (!areConsecutive(records, this.after)) checkRetained(shard, await this.log.bounds(shard), this.after)
      for (const record of records) {
        const { logOffset, dispatchId, committedAtMs, recipients } = record
        if (logOffset > last) return
        this.after = logOffset
        if (Math.abs(committedAtMs - (this.#seen.get(dispatchId) ?? Infinity)) < this.dedupWindowMs) continue
        this.#seen.set(dispatchId, committedAtMs)
        const recipient = recipients.find(({ user: name }) => name === user)
        if (recipient === undefined || logOffset < this.first) continue
        const group = groupOf(record, recipient, shard, mailboxSeq(epoch, logOffset))
        if (isValid(group)) this.groups.push({ ...group, events: group.events.map(copyOfEvent) })
      }
    }
  }
}

function isValid(group: EventGroup): boolean {
  try {
    checkedEvents(group)
    return true
  } catch (error) {
    if (error instanceof BadGroup) return false
    throw error
  }
}

/** Undefined when another writer appended a later group first. */
async function appendGroups(
  store: MailboxStore,
  all: readonly EventGroup[],
  ownerEpoch: number,
): Promise<RebuiltUser | undefined> {
  let [groups, events] = [0, 0]
  for (let from = 0; from < all.length; from += BATCH) {
    const batch = all.slice(from, from + BATCH)
    for (const [i, outcome] of (await store.appendAll(batch, ownerEpoch)).entries()) {
      if (outcome instanceof CorruptEntry) return undefined
      // The materializer was refused these as well, and was told to skip them.
      if (outcome instanceof FutureWindow || outcome instanceof DaySpan) continue
      if (outcome instanceof MailboxError) throw outcome
      if (outcome === 'trimmed') continue
      groups++
      events += batch[i].events.length
    }
  }
  return { groups, events }
}

/** The first sequence of a mailbox; undefined when it is empty or cannot be read to its end. */
async function oldestIfIntact(store: MailboxStore, place: MailboxPlace): Promise<MailboxSeq | undefined> {
  const upTo = endOfEpoch(place.epoch)
  let oldest: MailboxSeq | undefined
  try {
    for (let afterSeq = lostUpTo(await store.promote(place)) ?? beforeEpoch(place.epoch); afterSeq < upTo;) {
      const { events, covered } = await store.rangeScan({ ...place, afterSeq, upTo, limit: BATCH })
      if (covered === afterSeq) return undefined
      oldest ??= events[0]?.seq
      afterSeq = covered
    }
    return oldest
  } catch (error) {
    return ignoreUnreadable(error)
  }
}

/** The offsets that are whole in an epoch for a user's lane. */
async function offsetsOf(
  mailbox: Mailbox,
  shard: number,
  user: string,
  epoch: number,
): Promise<{ first: number; last: number }> {
  const boundaries = await mailbox.registry.boundaries(shard)
  const later = boundaries.filter(boundary => boundary.epoch > epoch)
  const lost = later.find(({ kind }) => kind === 'E3' || kind === 'E4')
  if (lost) throw new LogLost(`shard ${shard}: epoch ${epoch} was of a log that ended with epoch ${lost.epoch}`)
  const start = boundaries.find(boundary => boundary.epoch === epoch)?.start
  const [next] = later
  const end = next === undefined ? undefined : next.previousEnd
  const w = next === undefined ? (await mailbox.watermarks.read(shard)).lanes[laneOf(user)]?.w : undefined
  const last = w ?? (end === undefined ? -1 : logOffsetOf(end))
  return { first: start === undefined ? 0 : logOffsetOf(start), last }
}

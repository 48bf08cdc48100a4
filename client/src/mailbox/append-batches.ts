// Turns event groups into calls of the script that writes with MBAPPEND, or of MBMATERIALIZE.

import type { Argument } from '../common/connection.js'
import { encodeBody } from './event-body.js'
import { checkedEvents } from './event-group.js'
import type { EventGroup } from './event-group.js'
import { ForeignEpoch } from './mailbox-error.js'
import type { MailboxKeys } from './mailbox-keys.js'
import { epochOf, logOffsetOf } from './mailbox-seq.js'
import { checkNotAfter, placeName } from './mailbox-store.js'
import type { FreshRecord } from './mailbox-store.js'

/** These bound how long one script blocks other clients. Lua passes fewer than 8,000 arguments to a command. */
const BATCH_MAX = { groups: 128, bytes: 256 * 1024, words: 4000 }

export interface Batch {
  readonly keys: string[]
  readonly args: Argument[]
  groups: number
}

export interface BatchSettings {
  readonly keys: MailboxKeys
  readonly retentionS: number
  /** The clause AHEAD, or nothing. */
  readonly ahead: readonly Argument[]
}

class Batcher {
  readonly batches: Batch[] = []
  #bytes = 0

  constructor(readonly keys: MailboxKeys) {}

  /**
   * @param follows whether it may share a call with the group before it
   * @param head its arguments before those of MBAPPEND
   * @throws BadGroup
   */
  add(group: EventGroup, follows: boolean, begin: () => Batch, ...head: Argument[]): void {
    const { day, events } = checkedEvents(group)
    const bytes = events.reduce((sum, { payload }) => sum + payload.length, 0)
    let batch = follows ? this.batches.at(-1) : undefined
    this.#bytes += bytes
    if (
      batch === undefined ||
      batch.groups === BATCH_MAX.groups ||
      this.#bytes > BATCH_MAX.bytes ||
      batch.args.length + 3 * events.length > BATCH_MAX.words
    ) {
      this.batches.push((batch = begin()))
      this.#bytes = bytes
    }
    const { shard, user, seq } = group
    const { keys, args } = batch
    const epoch = epochOf(seq)
    keys.push(this.keys.meta(shard, epoch, user), this.keys.stream(shard, epoch, user))
    args.push(...head, logOffsetOf(seq), events.length)
    for (const event of events) args.push(event.ordinal, day, encodeBody(event))
    batch.groups++
  }
}

/** @throws BadGroup, ForeignEpoch */
export function appendBatches(groups: readonly EventGroup[], ownerEpoch: number, settings: BatchSettings): Batch[] {
  const { keys, retentionS, ahead } = settings
  const batcher = new Batcher(keys)
  for (const [i, group] of groups.entries()) {
    checkNotAfter(group, ownerEpoch)
    const epoch = epochOf(group.seq)
    const follows = i > 0 && groups[i - 1].shard === group.shard && epochOf(groups[i - 1].seq) === epoch
    batcher.add(group, follows, () => ({
      keys: [keys.watermarks(group.shard)],
      args: [ownerEpoch, epoch, retentionS, ...ahead, 'GROUPS'],
      groups: 0,
    }))
  }
  return batcher.batches
}

/** @throws BadGroup, ForeignEpoch */
export function freshBatches(records: readonly FreshRecord[], settings: BatchSettings): Batch[] {
  const { keys, retentionS, ahead } = settings
  const begin = ({ group: { shard }, epoch, expectedPrevious }: FreshRecord): Batch => ({
    keys: [keys.watermarks(shard), ...keys.dispatchIds(shard)],
    args: [epoch, expectedPrevious ?? -1, retentionS, ...ahead, 'RECORDS'],
    groups: 0,
  })
  const batcher = new Batcher(keys)
  let previous: FreshRecord | undefined
  for (const record of records) {
    const { group, epoch, expectedPrevious, dispatchId } = record
    if (epochOf(group.seq) !== epoch) throw new ForeignEpoch(`${placeName(group)}: the record is not of epoch ${epoch}`)
    const follows =
      previous?.group.shard === group.shard &&
      previous.epoch === epoch &&
      logOffsetOf(previous.group.seq) === expectedPrevious
    batcher.add(group, follows, () => begin(record), dispatchId)
    previous = record
  }
  return batcher.batches
}

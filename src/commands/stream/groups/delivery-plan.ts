// The first stage of every delivery and claim: what a command will do to one group. Making a plan changes nothing, and
// reads what the changes will need, so it may miss a page or meet a corrupt one. commit() then carries it out.

import { ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { EntryRange } from '../../../types/stream/entries/entry-reads.js'
import type { Redelivery } from '../../../types/stream/pel/pending.js'
import { preloadAppend } from '../../../types/stream/preload.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import type { ReadBudget } from '../read/budget.js'
import type { ReadOptions } from '../read/options.js'
import type { StreamReply } from '../read/replies.js'
import type { KeyedGroup, ReadTarget } from '../target.js'

const NONE: readonly never[] = []

export interface Recipient {
  readonly group: string
  readonly consumer: string
  readonly noAck?: boolean
}

/** The changes that a group's extension makes with a plan. It journals them itself. */
export interface ExtensionChanges {
  readonly journalBytes?: number
  before?(): void
  after?(): void
}

export interface ChosenTarget extends ReadTarget {
  /** Set if the extension chooses the entries. Changes nothing. @throws PageMiss, CorruptionError */
  readonly plan?: (options: ReadOptions, budget: ReadBudget | undefined) => DeliveryPlan
}

/** The group's next `max` entries. Undefined after the last possible ID. */
export function unreadOf({ stream, group }: KeyedGroup, max: number): EntryRange | undefined {
  const start = nextId(group.lastDeliveredId)
  return start && stream.range(start, ID_MAX, max, 'queue')
}

export class DeliveryPlan {
  target!: KeyedGroup
  recipient!: Recipient
  /** The group moves past so many entries. They become pending, unless `noAck` is set. */
  unread = 0
  noAck = false
  /** Those entries. An extension leaves them out. */
  runs: readonly WireSlice[] = NONE
  claims: readonly Redelivery[] = NONE
  /** Pending entries that end, because their entries are deleted. */
  removed: readonly StreamId[] = NONE
  /** The delivery time of the claims, if that is not now. */
  claimedMs: number | undefined = undefined
  /** The claims are the consumer's own entries, so they do not make it active. */
  isHistory = false
  /** The group's new last delivered ID, as XCLAIM LASTID sets it. */
  lastId: StreamId | undefined = undefined
  /** A new consumer needs no effect of its own if the delivery or a claim is journaled. */
  impliesConsumer = false
  extension: ExtensionChanges | undefined = undefined
  /** It also writes to other keys, so a plan that was made beside it could be outdated. */
  writesElsewhere = false
  /** What XREADGROUP sends for this stream. A function opens its snapshot only after the commit. */
  reply: StreamReply | (() => StreamReply | undefined) | undefined = undefined
  /** Makes the plan that follows, if this one only clears the way. */
  next: (() => DeliveryPlan) | undefined = undefined

  constructor(target: KeyedGroup, recipient: Recipient) {
    this.restart(target, recipient)
  }

  /** Makes it an empty plan again. It must have had only new entries. @throws PageMiss, CorruptionError */
  restart(target: KeyedGroup, recipient: Recipient): this {
    this.target = target
    this.recipient = recipient
    this.unread = 0
    this.runs = NONE
    this.reply = undefined
    this.noAck = recipient.noAck === true
    if (target.stream.mayBeCold) target.group.consumer(recipient.consumer)
    return this
  }

  /**
   * Takes the group's next `max` entries.
   * @param runs those entries, if the caller has them
   * @throws PageMiss, CorruptionError
   */
  takeUnread(max: number, runs?: readonly WireSlice[]): this {
    const { stream, group } = this.target
    const prefetched = runs === undefined && max > 0 ? group.prefetched?.(max) : undefined
    if (prefetched !== undefined) runs = [prefetched]
    this.runs = runs ??= (max > 0 ? unreadOf(this.target, max)?.read() : undefined) ?? NONE
    for (let i = 0; i < runs.length; i++) this.unread += runs[i].entries
    if (this.unread > 0 && stream.mayBeCold)
      preloadAppend(stream, group, group.consumer(this.recipient.consumer), runs, this.noAck)
    return this
  }

  /** After the commit. A plan that is reused then keeps no entry in memory. */
  takeReply(): StreamReply | undefined {
    const { reply } = this
    this.reply = undefined
    this.runs = NONE
    return typeof reply === 'function' ? reply() : reply
  }
}

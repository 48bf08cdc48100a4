// Mailboxes in day buckets: sorted sets that expire at fixed times.
// A member's score is its log offset, so that a group is removed by its score.

import type { Argument } from '../common/connection.js'
import { decodeMember, encodeMember } from './event-body.js'
import type { MailboxEvent } from './event-group.js'
import { beforeEpoch, logOffsetOf } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { placeName } from './mailbox-store.js'
import type { MailboxPlace, RangeRequest, ScannedEvent } from './mailbox-store.js'
import { ScriptStore } from './script-store.js'
import type { ActiveDay, Slice } from './script-store.js'

export class RedisMailboxStore extends ScriptStore {
  protected readonly layout = 'buckets'

  protected eventsKey({ shard, epoch, user }: MailboxPlace, day: number): string {
    return this.keys.bucket(shard, epoch, day, user)
  }

  protected eventWords(seq: MailboxSeq, event: MailboxEvent): Argument[] {
    return [encodeMember(seq, event)]
  }

  /** All active days, the first to the last: an early day may hold events although a later one exists. */
  protected async read(request: RangeRequest, days: readonly ActiveDay[], count: number): Promise<Slice> {
    const { afterSeq, upTo, epoch } = request
    const low = afterSeq === beforeEpoch(epoch) ? '-inf' : `(${logOffsetOf(afterSeq)}`
    const { connection } = this
    const keys = days.filter(({ max }) => max > afterSeq).map(({ day }) => this.eventsKey(request, day))
    const replies = connection.pipelined(() =>
      keys.map(key => connection.send<Buffer[]>('ZRANGEBYSCORE', key, low, logOffsetOf(upTo), 'LIMIT', 0, count)),
    )
    const events: ScannedEvent[] = []
    // Of a day that was cut at `count` only what lies below its last group is known to be whole.
    let horizon: MailboxSeq | undefined
    for (const reply of await Promise.all(replies)) {
      const members = reply.map(member => decodeMember(member, placeName(request)))
      for (const { seq, event } of members) events.push({ ...event, seq })
      const last = members.at(-1)
      if (last && members.length === count && (horizon === undefined || last.seq < horizon)) horizon = last.seq
    }
    events.sort((a, b) => (a.seq === b.seq ? a.ordinal - b.ordinal : a.seq < b.seq ? -1 : 1))
    if (horizon === undefined) return { events, complete: true }
    return { events: events.filter(event => event.seq < horizon), complete: false }
  }
}

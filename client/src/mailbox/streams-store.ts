// Mailboxes as streams: one per user and epoch, an entry's ID is <mailbox_seq>-<event_ordinal>.
// A scan is XRANGE, a truncation XTRIM MINID, and each device of the user may be a consumer group.

import type { Argument } from '../common/connection.js'
import type { WireEntry } from '../common/follow-links.js'
import { decodeBody, encodeBody } from './event-body.js'
import type { MailboxEvent } from './event-group.js'
import { CorruptEntry } from './mailbox-error.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { seqOf } from './mailbox-seq.js'
import { placeName } from './mailbox-store.js'
import type { MailboxPlace, RangeRequest, ScannedEvent } from './mailbox-store.js'
import { ScriptStore } from './script-store.js'
import type { Slice } from './script-store.js'

const CONSUMER = 'device'
const ORDINAL_END = '18446744073709551615'

export class StreamsMailboxStore extends ScriptStore {
  protected readonly layout = 'stream'

  protected eventsKey({ shard, epoch, user }: MailboxPlace): string {
    return this.keys.stream(shard, epoch, user)
  }

  protected eventWords(seq: MailboxSeq, event: MailboxEvent): Argument[] {
    return [`${seq}-${event.ordinal}`, encodeBody(event)]
  }

  protected async read(request: RangeRequest, _days: unknown, count: number): Promise<Slice> {
    const [low, high] = [`${request.afterSeq + 1n}-0`, `${request.upTo}-${ORDINAL_END}`]
    const reply = await this.connection.send('XRANGE', this.eventsKey(request), low, high, 'COUNT', count)
    const events = (reply as WireEntry[]).map(entry => eventOf(entry, request))
    if (events.length < count) return { events, complete: true }
    const last = events[events.length - 1].seq
    return { events: events.filter(event => event.seq < last), complete: false }
  }

  /**
   * Events that a device has not been given yet, at most `count`; those it did not acknowledge first when `again`.
   * They may lie above the watermark and so appear once more under a later epoch: tell repeats by message id.
   */
  async readDevice(place: MailboxPlace, device: string, count: number, again = false): Promise<ScannedEvent[]> {
    await this.promote(place)
    const key = this.eventsKey(place)
    const words = ['GROUP', device, CONSUMER, 'COUNT', count, 'STREAMS', key, again ? '0' : '>'] as const
    for (let hasMadeGroup = false; ;) {
      try {
        const entries =
          (await this.connection.send<[Buffer, WireEntry[]][] | null>('XREADGROUP', words))?.[0]?.[1] ?? []
        // Unacknowledged entries that have expired come without fields, and would fill every later page.
        const expired = entries.filter(([, fields]) => fields === null).map(([id]) => id)
        if (expired.length === 0) return entries.map(entry => eventOf(entry, place))
        await this.connection.send('XACK', key, device, expired)
      } catch (error) {
        // The stream went with its last event, its groups with it.
        if (hasMadeGroup || !(error instanceof Error) || !error.message.startsWith('NOGROUP')) throw error
        await this.connection.send('XGROUP', 'CREATE', key, device, '0', 'MKSTREAM').catch(refusal => {
          if (!(refusal instanceof Error) || !refusal.message.startsWith('BUSYGROUP')) throw refusal
        })
        hasMadeGroup = true
      }
    }
  }

  async ackDevice(place: MailboxPlace, device: string, events: readonly ScannedEvent[]): Promise<number> {
    if (events.length === 0) return 0
    const ids = events.map(({ seq, ordinal }) => `${seq}-${ordinal}`)
    return this.connection.send<number>('XACK', this.eventsKey(place), device, ids)
  }
}

export function eventOf(
  [id, fields]: WireEntry,
  place: { readonly shard: number; readonly user: string },
): ScannedEvent {
  const found = /^(\d+)-(\d+)$/.exec(id.toString('latin1'))
  if (found === null || fields.length !== 2) {
    throw new CorruptEntry(`${placeName(place)}: entry ${id.toString('latin1')} is none of ours`)
  }
  return { ...decodeBody(fields[1], Number(found[2]), placeName(place)), seq: seqOf(BigInt(found[1])) }
}

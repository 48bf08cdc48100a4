// A numbered series of events. Two of three go to one long stream, and the others to many short streams in turn. An
// event's number is its ID, so every reader can tell what it should get.

import type { Client } from '../harness/client.js'
import { DISTINCT_BYTES, event, EVENT_ID } from '../harness/events.js'
import { bulk, WireClient } from '../harness/wire-client.js'

export const EVENT_BYTES = 1000
export const LONG = 'orders'
export const SHORT = 'user:'
const CUSTOMERS = 5003
const FILL_BATCH = 600

export type Entry = [id: string, fields: string[]]

export const numberOf = (id: string): number => parseInt(id)
export const isInLong = (n: number): boolean => n % 3 !== 0
export const nextInLong = (n: number): number => (isInLong(n + 1) ? n + 1 : n + 2)

export class History {
  readonly #events = Array.from({ length: Math.ceil(DISTINCT_BYTES / EVENT_BYTES) }, () => event(EVENT_BYTES))
  /** The server has confirmed all events up to this one. */
  last = 0

  constructor(readonly shortStreams: number) {}

  keyOf(n: number): string {
    return isInLong(n) ? LONG : `${SHORT}${(n / 3) % this.shortStreams}`
  }

  eventOf(n: number): string {
    return this.#events[n % this.#events.length]
  }

  /** A text that only the events whose number is a multiple of `soughtEvery` have. */
  get sought(): string {
    return this.#events[0].slice(EVENT_ID.from, EVENT_ID.to)
  }

  get soughtEvery(): number {
    return this.#events.length
  }

  /** Adds the events up to `last` at full speed. It prepares each batch while the server works on the one before. */
  async fill(port: number, last: number): Promise<void> {
    const client = await WireClient.connect(port)
    const values = this.#events.map(text => Buffer.from(bulk('event') + bulk(text)))
    let sent = Promise.resolve()
    while (this.last < last) {
      const count = Math.min(FILL_BATCH, last - this.last)
      const parts = Array.from({ length: count }, () => ++this.last).flatMap(n => {
        const head = ['XADD', this.keyOf(n), `${n}-0`, 'customer', n % CUSTOMERS].map(bulk).join('')
        return [Buffer.from(`*7\r\n${head}`), values[n % values.length]]
      })
      const batch = Buffer.concat(parts)
      await sent
      sent = client.send(batch, count)
    }
    await sent
    client.close()
  }

  /** After a lost connection, this sends the same events again, and the server refuses those that it has. */
  async add(client: Client, count: number): Promise<void> {
    const addOne = (n: number): Promise<unknown> =>
      client.call('XADD', this.keyOf(n), `${n}-0`, 'customer', n % CUSTOMERS, 'event', this.eventOf(n)).catch(error => {
        if (!error.message.includes('equal or smaller')) throw error
      })
    await Promise.all(Array.from({ length: count }, (_, i) => addOne(this.last + 1 + i)))
    this.last += count
  }

  /** Returns the entry's number. */
  verify(key: string, [id, fields]: Entry): number {
    const n = numberOf(id)
    if (key !== this.keyOf(n) || fields[3] !== this.eventOf(n)) throw new Error(`entry ${id} of ${key} is wrong`)
    return n
  }
}

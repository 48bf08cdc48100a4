// The clients of a history: a producer, three groups, a replay, a scan and a probe. Each checks what it gets, and
// connects again when the server is killed.

import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../harness/client.js'
import type { Peer } from '../harness/peer.js'
import { isInLong, LONG, nextInLong, numberOf, SHORT } from './history.js'
import type { Entry, History } from './history.js'

const TICK_MS = 20
const PAGE = 1000
const REPLAYED_PER_S = 6000
const SCANNED_PER_S = 20_000
const ACKWAIT_MS = 30_000
const READ = ['COUNT', 100, 'BLOCK', 500]
const OUTAGE = /closed the connection|ECONNREFUSED|ECONNRESET|^LOADING/

type Delivery = [key: string, entries: Entry[]][] | null

export class Traffic {
  readonly #server: Peer
  readonly #history: History
  /** The groups start after this event. */
  readonly #start: number
  /** For each group, the events that it should have got and has not. */
  readonly #owed = new Map(['billing', 'shipping', 'mail'].map(group => [group, new Set<number>()]))
  #isProducing = true
  #isRunning = true
  readonly counts = { delivered: 0, replayed: 0, scanned: 0, found: 0 }
  /** The response times of a PING. */
  readonly waitsMs: number[] = []

  constructor(server: Peer, history: History) {
    this.#server = server
    this.#history = history
    this.#start = history.last
  }

  async createGroups(client: Client): Promise<void> {
    for (const group of ['billing', 'shipping']) await client.call('XGROUP', 'CREATE', LONG, group, '$')
    await client.call('XCFGSET', LONG, 'GROUP', 'shipping', 'ORDERBY', 'customer', 'ACKWAIT', ACKWAIT_MS)
    await client.call('XPREFIXSET', SHORT, 'GROUP', 'mail', 'START', '$', 'ACKWAIT', ACKWAIT_MS)
  }

  /** Resolves after stop(), and rejects when a client gets something wrong. */
  async run(eventsPerS: number): Promise<void> {
    const ofLong = (group: string, id: string) => (client: Client) =>
      client.call<Delivery>('XREADGROUP', 'GROUP', group, 'w', ...READ, 'STREAMS', LONG, id)
    const ofShort = (client: Client): Promise<Delivery> => client.call('XREADPREFIX', SHORT, 'mail', 'w', ...READ)
    await Promise.all([
      this.#repeat(this.#producer(eventsPerS)),
      // A plain group delivers nothing again by itself.
      this.#repeat(this.#worker('billing', ofLong('billing', '>')), this.#worker('billing', ofLong('billing', '0'))),
      this.#repeat(this.#worker('shipping', ofLong('shipping', '>'))),
      this.#repeat(this.#worker('mail', ofShort)),
      this.#repeat(this.#replayer()),
      this.#repeat(this.#scanner()),
      this.#repeat(client => this.#probe(client)),
    ])
  }

  /** Stops the producer, and then the others. Returns how many deliveries never came. */
  async stop(): Promise<number> {
    this.#isProducing = false
    const owed = (): number => this.#owed.values().reduce((sum, { size }) => sum + size, 0)
    for (let before = Infinity; owed() > 0 && owed() < before;) {
      before = owed()
      for (let waited = 0; waited < 2 * ACKWAIT_MS && owed() > 0; waited += TICK_MS) await sleep(TICK_MS)
    }
    this.#isRunning = false
    return owed()
  }

  async #repeat(step: (client: Client) => Promise<void>, first?: (client: Client) => Promise<void>): Promise<void> {
    while (this.#isRunning) {
      let client: Client | undefined
      try {
        client = await Client.connect(this.#server.port)
        await first?.(client)
        while (this.#isRunning) await step(client)
      } catch (error) {
        if (!OUTAGE.test((error as Error).message)) throw error
        await sleep(TICK_MS)
      } finally {
        client?.close()
      }
    }
  }

  /** It makes up for a slow reply, but not for an outage. */
  #producer(eventsPerS: number): (client: Client) => Promise<void> {
    const count = Math.ceil((eventsPerS * TICK_MS) / 1000)
    let [dueMs, announced] = [0, this.#start]
    return async client => {
      dueMs = Math.max(dueMs + TICK_MS, performance.now() - 1000)
      await sleep(Math.max(dueMs - performance.now(), 0))
      if (!this.#isProducing && announced === this.#history.last) return
      while (announced < this.#history.last + count) {
        const n = ++announced
        for (const [group, owed] of this.#owed) if (isInLong(n) === (group !== 'mail')) owed.add(n)
      }
      await this.#history.add(client, count)
    }
  }

  #worker(group: string, read: (client: Client) => Promise<Delivery>): (client: Client) => Promise<void> {
    const finish = ([key, entries]: [string, Entry[]], client: Client): Promise<unknown> | undefined => {
      for (const entry of entries) {
        if (this.#owed.get(group)!.delete(this.#history.verify(key, entry))) this.counts.delivered++
      }
      return entries.length === 0 ? undefined : client.call('XACK', key, group, ...entries.map(([id]) => id))
    }
    return async client => {
      await Promise.all(((await read(client)) ?? []).map(stream => finish(stream, client)))
    }
  }

  /** Reads the long stream again and again. Only retention may cause a gap. */
  #replayer(): (client: Client) => Promise<void> {
    let next = 1
    return async client => {
      const pace = sleep((1000 * PAGE) / REPLAYED_PER_S)
      const confirmed = this.#history.last
      const entries = await client.call<Entry[]>('XRANGE', LONG, next, '+', 'COUNT', PAGE)
      for (const entry of entries) {
        const n = this.#history.verify(LONG, entry)
        if (n !== next && (await firstOf(client, LONG)) < n) throw new Error(`the replay lacks event ${next}`)
        next = nextInLong(n)
      }
      this.counts.replayed += entries.length
      if (entries.length < PAGE && next <= confirmed) throw new Error(`the replay ends before event ${next}`)
      if (entries.length < PAGE) next = 1
      await pace
    }
  }

  /** Searches the long stream, and after each call some short ones. */
  #scanner(): (client: Client) => Promise<void> {
    const { sought, soughtEvery, shortStreams } = this.#history
    let [from, short] = [0, 0]
    const scan = async (client: Client, key: string, start: number): Promise<number> => {
      const end = this.#history.last
      const [next, entries] = await client.call<[string | null, Entry[]]>('XSCAN', key, start, end, 'CONTAINS', sought)
      const found = new Set(entries.map(entry => this.#history.verify(key, entry)))
      const [first, to] = [Math.max(start, await firstOf(client, key)), next === null ? end + 1 : numberOf(next)]
      for (let n = Math.ceil(first / soughtEvery) * soughtEvery; n < to; n += soughtEvery) {
        if (this.#history.keyOf(n) === key && !found.has(n)) throw new Error(`the scan missed event ${n}`)
      }
      this.counts.found += found.size
      const scanned = Math.max(to - first, 0) * (key === LONG ? 2 / 3 : 1 / 3 / shortStreams)
      this.counts.scanned += scanned
      await sleep((1000 * scanned) / SCANNED_PER_S)
      return next === null ? 0 : to
    }
    return async client => {
      from = await scan(client, LONG, from)
      for (let i = 0; i < 32; i++) await scan(client, `${SHORT}${short++ % shortStreams}`, 0)
    }
  }

  async #probe(client: Client): Promise<void> {
    const sentMs = performance.now()
    await client.call('PING')
    this.waitsMs.push(performance.now() - sentMs)
    await sleep(TICK_MS)
  }
}

async function firstOf(client: Client, key: string): Promise<number> {
  const [first] = await client.call<Entry[]>('XRANGE', key, '-', '+', 'COUNT', 1)
  return first === undefined ? Infinity : numberOf(first[0])
}

// One queue of the memory backend.
// Invariants: (1) a message stands in exactly one state; (2) idle messages are fetched by their time of enqueuing,
// which a return to idle does not change unless it is delayed.

import type { ExpirationPolicy } from './expiration.js'
import { STATE_AFTER } from './queue-backend.js'
import type {
  DeliveredMessage,
  QueueCounts,
  QueueExpiry,
  QueueSettings,
  Receipt,
  SettleOutcome,
  SettleStep,
  StoredMessage,
} from './queue-backend.js'
import type { FoundState, MessageState } from './queue-errors.js'

interface Entry {
  readonly uid: number
  readonly message: StoredMessage
  readonly enqueuedUs: number
  state: MessageState
  /** Time of the step into `state`; of idle messages that of enqueuing, or the end of their delay. */
  sinceUs: number
  deliveryCount: number
}

export class MemoryQueue {
  readonly #entries = new Map<number, Entry>()
  /** Uids of idle messages, in the order of their `sinceUs`. */
  #idle: number[] = []
  #lastUid = 0
  constructor(
    public settings: QueueSettings,
    public watermark: number,
  ) {}

  enqueue(messages: readonly StoredMessage[], watermark: number, tick: () => number): void {
    for (const message of messages) {
      const uid = ++this.#lastUid
      const enqueuedUs = tick()
      const entry: Entry = { uid, message, enqueuedUs, state: 'idle', sinceUs: enqueuedUs, deliveryCount: 0 }
      this.#entries.set(uid, entry)
      this.#toIdle(entry)
    }
    this.watermark = watermark
  }

  fetch(count: number, nowUs: number): DeliveredMessage[] {
    return this.#idle.splice(0, Math.min(count, this.#idleThrough(nowUs))).map(uid => {
      const entry = this.#entries.get(uid)!
      entry.state = 'consuming'
      entry.deliveryCount++
      entry.sinceUs = nowUs
      return delivered(entry)
    })
  }

  dueInMs(nowUs: number): number | undefined {
    const first = this.#entries.get(this.#idle[0])
    return first && Math.max(Math.ceil((first.sinceUs - nowUs) / 1000), 0)
  }

  settle(step: SettleStep, receipts: readonly Receipt[], nowUs: number): SettleOutcome[] {
    return receipts.map(receipt => {
      const { uid, delayMs, isUnseen } = receipt
      const entry = this.#entries.get(uid)
      const found = foundState(entry, receipt)
      if (entry === undefined || found !== undefined) return { done: false, found: found ?? 'gone' }
      entry.state = STATE_AFTER[step]
      if (isUnseen) entry.deliveryCount--
      if (step === 'release') this.#toIdle(entry, delayMs ? nowUs + delayMs * 1000 : undefined)
      else entry.sinceUs = nowUs
      return { done: true, receiptUs: nowUs }
    })
  }

  returnExpired(nowUs: number, limit: number): number {
    const cutoffUs = nowUs - this.settings.leaseMs * 1000
    let returned = 0
    for (const entry of this.#entries.values()) {
      if (returned === limit) break
      if (entry.state !== 'consuming' || entry.sinceUs > cutoffUs) continue
      this.#toIdle(entry)
      returned++
    }
    return returned
  }

  expire(policy: ExpirationPolicy, cursor: number, limit: number, nowUs: number): QueueExpiry {
    let removed = 0
    let looked = 0
    for (const entry of this.#entries.values()) {
      if (entry.uid <= cursor) continue
      if (!isDue(policy, entry, nowUs, this.#lastUid)) break
      if (looked++ === limit) return { removed, next: entry.uid - 1 }
      if (entry.state === 'consuming') continue
      this.#entries.delete(entry.uid)
      if (entry.state === 'idle') this.#idle.splice(this.#idle.indexOf(entry.uid), 1)
      removed++
    }
    return { removed, next: undefined }
  }

  counts(): QueueCounts {
    const counts = { total: this.#entries.size, idle: 0, consuming: 0, confirmed: 0, dropped: 0 }
    for (const { state } of this.#entries.values()) counts[state]++
    return counts
  }

  list(state: MessageState, limit: number): DeliveredMessage[] {
    return [...this.#entries.values()]
      .filter(entry => entry.state === state)
      .sort((a, b) => a.sinceUs - b.sinceUs)
      .slice(0, limit)
      .map(delivered)
  }

  #toIdle(entry: Entry, dueUs = entry.enqueuedUs): void {
    entry.state = 'idle'
    entry.sinceUs = dueUs
    this.#idle.splice(this.#idleThrough(dueUs), 0, entry.uid)
  }

  /** How many idle messages are due at `timeUs`. */
  #idleThrough(timeUs: number): number {
    let [low, high] = [0, this.#idle.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#entries.get(this.#idle[middle])!.sinceUs <= timeUs) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Why this delivery cannot be settled, or undefined when it can. */
function foundState(entry: Entry | undefined, { receiptUs, fallbackCount }: Receipt): FoundState | undefined {
  if (entry === undefined) return 'gone'
  if (entry.state !== 'consuming') return entry.state
  const isSameDelivery = entry.deliveryCount === fallbackCount && entry.enqueuedUs < receiptUs
  return entry.sinceUs === receiptUs || isSameDelivery ? undefined : 'redelivered'
}

function isDue(policy: ExpirationPolicy, entry: Entry, nowUs: number, lastUid: number): boolean {
  if (policy.kind === 'never') return false
  if (policy.kind === 'last') return entry.uid <= lastUid - policy.count
  return entry.message.publishedUs <= nowUs - policy.seconds * 1e6
}

function delivered({ uid, message, enqueuedUs, sinceUs, deliveryCount }: Entry): DeliveredMessage {
  const { publishedUs, body, uid: storageUid } = message
  return { uid, receiptUs: sinceUs, storageUid, publishedUs, enqueuedUs, deliveryCount, body: Buffer.from(body) }
}

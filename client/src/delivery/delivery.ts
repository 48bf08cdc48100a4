// The state machine of one delivery, from its read until the server has confirmed its outcome. It has no socket and no
// timer: the state names the request that is due, and the caller reports the reply. See docs/internals/delivery.md.
//
// Invariants: (1) the state changes only along NEXT, so a handler starts at most once and an outcome never changes;
// (2) only a success or a cancellation is acknowledged; (3) a success is settled only by the reply to its
// acknowledgement; (4) a handler starts only while the lease is held; (5) a lost delivery is neither nacked nor
// returned, because that could end the entry's next delivery.

import assert from 'node:assert'
import type { Mutable } from 'millrace-shared/mutable'
import type { Failure } from './arguments.js'
import { reasonOf } from './error-texts.js'

export type State = 'waiting' | 'running' | 'acking' | 'nacking' | 'returning' | 'settled'

/** Whether the consumer still has the entry. A lease is doubted when its extensions got no reply for all of ACKWAIT. */
export type Lease = 'held' | 'doubted' | 'lost' | 'cancelled'

/** How a handler has ended for one entry. */
export type Verdict =
  | { readonly kind: 'succeeded' }
  | { readonly kind: 'failed'; readonly error: Error; readonly failure?: Failure }
  | { readonly kind: 'interrupted' }

export const SUCCEEDED: Verdict = { kind: 'succeeded' }
export const INTERRUPTED: Verdict = { kind: 'interrupted' }

const NEXT: Record<State, readonly State[]> = {
  waiting: ['running', 'returning', 'acking', 'settled'],
  running: ['acking', 'nacking', 'returning', 'settled'],
  acking: ['acking', 'settled'],
  nacking: ['settled'],
  returning: ['settled'],
  settled: [],
}

/** The flags of WITHDELIVERY. */
const LAST_ATTEMPT = 1
const FOLLOWS_TIMEOUT = 2
/** The replies of XEXTEND, besides 0. */
const EXTENDED = 1
const CANCELLED = -1

/** The outcomes that the server has not confirmed, for the deliveries of one primary. */
export class Unconfirmed {
  count = 0
  bytes = 0
  /** The outcomes whose request has failed. */
  overdue = 0
  /** The quickest confirmation or probe since the last failed read. Slower ones have also waited in queues. */
  quickestMs = Infinity
}

export interface Stream {
  /** The key on the server, including the client's `keyPrefix`. */
  readonly key: Buffer
  /** `key` decoded as Latin-1, which is unique even for binary keys. Empty if the consumer reads no other stream. */
  readonly identity: string
  /** Without the client's `keyPrefix`. */
  readonly name: string
  readonly unconfirmed: Unconfirmed
}

export interface DeliveryOwner {
  moved(delivery: Delivery, from: State): void
}

/** The call of a handler that a delivery belongs to. */
export interface Holder {
  /** When `timeoutMs` expires, by the monotonic clock. */
  readonly deadlineMs: number
  /** The delivery's lease is no longer held. */
  revoked(delivery: Delivery): void
}

/** What a delivery sends to its job's record. An empty text sends nothing. */
export interface RecordReport {
  result: string
  progress: string
  /** Of the handler's error. */
  stack?: string | undefined
  /** The server has confirmed the success. */
  completed(): void
}

/** Whether a delivery in this state has an outcome that the server has yet to confirm. */
export function isUnconfirmed(state: State): boolean {
  return state !== 'waiting' && state !== 'running' && state !== 'settled'
}

export class Delivery {
  /** Identifies the entry across all streams. */
  readonly identity: string
  /** The size of the fields, and of a job's result. */
  bytes = 0
  holder: Holder | undefined = undefined
  /** The object that stands for this delivery in the application. */
  view: object | undefined = undefined
  report: RecordReport | undefined = undefined
  /** When its job was added, in Unix ms, if the server has told that. */
  addedMs: number | undefined = undefined
  /** The error of an invalid nack. The handler may ignore it, but its return is then no success. */
  refusedNack: Error | undefined = undefined
  readonly state: State = 'waiting'
  readonly lease: Lease = 'held'
  readonly number: number
  /** The server's ACKWAIT runs from about this time, by the monotonic clock. */
  readonly renewedMs: number
  /** Undefined until the handler has ended, and for a delivery that never started. */
  readonly verdict: Verdict['kind'] | undefined = undefined
  readonly failure: { readonly options: Failure; readonly error: Error } | undefined = undefined
  /** The request that is due has failed at least once. */
  readonly isOverdue: boolean = false
  /** The delivery was lost for another cause than a timeout, so its handler must stop. */
  readonly isWithdrawn: boolean = false
  /** The server may already have ended this delivery, so the request that is due could meet the next delivery. */
  readonly mayHaveArrived: boolean = false
  /** The acknowledgement in flight may have run before the delivery that this one has taken over. */
  #mustAckAgain = false

  /**
   * @param number the delivery count
   * @param receivedMs by the monotonic clock
   */
  constructor(
    private readonly owner: DeliveryOwner,
    readonly stream: Stream,
    readonly id: string,
    readonly rawFields: readonly Buffer[],
    number: number,
    private readonly flags: number,
    readonly receivedMs: number,
  ) {
    this.identity = stream.identity === '' ? id : `${id} ${stream.identity}`
    this.number = number
    this.renewedMs = receivedMs
    for (const word of rawFields) this.bytes += word.length
  }

  /** Whether the request that is due is repeated or late, so that the entry may have been delivered again. */
  get mayMeetNext(): boolean {
    return this.isOverdue || this.lease !== 'held'
  }

  get isLast(): boolean {
    return (this.flags & LAST_ATTEMPT) !== 0
  }

  /** True for a last attempt after a timeout: this entry, or one that ran beside it, may have crashed a process. */
  get mustRunAlone(): boolean {
    return this.isLast && (this.flags & FOLLOWS_TIMEOUT) !== 0
  }

  /** Whether the delivery has failed, and the entry gets no retry. */
  get hasFailedForGood(): boolean {
    const options = this.failure?.options
    return options !== undefined && (options.mode === 'fatal' || (this.isLast && options.mode !== 'silent'))
  }

  /** Whether an ordinary failure is due, which leads to a retry. It can wait to share a request with others. */
  get awaitsRetry(): boolean {
    return this.state === 'nacking' && !this.isLast && (this.failure!.options.mode ?? 'fail') === 'fail'
  }

  /** Decodes only the value of the field `name`, which must be ASCII. */
  field(name: string): string | undefined {
    const words = this.rawFields
    for (let i = words.length - 2; i >= 0; i -= 2) {
      if (spells(words[i], name)) return words[i + 1].toString()
    }
    return undefined
  }

  /** False if the handler must not run, because the lease has ended. The delivery is then disposed of. */
  start(): boolean {
    assert(this.state === 'waiting', 'a delivery starts at most once')
    if (this.lease === 'held') this.#move('running')
    else this.giveBack()
    return this.lease === 'held'
  }

  /** Returns a delivery to the group before its handler has started. */
  giveBack(): void {
    assert(this.state === 'waiting', 'only an unstarted delivery is given back')
    this.#move(this.#unlessRevoked('returning'))
  }

  finish(this: Mutable<Delivery>, verdict: Verdict): void {
    assert(this.state === 'running', 'a delivery has one verdict')
    this.verdict = verdict.kind
    if (verdict.kind === 'succeeded' && this.lease !== 'cancelled') {
      this.bytes += this.report?.result.length ?? 0
      return this.#move('acking')
    }
    const next = this.#unlessRevoked(verdict.kind === 'failed' ? 'nacking' : 'returning')
    if (verdict.kind !== 'failed' || next !== 'nacking') return this.#move(next)
    const { error, failure = { reason: reasonOf(error) } } = verdict
    this.failure = { options: failure, error }
    this.#move('nacking')
  }

  /** The server has carried out the request that was due, or will never do so. */
  answered(): void {
    assert(isUnconfirmed(this.state), 'a reply belongs to a request')
    const next = this.#mustAckAgain ? 'acking' : 'settled'
    this.#mustAckAgain = false
    this.#move(next)
  }

  /** The request that is due has failed, and will be sent again. */
  unanswered(this: Mutable<Delivery>, mayHaveArrived: boolean): void {
    assert(isUnconfirmed(this.state), 'a failure belongs to a request')
    if (!this.isOverdue) this.stream.unconfirmed.overdue++
    this.isOverdue = true
    this.mayHaveArrived ||= mayHaveArrived
  }

  /** Takes the reply of an XEXTEND that was sent at `sentMs`. */
  extended(this: Mutable<Delivery>, reply: number, sentMs: number): void {
    if (reply !== EXTENDED) return this.revoke(reply === CANCELLED ? 'cancelled' : 'lost')
    this.renewedMs = Math.max(this.renewedMs, sentMs)
    if (this.lease === 'doubted') this.lease = 'held'
  }

  revoke(this: Mutable<Delivery>, lease: Exclude<Lease, 'held'>): void {
    const before = this.lease
    if (this.state === 'settled' || before === 'lost' || before === 'cancelled') return
    this.lease = lease
    if (!isUnconfirmed(this.state)) return before === 'held' ? this.holder?.revoked(this) : undefined
    if (lease === 'lost' && this.verdict !== 'succeeded') this.#move('settled')
  }

  /** The entry has been delivered again, as `next`. */
  supersede(this: Mutable<Delivery>, next: Delivery): void {
    // A timeout raises the number, and the flag tells only how the delivery just before `next` has ended.
    const steps = next.number - this.number
    this.isWithdrawn = steps <= 0 || (steps === 1 && (next.flags & FOLLOWS_TIMEOUT) === 0)
    this.revoke('lost')
  }

  /** A success takes the lease of the entry's next delivery, which then need not run, or run on. */
  takeOver(this: Mutable<Delivery>, next: Mutable<Delivery>): void {
    assert(this.verdict === 'succeeded' && next.verdict === undefined, 'only a success replaces a delivery')
    // Only a rewind delivers an acknowledged entry again, and the count then starts anew.
    this.#mustAckAgain ||= this.state === 'acking' && next.number === 1
    this.number = next.number
    this.renewedMs = next.renewedMs
    this.lease = next.lease
    next.isWithdrawn = true
    next.revoke('lost')
  }

  /** A running copy, for the application's own answer to a delivery that already has a verdict. */
  reopened(): Delivery {
    const copy: Mutable<Delivery> = new Delivery(
      this.owner,
      this.stream,
      this.id,
      this.rawFields,
      this.number,
      this.flags,
      this.receivedMs,
    )
    copy.state = 'running'
    copy.lease = this.lease
    return copy
  }

  /** The acknowledgement of a cancelled entry frees its ORDERBY value. */
  #unlessRevoked(state: State): State {
    return this.lease === 'cancelled' ? 'acking' : this.lease === 'lost' ? 'settled' : state
  }

  #move(this: Mutable<Delivery>, to: State): void {
    const from = this.state
    const hasSucceeded = this.verdict === 'succeeded'
    assert(NEXT[from].includes(to), 'a delivery changes its state only along NEXT')
    if (to === 'running') assert(this.lease === 'held', 'a handler starts under a lease')
    else if (to === 'acking') assert(hasSucceeded || this.lease === 'cancelled', 'a failed job is not acknowledged')
    else if (to === 'settled') assert(!hasSucceeded || from === 'acking', 'a success is kept until the server has it')
    else assert(this.lease !== 'lost', 'a lost delivery is left to its next owner')
    const { unconfirmed } = this.stream
    const change = Number(isUnconfirmed(to)) - Number(isUnconfirmed(from))
    unconfirmed.count += change
    unconfirmed.bytes += change * this.bytes
    if (this.isOverdue) unconfirmed.overdue--
    this.isOverdue = false
    this.state = to
    this.owner.moved(this, from)
  }
}

/** Decoding a short Buffer costs much more than this loop. */
function spells(word: Buffer, name: string): boolean {
  if (word.length !== name.length) return false
  for (let i = 0; i < name.length; i++) if (word[i] !== name.charCodeAt(i)) return false
  return true
}

/** The sets of items that have the same name, each in the given order. */
export function grouped<Item>(items: Iterable<Item>, nameOf: (item: Item) => string): Item[][] {
  const sets = new Map<string, Item[]>()
  for (const item of items) {
    const name = nameOf(item)
    const alike = sets.get(name)
    if (alike === undefined) sets.set(name, [item])
    else alike.push(item)
  }
  return [...sets.values()]
}

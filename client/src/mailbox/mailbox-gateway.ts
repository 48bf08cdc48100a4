// Follows the mailboxes of many users, and hands each user's events to a listener.
//
// A follower is in one of three states. It is *fed*: its events come through the store's feed. It is *idle*:
// a poll of its shard's watermarks finds when it is behind. Or it is *pulling*, after which it is offered to the feed
// again. Whatever the feed cannot serve becomes idle, so the pull decides every error, and is the only fallback.
//
// Invariant: a listener gets each event after the follower's cursor once and in order, and none while it is busy.

import { pause } from '../common/waiting.js'
import type { Cursor, CursorSigner } from './cursor.js'
import { isLasting } from './failures.js'
import { laneOf } from './lane.js'
import { Malformed, Rebuilding } from './mailbox-error.js'
import { beforeEpoch, seqAt } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import type { Feed, FeedMember, MailboxStore, ScannedEvent } from './mailbox-store.js'
import { checkOptions } from './options.js'
import type { ShardWatermarks } from './watermarks.js'

const POLL_MS = 50
const PULLS_MAX = 64
const PULL_LIMIT = 256

export interface MailboxListener {
  /**
   * `token()` signs the position after these events. If the listener returns a promise, it gets no further events until
   * that resolves. If it throws or rejects, the following ends.
   */
  onEvents(events: readonly ScannedEvent[], token: () => string): unknown
  /** The following has ended, with an error of `pull` or of `onEvents`. */
  onError(error: unknown): void
}

export interface Following {
  close(): void
}

export interface GatewayOptions {
  /** Gets the errors after which the gateway tries again, such as those of a broken connection. */
  readonly onRetry?: (error: unknown) => void
}

export interface MailboxGateway {
  /** Any number of listeners may follow one user. @throws BadToken; Malformed for other arguments, and after close() */
  follow(user: string, token: string, listener: MailboxListener): Following
  /** Ends all followings, and closes the gateway's connections. */
  close(): void
}

/** The events behind a cursor, and the cursor behind them. */
export interface Page {
  readonly events: readonly ScannedEvent[]
  readonly cursor: Cursor
  readonly isCaughtUp: boolean
}

export interface ShardPosition extends ShardWatermarks {
  readonly epochId: string | undefined
}

interface Source {
  readonly store: MailboxStore
  readonly signer: CursorSigner
  page(user: string, cursor: Cursor, limit: number): Promise<Page>
  watermarks(shard: number): Promise<ShardPosition>
  /** A feed shows no watermarks, so only its events tell how far they had come before a regression. */
  delivered(shard: number, seq: MailboxSeq): void
}

interface Follower extends FeedMember {
  cursor: Cursor
  readonly listener: MailboxListener
  /** The listener's promise, until it has settled. */
  busy?: Promise<void> | undefined
  isClosed?: boolean
}

export class Gateway implements MailboxGateway {
  readonly #source: Source
  readonly #onRetry: (error: unknown) => void
  readonly #feed: Feed<Follower> | undefined
  /** By shard. A shard is polled for as long as it is here. */
  readonly #idle = new Map<number, Set<Follower>>()
  readonly #behind = new Set<Follower>()
  readonly #stop = new AbortController()
  #pulls = 0

  constructor(source: Source, options: GatewayOptions) {
    checkOptions(options, ['onRetry'])
    const { onRetry } = options
    if (onRetry !== undefined && typeof onRetry !== 'function') throw new Malformed('onRetry must be a function')
    this.#source = source
    this.#onRetry = error => void (this.#stop.signal.aborted || queueMicrotask(() => onRetry?.(error)))
    this.#feed = source.store.openFeed?.<Follower>({
      onEvents: (follower, events) => {
        if (follower.busy === undefined) {
          return this.#deliver(follower, events, { ...follower.cursor, lastApplied: events[events.length - 1].seq })
        }
        this.#feed!.delete(follower)
        this.#pullLater(follower)
      },
      onDropped: (follower, covered) => {
        if (covered !== undefined && covered > follower.cursor.lastApplied) {
          follower.cursor = { ...follower.cursor, lastApplied: covered }
        }
        this.#rest(follower)
      },
      onFailed: (follower, error) => this.#fail(follower, error),
      onError: this.#onRetry,
    })
  }

  follow(user: string, token: string, listener: MailboxListener): Following {
    if (this.#stop.signal.aborted) throw new Malformed('the gateway is closed')
    if (typeof user !== 'string') throw new Malformed('a user is named by a string')
    if (typeof listener?.onEvents !== 'function' || typeof listener.onError !== 'function') {
      throw new Malformed('a listener needs the functions onEvents and onError')
    }
    const follower = { user, cursor: this.#source.signer.verify(user, token), listener }
    if (!this.#feed?.add(follower)) this.#pullLater(follower)
    return { close: () => this.#end(follower) }
  }

  close(): void {
    this.#stop.abort()
    this.#feed?.close()
    this.#behind.clear()
    this.#idle.clear()
  }

  #isOpen(follower: Follower): boolean {
    return follower.isClosed !== true && !this.#stop.signal.aborted
  }

  #end(follower: Follower): void {
    follower.isClosed = true
    this.#feed?.delete(follower)
    this.#idle.get(follower.cursor.shard)?.delete(follower)
    this.#behind.delete(follower)
  }

  #fail(follower: Follower, error: unknown): void {
    if (!this.#isOpen(follower)) return
    this.#end(follower)
    // What the listener throws here must not stop the other users' events.
    queueMicrotask(() => follower.listener.onError(error))
  }

  #deliver(follower: Follower, events: readonly ScannedEvent[], cursor: Cursor): void {
    follower.cursor = cursor
    if (events.length === 0 || !this.#isOpen(follower)) return
    this.#source.delivered(cursor.shard, events[events.length - 1].seq)
    try {
      const result = follower.listener.onEvents(events, () => this.#source.signer.sign(follower.user, cursor))
      if (typeof (result as PromiseLike<unknown> | undefined)?.then !== 'function') return
      follower.busy = Promise.resolve(result).then(
        () => (follower.busy = undefined),
        error => this.#fail(follower, error),
      )
    } catch (error) {
      this.#fail(follower, error)
    }
  }

  #pullLater(follower: Follower): void {
    if (!this.#isOpen(follower)) return
    if (follower.busy !== undefined) return void follower.busy.then(() => this.#pullLater(follower))
    this.#behind.add(follower)
    if (this.#pulls < PULLS_MAX) void this.#pullInTurns()
  }

  /** A follower that is still behind after one page queues again, so a deep backlog starves nobody. */
  async #pullInTurns(): Promise<void> {
    this.#pulls++
    for (const follower of this.#behind) {
      this.#behind.delete(follower)
      try {
        const { events, cursor, isCaughtUp } = await this.#source.page(follower.user, follower.cursor, PULL_LIMIT)
        this.#deliver(follower, events, cursor)
        if (!isCaughtUp) this.#pullLater(follower)
        else if (this.#isOpen(follower) && !this.#feed?.add(follower)) this.#rest(follower)
      } catch (error) {
        if (isLasting(error) && !(error instanceof Rebuilding)) this.#fail(follower, error)
        else {
          this.#onRetry(error)
          this.#rest(follower)
        }
      }
    }
    this.#pulls--
  }

  #rest(follower: Follower): void {
    if (!this.#isOpen(follower)) return
    const { shard } = follower.cursor
    const idle = this.#idle.get(shard)
    if (idle !== undefined) idle.add(follower)
    else void this.#poll(shard, new Set([follower]))
  }

  async #poll(shard: number, idle: Set<Follower>): Promise<void> {
    this.#idle.set(shard, idle)
    for (await pause(POLL_MS); idle.size > 0 && !this.#stop.signal.aborted; await pause(POLL_MS)) {
      let marks: ShardPosition | undefined
      try {
        marks = await this.#source.watermarks(shard)
      } catch (error) {
        // A pull tells each follower of an error of the shard.
        if (!isLasting(error)) {
          this.#onRetry(error)
          continue
        }
      }
      for (const follower of idle) {
        if (marks !== undefined && isCurrent(follower, marks)) continue
        idle.delete(follower)
        this.#pullLater(follower)
      }
    }
    this.#idle.delete(shard)
  }
}

function isCurrent({ user, cursor }: Follower, { epoch, epochId, isUniform, lanes }: ShardPosition): boolean {
  const watermark = seqAt(epoch, lanes[isUniform ? 0 : laneOf(user)]?.w ?? -1) ?? beforeEpoch(epoch)
  return cursor.shardEpoch === epoch && cursor.epochId === epochId && cursor.lastApplied >= watermark
}

// Follows the mailboxes of many users, and hands each user's events to a listener.
//
// A new follower *pulls* until it has caught up. It is then *fed* by the store's feed, or else it is *idle*: a poll of
// its shard's watermarks finds when it is behind. Whatever the feed cannot serve becomes idle, so the pull decides
// every error, and is the only fallback.
//
// Invariant: a listener gets each event after the follower's cursor once and in order, and none while it is busy.

import { Followers } from '../common/followers.js'
import type { Follower as AnyFollower } from '../common/followers.js'
import { pause } from '../common/waiting.js'
import type { Cursor, CursorSigner } from './cursor.js'
import { isLasting } from './failures.js'
import { laneOf } from './lane.js'
import { Malformed, Rebuilding } from './mailbox-error.js'
import { positionIn } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import type { Feed, FeedMember, MailboxStore, ScannedEvent } from './mailbox-store.js'
import { checkOptions } from './options.js'
import type { ShardWatermarks } from './watermarks.js'

const POLL_MS = 50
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

export type MailboxGateway = Pick<Gateway, 'follow' | 'close'>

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

interface Follower extends AnyFollower, FeedMember {
  cursor: Cursor
  readonly listener: MailboxListener
}

export class Gateway {
  readonly #source: Source
  readonly #onRetry: (error: unknown) => void
  readonly #feed: Feed<Follower> | undefined
  /** By shard. A shard is polled for as long as it is here. */
  readonly #idle = new Map<number, Set<Follower>>()
  readonly #followers = new Followers<Follower>({
    pull: follower => this.#pull(follower),
    queueOf: ({ cursor }) => this.#source.store.upkeep?.serverOf?.(cursor.shard) ?? '',
    onEnded: follower => {
      this.#feed?.delete(follower)
      this.#idle.get(follower.cursor.shard)?.delete(follower)
    },
    onFailed: (follower, error) => follower.listener.onError(error),
  })

  constructor(source: Source, options: GatewayOptions) {
    checkOptions(options, ['onRetry'])
    const { onRetry } = options
    if (onRetry !== undefined && typeof onRetry !== 'function') throw new Malformed('onRetry must be a function')
    this.#source = source
    this.#onRetry = error => void (this.#followers.isClosed || queueMicrotask(() => onRetry?.(error)))
    this.#feed = source.store.openFeed?.<Follower>({
      onEvents: (follower, events) => {
        if (follower.busy === undefined) {
          return this.#deliver(follower, events, { ...follower.cursor, lastApplied: events[events.length - 1].seq })
        }
        this.#feed!.delete(follower)
        this.#followers.pullLater(follower)
      },
      onDropped: (follower, covered) => {
        if (covered !== undefined && covered > follower.cursor.lastApplied) {
          follower.cursor = { ...follower.cursor, lastApplied: covered }
        }
        this.#rest(follower)
      },
      onFailed: (follower, error) => this.#followers.fail(follower, error),
      onError: this.#onRetry,
    })
  }

  /** Any number of listeners may follow one user. @throws BadToken; Malformed for other arguments, and after close() */
  follow(user: string, token: string, listener: MailboxListener): Following {
    if (this.#followers.isClosed) throw new Malformed('the gateway is closed')
    if (typeof user !== 'string') throw new Malformed('a user is named by a string')
    if (typeof listener?.onEvents !== 'function' || typeof listener.onError !== 'function') {
      throw new Malformed('a listener needs the functions onEvents and onError')
    }
    const follower = { user, cursor: this.#source.signer.verify(user, token), listener }
    this.#followers.pullLater(follower)
    return { close: this.#followers.closerOf(follower) }
  }

  /** Ends all followings, and closes the gateway's connections. */
  close(): void {
    this.#followers.close()
    this.#feed?.close()
    this.#idle.clear()
  }

  #deliver(follower: Follower, events: readonly ScannedEvent[], cursor: Cursor): void {
    follower.cursor = cursor
    if (events.length === 0) return
    this.#followers.call(follower, () => {
      this.#source.delivered(cursor.shard, events[events.length - 1].seq)
      return follower.listener.onEvents(events, () => this.#source.signer.sign(follower.user, cursor))
    })
  }

  async #pull(follower: Follower): Promise<void> {
    try {
      const { events, cursor, isCaughtUp } = await this.#source.page(follower.user, follower.cursor, PULL_LIMIT)
      this.#deliver(follower, events, cursor)
      if (!isCaughtUp) this.#followers.pullLater(follower)
      else if (this.#followers.isOpen(follower) && !this.#feed?.add(follower)) this.#rest(follower)
    } catch (error) {
      if (isLasting(error) && !(error instanceof Rebuilding)) throw error
      this.#onRetry(error)
      this.#rest(follower)
    }
  }

  #rest(follower: Follower): void {
    if (!this.#followers.isOpen(follower)) return
    const { shard } = follower.cursor
    const idle = this.#idle.get(shard)
    if (idle !== undefined) idle.add(follower)
    else void this.#poll(shard, new Set([follower]))
  }

  async #poll(shard: number, idle: Set<Follower>): Promise<void> {
    this.#idle.set(shard, idle)
    for (await pause(POLL_MS); idle.size > 0 && !this.#followers.isClosed; await pause(POLL_MS)) {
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
        this.#followers.pullLater(follower)
      }
    }
    this.#idle.delete(shard)
  }
}

function isCurrent({ user, cursor }: Follower, { epoch, epochId, isUniform, lanes }: ShardPosition): boolean {
  const watermark = positionIn(epoch, lanes[isUniform ? 0 : laneOf(user)]?.w)
  return cursor.shardEpoch === epoch && cursor.epochId === epochId && cursor.lastApplied >= watermark
}

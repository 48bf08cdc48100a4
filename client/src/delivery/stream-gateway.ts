// Follows plain streams for many listeners.
//
// A follower pulls pages of its own until it has caught up, and only then joins the share of its key. It leaves for a
// pull again whenever a report does not simply continue from its position, so the pull decides every error.
//
// Invariant: a follower's position passes an entry only after its listener has got that entry, or is owed a gap.

import { checkArity, checkNames, checkStrings } from '../common/call-checks.js'
import { asError, Events, isThenable } from '../common/events.js'
import { Links } from '../common/follow-links.js'
import type { Link, Report, Share } from '../common/follow-links.js'
import { Followers } from '../common/followers.js'
import type { Follower as AnyFollower } from '../common/followers.js'
import type { RedisTarget } from '../common/redis-client.js'
import { pause } from '../common/waiting.js'
import { UsageError } from 'millrace-shared/usage-error'
import { isCertificateError } from './error-kinds.js'
import type { AnyPayload, TextFields } from './payload.js'
import { RenewedConnection } from './renewed-connection.js'
import { idOf, nodeOf, positionOf, readEntry, readPage } from './stream-pages.js'
import type { Page, Position, ReadEntry } from './stream-pages.js'
import { untraced } from './tracing.js'

const RETRY_MS = 50
const LASTING = /^(NOPERM|NOAUTH|WRONGPASS|WRONGTYPE|CORRUPT|ERR DB index) /

export interface StreamGatewayOptions {
  /** The gateway opens its own connections with these settings. */
  readonly redis: RedisTarget
}

export interface StreamEntry<Payload = AnyPayload> {
  readonly id: string
  /** Decoded as UTF-8. */
  readonly fields: TextFields<Payload>
}

/** If `onEntries` or `onGap` returns a promise, the next call waits for it. If it throws, the following ends. */
export interface StreamListener<Payload = AnyPayload> {
  onEntries(entries: StreamEntry<Payload>[]): unknown
  /** Entries after the last delivered one may be gone. Without this function, the gateway emits an 'error'. */
  onGap?(): unknown
  /** The following has ended. Without this function, the gateway emits the error. */
  onError?(error: Error): void
}

export interface StreamFollowing {
  /** The ID after which the listener starts, once `'$'` is resolved. Undefined if the following has ended before. */
  readonly ready: Promise<string | undefined>
  close(): void
}

interface Follower extends AnyFollower {
  readonly key: string
  readonly listener: StreamListener
  /** Undefined until `'$'` is resolved. */
  position: Position | undefined
  isOwedGap: boolean
  /** The stream ended before the position, so the entries that arrive up to there are new ones, and are gaps. */
  isAhead: boolean
}

/** The last entry that a share has been given, and when. */
interface Progress {
  position: Position
  movedMs: number
}

type StreamShare = Share<Follower, Progress>

export class StreamGateway extends Events<{ error: Error }> {
  readonly #connection: RenewedConnection
  /** The pulls under way, by position and key. After an outage, all listeners of a key want the same page. */
  readonly #pages = new Map<string, Promise<Page>>()
  /** What resolves `ready` for the followers that wait for `'$'`. */
  readonly #starting = new Map<Follower, (id?: string) => void>()
  readonly #followers = new Followers<Follower>({
    pull: follower => this.#pull(follower),
    // Until '$' is resolved, new entries pass its listener by. So it must not wait for others to catch up.
    queueOf: ({ key, position }) => this.#connection.current.primaryAddress(key) + (position === undefined ? '$' : ''),
    onEnded: follower => {
      this.#links.delete(follower)
      this.#start(follower)
    },
    onFailed: ({ listener }, error) =>
      listener.onError ? listener.onError(asError(error)) : this.#report(asError(error)),
  })
  readonly #links: Links<Follower, Progress> = new Links({
    follow: (link, shares) => this.#follow(link, shares),
    onReport: (_, share, report) => share && this.#onReport(share, report),
    onBroken: (error, members) => {
      if (this.#isLasting(error)) for (const member of members) this.#followers.fail(member, error)
      else this.#report(error)
    },
    onDropped: follower => this.#rest(follower),
  })

  /** @throws UsageError */
  constructor(options: StreamGatewayOptions) {
    super()
    checkNames(options, ['redis'])
    if (options.redis === undefined) throw new UsageError('redis is required')
    this.#connection = untraced(() => new RenewedConnection(options.redis))
  }

  /**
   * Gives the listener every entry after `lastId` once and in order, or a gap.
   * @param lastId an ID, `'0'` for all entries, or `'$'` for those that are added from now on
   * @throws UsageError
   */
  follow<Payload = AnyPayload>(key: string, lastId: string, listener: StreamListener<Payload>): StreamFollowing {
    checkArity(arguments, 3)
    checkStrings({ key })
    if (this.#followers.isClosed) throw new UsageError('the gateway is closed')
    const { onEntries, onGap = onEntries, onError = onEntries } = listener ?? {}
    if ([onEntries, onGap, onError].some(one => typeof one !== 'function')) {
      throw new UsageError('expected a listener with the functions onEntries, onGap and onError')
    }
    const position = lastId === '$' ? undefined : positionOf(lastId)
    const follower = { key, listener: listener as StreamListener, position, isOwedGap: false, isAhead: false }
    const ready = new Promise<string | undefined>(resolve =>
      position === undefined ? this.#starting.set(follower, resolve) : resolve(idOf(position)),
    )
    // A link would otherwise stay in the trace of its first listener.
    untraced(() => this.#followers.pullLater(follower))
    return { ready, close: this.#followers.closerOf(follower) }
  }

  /** Ends all followings and closes the connections. It does not wait for a listener's promise. */
  async close(): Promise<void> {
    this.#followers.close()
    this.#links.close()
    this.#connection.close()
    for (const follower of this.#starting.keys()) this.#start(follower)
  }

  #start(follower: Follower): void {
    this.#starting.get(follower)?.(follower.position === undefined ? undefined : idOf(follower.position))
    this.#starting.delete(follower)
  }

  async #pull(follower: Follower): Promise<void> {
    try {
      const page = await this.#page(follower)
      const { entries, hasGap, head, isLast } = page
      follower.position ??= head
      this.#start(follower)
      follower.isOwedGap ||= hasGap
      this.#deliver(follower, entries)
      if (isLast && follower.position < head) follower.position = head
      if (follower.position >= head) this.#join(follower, page)
      else if (entries.length > 0) this.#followers.pullLater(follower)
      // A server withholds a key while it hands its slot over.
      else this.#rest(follower)
    } catch (error) {
      if (this.#isLasting(error as Error)) throw error
      this.#report(error as Error)
      // The pull keeps its turn meanwhile, which limits the rate of requests to a server that fails.
      await pause(RETRY_MS)
      this.#followers.pullLater(follower)
    }
  }

  #page({ key, position }: Follower): Promise<Page> {
    const read = (): Promise<Page> => this.#connection.request(connection => readPage(connection, key, position))
    // A pull that is under way may have found the head before the call of follow().
    if (position === undefined) return read()
    const name = `${position} ${key}`
    return this.#pages.getOrInsertComputed(name, () => read().finally(() => this.#pages.delete(name)))
  }

  #join(follower: Follower, { head, startedMs }: Page): void {
    if (!this.#followers.isOpen(follower)) return
    const { current } = this.#connection
    const share = this.#links.add(nodeOf(current, follower.key).client, current.keyPrefix + follower.key, follower)
    follower.isAhead = follower.position! > head
    if (share.members.size === 1) share.state = { position: head, movedMs: performance.now() }
    // A share that has not moved since the pull is further on only because its stream has gone back, as by a deletion.
    else if (follower.position! < share.state!.position && share.state!.movedMs >= startedMs) this.#leave(follower)
  }

  #leave(follower: Follower): void {
    this.#links.delete(follower)
    this.#followers.pullLater(follower)
  }

  #rest(follower: Follower): void {
    if (this.#followers.isOpen(follower)) setTimeout(() => this.#followers.pullLater(follower), RETRY_MS)
  }

  async #follow(link: Link<Follower, Progress>, shares: readonly StreamShare[]): Promise<void> {
    const args = ['STREAMS', ...shares.map(({ key }) => key), ...shares.map(({ state }) => idOf(state!.position))]
    const refusal = await link.follow(shares, 'XFOLLOW', args)
    if (refusal !== undefined) this.#report(refusal)
  }

  #onReport(share: StreamShare, [, read, gap, reason]: Report): void {
    if (reason !== undefined) return this.#links.drop(share.members)
    const progress = share.state!
    const from = progress.position
    const entries = read.map(readEntry)
    progress.position = entries.at(-1)?.position ?? from
    progress.movedMs = performance.now()
    for (const follower of share.members) {
      const position = follower.position!
      follower.isOwedGap ||= gap === 1 ? position <= from : follower.isAhead && entries[0].position <= position
      // After a gap without entries, only a pull tells where the stream ends now.
      const continues = gap === 1 ? position === from && entries.length > 0 : position >= from
      if (continues && follower.busy === undefined) this.#deliver(follower, entries)
      else this.#leave(follower)
    }
  }

  #deliver(follower: Follower, read: readonly ReadEntry[]): void {
    const { key, listener, position, isOwedGap } = follower
    const unread = read.filter(entry => entry.position > position!)
    follower.position = unread.at(-1)?.position ?? position
    follower.isOwedGap = false
    // Each listener gets copies, which it may change.
    const entries = unread.map(({ id, fields }) => ({ id, fields: { ...fields } }))
    this.#followers.call(follower, () => {
      if (!isOwedGap) return this.#give(follower, entries)
      const told = listener.onGap ? listener.onGap() : this.#report(new Error(`entries of '${key}' may be gone`))
      return isThenable(told) ? told.then(() => this.#give(follower, entries)) : this.#give(follower, entries)
    })
  }

  #give(follower: Follower, entries: StreamEntry[]): unknown {
    return entries.length > 0 && this.#followers.isOpen(follower) && follower.listener.onEntries(entries)
  }

  /** Whether only the application or the operator can remove the cause. */
  #isLasting(error: Error): boolean {
    if (error.message.startsWith('MOVED ')) return !this.#connection.current.isCluster
    return error instanceof UsageError || isCertificateError(error) || LASTING.test(error.message)
  }

  #report(error: Error): void {
    const isSlotMove = error.message.startsWith('MOVED ') && this.#connection.current.isCluster
    if (!this.#followers.isClosed && !isSlotMove) this.emit('error', error)
  }
}

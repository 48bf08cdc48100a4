// A gateway's side of XREADFOLLOWED: one connection to each server, the *link*, follows all its keys there. The members
// of a key share one follow.
//
// Invariant: a share gets a report only if the server had its position before that read began.

import { Connection } from './connection.js'
import type { Argument } from './connection.js'
import { isDenial } from './denials.js'
import { selectedDb } from './open-client.js'
import { addressOf } from './redis-client.js'
import type { RedisClient } from './redis-client.js'
import { isReplyError } from './reply-errors.js'
import { Bell, waitAtMost } from './waiting.js'

export type WireEntry = [id: Buffer, words: Buffer[]]
/** A fourth element says why the server no longer follows the key. */
export type Report = [key: Buffer, entries: WireEntry[], gap: number, reason?: Buffer]

/** The changes of the set are sent between two reads, so a new key waits at most this long. */
const BLOCK_MS = 50
/** A connection that is silent for this long counts as broken. */
const SILENCE_MS = 10_000
/** How long a link outlasts its last member, which may only have left for a pull. */
const LINGER_MS = 1000
const KEYS_PER_CALL = 1000

export interface Share<Member, State = never> {
  /** As the server names it. */
  readonly key: string
  readonly link: Link<Member, State>
  readonly members: Set<Member>
  state?: State
}

interface Host<Member, State> {
  /** Sets the positions of shares that have members, with `link.follow`. */
  follow(link: Link<Member, State>, shares: Share<Member, State>[]): Promise<void>
  /** @param share undefined for a key that the server follows on behalf of others */
  onReport(link: Link<Member, State>, share: Share<Member, State> | undefined, report: Report): void
  /** The link has ended with this error, and these members are about to be dropped. */
  onBroken(error: Error, members: Member[]): void
  /** The member is in no share any more. */
  onDropped(member: Member): void
}

export class Links<Member, State = never> {
  /** By address. */
  readonly #links = new Map<string, Link<Member, State>>()
  readonly #shares = new Map<Member, Share<Member, State>>()

  constructor(readonly host: Host<Member, State>) {}

  /** The share has no other member if, and only if, the server is yet to follow the key for it. */
  add(node: RedisClient, storedKey: string, member: Member): Share<Member, State> {
    const address = addressOf(node)
    const link = this.#links.getOrInsertComputed(address, () => new Link(this, node, () => this.#links.delete(address)))
    // UTF-8 turns every lone surrogate into the same character.
    const key = Buffer.from(storedKey).toString()
    const share = link.shares.getOrInsertComputed(key, () => ({ key, link, members: new Set(), state: undefined }))
    if (share.members.size === 0) link.update(share)
    share.members.add(member)
    this.#shares.set(member, share)
    return share
  }

  delete(member: Member): void {
    const share = this.#shares.get(member)
    this.#shares.delete(member)
    if (share?.members.delete(member) && share.members.size === 0) share.link.update(share)
  }

  drop(members: Iterable<Member>): void {
    for (const member of members) {
      this.delete(member)
      this.host.onDropped(member)
    }
  }

  close(): void {
    for (const link of this.#links.values()) link.close()
  }
}

export class Link<Member, State = never> {
  readonly connection: Connection
  readonly shares = new Map<string, Share<Member, State>>()
  /** The shares that are yet to be followed from their position, or to be unfollowed if they are empty. */
  readonly #outdated = new Set<Share<Member, State>>()
  readonly #bell = new Bell()
  /** The server refuses a read before that. */
  #hasFollowed = false
  #isClosed = false

  constructor(
    private readonly links: Links<Member, State>,
    node: RedisClient,
    onEnd: () => void,
  ) {
    this.connection = Connection.open(node, { blockMs: BLOCK_MS, db: selectedDb(node), followsFailovers: true })
    // The set ends with its socket.
    this.connection.onDisconnect(() => this.close())
    queueMicrotask(() => void this.#run(onEnd))
  }

  /** The share's position has changed. It gets no report until the server has the new one. */
  update(share: Share<Member, State>): void {
    this.#outdated.add(share)
    this.#bell.ring()
  }

  /** A refusal may concern only one of the keys. So it is returned, and the members are dropped to find out alone. */
  async follow(
    shares: readonly Share<Member, State>[],
    name: 'XFOLLOW' | 'MBFOLLOW',
    args: readonly Argument[],
  ): Promise<Error | undefined> {
    const error = await this.connection.send(name, args).then(
      () => undefined,
      (refusal: Error) => refusal,
    )
    if (error === undefined) this.#hasFollowed = true
    else if (!isReplyError(error) || (isDenial(error) && !/to access/.test(error.message))) throw error
    else for (const { members } of shares) this.links.drop(members)
    return error
  }

  close(): void {
    this.#isClosed = true
    this.connection.close()
    this.#bell.ring()
  }

  async #run(onEnd: () => void): Promise<void> {
    const members = (): Member[] => [...this.shares.values()].flatMap(share => [...share.members])
    try {
      while (this.shares.size > 0 || (!this.#isClosed && (await this.#bell.wait(LINGER_MS)))) {
        const round = this.#round()
        if (!(await waitAtMost(round, SILENCE_MS))) throw new Error(`the server did not answer within ${SILENCE_MS} ms`)
        await round
      }
    } catch (error) {
      this.links.host.onBroken(error as Error, members())
    }
    onEnd()
    this.close()
    this.links.drop(members())
  }

  async #round(): Promise<void> {
    if (this.#outdated.size > 0) await this.#sendChanges()
    if (!this.#hasFollowed || this.shares.size === 0) return
    const wait = this.#outdated.size > 0 ? [] : ['BLOCK', BLOCK_MS]
    for (const report of (await this.connection.send<Report[] | null>('XREADFOLLOWED', wait)) ?? []) {
      const share = this.shares.get(report[0].toString())
      if (share === undefined || !this.#outdated.has(share)) this.links.host.onReport(this, share, report)
    }
  }

  async #sendChanges(): Promise<void> {
    const followed: Share<Member, State>[] = []
    const unfollowed: string[] = []
    for (const share of this.#outdated) {
      if (followed.length + unfollowed.length === KEYS_PER_CALL) break
      this.#outdated.delete(share)
      if (share.members.size > 0) followed.push(share)
      else if (this.shares.delete(share.key)) unfollowed.push(share.key)
    }
    await Promise.all([
      unfollowed.length > 0 && this.connection.send('XUNFOLLOW', 'STREAMS', unfollowed),
      followed.length > 0 && this.links.host.follow(this, followed),
    ])
  }
}

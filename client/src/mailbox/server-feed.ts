// A gateway's side of MBFOLLOW and XREADFOLLOWED: one connection to each server follows all its mailboxes.
//
// Invariant: a member gets the entries of a reply only if the server had its position before that read began.

import { Connection } from '../common/connection.js'
import type { Argument } from '../common/connection.js'
import { selectedDb } from '../common/open-client.js'
import type { RedisClient } from '../common/redis-client.js'
import { requireMillrace } from '../common/server-check.js'
import { waitAtMost } from '../common/waiting.js'
import { isDenial, isLasting } from './failures.js'
import { laneOf } from './lane.js'
import type { MailboxKeys } from './mailbox-keys.js'
import { offsetIn, seqAt } from './mailbox-seq.js'
import type { Feed, FeedListener, FeedMember, ScannedEvent } from './mailbox-store.js'
import { positionEpoch } from './resolve-cursor.js'
import { eventOf } from './streams-store.js'
import type { Entry } from './streams-store.js'

/** A fourth element says why the server no longer follows the key. */
type Report = [key: Buffer, entries: Entry[], gap: number, reason?: Buffer]

/** The changes of the set are sent between two reads, so a new member waits at most this long. */
const BLOCK_MS = 50
/** A connection that is silent for this long counts as broken. */
const SILENCE_MS = 10_000
const KEYS_PER_CALL = 1000
/** How long a shard that cannot be fed is not offered to the server again. */
const UNFED_MS = 1000

interface FeedParts<Member> {
  readonly connection: Connection
  readonly keys: MailboxKeys
  readonly ahead: () => Argument[]
  readonly listener: FeedListener<Member>
  readonly unfedUntilMs: Map<number, number>
}

export class ServerFeed<Member extends FeedMember> implements Feed<Member> {
  readonly #parts: FeedParts<Member>
  readonly #links = new Map<RedisClient, Link<Member>>()

  constructor(parts: Omit<FeedParts<Member>, 'unfedUntilMs'>) {
    this.#parts = { ...parts, unfedUntilMs: new Map() }
  }

  add(member: Member): boolean {
    const { shard, shardEpoch, lastApplied } = member.cursor
    const { connection, keys, unfedUntilMs } = this.#parts
    if (performance.now() < (unfedUntilMs.get(shard) ?? 0)) return false
    const node = connection.primaryOf(keys.watermarks(shard))?.client
    if (node === undefined || positionEpoch(lastApplied) !== shardEpoch) return false
    if (!this.#links.has(node)) this.#links.set(node, new Link(this.#parts, node, () => this.#links.delete(node)))
    this.#links.get(node)!.add(member)
    return true
  }

  delete(member: Member): void {
    for (const link of this.#links.values()) link.delete(member)
  }

  close(): void {
    for (const link of this.#links.values()) link.connection.close()
  }
}

/** The members of one mailbox share its position on the server, which is the lowest of theirs. */
class Link<Member extends FeedMember> {
  readonly connection: Connection
  readonly #parts: FeedParts<Member>
  readonly #joining = new Set<Member>()
  /** By the key of the mailbox's stream, as the server names it. An empty set is yet to be unfollowed. */
  readonly #members = new Map<string, Set<Member>>()
  readonly #leaving = new Set<string>()
  /** The server refuses a read before that. */
  #hasFollowed = false

  constructor(parts: FeedParts<Member>, node: RedisClient, onEnd: () => void) {
    this.#parts = parts
    this.connection = Connection.open(node, { blockMs: BLOCK_MS, db: selectedDb(node) })
    // The set ends with its socket.
    this.connection.onDisconnect(() => this.connection.close())
    queueMicrotask(() => void this.#run(onEnd))
  }

  add(member: Member): void {
    this.#joining.add(member)
  }

  delete(member: Member): void {
    const key = this.#keyOf(member)
    this.#joining.delete(member)
    if (this.#members.get(key)?.delete(member)) this.#leaving.add(key)
  }

  async #run(onEnd: () => void): Promise<void> {
    try {
      while (this.#joining.size + this.#members.size > 0) {
        const round = this.#round()
        if (!(await waitAtMost(round, SILENCE_MS))) this.connection.close()
        await round
      }
    } catch (error) {
      const { listener } = this.#parts
      const all = [this.#joining, ...this.#members.values()].flatMap(members => [...members])
      if (isLasting(error)) for (const member of all) listener.onFailed(member, error)
      else listener.onError(error)
    }
    onEnd()
    this.connection.close()
    for (const members of [this.#joining, ...this.#members.values()]) this.#drop(members)
  }

  async #round(): Promise<void> {
    if (this.#leaving.size > 0) await this.#unfollow()
    if (this.#joining.size > 0) await this.#follow()
    if (!this.#hasFollowed) return
    const wait = this.#joining.size > 0 ? [] : ['BLOCK', BLOCK_MS]
    for (const [name, entries, , reason] of (await this.connection.send<Report[] | null>('XREADFOLLOWED', wait)) ??
      []) {
      const key = name.toString()
      const members = this.#members.get(key)
      if (members === undefined) this.#dropShard(key)
      else if (reason !== undefined) this.#drop(members, Number(/ read up to (\d+)$/.exec(`${reason}`)?.[1] ?? -1))
      else this.#deliver(members, entries)
    }
  }

  async #unfollow(): Promise<void> {
    const keys = [...this.#leaving].filter(key => this.#members.get(key)?.size === 0 && this.#members.delete(key))
    this.#leaving.clear()
    while (keys.length > 0) await this.connection.send('XUNFOLLOW', 'STREAMS', keys.splice(-KEYS_PER_CALL))
  }

  async #follow(): Promise<void> {
    const calls = new Map<string, Set<Set<Member>>>()
    let left = KEYS_PER_CALL
    for (const member of this.#joining) {
      if (left-- === 0) break
      const [key, call] = [this.#keyOf(member), `${member.cursor.shard} ${member.cursor.shardEpoch}`]
      const members = (this.#members.get(key) ?? new Set()).add(member)
      this.#joining.delete(member)
      this.#members.set(key, members)
      calls.set(call, (calls.get(call) ?? new Set()).add(members))
    }
    await Promise.all(Array.from(calls.values(), mailboxes => this.#followAll([...mailboxes])))
  }

  /** @param mailboxes of one epoch of one shard */
  async #followAll(mailboxes: readonly Set<Member>[]): Promise<void> {
    const { connection, keys, ahead } = this.#parts
    const lowest = mailboxes.map(members =>
      [...members].reduce((a, b) => (a.cursor.lastApplied < b.cursor.lastApplied ? a : b)),
    )
    const { shard, shardEpoch: epoch } = lowest[0].cursor
    const names = lowest.flatMap(({ user }) => [keys.meta(shard, epoch, user), keys.stream(shard, epoch, user)])
    const stored = [keys.watermarks(shard), ...names].map(name => connection.keyPrefix + name)
    const positions = lowest.flatMap(({ user, cursor }) => [laneOf(user), offsetIn(epoch, cursor.lastApplied)])
    await requireMillrace(this.connection, stored[0], 'millraceMailbox', 1)
    try {
      await this.connection.send('MBFOLLOW', stored.length, stored, epoch, ahead(), 'POSITIONS', positions)
    } catch (error) {
      // A denied key may concern only one of the users, whom the pulls will find.
      if ((error as Error).name !== 'ReplyError' || (isDenial(error) && !/to access/.test(error.message))) throw error
      return mailboxes.forEach(members => this.#drop(members))
    }
    this.#hasFollowed = true
    await this.#dropUnfed(shard, epoch, mailboxes)
  }

  /**
   * The server tells only of what the mailbox commands write, so the epoch's owner must use them. Its id is read after
   * MBFOLLOW, since from then on the server reports any replacement of its data.
   */
  async #dropUnfed(shard: number, epoch: number, mailboxes: readonly Set<Member>[]): Promise<void> {
    const { connection, keys, unfedUntilMs } = this.#parts
    const ask = <Reply>(name: 'HMGET' | 'EXISTS', key: string, ...fields: string[]) =>
      this.connection.sendAround<Reply>(name, [], Buffer.from(connection.keyPrefix + key), fields)
    const [fields, periods] = await Promise.all([
      ask<(Buffer | null)[]>('HMGET', keys.registry(shard), `id:${epoch}`, 'waiting', 'commands_epoch'),
      ask<number>('EXISTS', keys.dispatchPeriods(shard)[0]),
    ])
    const [id, waiting, commandsEpoch] = fields.map(field => field?.toString())
    // An owner of release 1.5.0 stores no commands_epoch, but only those commands write periods.
    const isFed = waiting !== '1' && (commandsEpoch === String(epoch) || periods === 1)
    if (!isFed) unfedUntilMs.set(shard, performance.now() + UNFED_MS)
    const members = mailboxes.flatMap(mailbox => [...mailbox])
    this.#drop(members.filter(({ cursor }) => !isFed || cursor.epochId !== id))
  }

  #deliver(members: Set<Member>, entries: readonly Entry[]): void {
    let events: ScannedEvent[] | undefined
    for (const member of members) {
      const { user, cursor } = member
      try {
        events ??= entries.map(entry => eventOf(entry, { shard: cursor.shard, user }))
      } catch {
        return this.#drop(members)
      }
      const unread = events.filter(({ seq }) => seq > cursor.lastApplied)
      if (unread.length > 0) this.#parts.listener.onEvents(member, unread)
    }
  }

  /** The server has stopped following these watermarks, usually because the epoch has ended. */
  #dropShard(watermarksKey: string): void {
    const { connection, keys } = this.#parts
    for (const members of this.#members.values()) {
      const [first] = members
      if (first && connection.keyPrefix + keys.watermarks(first.cursor.shard) === watermarksKey) this.#drop(members)
    }
  }

  /** @param covered the offset up to which they have had all events */
  #drop(members: Iterable<Member>, covered = -1): void {
    for (const member of members) {
      this.delete(member)
      this.#parts.listener.onDropped(member, seqAt(member.cursor.shardEpoch, covered))
    }
  }

  #keyOf({ user, cursor }: Member): string {
    const { connection, keys } = this.#parts
    // UTF-8 turns every lone surrogate into the same character.
    return Buffer.from(connection.keyPrefix + keys.stream(cursor.shard, cursor.shardEpoch, user)).toString()
  }
}

// Feeds a gateway through MBFOLLOW. The members of one mailbox share its position on the server, which is the lowest of
// theirs. They had all caught up when they joined, so none waits long for another.

import type { Argument, Connection } from '../common/connection.js'
import { Links } from '../common/follow-links.js'
import type { Link, Report, Share } from '../common/follow-links.js'
import { requireMillrace } from '../common/server-check.js'
import { isLasting } from './failures.js'
import { laneOf } from './lane.js'
import type { MailboxKeys } from './mailbox-keys.js'
import { offsetIn, seqAt } from './mailbox-seq.js'
import type { Feed, FeedListener, FeedMember, ScannedEvent } from './mailbox-store.js'
import { positionEpoch } from './resolve-cursor.js'
import { eventOf } from './streams-store.js'

/** How long a shard that cannot be fed is not offered to the server again. */
const UNFED_MS = 1000

export class ServerFeed<Member extends FeedMember> implements Feed<Member> {
  readonly #unfedUntilMs = new Map<number, number>()
  readonly #links: Links<Member> = new Links({
    follow: (link, shares) => this.#follow(link, shares),
    onReport: (link, share, report) => (share ? this.#deliver(share, report) : this.#dropShard(link, `${report[0]}`)),
    onBroken: (error, members) => {
      if (isLasting(error)) for (const member of members) this.listener.onFailed(member, error)
      else this.listener.onError(error)
    },
    onDropped: member => this.listener.onDropped(member),
  })

  constructor(
    private readonly connection: Connection,
    private readonly keys: MailboxKeys,
    private readonly ahead: () => Argument[],
    private readonly listener: FeedListener<Member>,
  ) {}

  add(member: Member): boolean {
    const { shard, shardEpoch, lastApplied } = member.cursor
    const { connection, keys } = this
    if (performance.now() < (this.#unfedUntilMs.get(shard) ?? 0)) return false
    const node = connection.primaryOf(keys.watermarks(shard))?.client
    if (node === undefined || positionEpoch(lastApplied) !== shardEpoch) return false
    const share = this.#links.add(node, connection.keyPrefix + keys.stream(shard, shardEpoch, member.user), member)
    share.link.update(share)
    return true
  }

  delete(member: Member): void {
    this.#links.delete(member)
  }

  close(): void {
    this.#links.close()
  }

  async #follow(link: Link<Member>, shares: readonly Share<Member>[]): Promise<void> {
    const calls = Map.groupBy(shares, ({ members: [{ cursor }] }) => `${cursor.shard} ${cursor.shardEpoch}`)
    await Promise.all(Array.from(calls.values(), mailboxes => this.#followAll(link, mailboxes)))
  }

  /** @param mailboxes of one epoch of one shard */
  async #followAll(link: Link<Member>, mailboxes: readonly Share<Member>[]): Promise<void> {
    const { connection, keys, ahead } = this
    const lowest = mailboxes.map(({ members }) =>
      [...members].reduce((a, b) => (a.cursor.lastApplied < b.cursor.lastApplied ? a : b)),
    )
    const { shard, shardEpoch: epoch } = lowest[0].cursor
    const names = lowest.flatMap(({ user }) => [keys.meta(shard, epoch, user), keys.stream(shard, epoch, user)])
    const stored = [keys.watermarks(shard), ...names].map(name => connection.keyPrefix + name)
    const positions = lowest.flatMap(({ user, cursor }) => [laneOf(user), offsetIn(epoch, cursor.lastApplied)])
    await requireMillrace(link.connection, stored[0], 'millraceMailbox', 1)
    const args = [stored.length, ...stored, epoch, ...ahead(), 'POSITIONS', ...positions]
    if (!(await link.follow(mailboxes, 'MBFOLLOW', args))) await this.#dropUnfed(link, shard, epoch, mailboxes)
  }

  /**
   * The server tells only of what the mailbox commands write, so the epoch's owner must use them. Its id is read after
   * MBFOLLOW, since from then on the server reports any replacement of its data.
   */
  async #dropUnfed(link: Link<Member>, shard: number, epoch: number, shares: readonly Share<Member>[]): Promise<void> {
    const { connection, keys } = this
    const ask = <Reply>(name: 'HMGET' | 'EXISTS', key: string, ...fields: string[]): Promise<Reply> =>
      link.connection.sendAround<Reply>(name, [], Buffer.from(connection.keyPrefix + key), fields)
    const [fields, periods] = await Promise.all([
      ask<(Buffer | null)[]>('HMGET', keys.registry(shard), `id:${epoch}`, 'waiting', 'commands_epoch'),
      ask<number>('EXISTS', keys.dispatchPeriods(shard)[0]),
    ])
    const [id, waiting, commandsEpoch] = fields.map(field => field?.toString())
    // An owner of release 1.5.0 stores no commands_epoch, but only those commands write periods.
    const isFed = waiting !== '1' && (commandsEpoch === String(epoch) || periods === 1)
    if (!isFed) this.#unfedUntilMs.set(shard, performance.now() + UNFED_MS)
    const members = shares.flatMap(share => [...share.members])
    this.#links.drop(members.filter(({ cursor }) => !isFed || cursor.epochId !== id))
  }

  #deliver({ members }: Share<Member>, [, entries, , reason]: Report): void {
    if (reason !== undefined) return this.#drop(members, Number(/ read up to (\d+)$/.exec(`${reason}`)?.[1] ?? -1))
    let events: ScannedEvent[] | undefined
    for (const member of members) {
      const { user, cursor } = member
      try {
        events ??= entries.map(entry => eventOf(entry, { shard: cursor.shard, user }))
      } catch {
        return this.#links.drop(members)
      }
      const unread = events.filter(({ seq }) => seq > cursor.lastApplied)
      if (unread.length > 0) this.listener.onEvents(member, unread)
    }
  }

  /** The server has stopped following these watermarks, usually because the epoch has ended. */
  #dropShard(link: Link<Member>, key: string): void {
    const { connection, keys } = this
    for (const { members } of link.shares.values()) {
      const [first] = members
      if (first && connection.keyPrefix + keys.watermarks(first.cursor.shard) === key) this.#links.drop(members)
    }
  }

  /** @param covered the offset up to which they have had all events */
  #drop(members: Iterable<Member>, covered: number): void {
    for (const member of members) {
      this.delete(member)
      this.listener.onDropped(member, seqAt(member.cursor.shardEpoch, covered))
    }
  }
}

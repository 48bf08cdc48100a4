// A mailbox while one command uses it: its state and its stream.
//
// Invariants, checked when it is opened: the stream has no ID above the highest offset. Unless all its days have
// expired, the stream also has the length that the state says, and reaches the last group of each day. So an entry that
// another command adds or deletes, or a key restored from another point in time, is reported as corruption.
// Entries of an expired day stay while an active day has earlier ones. They lie below the gap boundary, so no scan
// returns them.

import { assert } from '../../base/assert.js'
import { ReplyError } from '../../base/errors.js'
import { compareIds, ID_MIN } from '../../base/stream-id.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { HashValue } from '../../types/hash/hash-value.js'
import { hasPolicyInEffect } from '../../types/queue/accessors.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { createHash, hashAt, hashToWrite, listpackLimits } from '../hash/hash-store.js'
import { queuesOf } from '../queue/queues-of.js'
import { noteRemoval } from '../stream/forms.js'
import { streamAt, streamToWrite } from '../stream/lookup.js'
import type { CommandContext } from '../table/context.js'
import { eventId, NO_OFFSET } from './mailbox-arguments.js'
import type { FoundPlace, Place } from './mailbox-arguments.js'
import { corrupt, MailboxState } from './mailbox-state.js'
import type { Day } from './mailbox-state.js'

const HAS_POLICY = 'MBXMALFORMED the stream of a mailbox must not have a policy or lie under a prefix'

export class Mailbox {
  /** Unix seconds, by the command's clock. */
  readonly nowS: number
  #hash: HashValue | undefined

  private constructor(
    readonly ctx: CommandContext,
    readonly place: Place,
    readonly aheadS: number,
    readonly state: MailboxState,
    public stream: StreamValue | undefined,
  ) {
    this.nowS = Math.floor(ctx.nowMs / 1000) + aheadS
    this.#check()
  }

  #check(): void {
    const { state, stream } = this
    const { epoch } = this.place
    const hasExpired = state.days.length > 0 && !state.days.some(day => this.isActive(day))
    const length = stream?.length ?? 0
    if (!hasExpired && length !== state.entries) {
      throw corrupt(`the stream has ${length} entries instead of ${state.entries}`)
    }
    // Replay skips some checks, since an earlier release may have journaled writes that fail them.
    const { replaying } = this.ctx
    if (hasExpired && replaying) return
    const lastId = stream?.lastId ?? ID_MIN
    if (compareIds(lastId, eventId(epoch, state.highest + 1)) >= 0) {
      throw corrupt('the last ID of the stream lies above highest_seq')
    }
    if (hasExpired || replaying) return
    let last = NO_OFFSET
    for (const day of state.days) last = Math.max(last, day.last)
    if (last !== NO_OFFSET && compareIds(lastId, eventId(epoch, last)) < 0) {
      throw corrupt(`the stream ends before ${state.seqText(last)}`)
    }
  }

  /** @throws ReplyError, PageMiss */
  static toRead(ctx: CommandContext, place: Place, aheadS: number): Mailbox {
    requireTwoKeys(place)
    const state = new MailboxState(hashAt(ctx, place.stateKey), place.epoch)
    return new Mailbox(ctx, place, aheadS, state, streamAt(ctx, place.streamKey))
  }

  /** @throws ReplyError, PageMiss */
  static toWrite(ctx: CommandContext, place: Place & Partial<FoundPlace>, aheadS: number): Mailbox {
    const { stateKey, streamKey, epoch } = place
    requireTwoKeys(place)
    ctx.db.recall(place.stateEntry)
    const hash = hashToWrite(ctx, stateKey)
    const state = new MailboxState(hash, epoch)
    ctx.db.recall(place.streamEntry)
    const stream = streamToWrite(ctx, streamKey)
    // Retention would delete events, and the other policies cannot follow a replaced group.
    if (!ctx.replaying) {
      const isCovered = queuesOf(ctx.db).prefixes?.covers(streamKey) === true
      if (isCovered || (stream !== undefined && hasPolicyInEffect(stream))) throw new ReplyError(HAS_POLICY)
    }
    const mailbox = new Mailbox(ctx, place, aheadS, state, stream)
    mailbox.#hash = hash
    return mailbox
  }

  isActive(day: Day): boolean {
    return day.expiresAtS > this.nowS
  }

  get hasExpiredDays(): boolean {
    return this.state.days.some(day => !this.isActive(day))
  }

  /** Folds expired days into the gap boundary, and removes their events and those below the offset `before`. */
  removeOld(before = 0): void {
    const { ctx, state, stream } = this
    const { streamKey, epoch } = this.place
    state.gap = state.gapAt(this.nowS)
    state.days = state.days.filter(day => this.isActive(day) && day.last >= before)
    for (const day of state.days) day.first = Math.max(day.first, before)
    if (stream === undefined) return
    if (state.days.length === 0) {
      ctx.db.preloadRemoval(ctx.db.findEvenExpired(streamKey)!)
      ctx.db.remove(streamKey)
      this.stream = undefined
      return ctx.notify('g', 'del', streamKey)
    }
    const id = eventId(epoch, Math.min(...state.days.map(day => day.first)))
    if (stream.trim({ by: 'minid', id, approximate: false, limit: 0 }) === 0) return
    noteRemoval(ctx, streamKey, stream)
    ctx.notify('t', 'xtrim', streamKey)
  }

  /** Stores the state. The stream expires with its last day, so an abandoned mailbox costs only its hash. */
  save(): void {
    const { ctx, state, stream } = this
    const { stateKey, streamKey } = this.place
    state.entries = stream?.length ?? 0
    state.writeTo(this.#hash ?? createHash(ctx, stateKey), listpackLimits(ctx))
    ctx.signalModified(stateKey)
    ctx.signalModified(streamKey)
    if (stream !== undefined && state.days.length > 0) this.setExpiry()
  }

  /** Sets the stream to expire with its last day. Returns the expiry in Unix ms, or undefined if it is unchanged. */
  setExpiry(): number | undefined {
    const { db } = this.ctx
    let lastS = 0
    for (const { expiresAtS } of this.state.days) lastS = Math.max(lastS, expiresAtS)
    assert(lastS > this.nowS, 'a mailbox that is written has an active day')
    const entry = db.findEvenExpired(this.place.streamKey)!
    const expireAtMs = (lastS - this.aheadS) * 1000
    if (entry.expireAtMs === expireAtMs) return undefined
    db.setExpiry(entry, expireAtMs)
    return expireAtMs
  }
}

function requireTwoKeys({ stateKey, streamKey }: Place): void {
  if (stateKey === streamKey) throw new ReplyError('MBXMALFORMED the state and the stream need different keys')
}

/** Fetches both keys at once if they are cold. @throws PageMiss */
export function preloadMailbox(db: Database, { stateKey, streamKey }: Place): void {
  db.generation.rows.misses.gather(2, i => db.findEvenExpired(i === 0 ? stateKey : streamKey)?.value.preload?.())
}

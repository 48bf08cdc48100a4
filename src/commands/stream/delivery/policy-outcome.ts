// XGROUPSTATE, a journal-only command: what a delivery policy did to a group. Live commands and replay apply the same
// list of changes, so replay makes no decisions. Layout: docs/format/delivery.md.

import { Packr } from 'msgpackr'
import type { BulkValue } from '../../../base/bulk.js'
import { ReplyError, replyErrors } from '../../../base/errors.js'
import { formatId, getId, putId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Request } from '../../../resp/request.js'
import { decodeHold, encodeHold, Queue } from '../../../types/stream/delivery/delivery-index.js'
import type { Hold } from '../../../types/stream/delivery/delivery-index.js'
import { TRIMMED_FROM } from '../../../types/stream/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/stream/delivery/group-delivery.js'
import type { GroupPolicy } from '../../../types/stream/delivery/group-policy.js'
import type { ConsumerGroup, Count, Stream } from '../../../types/stream/stream-api.js'
import { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineCommand, Flag, keysAt } from '../../table/spec.js'
import { pagedGroup } from '../stream-arguments.js'
import type { FoundGroup } from '../stream-arguments.js'
import { ensureGroupPolicy } from '../stream-policy.js'

export interface KeyedGroup {
  readonly key: string
  readonly stream: Stream
  readonly group: ConsumerGroup
}

/** In either form of a stream. */
export interface AnyKeyedGroup extends FoundGroup {
  readonly key: string
}

/** Whether the group has or had a policy, which only one in pages can. */
export function hasDelivery<T extends AnyKeyedGroup>(target: T): target is T & KeyedGroup {
  return target.group.delivery !== undefined
}

export const COUNTERS = [
  'timed-out',
  'nacked',
  'redelivered',
  'dead-lettered',
  'dead-letter-failures',
  'discarded',
  'deleted',
  'redriven',
  'consumers-expired',
] as const
export type Counter = (typeof COUNTERS)[number]

type Change =
  | readonly [kind: 'policy', policy: GroupPolicy]
  | readonly [kind: 'hold', id: Buffer, deliveries: Count, hold: Buffer, lane: Buffer | null]
  | readonly [kind: 'lane', id: Buffer, lane: Buffer | null]
  | readonly [kind: 'payload', id: Buffer, entry: Buffer]
  | readonly [kind: 'ack', id: Buffer]
  | readonly [kind: 'count', name: string, delta: number]
  | readonly [kind: 'value', name: string, text: string | null]

const packr = new Packr({ useRecords: false })
/** Upper bounds, without names and payloads. */
const CHANGE_BYTES = 128
const FRAMING_BYTES = 1024
const CHANGES_PER_EFFECT = 1024

function apply(ctx: CommandContext, { key, stream, group }: KeyedGroup, change: Change): void {
  if (group.policy === undefined) ensureGroupPolicy(ctx, key, stream, group)
  const delivery = group.delivery!
  const { index, record } = delivery
  switch (change[0]) {
    case 'policy':
      return delivery.configure(change[1], group.pendingCount > 0, ctx.nowMs)
    case 'hold': {
      const [id, hold] = [getId(change[1], 0), decodeHold(change[3])]
      group.hold(id, change[2])
      index.set(id, hold, change[4] ?? undefined)
      if (hold.queue === Queue.Dead) record.wakeAt(ctx.nowMs)
      return
    }
    case 'lane': {
      const id = getId(change[1], 0)
      return index.set(id, index.holdOf(id), change[2] ?? undefined)
    }
    case 'payload':
      return index.setPayload(getId(change[1], 0), change[2])
    case 'ack':
      if (!group.ack(getId(change[1], 0))) index.remove(getId(change[1], 0))
      return
    case 'count':
      return record.count(change[1], change[2])
    case 'value':
      if (change[1] === TRIMMED_FROM) record.wakeAt(ctx.nowMs)
      return record.setValue(change[1], change[2] ?? undefined)
    default:
      throw new ReplyError(replyErrors.syntax)
  }
}

/** Applies changes to a group and journals them. Other effects on that group must not come in between. */
export class PolicyOutcome {
  #changes: Change[] = []
  readonly #counts = new Map<Counter, number>()
  #unwrittenBytes = 0
  #reservedBytes = 0

  private constructor(
    readonly ctx: CommandContext,
    readonly target: KeyedGroup,
  ) {}

  /** Whatever `work` has changed is journaled, even if it throws. */
  static record<T>(ctx: CommandContext, target: KeyedGroup, work: (outcome: PolicyOutcome) => T): T {
    const outcome = new PolicyOutcome(ctx, target)
    try {
      return work(outcome)
    } finally {
      outcome.#flush()
    }
  }

  get delivery(): GroupDelivery {
    return this.target.group.delivery!
  }

  /** Makes room in the journal for one more change and `bytes` of other effects. @throws ReplyError */
  reserve(bytes: number): void {
    this.#flush()
    this.#reserveChanges(bytes + CHANGE_BYTES)
    this.#reservedBytes = CHANGE_BYTES
  }

  #reserveChanges(bytes: number): void {
    const { key, group } = this.target
    this.ctx.reserveEffects(FRAMING_BYTES + key.length + group.name.length + bytes)
    this.#reservedBytes = bytes
  }

  configure(policy: GroupPolicy): void {
    this.#add(['policy', policy], packr.pack(policy).length)
  }

  /** Takes the entry from its owner, or makes it pending. */
  hold(id: StreamId, deliveries: Count, hold: Hold, lane: Buffer | undefined): void {
    const bytes = encodeHold(hold)
    this.#add(['hold', idBytes(id), deliveries, bytes, lane ?? null], bytes.length)
  }

  setLane(id: StreamId, lane: Buffer | undefined): void {
    this.#add(['lane', idBytes(id), lane ?? null], 0)
  }

  setPayload(id: StreamId, entry: Buffer): void {
    this.#add(['payload', idBytes(id), entry], entry.length)
  }

  ack(id: StreamId, counter?: Counter): void {
    this.#add(['ack', idBytes(id)], 0)
    if (counter !== undefined) this.count(counter)
  }

  setValue(name: string, text: string | undefined): void {
    this.#add(['value', name, text ?? null], 2 * (text?.length ?? 0))
  }

  /** To be called after the change that it counts, since a command may be retried until its first change. */
  count(counter: Counter, delta = 1): void {
    if (delta > 0) this.#counts.set(counter, (this.#counts.get(counter) ?? 0) + delta)
  }

  #add(change: Change, bytes: number): void {
    if (this.#changes.length === CHANGES_PER_EFFECT) this.#flush()
    const neededBytes = this.#unwrittenBytes + CHANGE_BYTES + bytes
    // The context adds up all reservations, so they grow geometrically.
    if (neededBytes > this.#reservedBytes) this.#reserveChanges(neededBytes + this.#unwrittenBytes)
    this.ctx.keyspace.rows.misses.disarm()
    apply(this.ctx, this.target, change)
    this.#changes.push(change)
    this.#unwrittenBytes = neededBytes
  }

  #flush(): void {
    const { ctx, target } = this
    for (const [name, delta] of this.#counts) {
      const change = ['count', name, delta] as const
      apply(ctx, target, change)
      ctx.server.timers?.count(name, delta)
      this.#changes.push(change)
    }
    if (this.#changes.length === 0) return
    target.group.settlePending()
    ctx.effect('XGROUPSTATE', target.key, target.group.name, packr.pack(this.#changes))
    ctx.wake(target.key)
    this.#changes = []
    this.#counts.clear()
    this.#unwrittenBytes = this.#reservedBytes = 0
  }
}

function idBytes(id: StreamId): Buffer {
  const bytes = Buffer.allocUnsafe(STREAM_ID_BYTES)
  putId(bytes, 0, id)
  return bytes
}

interface GroupState {
  readonly key: string
  readonly group: string
  readonly changes: readonly Change[]
}

function parseGroupState(a: Args): GroupState {
  try {
    return { key: a.text(), group: a.text(), changes: Array.from(packr.unpack(a.bytes()) as Change[]) }
  } catch {
    throw new ReplyError(replyErrors.syntax)
  }
}

export const xgroupstate = defineCommand<GroupState>({
  name: 'xgroupstate',
  arity: 4,
  flags: Flag.Write | Flag.Internal,
  categories: [],
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '8.8.0',
  summary: 'Applies what a delivery policy did to a group.',
  parse: parseGroupState,
  run(ctx, { key, group, changes }) {
    const target = { key, ...pagedGroup(ctx, key, group) }
    for (const change of changes) apply(ctx, target, change)
    target.group.settlePending()
  },
})

/** The changes to the PEL, as commands that Redis 8.8 accepts. */
export function groupStateAsCommands(request: Request): BulkValue[][] {
  const { key, group, changes } = parseGroupState(new Args(request, 1))
  return changes.flatMap(change => {
    if (change[0] === 'ack') return [['XACK', key, group, formatId(getId(change[1], 0))]]
    if (change[0] !== 'hold') return []
    return [['XNACK', key, group, 'FAIL', 'IDS', 1, formatId(getId(change[1], 0)), 'RETRYCOUNT', change[2], 'FORCE']]
  })
}

// XDELIVERED and XCLAIMED, journal-only commands: what a read or claim did to a consumer group. Replay applies the
// outcome and repeats no search, so it does not depend on how entries were chosen. Layout: docs/format/journal.md.

import type { BulkValue } from '../../../base/bulk.js'
import { CorruptionError, ReplyError, replyErrors } from '../../../base/errors.js'
import { untilDone } from '../../../base/steps.js'
import { compareIds, equalIds, formatId, getId, ID_MIN, isZeroId, putId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Request } from '../../../resp/request.js'
import { getCount, putCount } from '../../../types/stream/count.js'
import type { GroupConsumer, Count } from '../../../types/stream/stream-api.js'
import { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import type { CommandSpec } from '../../table/spec.js'
import { withRoom } from '../forms.js'
import { groupOf, streamToWrite } from '../lookup.js'
import type { KeyedGroup } from '../target.js'
import type { Recipient } from './delivery-plan.js'

/** Offsets in the last argument of XDELIVERED. On disk, so frozen. */
export const DELIVERED = { LAST_ID: 0, ENTRIES_READ: 16, COUNT: 24, NO_ACK: 32, BYTES: 33 } as const
/** Offsets in the last argument of XCLAIMED. On disk, so frozen. */
export const CLAIMED = { LAST_ID: 0, TIME: 16, ACTIVE: 24, ENTRIES: 25 } as const
/** Offsets in each of its entries. */
export const CLAIMED_ENTRY = { ID: 0, DELIVERIES: 16, REMOVED: 24, BYTES: 25 } as const
const UNKNOWN_ENTRIES_READ = -1
/** An upper bound for the effects on one stream, without their names and entries. */
const FRAMING_BYTES = 256
/** No setting, because a delivery that was interrupted must count as long at the next start too. */
const STEP_ENTRIES = 4096

interface Outcome extends Recipient {
  readonly key: string
  readonly bytes: Buffer
}

interface Applied extends Outcome {
  /** The next entry of a claim. */
  at: number
}

type GroupOf = Pick<KeyedGroup, 'stream' | 'group'>

/** Makes room for a claim of `entries` and a delivery. @throws ReplyError as CommandContext.reserveEffects() */
export function reserveOutcomes(ctx: CommandContext, key: string, names: Recipient, entries: number): void {
  const nameBytes = key.length + names.group.length + names.consumer.length
  ctx.reserveEffects(FRAMING_BYTES + 2 * nameBytes + entries * CLAIMED_ENTRY.BYTES)
}

/** Reused: the journal copies it. */
const delivered = Buffer.alloc(DELIVERED.BYTES)

/** Journals that the group has just delivered its next `count` entries. */
export function journalDelivery(
  ctx: CommandContext,
  { key, group }: KeyedGroup,
  consumer: string,
  count: number,
  noAck: boolean,
): void {
  putId(delivered, DELIVERED.LAST_ID, group.lastDeliveredId)
  putCount(delivered, DELIVERED.ENTRIES_READ, group.position ?? UNKNOWN_ENTRIES_READ)
  putCount(delivered, DELIVERED.COUNT, count)
  delivered[DELIVERED.NO_ACK] = noAck ? 1 : 0
  ctx.effect('XDELIVERED', key, group.name, consumer, delivered)
}

/** Collects the changes that one command makes to the pending entries of a group. */
export class ClaimOutcome {
  readonly #ctx: CommandContext
  readonly #key: string
  readonly #names: Recipient
  readonly #bytes: Buffer
  #end: number = CLAIMED.ENTRIES

  /** Before the first change. @throws ReplyError when the journal has no room for `entriesMax` changes */
  constructor(ctx: CommandContext, key: string, names: Recipient, entriesMax: number) {
    reserveOutcomes(ctx, key, names, entriesMax)
    this.#ctx = ctx
    this.#key = key
    this.#names = names
    this.#bytes = Buffer.allocUnsafe(CLAIMED.ENTRIES + entriesMax * CLAIMED_ENTRY.BYTES)
  }

  assigned(id: StreamId, deliveries: Count): void {
    this.#add(id, deliveries, false)
  }

  removed(id: StreamId): void {
    this.#add(id, 0, true)
  }

  #add(id: StreamId, deliveries: Count, removed: boolean): void {
    putId(this.#bytes, this.#end, id)
    putCount(this.#bytes, this.#end + CLAIMED_ENTRY.DELIVERIES, deliveries)
    this.#bytes[this.#end + CLAIMED_ENTRY.REMOVED] = removed ? 1 : 0
    this.#end += CLAIMED_ENTRY.BYTES
  }

  /**
   * Journals the changes, if there are any.
   * @param active whether the consumer's active time was set
   * @param lastId the group's last delivered ID, if the command raised it
   */
  journal(deliveredMs: number, active: boolean, lastId?: StreamId): void {
    if (this.#end === CLAIMED.ENTRIES && lastId === undefined) return
    const bytes = this.#bytes.subarray(0, this.#end)
    putId(bytes, CLAIMED.LAST_ID, lastId ?? ID_MIN)
    putCount(bytes, CLAIMED.TIME, deliveredMs)
    bytes[CLAIMED.ACTIVE] = active ? 1 : 0
    this.#ctx.effect('XCLAIMED', this.#key, this.#names.group, this.#names.consumer, bytes)
  }
}

function parseOutcome(a: Args): Applied {
  const outcome = { key: a.text(), group: a.text(), consumer: a.text(), bytes: a.bytes(), at: CLAIMED.ENTRIES }
  const { length } = outcome.bytes
  const complete = a.request.is(0, 'XDELIVERED')
    ? length === DELIVERED.BYTES
    : length >= CLAIMED.ENTRIES && (length - CLAIMED.ENTRIES) % CLAIMED_ENTRY.BYTES === 0
  if (!complete) throw new ReplyError(replyErrors.syntax)
  return outcome
}

/** The new delivery count of a claimed entry; undefined when it is no longer pending. */
function deliveriesAt(bytes: Buffer, at: number): Count | undefined {
  return bytes[at + CLAIMED_ENTRY.REMOVED] === 1 ? undefined : getCount(bytes, at + CLAIMED_ENTRY.DELIVERIES)
}

/** False if a further step is needed. A long delivery goes on from the group's state, as it must after a crash. */
function applyDelivery(
  { stream, group }: GroupOf,
  consumer: GroupConsumer,
  { bytes }: Applied,
  nowMs: number,
): boolean {
  const lastId = getId(bytes, DELIVERED.LAST_ID)
  const count = Number(getCount(bytes, DELIVERED.COUNT))
  const noAck = bytes[DELIVERED.NO_ACK] === 1
  const isLong = count > STEP_ENTRIES && !noAck
  const left = isLong ? Math.min(stream.countAfter(group.lastDeliveredId) - stream.countAfter(lastId), count) : count
  if (isLong && left > STEP_ENTRIES && group.deliverUnread(consumer, STEP_ENTRIES, nowMs, false) > 0) return false
  if (group.deliverUnread(consumer, left, nowMs, noAck) !== left || !equalIds(group.lastDeliveredId, lastId)) {
    throw new CorruptionError(`the stream lacks the ${count} entries that were delivered up to ${formatId(lastId)}`)
  }
  const entriesRead = getCount(bytes, DELIVERED.ENTRIES_READ)
  if (entriesRead !== (group.position ?? UNKNOWN_ENTRIES_READ)) {
    group.passTo(lastId, entriesRead === UNKNOWN_ENTRIES_READ ? undefined : entriesRead)
  }
  if (!noAck) consumer.setActive(nowMs)
  return true
}

/** False if a further step is needed. */
function applyClaim({ group }: GroupOf, consumer: GroupConsumer, outcome: Applied, nowMs: number): boolean {
  const { bytes } = outcome
  const lastId = getId(bytes, CLAIMED.LAST_ID)
  if (compareIds(lastId, group.lastDeliveredId) > 0) group.raiseLastDeliveredId(lastId)
  const deliveredMs = Number(getCount(bytes, CLAIMED.TIME))
  const end = Math.min(outcome.at + STEP_ENTRIES * CLAIMED_ENTRY.BYTES, bytes.length)
  for (let { at } = outcome; at < end; at += CLAIMED_ENTRY.BYTES) {
    const deliveries = deliveriesAt(bytes, at)
    if (deliveries === undefined) group.ack(getId(bytes, at))
    else group.setPending(getId(bytes, at), consumer, deliveredMs, deliveries)
  }
  group.settlePending()
  if (bytes[CLAIMED.ACTIVE] === 1) consumer.setActive(nowMs)
  outcome.at = end
  return end === bytes.length
}

function outcomeCommand(name: string, summary: string, apply: typeof applyClaim): CommandSpec<never> {
  const applySome = (ctx: CommandContext, outcome: Applied): boolean => {
    const { key } = outcome
    const target = groupOf(withRoom(ctx, key, streamToWrite(ctx, key), outcome.consumer.length), key, outcome.group)
    const { consumer } = target.group.ensureConsumer(outcome.consumer, ctx.nowMs)
    consumer.setSeen(ctx.nowMs)
    return apply(target, consumer, outcome, ctx.nowMs)
  }
  return defineStreamCommand<Applied>({
    name,
    arity: 5,
    flags: Flag.Write | Flag.Internal,
    keys: keysAt(['RW', 'update'], 1),
    since: '7.0.0',
    summary,
    parse: parseOutcome,
    run: (ctx, outcome) => untilDone(applySome, ctx, outcome),
  })
}

export const outcomeCommands: readonly CommandSpec<never>[] = [
  outcomeCommand('xdelivered', 'Applies a delivery of new entries.', applyDelivery),
  outcomeCommand('xclaimed', 'Applies changes to the pending entries of a group.', applyClaim),
]

/** An outcome as commands that Redis accepts; undefined when `request` is not an outcome. */
export function outcomeAsCommands(request: Request): BulkValue[][] | undefined {
  if (request.is(0, 'XCLAIMED')) return claimAsCommands(parseOutcome(new Args(request, 1)))
  if (!request.is(0, 'XDELIVERED')) return undefined
  const { key, group, consumer, bytes } = parseOutcome(new Args(request, 1))
  const noAck = bytes[DELIVERED.NO_ACK] === 1 ? ['NOACK'] : []
  const count = getCount(bytes, DELIVERED.COUNT)
  return [['XREADGROUP', 'GROUP', group, consumer, 'COUNT', count, ...noAck, 'STREAMS', key, '>']]
}

function claimAsCommands({ key, group, consumer, bytes }: Outcome): BulkValue[][] {
  const commands: BulkValue[][] = []
  const claim = ['XCLAIM', key, group, consumer, 0]
  const time = getCount(bytes, CLAIMED.TIME)
  for (let at: number = CLAIMED.ENTRIES; at < bytes.length;) {
    const deliveries = deliveriesAt(bytes, at)
    const ids: string[] = []
    for (; at < bytes.length && deliveriesAt(bytes, at) === deliveries; at += CLAIMED_ENTRY.BYTES) {
      ids.push(formatId(getId(bytes, at)))
    }
    if (deliveries === undefined) commands.push(['XACK', key, group, ...ids])
    else commands.push([...claim, ...ids, 'TIME', time, 'RETRYCOUNT', deliveries, 'FORCE', 'JUSTID'])
  }
  if (commands.every(([name]) => name === 'XACK')) commands.push(['XGROUP', 'CREATECONSUMER', key, group, consumer])
  const lastId = getId(bytes, CLAIMED.LAST_ID)
  // No entry has the ID 0-0. Unlike XGROUP SETID, this keeps the group's entries-read.
  if (!isZeroId(lastId)) commands.push([...claim, '0-0', 'LASTID', formatId(lastId)])
  return commands
}

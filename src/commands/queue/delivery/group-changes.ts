// The changes that a delivery policy makes to a group. Live commands and replay apply the same ones, so replay makes no
// decisions. Layout: docs/format/delivery.md.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { getId, putId, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, policyOf, policyRecordOf } from '../../../types/queue/accessors.js'
import { PAUSED_FOR, PAUSED_UNTIL, REINDEX_FROM, TRIMMED_FROM } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { HAS_INDEXED_GROUPS } from '../../../types/queue/policy/stream-policy.js'
import { GAP_TO, UNROUTED_FROM } from '../../../types/queue/scheduler/backlog.js'
import { decodeHold, Queue } from '../../../types/queue/scheduler/hold.js'
import type { Mark } from '../../../types/queue/scheduler/marks.js'
import { PLAIN_ROUTE } from '../../../types/queue/scheduler/route.js'
import type { Route, RoutedEntry } from '../../../types/queue/scheduler/route.js'
import { decodeLimits } from '../../../types/queue/scheduler/tenant-limits.js'
import type { Count, StreamGroup } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { ensureGroupPolicy } from '../policy/policies.js'

export type Change =
  | readonly [kind: 'policy', policy: GroupPolicy]
  | readonly [kind: 'hold', id: Buffer, deliveries: Count, hold: Buffer, route: Buffer | null]
  | readonly [kind: 'lane', id: Buffer, route: Buffer | null]
  | readonly [kind: 'payload', id: Buffer, entry: Buffer]
  | readonly [kind: 'mark', id: Buffer, mark: Mark | null]
  | readonly [kind: 'skip' | 'unskip' | 'erase', id: Buffer]
  | readonly [kind: 'skipped']
  | readonly [kind: 'ack', id: Buffer]
  | readonly [kind: 'count', name: string, delta: number]
  | readonly [kind: 'value', name: string, text: string | null]
  | readonly [kind: 'pause', untilMs: number, waitMs?: number]
  | readonly [kind: 'restart', id: Buffer, deliveredMs: number]
  | readonly [kind: 'start', id: Buffer, startedMs: number]
  | readonly [kind: 'weight', value: string | null, weight: number | null]
  | readonly [kind: 'limits', limits: Buffer | null]
  | readonly [kind: 'purge', tenant: string, firstAndLastId: Buffer]
  | readonly [kind: 'purged']
  | readonly [kind: 'unread', entries: Buffer]
  | readonly [kind: 'drop' | 'due', ids: Buffer]
  | readonly [kind: 'cut', entries: number]
  | readonly [kind: 'serve', ids: Buffer, noAck: boolean]
  | readonly [kind: 'charge', deliveries: number]
  | readonly [kind: 'refresh', tenants: readonly string[], returnedTokens?: number]
  | readonly [kind: 'pass', id: Buffer, entriesRead: Count | null]

/** What a prefix cannot do to a group. */
const OWN_KINDS: ReadonlySet<string> = new Set(['policy', 'pause', 'weight', 'limits'])

/** The values that leave work to the group's timer. */
const TIMER_VALUES: ReadonlySet<string> = new Set([TRIMMED_FROM, GAP_TO, UNROUTED_FROM, REINDEX_FROM])

/** Whether a packed stream can take it. */
export function fitsPacked([kind]: Change): boolean {
  return kind !== 'payload'
}

const NO_ROUTE = (): Route => ''

/** @param turns the entries of a 'serve' with the routes that the read knows, which replay has to look up */
export function applyChange(
  ctx: CommandContext,
  target: KeyedGroup,
  change: Change,
  turns?: readonly RoutedEntry[],
): void {
  const { stream, group } = target
  if (policyRecordOf(group) === undefined || OWN_KINDS.has(change[0])) ensureGroupPolicy(ctx, target)
  const delivery = deliveryOf(group)!
  if (change[0] === 'serve') serve(delivery, turns ?? withoutRoutes(change[1]), change[2], ctx.nowMs)
  else applyTo(delivery, group, change, ctx.nowMs)
  delivery.scheduler.tenants.flush()
  if (!policyOf(stream)!.hasIndexedGroups && delivery.isIndexed) policyOf(stream)!.setValue(HAS_INDEXED_GROUPS, '1')
}

function serve(delivery: GroupDelivery, turns: readonly RoutedEntry[], noAck: boolean, nowMs: number): void {
  const inFlight = noAck ? NO_ROUTE : delivery.routeInFlight
  for (const { id, route } of turns) delivery.scheduler.serve(id, inFlight, nowMs, route)
}

function withoutRoutes(ids: Buffer): RoutedEntry[] {
  const entries: RoutedEntry[] = []
  eachId(ids, id => entries.push({ id, route: '' }))
  return entries
}

function applyTo(delivery: GroupDelivery, group: StreamGroup, change: Change, nowMs: number): void {
  const { scheduler, record } = delivery
  switch (change[0]) {
    case 'policy':
      return delivery.configure(change[1], nowMs)
    case 'hold': {
      const [id, hold] = [getId(change[1], 0), decodeHold(change[3])]
      group.hold(id, change[2])
      scheduler.starts.delete(id)
      scheduler.set(id, hold, change[4]?.latin1Slice() ?? '')
      if (hold.queue === Queue.Dead) record.wakeAt(nowMs)
      return
    }
    case 'lane': {
      const id = getId(change[1], 0)
      return scheduler.set(id, scheduler.holdOf(id), change[2]?.latin1Slice() ?? '')
    }
    case 'payload':
      return scheduler.setPayload(getId(change[1], 0), change[2])
    case 'ack':
      if (!group.ack(getId(change[1], 0))) scheduler.remove(getId(change[1], 0))
      return
    case 'count':
      return record.count(change[1], change[2])
    case 'value':
      if (TIMER_VALUES.has(change[1])) record.wakeAt(nowMs)
      return record.setValue(change[1], change[2] ?? undefined)
    case 'pause':
      record.count(PAUSED_FOR, (change[2] ?? 0) - record.counter(PAUSED_FOR))
      return record.setCounter(PAUSED_UNTIL, change[1])
    case 'restart':
      return restartDelivery(group, getId(change[1], 0), change[2])
    case 'weight':
      if (change[1] === null) return scheduler.weights.clear()
      return scheduler.weights.set(change[1], change[2] ?? undefined)
    case 'limits':
      return change[1] === null ? scheduler.limits.clear() : delivery.setLimits(decodeLimits(change[1]), nowMs)
    case 'purge':
      scheduler.purges.add({ key: change[1], lastId: getId(change[2], STREAM_ID_BYTES) }, getId(change[2], 0))
      return record.wakeAt(nowMs)
    case 'purged':
      return scheduler.purges.clear()
    case 'unread':
      return eachRouted(change[1], (id, route) => scheduler.addUnread(id, route))
    case 'drop':
      return eachId(change[1], id => scheduler.remove(id))
    case 'cut':
      return scheduler.backlog.dropFirst(change[1])
    case 'due':
      return eachId(change[1], id =>
        scheduler.set(id, { ...scheduler.holdOf(id)!, queue: Queue.Due }, scheduler.routeOf(id) || PLAIN_ROUTE),
      )
    case 'charge':
      return delivery.charge(change[1], nowMs)
    case 'refresh':
      for (const tenant of change[1]) scheduler.tenants.refresh(tenant, nowMs, change[2])
      return
    case 'pass':
      return group.passTo(getId(change[1], 0), change[2] ?? undefined)
    default:
      return applyToEntryNotes(delivery, group, change)
  }
}

function applyToEntryNotes({ scheduler }: GroupDelivery, group: StreamGroup, change: Change): void {
  const { marks, skips, starts } = scheduler
  switch (change[0]) {
    case 'start': {
      const row = group.pending(getId(change[1], 0))
      return row && starts.set(row, change[2])
    }
    case 'mark':
      return marks.set(getId(change[1], 0), change[2] ?? undefined)
    case 'skip':
      return skips.add(getId(change[1], 0))
    case 'unskip':
      return skips.delete(getId(change[1], 0))
    case 'erase':
      return scheduler.deletePayload(getId(change[1], 0))
    case 'skipped':
      return skips.dropStale()
    default:
      throw new ReplyError(replyErrors.syntax)
  }
}

function restartDelivery(group: StreamGroup, id: StreamId, deliveredMs: number): void {
  const found = group.locatePending(id)
  if (found?.row.owner === undefined) return
  const { starts } = deliveryOf(group)!.scheduler
  const startedMs = starts.of(found.row)
  group.setLocated(found, found.row.owner, deliveredMs, found.row.deliveries)
  // The attempt keeps the running time that it had at its last extension.
  if (startedMs !== undefined) starts.set(found.row, startedMs + deliveredMs - found.row.deliveredMs)
}

export function encodeIds(ids: readonly StreamId[]): Buffer {
  const bytes = Buffer.allocUnsafe(ids.length * STREAM_ID_BYTES)
  for (let i = 0; i < ids.length; i++) putId(bytes, i * STREAM_ID_BYTES, ids[i])
  return bytes
}

function eachId(bytes: Buffer, visit: (id: StreamId) => void): void {
  for (let at = 0; at < bytes.length; at += STREAM_ID_BYTES) visit(getId(bytes, at))
}

export function encodeRouted(entries: readonly RoutedEntry[]): Buffer {
  const bytes = Buffer.allocUnsafe(entries.reduce((sum, { route }) => sum + STREAM_ID_BYTES + 1 + route.length, 0))
  let at = 0
  for (const { id, route } of entries) {
    putId(bytes, at, id)
    at += STREAM_ID_BYTES
    bytes[at++] = route.length
    for (let i = 0; i < route.length; i++) bytes[at++] = route.charCodeAt(i)
  }
  return bytes
}

function eachRouted(bytes: Buffer, visit: (id: StreamId, route: Route) => void): void {
  for (let at = 0, end; at < bytes.length; at = end) {
    end = at + STREAM_ID_BYTES + 1 + bytes[at + STREAM_ID_BYTES]
    visit(getId(bytes, at), bytes.latin1Slice(at + STREAM_ID_BYTES + 1, end))
  }
}

// Carries out the orders of prefix groups in one stream, right before its adoption. They are journaled as the XGROUP
// commands that they stand for, in the journal record of that adoption.

import { ReplyError } from '../../../base/errors.js'
import { formatId, parseId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { KeyEntry } from '../../../keyspace/keyspace.js'
import { letterOriginsOf, membershipOf } from '../../../types/queue/accessors.js'
import { hasOriginUnder } from '../../../types/queue/prefix/letter-origins.js'
import { NO_PROFILE } from '../../../types/queue/prefix/membership.js'
import type { Order } from '../../../types/queue/prefix/orders.js'
import type { PrefixSpace } from '../../../types/queue/prefix/prefix-space.js'
import type { CountedProfile } from '../../../types/queue/prefix/profiles.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { extensionOf } from '../../stream/extension.js'
import { withRoom } from '../../stream/forms.js'
import { destroyGroup, moveGroup } from '../../stream/groups/lifecycle.js'
import type { CommandContext } from '../../table/context.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { queuesOf } from '../queues-of.js'

function isCounted(stream: StreamValue): boolean {
  const membership = membershipOf(stream)
  return membership?.isCounted === true && membership.profile !== NO_PROFILE
}

/** The serial of the last order that the stream has been through. A stream that has just got its key needs none. */
function serialOf(ctx: CommandContext, space: PrefixSpace, key: string, stream: StreamValue): number {
  const membership = membershipOf(stream)
  if (isCounted(stream)) return queuesOf(ctx.keyspace).prefixes.profiles.get(membership!.profile)?.serial ?? 0
  return space.adoption.unadopted.has(key) || membership?.isCounted === false ? Infinity : 0
}

/** The orders that the stream has yet to go through. @param profile the one that it is about to get */
export function ordersFor(
  ctx: CommandContext,
  space: PrefixSpace,
  { name: key, value }: KeyEntry,
  profile: CountedProfile | undefined,
): readonly Order[] {
  const { orders } = space.adoption
  if (orders.length === 0) return orders
  const stream = value as StreamValue
  const serial = serialOf(ctx, space, key, stream)
  const queues = profile?.queues.map(id => queuesOf(ctx.keyspace).prefixes.queues.get(id)!) ?? []
  return orders.filter(order => {
    const { prefix, group } = order
    if (order.serial <= serial || !key.startsWith(prefix)) return false
    const definers = queues.filter(queue => queue.group === group).map(queue => queue.prefix)
    if (order.kind !== 'destroy') return definers.includes(prefix)
    // A group that another prefix defines would only come back, and deliver everything again.
    if (definers.some(other => other !== prefix) || hasOriginUnder(letterOriginsOf(stream), prefix)) return false
    return stream.group(group) !== undefined
  })
}

/** Without a profile that says otherwise, a stream would lose the new group to the order. @throws ReplyError */
export function requireNoDestroyOrder(ctx: CommandContext, key: string, group: string): void {
  const space = queuesOf(ctx.db).prefixes
  if (space === undefined || ctx.replaying) return
  const threatens = ({ kind, prefix, group: name, serial }: Order): boolean =>
    kind === 'destroy' && name === group && key.startsWith(prefix) && serial > (space.profiles.of(key)?.serial ?? 0)
  if (space.adoption.orders.some(threatens))
    throw new ReplyError('TRYAGAIN XPREFIXDEL has yet to destroy the groups of this name under the prefix')
}

/** False if the order has to wait. Afterwards the stream may have another form, and its policies may be unsaved. */
export function carryOutOrder(ctx: CommandContext, entry: KeyEntry, order: Order): boolean {
  const { adoption: state } = queuesOf(ctx.db).prefixes!
  state.orderedKey = entry.name
  try {
    const isDone = ctx.asSideEffects(() => change(ctx, entry, order))
    if (isDone) state.isStalled = false
    else if (isCounted(entry.value as StreamValue)) state.addUnadopted(entry.name)
    return isDone
  } catch (error) {
    if (error instanceof ReplyError) return false
    throw error
  } finally {
    state.orderedKey = undefined
  }
}

/** @throws ReplyError */
function change(ctx: CommandContext, { name: key, value }: KeyEntry, { kind, group: name, id: text }: Order): boolean {
  const stream = value as StreamValue
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + name.length)
  if (kind === 'destroy') {
    destroyGroup(ctx, key, stream, name, () => ctx.effect('XGROUP', 'DESTROY', key, name))
    return true
  }
  const id: StreamId = text === '$' ? stream.lastId : parseId(Buffer.from(text!), 0, text!.length)!
  const group = stream.group(name)
  if (group === undefined) {
    withRoom(ctx, key, stream, name.length).createGroup(name, id, undefined)
    ctx.effect('XGROUP', 'CREATE', key, name, formatId(id))
    ctx.notify('t', 'xgroup-create', key)
  } else if (kind === 'move') {
    // The group's timer waits for the adoption, so it cannot do this work.
    if (extensionOf(stream)?.prepareMove(ctx, { key, stream, group }, id) === false) return false
    moveGroup(ctx, { key, stream, group }, id, undefined, () => ctx.effect('XGROUP', 'SETID', key, name, formatId(id)))
  }
  return true
}

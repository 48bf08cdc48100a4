// A last attempt is alone in its reply, so in a read of several streams it takes turns with the others. The turns are
// stored with the groups: they hold whoever reads, and whatever the clock says.

import { deliveryOf } from '../../../types/queue/accessors.js'
import type { StreamGroup } from '../../../types/stream/stream-api.js'
import { noteSeen } from '../../stream/groups/consumers.js'
import type { ReadTarget } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import { hasClaimable } from '../../stream/groups/claim-read.js'
import { ID_NEW } from '../../stream/read/options.js'
import type { ReadOptions } from '../../stream/read/options.js'
import { newEntriesMax } from '../../stream/groups/disk-limits.js'
import { hasDelivery, PolicyOutcome } from './policy-outcome.js'
import { ReadPlan } from './read-plan.js'

/** Among the groups of a read, the last attempt of the one with the lowest number is next. */
const TURN = 'turn'
/** Set after the group's last attempt went ahead of streams without one: the next reply is theirs. */
const OWES_TURN = 'owes-turn'

const turnOf = ({ group }: ReadTarget): number => Number(deliveryOf(group)?.record.value(TURN) ?? 0)

/** The streams that this read serves. */
export function takeTurns<T extends ReadTarget>(
  ctx: CommandContext,
  options: ReadOptions,
  targets: readonly T[],
): readonly T[] {
  const groups = new Set<StreamGroup>()
  const last = new Set<T>()
  let othersWait = false
  const distinct = targets.filter(target => {
    const { group, id } = target
    if (id !== ID_NEW) return true
    const plan = isGoverned(group) ? ReadPlan.probe(ctx, target.group, options) : undefined
    if (plan !== undefined && groups.has(group)) return false
    groups.add(group)
    if (plan?.isLastAttempt === true) last.add(target)
    else othersWait ||= plan === undefined ? hasPlainWork(ctx, group, options) : plan.count > 0
    return true
  })
  if (last.size === 0) return distinct
  // A consumer is not idle on the streams that wait for their turn.
  for (const group of groups) {
    const consumer = group.consumer(options.consumer)
    if (consumer !== undefined) noteSeen(ctx, consumer)
  }
  const debtor = othersWait
    ? distinct.filter(hasDelivery).find(one => deliveryOf(one.group)?.record.value(OWES_TURN) !== undefined)
    : undefined
  if (debtor !== undefined) {
    PolicyOutcome.record(ctx, debtor, outcome => outcome.setValue(OWES_TURN, undefined))
    return distinct.filter(one => !last.has(one))
  }
  const next = [...last].filter(hasDelivery).reduce((a, b) => (turnOf(b) < turnOf(a) ? b : a))
  const latest = distinct.reduce((max, one) => Math.max(max, turnOf(one)), 0)
  PolicyOutcome.record(ctx, next, outcome => {
    if (othersWait) outcome.setValue(OWES_TURN, '1')
    if (last.size > 1) outcome.setValue(TURN, String(latest + 1))
  })
  return distinct.filter(one => one === next || one.id !== ID_NEW)
}

/** False for a group with only the leftover state of a cleared policy: it reads like a plain group, packed or paged. */
function isGoverned(group: StreamGroup): boolean {
  const delivery = deliveryOf(group)
  return delivery !== undefined && (delivery.hasPolicy || delivery.hasOwnLag || delivery.scheduler.heldCount > 0)
}

function hasPlainWork(ctx: CommandContext, group: StreamGroup, options: ReadOptions): boolean {
  if (group.hasNew() && newEntriesMax(ctx, group, options) > 0) return true
  return options.claimIdleMs !== undefined && hasClaimable(ctx, group, options.claimIdleMs)
}

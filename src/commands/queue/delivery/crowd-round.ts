// Hands the work that writes have left to the scheduling groups of a stream, from the stream's timer. A few groups are
// visited at once. A crowd of them is visited in steps, which also release the entries that were deleted.

import { unlessCorrupt } from '../../../base/errors.js'
import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import { ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, policyOf, policyRecordOf } from '../../../types/queue/accessors.js'
import type { Crowd } from '../../../types/queue/policy/crowd.js'
import { CHOSEN_MAX } from '../../../types/stream/groups/many-groups.js'
import type { Stream, StreamGroup } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { releaseDeleted, releaseTrimmed, schedulingGroups } from './deleted-entries.js'
import { nextAdvanceMs } from './indexing.js'
import { PolicyOutcome } from './policy-outcome.js'

/** A step visits fewer groups for each so many deleted IDs. */
const STEP = { GROUPS: 64, DELETED: 32 } as const
const DELETED_PER_ROUND = 1024

interface Round {
  readonly ctx: CommandContext
  readonly key: string
  readonly stream: Stream
  readonly deleted: readonly StreamId[]
  readonly wasTrimmed: boolean
}

/** Returns when to go on, in Unix ms. */
export function wakeGroups(ctx: CommandContext, key: string, stream: Stream): number {
  const policy = policyOf(stream)!
  if (policy.hasIndexedGroups) for (const group of schedulingGroups(stream)) wake(ctx, group)
  const { crowd } = policy
  if (crowd === undefined) return Infinity
  const { longWork } = ctx.server.timers!
  if (longWork.has(crowd, [key])) return longWork.advance(crowd) ?? ctx.nowMs
  if (!concernsAll(stream, crowd) && !(policy.hasIndexedGroups && crowd.written.size > 0)) return Infinity
  longWork.begin(crowd, [key], stream.object, goRound(ctx, key, stream, crowd))
  return ctx.nowMs
}

function wake(ctx: CommandContext, group: StreamGroup): void {
  policyRecordOf(group)!.wakeAt(nextAdvanceMs(ctx, group))
}

function concernsAll(stream: Stream, { deleted, wasTrimmed, entriesAdded }: Crowd): boolean {
  return (
    wasTrimmed || deleted.length > 0 || (policyOf(stream)!.hasIndexedGroups && entriesAdded !== stream.entriesAdded)
  )
}

function* goRound(ctx: CommandContext, key: string, stream: Stream, crowd: Crowd): Steps<number> {
  const { groupTable } = stream
  const isOfAll = concernsAll(stream, crowd)
  const groups = isOfAll ? groupTable.numbersWhere(figures => figures.isScheduling) : [...crowd.written]
  const isLast = isOfAll && groups.length <= CHOSEN_MAX
  const round = { ctx, key, stream, deleted: crowd.deleted.splice(0, DELETED_PER_ROUND), wasTrimmed: crowd.wasTrimmed }
  crowd.written.clear()
  crowd.wasTrimmed = false
  crowd.entriesAdded = stream.entriesAdded
  try {
    while (groups.length > 0) yield* step(() => visitSome(round, groups))
  } finally {
    if (groups.length > 0) {
      crowd.noteTrimmed()
      crowd.noteDeleted(round.deleted)
    }
  }
  if (isLast && !crowd.wasTrimmed && crowd.deleted.length === 0) policyOf(stream)!.crowd = undefined
  return ctx.nowMs
}

/** @param groups their numbers or names; it removes those that it has visited */
function visitSome(round: Round, groups: (number | string)[]): void {
  const { groupTable, rows } = round.stream
  rows.misses.disarm()
  const visitOne = (which: number | string): void => {
    const group = typeof which === 'string' ? groupTable.get(which) : groupTable.withId(which)
    if (group?.isScheduling === true) visit(round, group)
  }
  const count = Math.ceil(STEP.GROUPS / (1 + round.deleted.length / STEP.DELETED))
  // A corrupt group must not keep the others waiting.
  for (let left = count; left > 0 && groups.length > 0; left--, groups.pop()) {
    unlessCorrupt(() => visitOne(groups.at(-1)!), undefined)
  }
}

function visit({ ctx, key, stream, deleted, wasTrimmed }: Round, group: StreamGroup): void {
  if (deliveryOf(group) === undefined) return
  PolicyOutcome.record(ctx, { key, stream, group }, outcome => {
    if (deleted.length > 0) releaseDeleted(outcome, deleted)
    if (wasTrimmed) releaseTrimmed(outcome, ID_MIN)
  })
  wake(ctx, group)
}

// What commands share about policies: creating their records, and the MAXBACKLOG check.

import type { PolicyRecord } from '../../types/stream/policy/policy-record.js'
import type { StreamPolicy } from '../../types/stream/policy/stream-policy.js'
import type { ConsumerGroup, Stream } from '../../types/stream/stream-api.js'
import type { CommandContext } from '../table/context.js'

const QUOTED_NAME_MAX = 128

export function ensureStreamPolicy(ctx: CommandContext, key: string, stream: Stream): StreamPolicy {
  if (stream.policy !== undefined) return stream.policy
  const policy = stream.createPolicy()
  ctx.db.indexStream(key, stream)
  return policy
}

export function ensureGroupPolicy(
  ctx: CommandContext,
  key: string,
  stream: Stream,
  group: ConsumerGroup,
): PolicyRecord {
  ensureStreamPolicy(ctx, key, stream)
  return group.policy ?? group.createPolicy()
}

/** The group with the most unread and pending entries. @throws PageMiss */
export function slowestGroup(stream: Stream): { name: string | undefined; backlog: number } {
  let name: string | undefined
  let backlog = 0
  for (const group of stream.groups()) {
    const own = group.lag() + group.pendingCount
    if (own <= backlog) continue
    name = group.name
    backlog = own
  }
  return { name, backlog }
}

/** How many of `wanted` more entries MAXBACKLOG admits. @throws PageMiss */
export function backlogRoom(stream: Stream, wanted: number): number {
  const { policy } = stream
  const limit = policy?.limits.maxbacklog
  if (policy === undefined || limit === undefined || stream.groupCount === 0) return wanted
  if (policy.backlogHeadroom < wanted) policy.backlogHeadroom = Math.max(limit - slowestGroup(stream).backlog, 0)
  return Math.min(policy.backlogHeadroom, wanted)
}

/** The error reply for adding an entry to a stream that is at MAXBACKLOG. @throws PageMiss */
export function backlogRefusal(stream: Stream): string | undefined {
  if (backlogRoom(stream, 1) > 0) return undefined
  const { name = '', backlog } = slowestGroup(stream)
  const limit = stream.policy?.limits.maxbacklog
  const shown = name.slice(0, QUOTED_NAME_MAX)
  return `BACKLOG group '${shown}' has ${backlog} unread or pending entries; MAXBACKLOG is ${limit}`
}

// The route and the metrics that show the mailbox shards.

import type { MailboxList, MailboxShard, Severity } from '../api.js'
import { counted } from '../health/diagnosis.js'
import { shardKeys, worstShardFirst } from '../health/mailbox-shards.js'
import type { ShardObservation } from '../health/mailbox-shards.js'
import type { Task } from '../health/stream-reader.js'
import { toName } from '../names.js'
import { PAGE_ITEMS, stuckMsOf } from './context.js'
import type { Handlers, RequestContext } from './context.js'
import { LIST_GROUPS } from './rankings.js'

const OWNER_BYTES_MAX = 200

function describe({ log, ...found }: ShardObservation, stuckMs: number, nowMs: number): MailboxShard {
  const unopened = found.unopenedRecords
  const records = counted(unopened ?? 0, 'record')
  const standsStill = found.stalledMs > stuckMs
  const mayStandStill = !standsStill && nowMs - (found.waitingSinceAtMs ?? nowMs) > stuckMs
  const troubles: [applies: boolean, severity: Severity, reason: string][] = [
    [found.watermark === null, 'stuck', 'its watermarks cannot be read'],
    [log === 'lost', 'stuck', 'its log has lost records, so its owner fails with LogLost'],
    [standsStill, 'stuck', 'records wait, and the watermark stands still'],
    [found.regressions > 0, 'warning', 'its sequence has gone backwards'],
    [unopened === null && found.owner === '', 'warning', 'the epoch waits for an owner'],
    [unopened !== null, 'unknown', `its log has ${records}, but no owner has opened it here`],
    [log === 'absent', 'unknown', 'its log is not beside it: it is lost, or kept elsewhere'],
    [mayStandStill, 'unknown', 'old records wait, and the owner has not been seen to work yet'],
  ]
  const present = troubles.filter(([applies]) => applies)
  return {
    ...found,
    prefix: toName(found.prefix),
    owner: toName(found.owner.slice(0, OWNER_BYTES_MAX)),
    isStalled: found.watermark === null || log === 'lost' || standsStill,
    severity: present.at(0)?.[1] ?? 'ok',
    reasons: present.map(([, , reason]) => reason),
  }
}

function* visibleShards(ctx: RequestContext): Task<MailboxShard[]> {
  const { client } = ctx
  const shards: MailboxShard[] = []
  for (const found of yield* ctx.monitor.mailboxes.observe()) {
    // The right that shows a group's progress shows a shard's too, so a scraper needs none that reads values.
    const maySee =
      (found.db === 0 || client.may(['SELECT', found.db])) &&
      Object.values(shardKeys(found)).every(key => client.may(['XINFO', 'GROUPS', key]))
    if (maySee) shards.push(describe(found, stuckMsOf(ctx), ctx.reader.nowMs()))
    yield
  }
  return shards
}

/** The first `count` shards that the user may see, worst first. */
export async function listMailboxShards(ctx: RequestContext, count: number): Promise<MailboxList> {
  const { monitor, reader } = ctx
  await monitor.findMailboxes()
  const shards = await reader.run(visibleShards(ctx))
  return {
    shards: shards.sort(worstShardFirst).slice(0, count),
    truncated: shards.length > count || monitor.mailboxes.isTruncated,
    scanning: !monitor.mailboxes.isComplete,
  }
}

export const mailboxHandlers = {
  '/api/mailboxes'(ctx, { count = PAGE_ITEMS }) {
    if (!ctx.client.may(LIST_GROUPS, true)) ctx.client.require(0, LIST_GROUPS)
    return listMailboxShards(ctx, count)
  },
} satisfies Partial<Handlers>

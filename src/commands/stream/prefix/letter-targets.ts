// A definition keeps its group off its own dead-letter stream. A target that one stream has chosen for itself is only
// known when a letter arrives there.

import { HOLDS_LETTERS } from '../../../types/stream/prefix/readiness.js'
import type { CommandContext } from '../../table/context.js'
import { PolicyOutcome } from '../delivery/policy-outcome.js'
import type { KeyedGroup } from '../delivery/policy-outcome.js'
import { streamToWrite } from '../stream-arguments.js'

/** After `source` has written a letter to `key`: that stream is no longer served through a prefix group they share. */
export function keepLettersFrom(ctx: CommandContext, source: KeyedGroup, key: string): void {
  const space = ctx.db.prefixes
  const { name } = source.group
  const queues = space?.queuesOf(key).filter(queue => queue.group === name) ?? []
  if (!queues.some(({ prefix }) => source.key.startsWith(prefix))) return
  const stream = streamToWrite(ctx, key)!
  const group = stream.group(name)
  if (group?.policy === undefined || group.policy.value(HOLDS_LETTERS) !== undefined) return
  PolicyOutcome.record(ctx, { key, stream, group }, outcome => outcome.setValue(HOLDS_LETTERS, '1'))
}

// A queue stores the key of its dead-letter stream before its group can lose that key, so that it still finds the
// letters there.

import { unlessCorrupt } from '../../../base/errors.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import { ownSettings } from '../../../types/queue/prefix/resolve.js'
import type { CommandContext } from '../../table/context.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import type { JobStream } from './job-store.js'
import { QueueLetters } from './queue-letters.js'

export const LETTER_STREAMS_MAX = 64
/** What a key takes in the journal besides its bytes. */
const KEY_FRAMING_BYTES = 16

/** Call before the group's DEADLETTER changes, or the group goes. That change stands in any case. */
export function keepLetterStream(ctx: CommandContext, target: JobStream | undefined): void {
  if (target === undefined || target.jobs.policy.tree(JOB_TREE.LETTERS).count === 0) return
  const { key, stream, jobs } = target
  const letters = unlessCorrupt(() => new QueueLetters(ctx, target), undefined)
  if (letters?.key === undefined || jobs.letterStreams[0] === letters.key) return
  const isInUse = (one: string): boolean => one === letters.key || ctx.db.peek(one) !== undefined
  const all = letters.keys.length > LETTER_STREAMS_MAX ? letters.keys.filter(isInUse) : letters.keys
  const keys = all.slice(0, LETTER_STREAMS_MAX)
  const bytes = keys.reduce((sum, one) => sum + KEY_FRAMING_BYTES + one.length, EFFECT_FRAMING_BYTES + key.length)
  if (!ctx.reserveSideEffect(bytes)) return
  const { attempt, misses } = stream.rows
  const { hasUnjournaled } = attempt.changes
  misses.disarm()
  jobs.setLetterStreams(keys)
  ctx.sideEffect(ctx.db.index, ['XCFGRESTORE', key, 'LETTERSTREAMS', keys])
  attempt.changes.hasUnjournaled = hasUnjournaled
}

/** The DEADLETTER of a prefix can change at any time. Like the default, it changes with the queue's name. */
export function keepInheritedLetterStream(ctx: CommandContext, target: JobStream | undefined): void {
  if (target === undefined) return
  const policy = deliveryOf(target.stream.group(target.jobs.group))?.policy
  if (!('deadLetter' in ownSettings(policy))) keepLetterStream(ctx, target)
}

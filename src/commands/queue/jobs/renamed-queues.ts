// Letters keep the name that their queue had. So a dead-letter stream remembers the new names of its queues, and a
// later queue with the old name leaves their letters alone.

import { unlessCorrupt } from '../../../base/errors.js'
import { RENAMED_QUEUES } from '../../../types/queue/prefix/letter-origins.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { streamNeeded } from '../../stream/write/idempotence.js'
import { EFFECT_FRAMING_BYTES, ensureStreamPolicy } from '../policy/policies.js'
import { jobsToChange } from './job-store.js'
import { QueueLetters, renamedQueuesOf } from './queue-letters.js'

const NAMES_MAX = 64
export const QUEUE_NAME_BYTES_MAX = 1024

/** The caller journals the change. @throws ReplyError */
export function addRenamedQueue(ctx: CommandContext, letterKey: string, name: string): void {
  const source = streamNeeded(ctx, letterKey)
  const names = [...renamedQueuesOf(source).filter(other => other !== name), name]
  ensureStreamPolicy(ctx, letterKey, source).setValue(RENAMED_QUEUES, JSON.stringify(names.slice(-NAMES_MAX)))
}

/** As the last change of a command that has given a stream the name `key`. That change stands in any case. */
export function noteRenamedQueue(ctx: CommandContext, key: string, stream: StreamValue): void {
  const target = jobsToChange(ctx, key, stream)
  if (target === undefined || key.length > QUEUE_NAME_BYTES_MAX) return
  ctx.journalRequest()
  const letters = unlessCorrupt(() => new QueueLetters(ctx, target), undefined)
  for (const letterKey of letters?.keys ?? []) {
    unlessCorrupt(() => {
      if (!letters!.streamAt(letterKey)?.length || !ctx.db.mayChange(letterKey)) return
      if (!ctx.reserveSideEffect(EFFECT_FRAMING_BYTES + letterKey.length + key.length)) return
      ctx.db.fenced(letterKey, () => addRenamedQueue(ctx, letterKey, key))
      ctx.effect('XCFGRESTORE', letterKey, 'RENAMED', key)
    }, undefined)
  }
}

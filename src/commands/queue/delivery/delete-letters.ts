// XDELLETTERS: deletes dead letters of one group. Unlike XDEL, it also lowers the group's count of waiting letters.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { STREAM_ID_TEXT_BYTES_MAX } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { wordsOf } from '../../../types/queue/delivery/entry-fields.js'
import { preloadEntries } from '../../../types/stream/preload.js'
import { pagedStream } from '../../stream/forms.js'
import { groupToWrite } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { forgetLetters } from '../jobs/job-letters.js'
import { EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { lettersOfGroup, prepareDeletion } from './group-letters.js'
import { countDeleted } from './letter-count.js'
import { takeHeader } from './letter-header.js'
import { takeIdList } from './letter-selection.js'
import { PolicyOutcome } from './policy-outcome.js'

/** The most bytes that an ID takes in the journal. */
const ID_BYTES = STREAM_ID_TEXT_BYTES_MAX + 16

interface Deletion {
  readonly key: string
  readonly name: string
  readonly letterIds: readonly StreamId[]
}

function parseDeletion(a: Args): Deletion {
  const [key, name] = [a.key(), a.text()]
  if (!a.take('LETTERS')) throw new ReplyError(replyErrors.syntax)
  const letterIds = takeIdList(a, 'LETTERS')
  a.end()
  return { key, name, letterIds }
}

function deleteLetters(ctx: CommandContext, { key, name, letterIds }: Deletion): number {
  const { group, sourceKey, isOwn } = lettersOfGroup(ctx, 'XDELLETTERS', key, name)
  const source = pagedStream(ctx, sourceKey)
  if (source === undefined) return 0
  preloadEntries(source, letterIds)
  const ids = letterIds.filter(id => {
    const letter = source.get(id)
    const header = letter && takeHeader(wordsOf(letter))
    return header !== undefined && isOwn(header)
  })
  if (ids.length === 0) return 0
  const remove = prepareDeletion(ctx, sourceKey, source, ids)
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + sourceKey.length + ids.length * ID_BYTES)
  if (group !== undefined) {
    PolicyOutcome.record(ctx, { key, ...groupToWrite(ctx, key, name) }, outcome =>
      forgetLetters(ctx, outcome.target, ids, () => countDeleted(outcome, ids.length)),
    )
  }
  ctx.keyspace.rows.misses.disarm()
  remove()
  return ids.length
}

export const xdelletters = defineQueueCommand({
  name: 'xdelletters',
  arity: -6,
  flags: Flag.Write | Flag.Frees,
  keys: UPDATES_KEY,
  summary: 'Deletes dead letters of a group by their own IDs, and replies with their number.',
  complexity: 'O(1) for each ID',
  syntax: 'key group LETTERS numletters:integer letter-id [letter-id ...]',
  parse: parseDeletion,
  run: (ctx, deletion) => ctx.reply.integer(deleteLetters(ctx, deletion)),
})

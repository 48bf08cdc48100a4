// XCOPIES: where a group keeps entries outside its stream, so that a tool can erase them. It changes nothing.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, jobsOf } from '../../../types/queue/accessors.js'
import { usesDefaultTarget } from '../../../types/queue/delivery/group-policy.js'
import { firstItems } from '../../../types/queue/policy/schedule.js'
import { letterTargetOf } from '../../../types/queue/prefix/resolve.js'
import { keyOf, TREE } from '../../../types/queue/scheduler/keys.js'
import { writeValue } from '../../shared/reply-fields.js'
import { takeId } from '../../stream/arguments.js'
import { groupAt } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand, READS_KEY } from '../define.js'
import { queuesOf } from '../queues-of.js'
import { formerKeysOf } from './group-letters.js'

const PAGE_ENTRIES = 100
const PAGE_BYTES = 1 << 20

interface Question {
  readonly key: string
  readonly name: string
  /** Undefined for LETTERS. */
  readonly after: StreamId | undefined
}

function parseQuestion(a: Args): Question {
  const [key, name] = [a.key(), a.text()]
  let after: StreamId | undefined
  if (a.take('REDRIVEN')) after = a.remaining > 1 && a.take('AFTER') ? takeId(a) : ID_MIN
  else if (!a.take('LETTERS')) throw new ReplyError(replyErrors.syntax)
  a.end()
  return { key, name, after }
}

/** The present dead-letter stream or null, the former ones, and the former names that the letters may have. */
function replyLetters(ctx: CommandContext, { key, name }: Question): void {
  const { stream, group } = groupAt(ctx, key, name)
  const policy = deliveryOf(group)?.policy ?? {}
  const targetOf = (one: string): string | undefined => letterTargetOf(queuesOf(ctx.db), one, policy)
  const formerKeys = formerKeysOf(ctx, group)
  const jobs = jobsOf(stream)
  const formerTargets = [
    ...(usesDefaultTarget(policy) ? formerKeys.map(one => targetOf(one)!) : []),
    ...(jobs?.group === name ? jobs.letterStreams : []),
  ]
  writeValue(ctx.reply, [targetOf(key), formerTargets, formerKeys])
}

/** The next page of the group's copies, as XRANGE gives entries. It is empty after the last. */
function replyRedriven(ctx: CommandContext, { key, name }: Question, after: StreamId): void {
  const delivery = deliveryOf(groupAt(ctx, key, name).group)
  const from = nextId(after)
  if (delivery?.hasPayloads !== true || from === undefined) return ctx.reply.array(0)
  const copies = delivery.record.tree(TREE.PAYLOADS).from(Buffer.from(keyOf('', from)))
  const entries = firstItems(copies, PAGE_ENTRIES, PAGE_BYTES).map(({ value }) => Buffer.from(value))
  ctx.reply.array(entries.length)
  for (const entry of entries) ctx.reply.wire(entry, 0, entry.length)
}

export const xcopies = defineQueueCommand({
  name: 'xcopies',
  arity: -4,
  flags: Flag.ReadOnly,
  keys: READS_KEY,
  summary: 'Names the dead-letter streams of a group, or lists a page of its copies of redriven entries.',
  complexity: 'O(log N + M) for M entries returned',
  syntax: 'key group <LETTERS | REDRIVEN [AFTER id]>',
  parse: parseQuestion,
  run(ctx, question) {
    if (question.after === undefined) replyLetters(ctx, question)
    else replyRedriven(ctx, question, question.after)
  },
})

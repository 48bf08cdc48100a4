// XCFGRESTORE: sets one piece of a policy's state, for `millrace load-stream` and for the journal.

import { ReplyError, replyErrors } from '../../base/errors.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import { streamNeeded } from './stream-idempotence.js'
import { ensureStreamPolicy, STREAM_COUNTERS, takeInRange } from './stream-policy.js'
import { putScheduled, takeScheduledFields, takeToken } from './stream-schedule.js'

type Restore = (ctx: CommandContext, key: string) => void

function takeCounter<Name extends string>(a: Args, names: readonly Name[]): { name: Name; value: number } {
  const name = names.find(known => a.take(known.toUpperCase()))
  if (name === undefined) throw new ReplyError(`ERR the counter must be one of ${names.join(', ')}`)
  return { name, value: takeInRange(a, 'a counter', 0, Number.MAX_SAFE_INTEGER) }
}

function parseStreamState(a: Args): Restore {
  if (a.take('COUNTER')) {
    const { name, value } = takeCounter(a, ['sequence', ...STREAM_COUNTERS])
    return (ctx, key) => {
      const policy = ensureStreamPolicy(ctx, key, streamNeeded(ctx, key))
      // A repeated token would overwrite a scheduled entry.
      if (name === 'sequence' && value < policy.counter(name)) throw new ReplyError('ERR the sequence cannot decrease')
      policy.setCounter(name, value)
    }
  }
  if (!a.take('SCHEDULED')) throw new ReplyError(replyErrors.syntax)
  const item = { key: takeToken(a), value: takeScheduledFields(a, 'xcfgrestore') }
  return (ctx, key) => {
    const policy = ensureStreamPolicy(ctx, key, streamNeeded(ctx, key))
    if (policy.schedule.get(item.key) !== undefined) throw new ReplyError('ERR the token is in use')
    putScheduled(policy, item)
  }
}

export const xcfgrestore = defineCommand({
  name: 'xcfgrestore',
  arity: -5,
  flags: Flag.Write | Flag.DenyOom,
  categories: ['stream'],
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '8.8.0',
  summary: 'Sets a counter or other state of a policy, for tools that rebuild streams.',
  complexity: 'O(log N)',
  syntax: 'key <COUNTER name count | SCHEDULED token field value [field value ...]>',
  parse(a) {
    const options = { key: a.key(), restore: parseStreamState(a) }
    a.end()
    return options
  },
  run(ctx, { key, restore }) {
    restore(ctx, key)
    ctx.reply.ok()
    ctx.changed()
    ctx.touched(key)
  },
})

// The GROUP forms of XCFGSET and XCFGGET.

import { quoting, ReplyError } from '../../base/errors.js'
import type { Request } from '../../resp/request.js'
import { Queue } from '../../types/stream/delivery/delivery-index.js'
import { LOOK_AHEAD_DEFAULT } from '../../types/stream/delivery/group-policy.js'
import type { GroupPolicy } from '../../types/stream/delivery/group-policy.js'
import { requireKeyAccess } from '../acl/implied-access.js'
import { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import type { KeySpec } from '../table/spec.js'
import { LAST_REFUSAL } from './delivery/dead-letters.js'
import { COUNTERS, PolicyOutcome } from './delivery/policy-outcome.js'
import { reindexLanes } from './group-timer.js'
import { attempt, groupAt, pagedGroup } from './stream-arguments.js'

/** About 317 years: a due time still fits in 48 bits. */
const NUMBER_MAX = 10 ** 13
/** Names are stored in the group's record, which every checkpoint of a busy group writes. */
const NAME_BYTES_MAX = 4096
const GROUP_NAME_AT = 3

const OPTIONS = [
  ['ACKWAIT', 'ackWait'],
  ['MAXDELIVER', 'maxDeliver'],
  ['BACKOFF', 'backoffMin'],
  ['DEADLETTER', 'deadLetter'],
  ['MAXPENDING', 'maxPending'],
  ['CONSUMERTTL', 'consumerTtl'],
  ['ORDERBY', 'orderBy'],
  ['LOOKAHEAD', 'lookAhead'],
] as const

export interface GroupConfig {
  readonly group: string
  /** An option that is cleared is present, and undefined. */
  readonly changes: { -readonly [Name in keyof GroupPolicy]?: GroupPolicy[Name] | undefined }
  /** The index of the argument that names the dead-letter stream. */
  deadLetterAt?: number
}

/** @throws ReplyError */
export function takePolicyNumber(a: Args, option: string, min: number): number {
  const error = `ERR ${option} must be an integer from ${min} to ${NUMBER_MAX}`
  const value = a.integer(error)
  if (value < min || value > NUMBER_MAX) throw new ReplyError(error)
  return value
}

/** The arguments after GROUP. @throws ReplyError */
export function parseGroupConfig(a: Args): GroupConfig {
  if (a.remaining < 2) throw new ReplyError('ERR GROUP needs the name of a group and at least one option')
  const config: GroupConfig = { group: a.text(), changes: {} }
  const { changes } = config
  while (a.remaining > 0) {
    const found = OPTIONS.find(([word]) => a.take(word))
    if (found === undefined) throw new ReplyError(quoting`ERR unknown group option '${a.text()}'`)
    const [option, name] = found
    if (name in changes) throw new ReplyError(`ERR ${option} is given twice`)
    if (a.remaining === 0) throw new ReplyError(`ERR ${option} needs a value, or NONE`)
    if (name === 'backoffMin') Object.assign(changes, takeBackoff(a))
    else if (a.take('NONE')) changes[name] = undefined
    else if (name === 'deadLetter' || name === 'orderBy') {
      if (a.request.lengths[a.at] > NAME_BYTES_MAX) {
        throw new ReplyError(`ERR ${option} takes a name of at most ${NAME_BYTES_MAX} bytes`)
      }
      if (name === 'deadLetter') config.deadLetterAt = a.at
      changes[name] = a.text()
    } else changes[name] = takePolicyNumber(a, option, 1)
  }
  return config
}

function takeBackoff(a: Args): GroupConfig['changes'] {
  if (a.take('NONE')) return { backoffMin: undefined, backoffMax: undefined }
  if (a.remaining < 2) throw new ReplyError('ERR BACKOFF needs a minimum and a maximum, or NONE')
  const backoffMin = takePolicyNumber(a, 'the BACKOFF minimum', 0)
  const backoffMax = takePolicyNumber(a, 'the BACKOFF maximum', 0)
  if (backoffMin > backoffMax) throw new ReplyError('ERR the BACKOFF minimum is greater than its maximum')
  return { backoffMin, backoffMax }
}

/** Found by parsing, since a group or an ORDERBY field may be named DEADLETTER too. */
export const DEAD_LETTER_KEY: KeySpec = {
  flags: ['RW', 'insert'],
  begin: { keyword: 'DEADLETTER', startFrom: GROUP_NAME_AT + 1 },
  find: { lastKey: 0, step: 1, limit: 0 },
  locate(request: Request) {
    if (request.argc <= GROUP_NAME_AT || !request.is(GROUP_NAME_AT - 1, 'GROUP')) return []
    const config = attempt(new Args(request, GROUP_NAME_AT), parseGroupConfig)
    return config instanceof ReplyError || config.deadLetterAt === undefined ? [] : [config.deadLetterAt]
  },
}

/** Replies too. */
export function setGroupConfig(ctx: CommandContext, key: string, { group, changes }: GroupConfig): void {
  // Whoever chooses the target can read the stream's entries there.
  if (changes.deadLetter !== undefined) requireKeyAccess(ctx, 'XCFGSET', key, 'R')
  const target = { key, ...pagedGroup(ctx, key, group) }
  const merged = { ...target.group.delivery?.policy, ...changes }
  if (changes.deadLetter === key) throw new ReplyError('ERR DEADLETTER must name another stream')
  if (merged.orderBy === undefined) {
    if (changes.lookAhead !== undefined) throw new ReplyError('ERR LOOKAHEAD needs ORDERBY')
    merged.lookAhead = undefined
  }
  const settings = Object.entries(merged).filter(([, value]) => value !== undefined)
  if (settings.length > 0 || target.group.delivery !== undefined) {
    PolicyOutcome.record(ctx, target, outcome => {
      outcome.configure(Object.fromEntries(settings))
      // With few pending entries, deliveries do not pause at all.
      reindexLanes(outcome)
    })
    ctx.touched(key)
    ctx.notify('t', 'xcfgset', key)
  }
  ctx.reply.ok()
}

export function replyGroupConfig(ctx: CommandContext, key: string, name: string): void {
  const { group } = groupAt(ctx, key, name)
  const { policy = {}, index, record, reindexFrom } = group.delivery ?? {}
  const refused = index?.length(Queue.Dead) ?? 0
  const fields: (readonly [string, number | string | undefined])[] = [
    ['ackwait', policy.ackWait],
    ['maxdeliver', policy.maxDeliver],
    ['backoff-min', policy.backoffMin],
    ['backoff-max', policy.backoffMax],
    ['deadletter', policy.deadLetter],
    ['maxpending', policy.maxPending],
    ['consumerttl', policy.consumerTtl],
    ['orderby', policy.orderBy],
    ['lookahead', policy.orderBy === undefined ? undefined : (policy.lookAhead ?? LOOK_AHEAD_DEFAULT)],
    ['in-flight', group.pendingCount - group.releasedCount],
    ['retrying', index?.length(Queue.Retry) ?? 0],
    ['ready', index?.length(Queue.New) ?? 0],
    ['lookahead-used', index?.blockedCount ?? 0],
    ['reindexing', reindexFrom === undefined ? 0 : 1],
    ['dead-letters-waiting', refused],
    [LAST_REFUSAL, refused === 0 ? undefined : record?.value(LAST_REFUSAL)],
    ...COUNTERS.map(counter => [counter, record?.counter(counter) ?? 0] as const),
  ]
  const { reply } = ctx
  reply.map(fields.length)
  for (const [field, value] of fields) {
    reply.latin1(field)
    if (value === undefined) reply.nullBulk()
    else if (typeof value === 'number') reply.integer(value)
    else reply.latin1(value)
  }
}

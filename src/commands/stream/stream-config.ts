// XCFGSET and XCFGGET: the settings of a stream, which are Redis' idempotence limits and the stream's policy.

import { quoting, ReplyError, replyErrors } from '../../base/errors.js'
import { GROUP_OPTIONS, STREAM_OPTIONS } from '../../base/policy-options.js'
import { streamErrors } from '../../base/stream-errors.js'
import type { Scalars } from '../../types/stream/policy/policy-codec.js'
import { inherit, ownSettings } from '../../types/stream/prefix/resolve.js'
import { windowRoom } from '../../types/stream/packed/packed-idempotence.js'
import type { IdempotenceLimits, StreamValue } from '../../types/stream/stream-api.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import { replyGroupConfig, setGroupConfig } from './group-config.js'
import { DEAD_LETTER_KEY, parseGroupConfig } from './group-options.js'
import { profileOf } from './prefix/adoption.js'
import { tryParse, unwrap, policyStream, streamAt, withRoom } from './stream-arguments.js'
import { idempotenceDefaults, takeIdempotenceLimit } from './stream-idempotence.js'
import {
  EFFECT_FRAMING_BYTES,
  ensureStreamPolicy,
  slowestGroup,
  STREAM_COUNTERS,
  takeInRange,
  writeFields,
} from './stream-policy.js'
import { nextDueMs } from './stream-schedule-due.js'

const OPTIONS = Object.values(STREAM_OPTIONS).map(({ keyword }) => keyword)

/** Undefined: not set. */
type Value = number | string | undefined

export interface StreamConfig {
  readonly idempotence: Partial<IdempotenceLimits>
  readonly changes: Map<string, Value>
}

export function parseStreamConfig(a: Args): StreamConfig {
  if (a.remaining === 0) throw new ReplyError(streamErrors.windowParameterMissing)
  const config: StreamConfig = { idempotence: {}, changes: new Map() }
  while (a.remaining > 0) {
    if (takeIdempotenceLimit(a, config.idempotence)) continue
    const option = OPTIONS.find(word => a.take(word))
    if (option === undefined) throw new ReplyError(unknownOption(a, config))
    if (config.changes.has(option)) throw new ReplyError(`ERR ${option} is given twice`)
    config.changes.set(option, takeValue(a, option))
  }
  return config
}

function unknownOption(a: Args, { changes }: StreamConfig): string {
  const option = Object.values(GROUP_OPTIONS).find(({ keyword }) => a.peekIs(keyword))?.keyword
  const command = a.request.is(0, 'XCFGSET') ? 'XCFGSET key' : 'XPREFIXSET prefix'
  if (option !== undefined) return `ERR ${option} is a group option: use ${command} GROUP group ${option}`
  if (a.peekIs('GROUP')) return 'ERR stream options and group options need separate commands'
  // A command with nothing of a policy in it gets Redis' reply.
  return changes.size === 0 ? replyErrors.syntax : quoting`ERR unknown or incomplete stream option '${a.text()}'`
}

function takeValue(a: Args, option: string): Value {
  if (a.remaining === 0) throw new ReplyError(`ERR ${option} needs a value, or NONE`)
  if (a.take('NONE')) return undefined
  if (option === 'DROP') {
    if (a.take('ACKED')) return 'acked'
    if (a.take('ANY')) return 'any'
    throw new ReplyError('ERR DROP must be ACKED, ANY or NONE')
  }
  if (option === 'FSYNC') {
    if (a.take('ALWAYS')) return 'always'
    throw new ReplyError('ERR FSYNC must be ALWAYS or NONE')
  }
  return takeInRange(a, option, option === 'MAXBACKLOG' || option === 'IDLETTL' ? 1 : 0, Number.MAX_SAFE_INTEGER)
}

/** The two kinds of settings are separate effects, because a Redis replica gets only the first. */
function setStreamConfig(ctx: CommandContext, key: string, parsed: StreamConfig | ReplyError): void {
  let stream = policyStream(ctx, key)
  if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
  const config = unwrap(parsed)
  const { durationS, sizeMax } = config.idempotence
  ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
  if ((durationS ?? sizeMax) !== undefined) {
    stream = withRoom(ctx, key, stream, windowRoom(''))
    stream.idempotence.configure(config.idempotence, idempotenceDefaults(ctx))
    const effect: (string | number)[] = ['XCFGSET', key]
    if (durationS !== undefined) effect.push('IDMP-DURATION', durationS)
    if (sizeMax !== undefined) effect.push('IDMP-MAXSIZE', sizeMax)
    ctx.effect(effect)
  }
  if (config.changes.size > 0) setPolicy(ctx, key, stream, config.changes)
  ctx.reply.ok()
}

export function withChanges(present: Scalars, changes: StreamConfig['changes']): Scalars {
  const settings = { ...present }
  for (const [option, value] of changes) {
    if (value === undefined) delete settings[option.toLowerCase()]
    else settings[option.toLowerCase()] = value
  }
  return settings
}

function setPolicy(ctx: CommandContext, key: string, stream: StreamValue, changes: StreamConfig['changes']): void {
  const own = withChanges(ownSettings(stream.policy?.settings), changes)
  if (stream.policy === undefined && Object.keys(own).length === 0) return
  ensureStreamPolicy(ctx, key, stream).configure(inherit(own, profileOf(ctx, stream)?.settings))
  ctx.effect(
    'XCFGSET',
    key,
    [...changes].flatMap(([option, value]) => [option, value ?? 'NONE']),
  )
  ctx.signalModified(key)
  ctx.notify('t', 'xcfgset', key)
}

function replyStreamConfig(ctx: CommandContext, key: string): void {
  const stream = streamAt(ctx, key)
  if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
  const { policy } = stream
  const limits = policy?.limits ?? {}
  const idempotence = stream.idempotence.limits ?? idempotenceDefaults(ctx)
  const slowest = slowestGroup(stream)
  const dueMs = policy === undefined ? Infinity : nextDueMs(policy)
  const fields: (readonly [string, Value])[] = [
    ['maxage', limits.maxage],
    ['maxlen', limits.maxlen],
    ['maxbytes', limits.maxbytes],
    ['drop', limits.drop ?? 'acked'],
    ['maxbacklog', limits.maxbacklog],
    ['fsync', limits.fsync],
    ['idmp-duration', idempotence.durationS],
    ['idmp-maxsize', idempotence.sizeMax],
    ['bytes', stream.entryBytes],
    ['backlog', slowest.backlog],
    ['slowest-group', slowest.name],
    ['scheduled', policy?.schedule.count ?? 0],
    ['next-due', dueMs === Infinity ? undefined : dueMs],
    ...STREAM_COUNTERS.map(name => [name, policy?.counter(name) ?? 0] as const),
    ['idlettl', limits.idlettl],
  ]
  writeFields(ctx.reply, fields)
}

export const xcfgset = defineCommand({
  name: 'xcfgset',
  arity: -2,
  flags: Flag.Write | Flag.Fast | Flag.MovableKeys,
  categories: ['stream'],
  keys: [...keysAt(['RW', 'update'], 1), DEAD_LETTER_KEY],
  group: 'stream',
  since: '8.6.0',
  summary: 'Sets the idempotence limits or the policy of a stream, or the delivery policy of a group.',
  complexity: 'O(1); O(P) in the producers that a change of the idempotence limits forgets',
  syntax:
    'key [IDMP-DURATION seconds] [IDMP-MAXSIZE count] [MAXAGE ms] [MAXLEN entries:integer] [MAXBYTES bytes:integer] ' +
    '[DROP <ACKED | ANY>] [MAXBACKLOG backlog:integer] [FSYNC <ALWAYS | NONE>] [IDLETTL idle-ms:integer] ' +
    '[GROUP group [ACKWAIT wait-ms:integer] [MAXDELIVER deliveries:integer] ' +
    '[BACKOFF min-ms:integer max-ms:integer] [DEADLETTER target:key] [MAXPENDING pending:integer] ' +
    '[CONSUMERTTL ttl-ms:integer] [ORDERBY field] [LOOKAHEAD waiting:integer] [FAIRBY tenant-field] ' +
    '[WEIGHT value turns:integer] [PRIORITYBY priority-field] [MAXPENDINGPER in-flight:integer] ' +
    '[RATE rate:integer period-ms:integer] [RATEPER tenant-rate:integer tenant-period-ms:integer] ' +
    '[FILTER filter-field numvalues:integer accepted [accepted ...]] [PAUSE pause-ms:integer] ' +
    '[MAXBACKLOGPER unfinished:integer]]',
  // Redis looks for the stream before it complains about the options.
  parse: a => ({ key: a.key(), config: a.take('GROUP') ? parseGroupConfig(a) : tryParse(a, parseStreamConfig) }),
  run(ctx, { key, config }) {
    if ('group' in config) setGroupConfig(ctx, key, config)
    else setStreamConfig(ctx, key, config)
  },
})

export const xcfgget = defineCommand({
  name: 'xcfgget',
  arity: -2,
  flags: Flag.ReadOnly,
  categories: ['stream'],
  keys: keysAt(['RO', 'access'], 1),
  group: 'stream',
  since: '8.8.0',
  summary: 'The policy and counters of a stream or of one of its groups.',
  complexity: 'O(G) in the groups of the stream; O(1) for one group',
  syntax: 'key [GROUP group]',
  parse(a) {
    const key = a.key()
    const group = a.take('GROUP') ? a.text() : undefined
    a.end()
    return { key, group }
  },
  run(ctx, { key, group }) {
    if (group === undefined) replyStreamConfig(ctx, key)
    else replyGroupConfig(ctx, key, group)
  },
})

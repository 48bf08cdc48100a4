// Parses and applies the options of a stream's policy.

import { GROUP_OPTIONS, PREFIX_OPTIONS, STREAM_OPTIONS } from 'millrace-shared/policy-options'
import type { PolicyOption } from 'millrace-shared/policy-options'
import { quoting, ReplyError, replyErrors } from '../../../base/errors.js'
import { parseSize } from '../../../base/sizes.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { policyOf } from '../../../types/queue/accessors.js'
import { voidMarks } from '../../../types/queue/policy/group-clock.js'
import type { Scalars } from '../../../types/queue/policy/policy-codec.js'
import { inherit, ownSettings } from '../../../types/queue/prefix/resolve.js'
import type { IdempotenceLimits, StreamValue } from '../../../types/stream/stream-api.js'
import { takeInRange } from '../../stream/arguments.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { profileOf } from '../prefix/adoption.js'
import { takeIdempotenceLimit } from '../../stream/write/idempotence.js'
import { takeDuration } from './durations.js'
import { takeChoice } from './group-options.js'
import { ensureStreamPolicy } from './policies.js'

const SIZE_BYTES_MAX = 32

type Options = Readonly<Record<string, PolicyOption>>

/** Undefined: not set. */
type Value = number | string | undefined

export interface StreamConfig {
  readonly idempotence: Partial<IdempotenceLimits>
  readonly changes: Map<string, Value>
}

export function parseStreamConfig(a: Args, options: Options = STREAM_OPTIONS): StreamConfig {
  if (a.remaining === 0) throw new ReplyError(streamErrors.windowParameterMissing)
  const config: StreamConfig = { idempotence: {}, changes: new Map() }
  while (a.remaining > 0) {
    if (takeIdempotenceLimit(a, config.idempotence)) continue
    if (!takeStreamOption(a, config.changes, options)) throw new ReplyError(unknownOption(a, config))
  }
  return config
}

/** False if no option of a policy comes next. @throws ReplyError */
export function takeStreamOption(
  a: Args,
  changes: StreamConfig['changes'],
  options: Options = STREAM_OPTIONS,
): boolean {
  const option = Object.values(options).find(({ keyword }) => a.take(keyword))
  if (option === undefined) return false
  if (changes.has(option.keyword)) throw new ReplyError(`ERR ${option.keyword} is given twice`)
  changes.set(option.keyword, takeValue(a, option))
  return true
}

function unknownOption(a: Args, { changes }: StreamConfig): string {
  const option = Object.values(GROUP_OPTIONS).find(({ keyword }) => a.peekIs(keyword))?.keyword
  const command = a.request.is(0, 'XCFGSET') ? 'XCFGSET key' : 'XPREFIXSET prefix'
  if (option !== undefined) return `ERR ${option} is a group option: use ${command} GROUP group ${option}`
  const { keyword: total } = PREFIX_OPTIONS.maxTotalBytes
  if (a.peekIs(total)) return `ERR ${total} limits the streams of a prefix together: use XPREFIXSET prefix ${total}`
  if (a.peekIs('GROUP')) return 'ERR stream options and group options need separate commands'
  // A command with nothing of a policy in it gets Redis' reply.
  return changes.size === 0 ? replyErrors.syntax : quoting`ERR unknown or incomplete stream option '${a.text()}'`
}

function takeValue(a: Args, { keyword: option, kind }: PolicyOption): Value {
  if (a.remaining === 0) throw new ReplyError(`ERR ${option} needs a value, or NONE`)
  if (a.take('NONE')) return undefined
  if (option === 'DROP') return takeChoice(a, option, ['acked', 'any'])
  if (option === 'FSYNC') return takeChoice(a, option, ['always'])
  if (option === 'COMPRESSION') return takeChoice(a, option, ['lz4', 'zstd'])
  if (kind === 'size') return takeSize(a, option)
  const min = ['MAXAGE', 'MAXLEN'].includes(option) ? 0 : 1
  return (kind === 'duration' ? takeDuration : takeInRange)(a, option, min, Number.MAX_SAFE_INTEGER)
}

function takeSize(a: Args, option: string): number {
  const bytes = a.request.lengths[a.at] > SIZE_BYTES_MAX ? undefined : parseSize(a.text())
  if (bytes === undefined) throw new ReplyError(`ERR ${option} must be a number of bytes, or a size such as 10mb`)
  return bytes
}

export function withChanges(present: Scalars, changes: StreamConfig['changes']): Scalars {
  const settings = { ...present }
  for (const [option, value] of changes) {
    if (value === undefined) delete settings[option.toLowerCase()]
    else settings[option.toLowerCase()] = value
  }
  return settings
}

export function setPolicy(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  changes: StreamConfig['changes'],
): void {
  const policy = policyOf(stream)
  const own = withChanges(ownSettings(policy?.settings), changes)
  if (policy === undefined && Object.keys(own).length === 0) return
  ensureStreamPolicy(ctx, key, stream).configure(inherit(own, profileOf(ctx, stream)?.settings))
  if (policyOf(stream)!.limits.groupttl === undefined) voidMarks(stream)
  ctx.effect(
    'XCFGSET',
    key,
    [...changes].flatMap(([option, value]) => [option, value ?? 'NONE']),
  )
  ctx.signalModified(key)
  ctx.notify('t', 'xcfgset', key)
}

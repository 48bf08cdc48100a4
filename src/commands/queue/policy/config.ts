// XCFGSET and XCFGGET: the settings of a stream, which are Redis' idempotence limits and the stream's policy.

import { writeFields } from '../../shared/reply-fields.js'
import { GROUP_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupOptions } from 'millrace-shared/policy-options'
import { ReplyError, replyErrors } from '../../../base/errors.js'
import { ownStateOf } from '../../../rdb/losses.js'
import { policyOf } from '../../../types/queue/accessors.js'
import { slowestGroup } from '../../../types/queue/policy/slowest-group.js'
import { windowRoom } from '../../../types/stream/packed/packed-idempotence.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { withRoom } from '../../stream/forms.js'
import { streamAt } from '../../stream/lookup.js'
import { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import type { KeySpec } from '../../table/spec.js'
import { defineQueueCommand, READS_KEY, UPDATES_KEY } from '../define.js'
import { replyGroupConfig, setGroupConfig } from './group-config.js'
import { parseGroupConfig } from './group-options.js'
import { takeOnceToken } from '../jobs/job-arguments.js'
import { onceAt } from '../jobs/job-once.js'
import { withChoices } from '../jobs/open-defaults.js'
import { setQueueConfig } from '../jobs/queue-config.js'
import { parseQueueConfig } from '../jobs/queue-options.js'
import { tryParse, unwrap } from '../../stream/arguments.js'
import { idempotenceDefaults } from '../../stream/write/idempotence.js'
import { replyDigests } from './state-digest.js'
import { parseStreamConfig, setPolicy } from './stream-options.js'
import type { StreamConfig } from './stream-options.js'
import { EFFECT_FRAMING_BYTES, policyStream, STREAM_COUNTERS } from './policies.js'
import { nextDueMs } from '../schedule/due.js'

const FORM_AT = 2

/** Found by parsing, since a group or a field may be named DEADLETTER too. */
const DEAD_LETTER_KEY: KeySpec = {
  flags: ['RW', 'insert'],
  begin: { keyword: 'DEADLETTER', startFrom: FORM_AT + 2 },
  find: { lastKey: 0, step: 1, limit: 0 },
  locate(request) {
    if (request.argc <= FORM_AT) return []
    const at = tryParse(new Args(request, FORM_AT), a => {
      if (a.take('QUEUE')) return parseQueueConfig(a).ofGroup.deadLetterAt
      takeOnceToken(a)
      return a.take('GROUP') ? parseGroupConfig(a).deadLetterAt : undefined
    })
    return typeof at === 'number' ? [at] : []
  },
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
  const keywords = [...config.changes.keys()]
  if (keywords.length > 0) withChoices(ctx, { key, keywords }, () => setPolicy(ctx, key, stream, config.changes))
  ctx.reply.ok()
}

function replyStreamConfig(ctx: CommandContext, stream: StreamValue): void {
  const policy = policyOf(stream)
  const limits = policy?.limits ?? {}
  const idempotence = stream.idempotence.limits ?? idempotenceDefaults(ctx)
  const slowest = slowestGroup(stream, policy)
  const dueMs = policy === undefined ? Infinity : nextDueMs(policy)
  const fields: (readonly [string, number | string | undefined])[] = [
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
    ['compression', limits.compression],
    ['groupttl', limits.groupttl],
  ]
  writeFields(ctx.reply, fields)
}

export const xcfgset = defineQueueCommand({
  name: 'xcfgset',
  arity: -2,
  flags: Flag.Write | Flag.Fast | Flag.MovableKeys | Flag.Frees,
  keys: [...UPDATES_KEY, DEAD_LETTER_KEY],
  since: '8.6.0',
  summary: 'Sets the idempotence limits or the policy of a stream, or the policy of a group. QUEUE sets a queue up.',
  complexity:
    'O(1); O(P) in the producers that a change of the idempotence limits forgets; ' +
    'O(N) in the entries when QUEUE restores a group',
  syntax:
    'key [QUEUE] [KEEP keep-ms:integer] [KEEPDEAD <keep-dead-ms:integer | NONE>] ' +
    '[IDMP-DURATION seconds] [IDMP-MAXSIZE count] [MAXAGE ms] [MAXLEN entries:integer] [MAXBYTES size] ' +
    '[DROP <ACKED | ANY>] [MAXBACKLOG backlog:integer] [FSYNC <ALWAYS | NONE>] [IDLETTL idle-ms:integer] ' +
    '[COMPRESSION <LZ4 | ZSTD>] [GROUPTTL unused-ms:integer] ' +
    '[[ONCE token] GROUP group [ACKWAIT wait-ms:integer] [MAXDELIVER deliveries:integer] ' +
    '[BACKOFF min-ms:integer max-ms:integer] [DEADLETTER target:key] [MAXPENDING pending:integer] ' +
    '[CONSUMERTTL ttl-ms:integer] [ORDERBY field] [LOOKAHEAD waiting:integer] [FAIRBY tenant-field] ' +
    '[WEIGHT value turns:integer] [PRIORITYBY priority-field] [MAXPENDINGPER in-flight:integer] ' +
    '[RATE rate:integer period-ms:integer] [RATEPER tenant-rate:integer tenant-period-ms:integer] ' +
    '[FILTER filter-field numvalues:integer accepted [accepted ...]] [PAUSE pause-ms:integer] ' +
    '[MAXBACKLOGPER unfinished:integer] [EXHAUSTED <KEEP | DISCARD>] [HOLD <YES | NO>]]',
  parse(a) {
    const key = a.key()
    if (a.take('QUEUE')) return { key, config: parseQueueConfig(a) }
    const token = a.remaining > 2 && a.request.is(a.at + 2, 'GROUP') ? takeOnceToken(a) : undefined
    // Redis looks for the stream before it complains about the options.
    return { key, token, config: a.take('GROUP') ? parseGroupConfig(a) : tryParse(a, parseStreamConfig) }
  },
  run(ctx, { key, token, config }) {
    if ('ofGroup' in config) return setQueueConfig(ctx, key, config)
    if (!('group' in config)) return setStreamConfig(ctx, key, config)
    const keywords = Object.keys(config.changes).map(name => GROUP_OPTIONS[name as keyof GroupOptions].keyword)
    onceAt(ctx, key, token, () => {
      withChoices(ctx, { key, group: config.group, keywords }, () => setGroupConfig(ctx, key, config))
      return [1, '']
    })
    ctx.reply.ok()
  },
})

export const xcfgget = defineQueueCommand({
  name: 'xcfgget',
  arity: -2,
  flags: Flag.ReadOnly,
  keys: READS_KEY,
  summary: 'The policy and counters of a stream or of one of its groups.',
  complexity: 'O(G) in the groups of the stream; O(1) for one group; O(N) in the state for DIGEST, in steps',
  syntax: 'key [STATE | [GROUP group] [DIGEST]]',
  parse(a) {
    const key = a.key()
    const group = a.take('GROUP') ? a.text() : undefined
    const isState = group === undefined && a.take('STATE')
    const isDigest = !isState && a.take('DIGEST')
    a.end()
    return { key, group, isState, isDigest }
  },
  run(ctx, { key, group, isState, isDigest }) {
    if (isDigest) return replyDigests(ctx, key, group)
    if (group !== undefined) return replyGroupConfig(ctx, key, group)
    const stream = streamAt(ctx, key)
    if (stream === undefined) throw new ReplyError(replyErrors.noSuchKey)
    if (isState) writeFields(ctx.reply, [...ownStateOf(stream, ctx.nowMs)])
    else replyStreamConfig(ctx, stream)
  },
})

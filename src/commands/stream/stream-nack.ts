// XNACK: pending entries are given back to the group, for anybody to claim at once.
// Journaled as it came, unless a policy, DELAY or OWNER applies.

import { ReplyError } from '../../base/errors.js'
import { streamErrors } from '../../base/stream-errors.js'
import { formatId, STREAM_ID_TEXT_BYTES_MAX } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { addCounts, COUNT_MAX } from '../../types/stream/count.js'
import type { Count, StreamGroup } from '../../types/stream/stream-api.js'
import { preloadEntries, preloadPending } from '../../types/stream/preload.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import { nackWithPolicy } from './delivery/failures.js'
import { takePolicyNumber } from './group-options.js'
import { tryParse, unwrap, groupOf, groupToWrite, policyGroup, withRoom } from './stream-arguments.js'
import { EFFECT_FRAMING_BYTES } from './stream-policy.js'
import { openGroup } from './stream-preload.js'
import type { FoundGroup } from './stream-arguments.js'
import { idsOfBlock, takeIdBlock } from './stream-reference-policy.js'
import type { IdBlock } from './stream-reference-policy.js'

const IDS_ERRORS = { notPositive: streamErrors.nackIdsNotPositive, mismatch: streamErrors.nackIdsMismatch }
/** Redis counts them in an int. */
const IDS_MAX = 2 ** 31 - 1
const ID_ARGUMENT_BYTES = STREAM_ID_TEXT_BYTES_MAX + '$41\r\n\r\n'.length

type Mode = 'silent' | 'fail' | 'fatal'

interface Nack {
  readonly mode: Mode
  readonly ids: readonly StreamId[]
  /** undefined: what the mode makes of the count. */
  readonly deliveries: Count | undefined
  readonly force: boolean
  readonly delayMs: number | undefined
  readonly owner: string | undefined
}

interface NackOptions {
  readonly key: string
  readonly group: string
  /** Redis looks for the group before it complains about what follows. */
  readonly nack: Nack | ReplyError
}

function parseNack(a: Args): Nack {
  const mode = takeMode(a)
  let block: IdBlock | undefined
  let deliveries: Count | undefined
  let force = false
  let delayMs: number | undefined
  let owner: string | undefined
  while (a.remaining > 0) {
    if (a.remaining > 1 && a.take('IDS')) {
      block = takeIdBlock(a, IDS_ERRORS, IDS_MAX)
    } else if (a.take('FORCE')) {
      force = true
    } else if (a.remaining > 1 && a.take('RETRYCOUNT')) {
      deliveries = a.int64()
      if (deliveries < 0) throw new ReplyError(streamErrors.nackRetryCount)
    } else if (a.remaining > 1 && a.take('DELAY')) {
      delayMs = takePolicyNumber(a, 'DELAY', 0)
      if (mode === 'fatal') throw new ReplyError('ERR DELAY contradicts FATAL, which allows no retry')
    } else if (a.remaining > 1 && a.take('OWNER')) {
      owner = a.text()
    } else {
      throw new ReplyError(streamErrors.nackUnknown(a.text()))
    }
  }
  if (block === undefined) throw new ReplyError(streamErrors.nackIdsMissing)
  if (force && owner !== undefined) throw new ReplyError('ERR OWNER contradicts FORCE, which needs no owner')
  return { mode, ids: idsOfBlock(a, block), deliveries, force, delayMs, owner }
}

function takeMode(a: Args): Mode {
  if (a.take('SILENT')) return 'silent'
  if (a.take('FAIL')) return 'fail'
  if (a.take('FATAL')) return 'fatal'
  throw new ReplyError(streamErrors.nackMode)
}

/** @param before undefined when the entry was not pending: it counts as never delivered */
function deliveriesAfter({ mode, deliveries }: Nack, before: Count | undefined): Count {
  if (deliveries !== undefined) return deliveries
  if (mode === 'fatal') return COUNT_MAX
  if (before === undefined) return 0
  return mode === 'silent' && before > 0 ? addCounts(before, -1) : before
}

function preloadNack({ stream, group }: FoundGroup, { ids, force }: Nack): void {
  preloadPending(group, ids)
  if (force) preloadEntries(stream, ids)
}

/** Each once, since the consumer no longer owns an entry when it is named again. */
function ownedAmong(group: StreamGroup, ids: readonly StreamId[], owner: string): StreamId[] {
  const owned = ids.filter(id => group.pending(id)?.owner?.name === owner)
  return Array.from(new Map(owned.map(id => [formatId(id), id])).values())
}

/** In a form that Redis accepts. */
function journalOwned(ctx: CommandContext, { key, group }: NackOptions, { mode, ids, deliveries }: Nack): void {
  const count = deliveries === undefined ? [] : ['RETRYCOUNT', deliveries]
  ctx.effect('XNACK', key, group, mode.toUpperCase(), 'IDS', ids.length, ids.map(formatId), count)
}

function runNack(ctx: CommandContext, options: NackOptions): void {
  const { key } = options
  const found = groupToWrite(ctx, key, options.group)
  const asked = unwrap(options.nack)
  const { stream, group } = asked.force ? groupOf(withRoom(ctx, key, found.stream, 0), key, options.group) : found
  preloadNack({ stream, group }, asked)
  const { owner } = asked
  const nack = owner === undefined ? asked : { ...asked, ids: ownedAmong(group, asked.ids, owner) }
  if (nack.ids.length === 0) return ctx.reply.integer(0)
  if (nack.delayMs !== undefined || (!ctx.replaying && group.delivery?.hasPolicy === true)) {
    const fatal = nack.mode === 'fatal'
    // A dead letter shows the true count.
    const counted: Nack = fatal ? { ...nack, mode: 'fail' } : nack
    const request = { ...nack, fatal, deliveriesAfter: (before?: Count) => deliveriesAfter(counted, before) }
    return ctx.reply.integer(nackWithPolicy(ctx, { key, ...policyGroup(ctx, key, options.group) }, request))
  }
  if (owner !== undefined) {
    ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length + group.name.length + nack.ids.length * ID_ARGUMENT_BYTES)
  }
  let released = 0
  for (const id of nack.ids) {
    const row = group.pending(id)
    if (row === undefined && !(nack.force && stream.has(id))) continue
    group.release(id, deliveriesAfter(nack, row?.deliveries))
    released++
  }
  ctx.reply.integer(released)
  if (released === 0) return
  if (owner === undefined) ctx.changed(released)
  else journalOwned(ctx, options, nack)
  ctx.wake(key)
}

export const xnack = defineCommand<NackOptions>({
  name: 'xnack',
  arity: -7,
  flags: Flag.Write | Flag.Fast,
  categories: ['stream'],
  keys: keysAt(['RW', 'update'], 1),
  group: 'stream',
  since: '8.8.0',
  summary: 'Gives pending entries back to their group, for the next consumer that claims some.',
  complexity: 'O(log N) per ID',
  syntax:
    'key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE] [DELAY ms] [OWNER consumer]',
  parse: a => ({ key: a.key(), group: a.text(), nack: tryParse(a, parseNack) }),
  preload(db, options) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadNack(found, unwrap(options.nack))
  },
  run: runNack,
})

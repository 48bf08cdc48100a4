// XNACK: pending entries are given back to the group, for anybody to claim at once. Used by: stream-commands.
// Uses: stream-reference-policy, stream-arguments. Journaled as it came, unless a policy or DELAY applies.

import { ReplyError } from '../../base/errors.js'
import { streamErrors } from '../../base/stream-errors.js'
import type { StreamId } from '../../base/stream-id.js'
import { addCounts, COUNT_MAX } from '../../types/stream/count.js'
import type { Count } from '../../types/stream/stream-api.js'
import { preloadEntries, preloadPending } from '../../types/stream/preload.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import { nackWithPolicy } from './delivery/failures.js'
import { takePolicyNumber } from './group-options.js'
import { attempt, granted, groupOf, groupToWrite, pagedGroup, withRoom } from './stream-arguments.js'
import { openGroup } from './stream-preload.js'
import type { FoundGroup } from './stream-arguments.js'
import { idsOfBlock, takeIdBlock } from './stream-reference-policy.js'
import type { IdBlock } from './stream-reference-policy.js'

const IDS_ERRORS = { notPositive: streamErrors.nackIdsNotPositive, mismatch: streamErrors.nackIdsMismatch }
/** Redis counts them in an int. */
const IDS_MAX = 2 ** 31 - 1

type Mode = 'silent' | 'fail' | 'fatal'

interface Nack {
  readonly mode: Mode
  readonly ids: readonly StreamId[]
  /** undefined: what the mode makes of the count. */
  readonly deliveries: Count | undefined
  readonly force: boolean
  readonly delayMs: number | undefined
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
    } else {
      throw new ReplyError(streamErrors.nackUnknown(a.text()))
    }
  }
  if (block === undefined) throw new ReplyError(streamErrors.nackIdsMissing)
  return { mode, ids: idsOfBlock(a, block), deliveries, force, delayMs }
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

function runNack(ctx: CommandContext, options: NackOptions): void {
  const { key } = options
  const found = groupToWrite(ctx, key, options.group)
  const nack = granted(options.nack)
  const { stream, group } = nack.force ? groupOf(withRoom(ctx, key, found.stream, 0), key, options.group) : found
  preloadNack({ stream, group }, nack)
  if (nack.delayMs !== undefined || (!ctx.replaying && group.delivery?.hasPolicy === true)) {
    const fatal = nack.mode === 'fatal'
    // A dead letter shows the true count.
    const counted: Nack = fatal ? { ...nack, mode: 'fail' } : nack
    const request = { ...nack, fatal, deliveriesAfter: (before?: Count) => deliveriesAfter(counted, before) }
    return ctx.reply.integer(nackWithPolicy(ctx, { key, ...pagedGroup(ctx, key, options.group) }, request))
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
  ctx.changed(released)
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
  syntax: 'key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE] [DELAY ms]',
  parse: a => ({ key: a.key(), group: a.text(), nack: attempt(a, parseNack) }),
  preload(db, options) {
    const found = openGroup(db, options.key, options.group)
    if (found !== undefined) preloadNack(found, granted(options.nack))
  },
  run: runNack,
})

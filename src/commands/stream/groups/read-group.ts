// XREADGROUP: its arguments, and the choice between a reply, a wait and steps.

import { ReplyError } from '../../../base/errors.js'
import { equalIds, ID_MAX } from '../../../base/stream-id.js'
import type { Request } from '../../../resp/request.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag } from '../../table/spec.js'
import { keysAfterStreams } from '../arguments.js'
import { BLOCK_NOT, ID_NEW, parseRead } from '../read/options.js'
import type { ReadOptions } from '../read/options.js'
import { TimeSlice } from '../read/time-slice.js'
import type { ReadTarget } from '../target.js'
import { isOverdrawn, newEntriesMax, requireNothingWithheld } from './disk-limits.js'
import { longHistory } from './long-history.js'
import { openGroup, preloadRead } from './preload.js'
import { targetsOf } from './read-targets.js'
import { ReadGroupWait } from './read-wait.js'
import { isHistory, serveRead } from './serve-read.js'

function parseReadGroup(a: Args): ReadOptions {
  const options = parseRead(a, true)
  for (let i = 0; i < options.ids.length; i++) {
    // Redis keeps '>' as the highest ID, so that one spelled out means the same.
    if (equalIds(options.ids[i], ID_MAX)) options.ids[i] = ID_NEW
  }
  if (options.withDelivery && (options.claimIdleMs !== undefined || options.ids.some(id => id !== ID_NEW))) {
    throw new ReplyError("ERR WITHDELIVERY needs the ID '>' for every stream, and does not go with CLAIM")
  }
  if (options.withAdded && !options.withDelivery) throw new ReplyError('ERR WITHADDED needs WITHDELIVERY')
  if (options.lastAttempts > 0 && (options.ids.length > 1 || options.ids[0] !== ID_NEW)) {
    throw new ReplyError("ERR LASTATTEMPTS needs one stream, and the ID '>'")
  }
  return options
}

/** Options come in any order, and a group or consumer may itself be named STREAMS. */
function locateStreams(request: Request): number[] | undefined {
  let at = 1
  while (at < request.argc && !request.is(at, 'STREAMS')) at += request.is(at, 'GROUP') ? 3 : 1
  const positions: number[] = []
  for (let count = (request.argc - at - 1) >> 1; count > 0; count--) positions.push(++at)
  return positions.length === 0 ? undefined : positions
}

/** Refuses a read that a full disk leaves with nothing, before the read creates its consumer. @throws ReplyError */
function requireProgress(ctx: CommandContext, options: ReadOptions, targets: readonly ReadTarget[]): void {
  const getsNothing = ({ group, id }: ReadTarget): boolean =>
    id === ID_NEW && group.extension === undefined && (newEntriesMax(ctx, group, options) === 0 || !group.hasNew())
  if (options.claimIdleMs !== undefined || !targets.every(getsNothing)) return
  for (const { group } of targets) requireNothingWithheld(ctx, group, options)
}

export const xreadgroup = defineStreamCommand<ReadOptions>({
  name: 'xreadgroup',
  arity: -7,
  flags: Flag.Write | Flag.Blocking | Flag.MovableKeys | Flag.Delivers,
  keys: keysAfterStreams(['RO', 'access'], 4, locateStreams),
  summary: 'New or pending entries of one or more streams for a consumer of a group; can wait for new ones.',
  complexity: 'O(log N) per stream, then a copy of the bytes of the entries and a record per entry',
  syntax:
    'GROUP group consumer [COUNT count] [MAXCOUNT maxcount:integer] [MAXSIZE maxsize:integer] [BLOCK milliseconds] ' +
    '[CLAIM min-idle-time:integer] [NOACK] [WITHDELIVERY [WITHADDED]] [LASTATTEMPTS slots:integer] [TIMESLICE ms] ' +
    'STREAMS key [key ...] id [id ...]',
  parse: parseReadGroup,
  preload(db, options, nowMs) {
    for (const [i, key] of options.keys.entries()) {
      const found = openGroup(db, key, options.group)
      if (found !== undefined) preloadRead(found, options.ids[i], options, nowMs)
    }
  },
  run(ctx, options) {
    const slice = TimeSlice.begin(ctx, options)
    const targets = targetsOf(ctx, options)
    if (ctx.isTopLevel && isOverdrawn(ctx)) requireProgress(ctx, options, targets)
    const steps = targets.some(isHistory) ? longHistory(ctx, options, targets) : undefined
    if (steps !== undefined) return steps
    const served = serveRead(ctx, options, targets)
    if (served === 'replied') slice?.end()
    if (served !== 'nothing') return
    // The extension may have changed the form of a stream.
    const groups = targets.length === 1 ? targets : options.keys.map(key => openGroup(ctx.db, key, options.group)!)
    if (ctx.isTopLevel) for (const { group } of groups) requireNothingWithheld(ctx, group, options)
    if (options.blockMs === BLOCK_NOT || !ctx.mayBlock) ctx.reply.nullArray()
    else ctx.block(new ReadGroupWait(options, ctx, groups))
  },
})

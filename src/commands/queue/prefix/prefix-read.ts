// XREADPREFIX: its arguments, and its wait for a stream to become ready.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import type { Reply } from '../../../resp/reply.js'
import type { ReadyQueue } from '../../../types/queue/prefix/ready-queue.js'
import type { Args } from '../../table/args.js'
import type { CommandContext, Wait } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { COUNT_ALL, takeCount, takeInRange } from '../../stream/arguments.js'
import { BLOCK_NOT, defaultReadOptions, takeTimeoutMs } from '../../stream/read/options.js'
import type { ReadOptions } from '../../stream/read/options.js'
import { takeSliceMs, TimeSlice } from '../../stream/read/time-slice.js'
import { defineQueueCommand } from '../define.js'
import { queueNeeded, takeName } from './prefix-commands.js'
import { PrefixTurns } from './prefix-turns.js'

const QUANTUM_MAX = 1000

interface PrefixRead {
  readonly prefix: string
  readonly options: ReadOptions
  /** QUANTUM: the entries that a stream may deliver in its turn, however many other streams are ready. */
  readonly quantum: number
}

function parseRead(a: Args): PrefixRead {
  const prefix = takeName(a, 'prefix')
  const options = defaultReadOptions(takeName(a, 'group'), takeName(a, 'consumer'))
  // The entries that a stream may deliver in its turn, however many other streams are ready.
  let quantum = 1
  while (a.remaining > 0) {
    if (a.remaining > 1 && a.take('COUNT')) options.count = takeCount(a) || COUNT_ALL
    else if (a.remaining > 1 && a.take('BLOCK')) options.blockMs = takeTimeoutMs(a)
    else if (a.remaining > 1 && a.take('QUANTUM')) quantum = takeInRange(a, 'QUANTUM', 1, QUANTUM_MAX)
    else if (a.remaining > 1 && a.take('TIMESLICE')) options.sliceMs = takeSliceMs(a)
    else if (a.take('NOACK')) options.noAck = true
    else if (a.take('WITHDELIVERY')) options.withDelivery = true
    else throw new ReplyError(replyErrors.syntax)
  }
  return { prefix, options, quantum }
}

/** False, and nothing is written, when there is nothing to deliver. */
function serve(ctx: CommandContext, queue: ReadyQueue, { options, quantum }: PrefixRead): boolean {
  queue.lastReadMs = ctx.nowMs
  // A clock step may have ended the pause early. The pass that corrects the pause wakes the readers.
  const steps = ctx.server.timers?.steps
  if (steps?.hasPrefixesChecked === false && steps.hasSkipped(queue.pausedUntilMs, ctx.nowMs)) return false
  return new PrefixTurns(ctx, queue, options, quantum).serve()
}

class PrefixWait implements Wait {
  readonly kind = 'stream'
  readonly exclusive = true
  readonly takesTurns = true
  readonly keys: readonly string[]
  readonly timeoutMs: number
  readonly reader: ReadOptions
  retryMs: number | undefined

  constructor(
    ctx: CommandContext,
    queue: ReadyQueue,
    readonly read: PrefixRead,
  ) {
    this.keys = [queue.waitKey]
    this.timeoutMs = read.options.blockMs
    this.reader = read.options
    this.#lookAhead(ctx, queue)
  }

  serve(ctx: CommandContext): boolean {
    const { prefix, options } = this.read
    const queue = queueNeeded(ctx, prefix, options.group)
    if (serve(ctx, queue, this.read)) return true
    this.#lookAhead(ctx, queue)
    return false
  }

  #lookAhead(ctx: CommandContext, queue: ReadyQueue): void {
    this.retryMs = undefined
    if ((ctx.firstWaitOn(queue.waitKey) ?? this) !== this) return
    const { nowMs } = ctx
    const dueMs = ctx.keyspace.rows.misses.blocking(() => (queue.readyCount(nowMs) > 0 ? nowMs : queue.nextDueMs))
    const ms = queue.pausedUntilMs > nowMs ? queue.pausedUntilMs - nowMs : Math.max(dueMs - nowMs, 1)
    if (ms !== Infinity) this.retryMs = ms
  }

  onTimeout(reply: Reply): void {
    reply.nullArray()
  }
}

export const xreadprefix = defineQueueCommand({
  name: 'xreadprefix',
  arity: -4,
  flags: Flag.Write | Flag.Blocking | Flag.Delivers,
  prefix: 'R',
  servesOwnSlots: true,
  summary: 'New entries and retries of all streams under a prefix, for a consumer of its group; can wait for some.',
  complexity: 'O(N) in the entries returned, however many streams are idle',
  syntax:
    'prefix group consumer [COUNT count] [BLOCK milliseconds] [NOACK] [WITHDELIVERY] [QUANTUM count] [TIMESLICE ms]',
  parse: parseRead,
  run(ctx, read) {
    const { prefix, options } = read
    const queue = queueNeeded(ctx, prefix, options.group)
    const slice = TimeSlice.begin(ctx, options)
    if (serve(ctx, queue, read)) return slice?.end()
    if (options.blockMs === BLOCK_NOT || !ctx.mayBlock) ctx.reply.nullArray()
    else ctx.block(new PrefixWait(ctx, queue, read))
  },
})

// The option TIMESLICE of group reads, which lowers COUNT so that a read keeps the server busy for about that long. A
// read loads its entries before its first change, so the count comes from the connection's earlier reads.

import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import type { Session } from '../../table/session.js'
import { takeInRange } from '../arguments.js'

const SLICE_MS_MAX = 60_000
const FIRST_COUNT = 64
/** Below this, the fixed cost of a read outweighs that of its entries. */
const COUNT_MIN = 32
const COUNT_MAX = 10_000
/** One read changes the count by at most this factor, so a pause of the garbage collector has little effect. */
const STEP = 1.25

const counts = new WeakMap<Session, number>()

/** @throws ReplyError */
export function takeSliceMs(a: Args): number {
  return takeInRange(a, 'TIMESLICE', 1, SLICE_MS_MAX)
}

/** Times one read. */
export class TimeSlice {
  readonly #startUs: number

  private constructor(
    private readonly ctx: CommandContext,
    private readonly sliceUs: number,
    private readonly count: number,
  ) {
    this.#startUs = ctx.server.clock.monotonicUs()
  }

  /** Lowers `options.count`. Undefined without the option. */
  static begin(ctx: CommandContext, options: { count: number; sliceMs: number | undefined }): TimeSlice | undefined {
    if (options.sliceMs === undefined) return undefined
    options.count = Math.min(options.count, counts.get(ctx.session) ?? FIRST_COUNT)
    return new TimeSlice(ctx, options.sliceMs * 1000, options.count)
  }

  /** Call after a read that has delivered entries. */
  end(): void {
    const { server, session } = this.ctx
    const ratio = this.sliceUs / (server.clock.monotonicUs() - this.#startUs)
    const count = Math.round(this.count * Math.min(Math.max(ratio, 1 / STEP), STEP))
    // A quick read with a small COUNT says nothing against a larger one.
    const floor = ratio < 1 ? COUNT_MIN : (counts.get(session) ?? FIRST_COUNT)
    counts.set(session, Math.min(Math.max(count, floor), COUNT_MAX))
  }
}

// XSCAN: the entries of a range that meet conditions. A call goes on in steps while it finds little.

import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import type { StreamId } from '../../../base/stream-id.js'
import { EntrySearch } from '../../../types/stream/stream-api.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import { LONG_REPLY_BYTES } from '../../shared/long-reply.js'
import type { CommandContext } from '../../table/context.js'
import { defineStreamCommand, Flag, keysAt } from '../../table/spec.js'
import { COUNT_ALL } from '../arguments.js'
import { streamAt, streamIfAny } from '../lookup.js'
import { stepEntries } from '../steps.js'
import { preloadRangeOf } from './read.js'
import { entriesReply, writeReversed } from './replies.js'
import { parseScan } from './scan-options.js'
import type { ScanOptions } from './scan-options.js'

/** About what a call examines, times the number of conditions. */
const CALL_BYTES = 32 << 20
/** The matches that outlive their step are copies. A client may keep this much outside the bound on replies. */
const KEPT_BYTES_MAX = 32 * 1024
const ID_REPLY_BYTES = 48

class Scan {
  readonly #ctx: CommandContext
  readonly #options: ScanOptions
  /** Copies of the earlier steps' matches, or their IDs. */
  readonly #kept: (Buffer | StreamId)[] = []
  #keptBytes = 0
  #examinedBytes = 0
  #isFirstStep = true
  /** Where the next step begins; undefined once the range is done. */
  #from: StreamId | undefined

  constructor(ctx: CommandContext, options: ScanOptions) {
    this.#ctx = ctx
    this.#options = options
    this.#from = options.isReverse ? options.end : options.start
  }

  *run(): Steps {
    while (!(yield* step(() => this.#step())));
  }

  /** True once it has replied. It changes nothing before the last thing that may miss. */
  #step(): boolean {
    const [ctx, { key, start, end, isReverse, isIdsOnly, filter }] = [this.#ctx, this.#options]
    const stream = this.#isFirstStep ? streamAt(ctx, key) : streamIfAny(ctx, key)
    const search = this.#newSearch()
    const range = isReverse
      ? stream?.range(start, this.#from!, COUNT_ALL, 'backwards')
      : stream?.range(this.#from!, end, COUNT_ALL)
    const isDone = range?.search(search) ?? true
    if (typeof isDone !== 'boolean') {
      ctx.keyspace.rows.misses.suspend(isDone)
      return false
    }
    const replyBytes = this.#keptBytes + (isIdsOnly ? search.count * ID_REPLY_BYTES : search.foundBytes)
    // A transaction cannot wait for memory, so there a match that exceeds the room is sent as the client takes it.
    const longId = !ctx.isTopLevel && !isIdsOnly && replyBytes > ctx.replyRoom ? search.found[0].firstId : undefined
    if (longId === undefined) ctx.reserveReply(replyBytes)
    else ctx.stream(entriesReply(stream!.range(longId, longId, 1).open()))
    this.#from = isDone ? undefined : search.next
    this.#examinedBytes += search.examinedBytes
    const hasEnough = search.isFull || replyBytes > KEPT_BYTES_MAX
    // In a transaction or a script, nobody else runs between two steps.
    const isOver = !ctx.isTopLevel || this.#examinedBytes * Math.max(filter.conditions, 1) >= CALL_BYTES
    if (this.#from === undefined || hasEnough || isOver) {
      this.#reply(longId === undefined ? search.found : [], search.count)
      return true
    }
    this.#keep(search.found)
    this.#keptBytes = replyBytes
    this.#isFirstStep = false
    return false
  }

  #newSearch(): EntrySearch {
    const [ctx, { count, isIdsOnly, filter }] = [this.#ctx, this.#options]
    const countMax = Math.min(count - this.#kept.length, stepEntries(ctx))
    return new EntrySearch(filter, countMax, isIdsOnly ? Infinity : Math.min(ctx.replyRoom, LONG_REPLY_BYTES))
  }

  #keep(found: readonly WireSlice[]): void {
    const { isReverse, isIdsOnly } = this.#options
    for (const run of found) {
      const entries = Array.from(run.singly(), ({ firstId, bytes, from, to }) =>
        isIdsOnly ? firstId : Buffer.copyBytesFrom(bytes, from, to - from),
      )
      this.#kept.push(...(isReverse ? entries.reverse() : entries))
    }
  }

  #reply(found: readonly WireSlice[], count: number): void {
    const [{ reply }, { isReverse, isIdsOnly }] = [this.#ctx, this.#options]
    reply.array(2)
    if (this.#from === undefined) reply.nullBulk()
    else reply.streamId(this.#from)
    reply.array(this.#kept.length + count)
    if (isIdsOnly) this.#keep(found)
    for (const one of this.#kept) {
      if (Buffer.isBuffer(one)) reply.wire(one, 0, one.length)
      else reply.streamId(one)
    }
    for (const run of isIdsOnly ? [] : found) {
      if (isReverse) writeReversed(reply, run)
      else reply.wire(run.bytes, run.from, run.to)
    }
  }
}

export const xscan = defineStreamCommand<ScanOptions>({
  name: 'xscan',
  since: '8.8.0',
  arity: -4,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'Searches a part of a range for entries that meet all conditions; returns where to go on, and the matches.',
  complexity: 'O(log N) to find the start, then a search of a bounded number of bytes',
  syntax:
    'key start end [REV] [COUNT count] [WHERE field value ...] [WHEREJSON field pointer value ...] ' +
    '[CONTAINS text ...] [IDSONLY]',
  parse: parseScan,
  preload: (db, { key, start, end, isReverse }) =>
    preloadRangeOf(db, key, start, end, isReverse ? -COUNT_ALL : COUNT_ALL),
  run: (ctx, options) => new Scan(ctx, options).run(),
})

// LLEN, LINDEX, LRANGE, LPOS.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { WorkingMemory, NUMBER_BYTES } from '../../base/working-memory.js'
import type { ListValue } from '../../types/list/list-value.js'
import { countRow } from '../shared/collection-rows.js'
import type { Args } from '../table/args.js'
import { absolute, listAt } from './list-store.js'
import { isLongReply, ReadReply } from '../shared/long-reply.js'
import { writeValue } from '../shared/reply-fields.js'
import { defineListCommand, Flag, keysAt } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import { tryParse, unwrap } from '../stream/arguments.js'

const llen = defineListCommand(countRow('llen', 'Number of elements in a list.', listAt))

const lindex = defineListCommand({
  name: 'lindex',
  arity: 3,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'The element at an index of a list; negative ones count from the tail.',
  complexity: 'O(log N)',
  // Redis looks at the key before it complains about the index.
  parse: (args: Args) => ({ key: args.key(), index: tryParse(args, takeIndex) }),
  run(ctx, { key, index }) {
    const list = listAt(ctx, key)
    if (list === undefined) return ctx.reply.nullBulk()
    const at = absolute(unwrap(index), list.count)
    if (at < 0 || at >= list.count) ctx.reply.nullBulk()
    else ctx.reply.bulk(list.at(at))
  },
})

export function takeIndex(args: Args): number {
  return args.integer()
}

const lrange = defineListCommand({
  name: 'lrange',
  arity: 4,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'Elements between two indexes of a list, both included; negative ones count from the tail.',
  complexity: 'O(log N) to find the start, then O(1) for each element',
  parse: (args: Args) => ({ key: args.key(), start: args.integer(), stop: args.integer() }),
  run(ctx, { key, start, stop }) {
    const list = listAt(ctx, key)
    if (list === undefined) return ctx.reply.array(0)
    const { count } = list
    const from = Math.max(absolute(start, count), 0)
    const to = Math.min(absolute(stop, count) + 1, count)
    const length = Math.max(to - from, 0)
    ctx.reply.array(length)
    // Judged by the mean element: an exact sum would cost a pass over the descriptors.
    const isLong = isLongReply(ctx, length * (list.contentBytes / count))
    const read = isLong ? list.longRead(from, to) : undefined
    if (read !== undefined) ctx.stream(new ReadReply(read, reply => value => reply.bulk(value)))
    else list.each(value => ctx.reply.bulk(value), from, to)
  },
})

const RANK_ZERO =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start " +
  'from the end of the list'
const COUNT_NEGATIVE = "ERR COUNT can't be negative"
const MAXLEN_NEGATIVE = "ERR MAXLEN can't be negative"
const RANK_MIN = -(2n ** 63n)

interface PositionOptions {
  readonly key: string
  readonly value: Buffer
  /** Matches passed over, and whether the search begins at the tail. */
  skip: number
  backwards: boolean
  /** Matches wanted; undefined for the first alone, as a number and not an array. */
  count: number | undefined
  /** Elements looked at. */
  lengthMax: number
}

function parsePosition(args: Args): PositionOptions {
  const options = {
    key: args.key(),
    value: args.bytes(),
    /** Matches passed over, and whether the search begins at the tail. */
    skip: 0,
    backwards: false,
    /** Matches wanted; undefined for the first alone, as a number and not an array. */
    count: undefined as number | undefined,
    /** Elements looked at. */
    lengthMax: Infinity,
  }
  while (args.remaining > 1) {
    if (args.take('RANK')) {
      const rank = args.int64()
      if (rank === 0) throw new ReplyError(RANK_ZERO)
      if (rank === RANK_MIN) throw new ReplyError(replyErrors.notNegatable)
      options.backwards = rank < 0
      options.skip = Math.abs(Number(rank)) - 1
    } else if (args.take('COUNT')) {
      options.count = args.integerIn(0, Infinity, COUNT_NEGATIVE) || Infinity
    } else if (args.take('MAXLEN')) {
      options.lengthMax = args.integerIn(0, Infinity, MAXLEN_NEGATIVE) || Infinity
    } else {
      break
    }
  }
  args.end()
  return options
}

/** Indexes of the elements looked for, in the order met. */
function positionsIn(list: ListValue, { value, skip, backwards, count, lengthMax }: PositionOptions): number[] {
  const wanted = count ?? 1
  const length = list.count
  const from = backwards ? Math.max(length - lengthMax, 0) : 0
  const to = backwards ? length : Math.min(lengthMax, length)
  const found: number[] = []
  let toSkip = skip
  const budget = new WorkingMemory()
  list.eachEqual(value, from, to, backwards, index => {
    if (toSkip-- > 0) return false
    budget.charge(NUMBER_BYTES)
    return found.push(index) >= wanted
  })
  return found
}

const lpos = defineListCommand<PositionOptions>({
  name: 'lpos',
  arity: -3,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  since: '6.0.6',
  summary: 'Indexes at which a list has an element.',
  complexity: 'O(N) for N elements looked at',
  parse: parsePosition,
  run(ctx, options) {
    const list = listAt(ctx, options.key)
    const found = list === undefined ? [] : positionsIn(list, options)
    writeValue(ctx.reply, options.count === undefined ? found.at(0) : found)
  },
})

export const listReaders: readonly CommandSpec<never>[] = [llen, lindex, lrange, lpos]

// Which members a range means: by rank, by score or by name. Each kind is read from two arguments and turned into a
// window of ranks.

import { ReplyError } from '../../base/errors.js'
import { readDouble } from '../../base/numbers.js'
import type { ZsetValue } from '../../types/zset/zset-value.js'
import type { Args } from '../table/args.js'

const OPENING_PARENTHESIS = 40
const NOT_A_FLOAT = 'ERR min or max is not a float'
const NOT_A_BOUND = 'ERR min or max not valid string range item'

/** Ranks [from, to), counted from the lowest; nothing unless from < to. */
export interface Window {
  readonly from: number
  readonly to: number
}

export interface MemberRange {
  windowIn(zset: ZsetValue): Window
}

/** A member, or one of the ends of them all. */
type NameBound = 'lowest' | 'highest' | { readonly member: string; readonly isExclusive: boolean }

/** Number of members before a bound; the members that equal it lie before an exclusive minimum, say. */
function countBefore(zset: ZsetValue, bound: NameBound, isMin: boolean): number {
  if (bound === 'lowest') return 0
  if (bound === 'highest') return zset.count
  return zset.countBelowMember(bound.member, bound.isExclusive === isMin)
}

/** `start end`, both included; negative ranks count from behind. @throws ReplyError */
export function parseRankRange(args: Args, isDescending = false): MemberRange {
  const [start, end] = [args.integer(), args.integer()]
  return {
    windowIn({ count }) {
      const from = Math.max(start < 0 ? start + count : start, 0)
      const to = Math.min((end < 0 ? end + count : end) + 1, count)
      return isDescending ? { from: count - to, to: count - from } : { from, to }
    },
  }
}

/** `min max`, or with `isDescending` `max min`. @throws ReplyError */
export function parseScoreRange(args: Args, isDescending = false): MemberRange {
  const bounds = [scoreBound(args), scoreBound(args)]
  const [min, max] = isDescending ? bounds.reverse() : bounds
  return {
    windowIn: zset => ({
      from: zset.countBelowScore(min.score, min.isExclusive),
      to: zset.countBelowScore(max.score, !max.isExclusive),
    }),
  }
}

/** As parseScoreRange(), by name. @throws ReplyError */
export function parseNameRange(args: Args, isDescending = false): MemberRange {
  const bounds = [nameBound(args), nameBound(args)]
  const [min, max] = isDescending ? bounds.reverse() : bounds
  return { windowIn: zset => ({ from: countBefore(zset, min, true), to: countBefore(zset, max, false) }) }
}

function scoreBound(args: Args): { score: number; isExclusive: boolean } {
  const { buffer, starts, lengths } = args.request
  const start = starts[args.at]
  const to = start + lengths[args.at]
  args.at++
  const isExclusive = start < to && buffer[start] === OPENING_PARENTHESIS
  const from = isExclusive ? start + 1 : start
  const score = readDouble(buffer, from, to) ?? looseDouble(buffer.latin1Slice(from, to))
  if (score === undefined) throw new ReplyError(NOT_A_FLOAT)
  return { score, isExclusive }
}

/**
 * What readDouble() refuses and Redis takes as a bound, as C's strtod does: nothing at all, blanks before a number, a
 * NUL and anything after one, numbers beyond a double's range.
 */
function looseDouble(text: string): number | undefined {
  const end = text.indexOf('\0')
  const word = end < 0 ? text : text.slice(0, end)
  if (word === '') return 0
  const number = word.replace(/^[ \t\n\v\f\r]+/, '')
  if (/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(number)) return Number(number)
  return readDouble(Buffer.from(number, 'latin1'), 0, number.length)
}

function nameBound(args: Args): NameBound {
  const text = args.text()
  if (text === '-') return 'lowest'
  if (text === '+') return 'highest'
  const isExclusive = text.startsWith('(')
  if (!isExclusive && !text.startsWith('[')) throw new ReplyError(NOT_A_BOUND)
  return { member: text.slice(1), isExclusive }
}

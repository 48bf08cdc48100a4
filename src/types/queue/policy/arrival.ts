// The times of arrival that MAXAGE and MAXTOTALBYTES need where an ID is no plausible time: a counter, a time in
// seconds, or a time in the future. Such a stream marks its last ID with the current time. Only the latest mark of each
// eighth of MAXAGE, or of the history, is kept, which bounds both their number and how late an entry goes.

import { TIMESTAMP_MIN_MS } from 'millrace-shared/clock'
import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { StreamValue } from '../../stream/stream-value.js'
import { isQuiet, membershipOf, policyOf } from '../accessors.js'
import { AGE_MARKS_MAX, ageMarksOf, NO_MARKS, setAgeMarks, timeOf } from './aging.js'
import type { AgeMark } from './aging.js'

const PERIODS = 8
const SPAN_MS_MIN = 1024

/** As ageMarksOf(), without opening the policy of a quiet stream. */
export function marksOfStream(stream: StreamValue): readonly AgeMark[] {
  const policy = isQuiet(stream) ? undefined : policyOf(stream)
  return policy === undefined ? NO_MARKS : ageMarksOf(policy)
}

/** The Unix ms from which an entry's age counts; Infinity while neither its ID nor a mark tells. */
export function addedMsOf(stream: StreamValue, id: StreamId): number {
  const markedMs = marksOfStream(stream).find(mark => compareIds(id, mark.id) <= 0)?.atMs ?? Infinity
  return isCounter(id) ? markedMs : Math.min(timeOf(id), markedMs)
}

/**
 * The time that the stream's marks are to cover; undefined if no limit needs them. Under a total it is a power of two,
 * so that the periods of a growing history only merge.
 */
export function markedSpanMs(stream: StreamValue, maxAgeMs: number | undefined, nowMs: number): number | undefined {
  if (membershipOf(stream)?.share === undefined) return maxAgeMs
  const historyMs = Math.max(nowMs - (marksOfStream(stream).at(0)?.atMs ?? nowMs), SPAN_MS_MIN)
  return Math.min(maxAgeMs ?? Infinity, 2 ** Math.ceil(Math.log2(historyMs)))
}

/** Whether a stream with entries has some whose age only a new mark can tell. */
export function needsMark(stream: StreamValue, spanMs: number, nowMs: number): boolean {
  const { firstId, lastId } = stream
  const isAhead = timeOf(lastId) > nowMs + periodOf(spanMs)
  if (!isAhead && !isCounter(firstId)) return false
  const markedId = marksOfStream(stream).at(-1)?.id
  return markedId === undefined || (compareIds(markedId, lastId) < 0 && (isAhead || isCounter(markedId)))
}

/**
 * The marks that are worth keeping. Leaving one out only makes its entries younger.
 * @param keptMs the earliest time that MAXAGE keeps
 */
export function thinned(marks: readonly AgeMark[], spanMs: number, keptMs: number): AgeMark[] {
  const periodAt = ({ atMs }: AgeMark): number => (atMs < keptMs ? -1 : Math.floor(atMs / periodOf(spanMs)))
  const kept = marks.filter((mark, i) => i + 1 === marks.length || periodAt(mark) !== periodAt(marks[i + 1]))
  return kept.slice(-AGE_MARKS_MAX)
}

/** After XSETID has lowered the last ID: the IDs above it go to new entries, which no mark may cover. */
export function limitAgeMarks(stream: StreamValue): void {
  const [marks, { lastId }] = [marksOfStream(stream), stream]
  const above = marks.findIndex(({ id }) => compareIds(id, lastId) >= 0)
  if (above >= 0) setAgeMarks(policyOf(stream)!, [...marks.slice(0, above), { id: lastId, atMs: marks[above].atMs }])
}

function periodOf(spanMs: number): number {
  return Math.ceil(spanMs / PERIODS) || 1
}

export function isCounter(id: StreamId): boolean {
  return timeOf(id) < TIMESTAMP_MIN_MS
}

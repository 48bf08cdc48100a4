// The arguments of XSCAN.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import { ConditionKind, CONDITIONS_MAX, EntryFilter } from '../../../types/stream/stream-api.js'
import type { Condition } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import { endAt, startAt, takeCount } from '../arguments.js'

const COUNT_DEFAULT = 100
/** Of all arguments of the conditions together. */
const CONDITION_BYTES_MAX = 1 << 20
const POINTER_DEPTH_MAX = 1024

const BAD_COUNT = 'ERR COUNT must be > 0'
const BAD_POINTER = "ERR a JSON pointer must be empty or begin with '/', and '~' must be followed by 0 or 1"
const DEEP_POINTER = `ERR a JSON pointer may have up to ${POINTER_DEPTH_MAX} parts`
const MANY_CONDITIONS = `ERR XSCAN takes up to ${CONDITIONS_MAX} conditions`
const LONG_CONDITIONS = `ERR the conditions of XSCAN may have up to ${CONDITION_BYTES_MAX} bytes together`

export interface ScanOptions {
  readonly key: string
  /** The lower end, also with REV. */
  readonly start: StreamId
  readonly end: StreamId
  readonly count: number
  readonly isReverse: boolean
  readonly isIdsOnly: boolean
  readonly filter: EntryFilter
}

/** @throws ReplyError */
export function parseScan(a: Args): ScanOptions {
  const key = a.key()
  const { request, at: boundsAt } = a
  const conditions: Condition[] = []
  let [count, isReverse, isIdsOnly, bytes] = [COUNT_DEFAULT, false, false, 0]
  const takeText = (): string => {
    if (a.remaining > 0 && (bytes += request.lengths[a.at]) > CONDITION_BYTES_MAX) throw new ReplyError(LONG_CONDITIONS)
    return a.text()
  }
  for (a.at += 2; a.remaining > 0;) {
    if (a.take('REV')) isReverse = true
    else if (a.take('IDSONLY')) isIdsOnly = true
    else if (a.take('COUNT')) count = takeCount(a)
    else conditions.push(takeCondition(a, takeText))
    if (count === 0) throw new ReplyError(BAD_COUNT)
    if (conditions.length > CONDITIONS_MAX) throw new ReplyError(MANY_CONDITIONS)
  }
  const start = startAt(request, isReverse ? boundsAt + 1 : boundsAt)
  const end = endAt(request, isReverse ? boundsAt : boundsAt + 1)
  return { key, start, end, count, isReverse, isIdsOnly, filter: new EntryFilter(conditions) }
}

function takeCondition(a: Args, takeText: () => string): Condition {
  if (a.take('WHERE')) return { kind: ConditionKind.Equals, field: takeText(), value: takeText() }
  if (a.take('CONTAINS')) return { kind: ConditionKind.Contains, value: takeText() }
  if (!a.take('WHEREJSON') || a.remaining < 3) throw new ReplyError(replyErrors.syntax)
  return { kind: ConditionKind.Json, field: takeText(), pointer: tokensOf(takeText()), value: takeText() }
}

/** The reference tokens of a pointer of RFC 6901. */
function tokensOf(pointer: string): string[] {
  if (/^[^/]|~(?![01])/.test(pointer)) throw new ReplyError(BAD_POINTER)
  const tokens = pointer.split('/', POINTER_DEPTH_MAX + 2).slice(1)
  if (tokens.length > POINTER_DEPTH_MAX) throw new ReplyError(DEEP_POINTER)
  return tokens.map(token => token.replaceAll('~1', '/').replaceAll('~0', '~'))
}

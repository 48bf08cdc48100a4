// Parses a duration of a policy: milliseconds, or a whole number with a unit.

import { durationWithUnit } from 'millrace-shared/durations'
import { ReplyError } from '../../../base/errors.js'
import type { Args } from '../../table/args.js'

const TEXT_BYTES_MAX = 18

/** In milliseconds, as are `min` and `max`. @throws ReplyError naming `what` */
export function takeDuration(a: Args, what: string, min: number, max: number): number {
  const error = `ERR ${what} must be an integer from ${min} to ${max} (milliseconds), or have a unit: ms, s, m, h or d`
  const at = a.at
  const ms = a.remaining > 0 && a.request.lengths[at] <= TEXT_BYTES_MAX ? durationWithUnit(a.text()) : undefined
  if (ms === undefined) {
    a.at = at
    return a.integerIn(min, max, error)
  }
  if (ms < min || ms > max) throw new ReplyError(`ERR ${what} must be from ${min} to ${max} milliseconds`)
  return ms
}

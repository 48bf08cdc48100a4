// The arguments of XNACK.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Count } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import { idsOfBlock, takeIdBlock } from '../write/reference-policy.js'
import type { IdBlock } from '../write/reference-policy.js'

const IDS_ERRORS = { notPositive: streamErrors.nackIdsNotPositive, mismatch: streamErrors.nackIdsMismatch }
/** Redis counts them in an int. */
const IDS_MAX = 2 ** 31 - 1

export interface Nack {
  readonly mode: 'silent' | 'fail' | 'fatal'
  readonly ids: readonly StreamId[]
  /** undefined: what the mode makes of the count. */
  readonly deliveries: Count | undefined
  readonly force: boolean
  /** Undefined if the request has only Redis' options. */
  readonly options: NackOptions | undefined
}

/** The options that an extension adds. Both methods throw ReplyError. */
export interface NackOptions {
  /** False if none of them comes next. */
  take(a: Args, mode: Nack['mode']): boolean
  /** After the last option. */
  check(force: boolean): void
}

export function parseNack(a: Args, newOptions: () => NackOptions | undefined): Nack {
  const mode = takeMode(a)
  let block: IdBlock | undefined
  let deliveries: Count | undefined
  let force = false
  let options: NackOptions | undefined
  while (a.remaining > 0) {
    if (a.remaining > 1 && a.take('IDS')) {
      block = takeIdBlock(a, IDS_ERRORS, IDS_MAX)
    } else if (a.take('FORCE')) {
      force = true
    } else if (a.remaining > 1 && a.take('RETRYCOUNT')) {
      deliveries = a.int64()
      if (deliveries < 0) throw new ReplyError(streamErrors.nackRetryCount)
    } else if ((options ??= newOptions())?.take(a, mode) !== true) {
      throw new ReplyError(streamErrors.nackUnknown(a.text()))
    }
  }
  if (block === undefined) throw new ReplyError(streamErrors.nackIdsMissing)
  options?.check(force)
  return { mode, ids: idsOfBlock(a, block), deliveries, force, options }
}

function takeMode(a: Args): Nack['mode'] {
  if (a.take('SILENT')) return 'silent'
  if (a.take('FAIL')) return 'fail'
  if (a.take('FATAL')) return 'fatal'
  throw new ReplyError(streamErrors.nackMode)
}

// Arguments of XREAD and XREADGROUP.
// Redis looks at the keys before it complains about an ID, so a malformed one is kept as ID_MALFORMED until then.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { ID_MAX, ID_MIN, previousId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Findings } from '../../../types/stream/entries/entry-reads.js'
import { firstIdOf } from '../../../types/stream/entries/entry-run.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import { COUNT_ALL, idAt, takeCount } from '../arguments.js'
import { ReadBudget } from './budget.js'
import { takeSliceMs } from './time-slice.js'

// Stand-ins, told apart by identity: each is an object of its own.
/** '$': what is last now. */
export const ID_DOLLAR: StreamId = { ...ID_MIN }
/** '>': what the group has not delivered yet. */
export const ID_NEW: StreamId = { ...ID_MIN }
/** '+': the last entry itself. */
export const ID_LAST: StreamId = { ...ID_MIN }
export const ID_MALFORMED: StreamId = { ...ID_MIN }

export const BLOCK_NOT = -1
const BAD_LAST_ATTEMPTS = 'ERR LASTATTEMPTS must be an integer from 0 on'

export interface ReadOptions {
  /** '' for XREAD. */
  group: string
  consumer: string
  /** Entries per stream at most. */
  count: number
  /** Milliseconds to wait, 0 = for ever, BLOCK_NOT = not at all. */
  blockMs: number
  noAck: boolean
  /** WITHDELIVERY: each entry has its delivery's number and flags. */
  withDelivery: boolean
  /** WITHADDED: also when its job was added. */
  withAdded: boolean
  /** LASTATTEMPTS: so many entries at the front of the reply may be last attempts. */
  lastAttempts: number
  /** CLAIM: pending entries idle so long are taken over first. */
  claimIdleMs: number | undefined
  /** MAXCOUNT: entries of all streams together at most. */
  countMax: number | undefined
  /** MAXSIZE: bytes of the reply after which no further entry is begun. */
  sizeMax: number | undefined
  /** TIMESLICE: about how long the read may keep the server busy. */
  sliceMs: number | undefined
  keys: string[]
  /** One per key: an ID after which is read, or a stand-in. */
  ids: StreamId[]
  /** The pages of histories that earlier steps have verified. */
  findings?: Findings
}

export function defaultReadOptions(group: string, consumer: string): ReadOptions {
  return {
    group,
    consumer,
    count: COUNT_ALL,
    blockMs: BLOCK_NOT,
    noAck: false,
    withDelivery: false,
    withAdded: false,
    lastAttempts: 0,
    claimIdleMs: undefined,
    countMax: undefined,
    sizeMax: undefined,
    sliceMs: undefined,
    keys: [],
    ids: [],
  }
}

/** @param grouped the command is XREADGROUP. @throws ReplyError */
export function parseRead(a: Args, grouped: boolean): ReadOptions {
  const options = defaultReadOptions('', '')
  let groupGiven = false
  while (a.remaining > 0) {
    const hasValue = a.remaining > 1
    if (a.remaining > 2 && a.take('GROUP')) {
      if (!grouped) throw new ReplyError(streamErrors.groupInRead)
      options.group = a.text()
      options.consumer = a.text()
      groupGiven = true
    } else if (hasValue && a.take('STREAMS')) {
      takeStreams(a, options)
      if (options.countMax !== undefined && options.count !== COUNT_ALL && options.countMax < options.count) {
        throw new ReplyError(streamErrors.maxCountBelowCount)
      }
      if (grouped && !groupGiven) throw new ReplyError(streamErrors.groupMissing)
      return options
    } else if (hasValue && a.take('COUNT')) {
      options.count = takeCount(a) || COUNT_ALL
    } else if (hasValue && a.take('BLOCK')) {
      options.blockMs = takeTimeoutMs(a)
    } else if (hasValue && takeNewerOption(a, options, grouped)) {
      continue
    } else if (a.take('NOACK')) {
      if (!grouped) throw new ReplyError(streamErrors.noAckInRead)
      options.noAck = true
    } else if (grouped && a.take('WITHDELIVERY')) {
      options.withDelivery = true
    } else if (grouped && a.take('WITHADDED')) {
      options.withAdded = true
    } else {
      break
    }
  }
  throw new ReplyError(replyErrors.syntax)
}

/** Takes an option that is younger than Redis 7, with its value. @throws ReplyError */
function takeNewerOption(a: Args, options: ReadOptions, grouped: boolean): boolean {
  if (a.take('MAXCOUNT')) {
    options.countMax = a.integerIn(1, Infinity, streamErrors.maxCountNotPositive)
  } else if (a.take('MAXSIZE')) {
    options.sizeMax = a.integerIn(1, Infinity, streamErrors.maxSizeNotPositive)
  } else if (grouped && a.take('TIMESLICE')) {
    options.sliceMs = takeSliceMs(a)
  } else if (grouped && a.take('LASTATTEMPTS')) {
    options.lastAttempts = a.integerIn(0, Infinity, BAD_LAST_ATTEMPTS)
  } else if (a.take('CLAIM')) {
    if (!grouped) throw new ReplyError(streamErrors.claimInRead)
    // Bounded, so that the journal can spell it: nothing is idle for so long.
    options.claimIdleMs = Math.min(a.integer(streamErrors.readIdleNotAnInteger), Number.MAX_SAFE_INTEGER)
    if (options.claimIdleMs < 0) throw new ReplyError(streamErrors.readIdleNegative)
  } else {
    return false
  }
  return true
}

/** What MAXCOUNT and MAXSIZE leave of the reply; undefined when neither is given. */
export function budgetOf({ countMax, sizeMax }: ReadOptions): ReadBudget | undefined {
  if (countMax === undefined && sizeMax === undefined) return undefined
  return new ReadBudget(countMax ?? COUNT_ALL, sizeMax ?? Infinity)
}

export function takeTimeoutMs(a: Args): number {
  const timeoutMs = a.integer(streamErrors.timeoutNotAnInteger)
  if (timeoutMs < 0) throw new ReplyError(streamErrors.timeoutNegative)
  return timeoutMs
}

function takeStreams(a: Args, options: ReadOptions): void {
  if (a.remaining % 2 === 1)
    throw new ReplyError(a.request.is(0, 'XREAD') ? streamErrors.unbalancedRead : streamErrors.unbalancedGroupRead)
  const count = a.remaining / 2
  if (count === 1) {
    // An array that grows begins with room for seventeen.
    options.keys = [a.key()]
    options.ids = [takeReadId(a)]
    return
  }
  for (let i = 0; i < count; i++) options.keys.push(a.key())
  for (let i = 0; i < count; i++) options.ids.push(takeReadId(a))
}

const DOLLAR = 36
const PLUS = 43
const GREATER = 62

/** The next argument as an ID or a stand-in. */
export function takeReadId(a: Args): StreamId {
  const i = a.at++
  const request = a.request
  if (request.lengths[i] === 1) {
    const sign = request.buffer[request.starts[i]]
    if (sign === GREATER) return ID_NEW
    if (sign === DOLLAR) return ID_DOLLAR
    if (sign === PLUS) return ID_LAST
  }
  return idAt(request, i) ?? ID_MALFORMED
}

/** For a read without a group. @throws ReplyError unless it is an ID, '$' or '+' */
export function requireReadId(id: StreamId): StreamId {
  if (id === ID_NEW) throw new ReplyError(streamErrors.newInRead)
  if (id === ID_MALFORMED) throw new ReplyError(streamErrors.invalidId)
  return id
}

/** The ID after which such a read begins, now that the stream is known. */
export function positionOf(stream: StreamValue | undefined, id: StreamId): StreamId {
  if (id !== ID_DOLLAR && id !== ID_LAST) return id
  const last = id === ID_LAST ? stream?.range(ID_MIN, ID_MAX, 1, 'backwards').first() : undefined
  return last === undefined ? (stream?.lastId ?? ID_MIN) : previousId(firstIdOf(last))!
}

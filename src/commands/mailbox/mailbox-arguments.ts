// The arguments that the mailbox commands share, and how an epoch and a log offset make an entry ID.

import { ReplyError } from '../../base/errors.js'
import { previousId } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { KeyEntry } from '../../keyspace/keyspace.js'
import { isLocal } from '../shared/local-client.js'
import { takeBetween } from '../stream/arguments.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { withDefaults } from '../table/spec.js'

export const defineMailboxCommand = withDefaults({ group: 'stream', since: '8.8.0' })
/** In place of a log offset: before the first. */
export const NO_OFFSET = -1
export const OFFSET_MAX = 2 ** 48 - 1
export const DAY_S = 86_400

const EPOCH_MAX = 0xffff
const AHEAD_S_MAX = 2 ** 31
const TWO_32 = 2 ** 32
const TWO_16 = 2 ** 16

/** One user's mailbox in one epoch. */
export interface Place {
  readonly stateKey: string
  readonly streamKey: string
  readonly epoch: number
}

/** A place, with the keys that the running command has found for it already. */
export interface FoundPlace extends Place {
  stateEntry: KeyEntry | undefined
  streamEntry: KeyEntry | undefined
}

export function takeOffset(a: Args, name: string): number {
  return takeBetween(a, name, NO_OFFSET, OFFSET_MAX)
}

export function takeEpoch(a: Args): number {
  return takeBetween(a, 'epoch', 1, EPOCH_MAX)
}

export function takePlace(a: Args): Place {
  return { stateKey: a.key(), streamKey: a.key(), epoch: takeEpoch(a) }
}

/** The optional last clause of a command: by how many seconds its clock is ahead of the server's. */
export function takeAhead(a: Args): number {
  return a.take('AHEAD') ? takeBetween(a, 'AHEAD', -AHEAD_S_MAX, AHEAD_S_MAX) : 0
}

/** A moved clock deletes events, so it is only for those who may use DEBUG. @throws ReplyError */
export function checkAhead({ server, session, replaying }: CommandContext, aheadS: number): void {
  if (aheadS === 0 || replaying) return
  const rule = server.config.values.enableDebugCommand
  if (rule === 'yes' || (rule === 'local' && isLocal(session))) return
  throw new ReplyError('ERR AHEAD is for tests, and needs enable-debug-command unless it is 0')
}

/** The first half of the ID is the `mailbox_seq`: 16 bits of epoch and 48 of offset. */
export function eventId(epoch: number, offset: number, ordinal = 0): StreamId {
  const msHi = epoch * TWO_16 + Math.floor(offset / TWO_32)
  return { msHi, msLo: offset >>> 0, seqHi: 0, seqLo: ordinal }
}

/** The highest ID that an event of `offset` can have. */
export function lastIdOf(epoch: number, offset: number): StreamId {
  return previousId(eventId(epoch, offset + 1))!
}

export function offsetOf({ msHi, msLo }: StreamId): number {
  return (msHi % TWO_16) * TWO_32 + msLo
}

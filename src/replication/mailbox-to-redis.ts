// The effects of the mailbox commands as commands that leave a Redis replica with the same two keys.

import { formatId } from '../base/stream-id.js'
import type { EventEntry } from '../commands/mailbox/group-entries.js'
import { parseAppend } from '../commands/mailbox/mailbox-append.js'
import { MailboxState } from '../commands/mailbox/mailbox-state.js'
import { Args } from '../commands/table/args.js'
import type { HashValue } from '../types/hash/hash-value.js'
import type { StreamValue } from '../types/stream/stream-api.js'
import type { Command, Effect } from './command-parts.js'

/** Commands that copy the key that an argument names. */
type CopyKey = (effect: Effect, keyAt: number) => Command[]

/** The state is small, and is copied. So is a stream that is new, gone, or had a group replaced. */
export function mailboxCommands(effect: Effect, copyKey: CopyKey): Command[] {
  const { request, db } = effect
  const isTrim = request.is(0, 'MBTRIM')
  const stateAt = isTrim ? 1 : 2
  const key = request.text(stateAt + 1)
  const entry = db.findEvenExpired(key)
  const stream = entry?.value as StreamValue | undefined
  const entries = isTrim ? [] : storedEntries(effect)
  const state = copyKey(effect, stateAt)
  if (request.is(0, 'MBREPLACED') || stream === undefined || Number(stream.entriesAdded) <= entries.length) {
    return [...state, ...copyKey(effect, stateAt + 1)]
  }
  // The day and the body of the last event end the request.
  const dayAt = (i: number): number => request.argc - 2 - 3 * (entries.length - 1 - i)
  const adds = entries.map(({ id }, i) => [
    'XADD',
    key,
    formatId(id),
    request.bytes(dayAt(i)),
    request.bytes(dayAt(i) + 1),
  ])
  const expiry = entry!.expireAtMs === 0 ? [] : [['PEXPIREAT', key, entry!.expireAtMs]]
  return [...state, ...adds, ['XTRIM', key, 'MINID', formatId(stream.firstId)], ...expiry]
}

/** Returns no entries if the group's day has expired, even if the stream still has them from an earlier append. */
function storedEntries({ request, db }: Effect): readonly EventEntry[] {
  const [{ stateKey, epoch, day, entries }] = parseAppend(new Args(request)).groups
  const state = new MailboxState(db.findEvenExpired(stateKey)?.value as HashValue | undefined, epoch)
  return state.day(day) === undefined ? [] : entries
}

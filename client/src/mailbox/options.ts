// Checks the options of the mailbox's calls.

import { DAY_S, RETENTION_S_MAX } from './event-group.js'
import { Malformed } from './mailbox-error.js'

/** A misspelled name must never be ignored. @throws Malformed */
export function checkOptions<Options extends object>(options: Options, known: readonly (keyof Options)[]): void {
  if (typeof options !== 'object' || options === null) throw new Malformed(`expected { ${known.join(', ')} }`)
  const unknown = Object.keys(options).find(name => !known.includes(name as keyof Options))
  if (unknown !== undefined) throw new Malformed(`unknown option '${unknown}'; expected ${known.join(', ')}`)
}

/** Returns at least two days: expiry counts from the start of an event's day, and every event must stay for a day. */
export function checkedRetention(retentionS: number): number {
  if (!Number.isSafeInteger(retentionS) || retentionS < DAY_S || retentionS > RETENTION_S_MAX) {
    throw new Malformed(`retentionS must be ${DAY_S} to ${RETENTION_S_MAX}, since events expire a whole day at a time`)
  }
  return Math.max(retentionS, 2 * DAY_S)
}

// Tells whether retention would take entries from a stream that is being loaded.

import type { Redis } from 'ioredis'
import { systemClock } from 'millrace-shared/clock'
import { quoted } from '../../integrity/finding-text.js'
import { fieldsOf } from './verify-pair.js'
import type { Reply } from './verify-pair.js'

export interface Excess {
  /** The names of the exceeded limits. */
  readonly limits: readonly string[]
  /** False if one group keeps every entry, until it finishes them. */
  readonly isTrimmed: boolean
}

/** A note for each prefix of the key whose MAXTOTALBYTES may take the loaded entries. No stream can lift that limit. */
export async function totalNotes(client: Redis, key: string, prefixes: readonly string[]): Promise<string> {
  let notes = ''
  for (const prefix of prefixes.filter(one => key.startsWith(one))) {
    const { maxtotalbytes = null } = fieldsOf((await client.call('XPREFIXGET', Buffer.from(prefix, 'latin1'))) as Reply)
    if (maxtotalbytes === null) continue
    notes += `note: The prefix ${quoted(prefix)} has MAXTOTALBYTES, which removes the oldest entries first. `
    notes += 'To keep them all, load the stream under another name.\n'
  }
  return notes
}

/** The names of the prefix's groups that have HOLD NO. */
export async function unheldGroupsOf(client: Redis, prefix: Buffer): Promise<string[]> {
  const { groups } = fieldsOf((await client.callBuffer('XPREFIXGET', prefix)) as Reply)
  const unheld: string[] = []
  for (const name of groups as string[]) {
    const { hold } = fieldsOf((await client.call('XPREFIXGET', prefix, 'GROUP', name)) as Reply)
    if (hold === 'no') unheld.push(String(name))
  }
  return unheld
}

/**
 * @param key holds the entries and groups, without policies
 * @param options of the stream and of its prefixes, as pairs of a name and a value
 * @param bytes of the entries
 * @param unheld the names of the groups with HOLD NO
 */
export async function excessOf(
  client: Redis,
  key: Buffer,
  options: readonly Reply[],
  bytes: number,
  unheld: ReadonlySet<string>,
): Promise<Excess> {
  const valuesOf = (name: string): string[] =>
    options.flatMap((word, i) => (i % 2 === 1 && String(options[i - 1]).toUpperCase() === name ? String(word) : []))
  const { length: count, 'recorded-first-entry-id': firstId } = fieldsOf(
    (await client.call('XINFO', 'STREAM', key)) as Reply,
  )
  const length = Number(count)
  const nowMs = await client.time().then(
    ([seconds]) => seconds * 1000 + 999,
    () => systemClock.nowMs(),
  )
  const sizes = { MAXAGE: nowMs - parseInt(String(firstId)), MAXLEN: length, MAXBYTES: bytes }
  const limits = Object.entries(sizes).flatMap(([name, size]) =>
    length > 0 && valuesOf(name).some(limit => size > Number(limit)) ? name : [],
  )
  if (limits.length === 0) return { limits, isTrimmed: false }
  const groups = ((await client.call('XINFO', 'GROUPS', key)) as Reply[]).map(fieldsOf)
  const isKept = groups.some(group => {
    if (unheld.has(String(group.name))) return false
    const hasReadNothing = String(group['last-delivered-id']) === '0-0'
    return hasReadNothing || Number(group.lag) + Number(group.pending) >= length
  })
  return { limits, isTrimmed: !isKept || valuesOf('DROP').some(rule => rule.toUpperCase() === 'ANY') }
}

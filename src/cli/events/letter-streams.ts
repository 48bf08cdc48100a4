// Finds the streams that may have dead letters of the streams that `erase` works on.

import type { WireEntry } from 'millrace-client/internal'
import { bytesOf, fieldOf, isLetter, unlessGone } from './server.js'
import type { Server } from './server.js'

const latin1 = (bytes: Buffer): string => bytes.toString('latin1')

export interface GroupLetters {
  /** Where the group writes its letters now. */
  readonly target: string | undefined
  readonly formerTargets: readonly string[]
  readonly formerKeys: readonly string[]
}

/** A group that is gone has none. */
export async function lettersOf(server: Server, key: string, group: Buffer): Promise<GroupLetters> {
  const reply = await unlessGone(server.send<[Buffer | null, Buffer[], Buffer[]]>('XCOPIES', key, group, 'LETTERS'))
  const [target, formerTargets, formerKeys] = reply ?? [null, [], []]
  return {
    target: target?.toString('latin1'),
    formerTargets: formerTargets.map(latin1),
    formerKeys: formerKeys.map(latin1),
  }
}

export async function groupsOf(server: Server, key: string): Promise<Buffer[]> {
  const groups = await unlessGone(server.connection.sendAround<unknown[][]>('XINFO', ['GROUPS'], bytesOf(key)))
  return groups?.map(group => fieldOf(group, 'name') as Buffer) ?? []
}

/** Those that the groups of a stream name. */
export async function letterStreamsOf(server: Server, key: string): Promise<Set<string>> {
  const all = await Promise.all((await groupsOf(server, key)).map(group => lettersOf(server, key, group)))
  return new Set(all.flatMap(({ target, formerTargets }) => [...formerTargets, target ?? []].flat()))
}

/**
 * Whether its first or its last entry is a letter. Nothing else leads to the letters of a group that has been
 * destroyed or has another DEADLETTER now. Undefined if the key is no stream.
 */
export async function showsLetters(server: Server, key: string): Promise<boolean | undefined> {
  const info = await unlessGone(server.connection.sendAround<unknown[]>('XINFO', ['STREAM'], bytesOf(key)))
  return info && ['first-entry', 'last-entry'].some(name => isLetter(fieldOf(info, name) as WireEntry | null))
}

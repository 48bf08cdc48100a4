// Finds the streams that may have dead letters of the streams that `erase` works on.

import { primariesOf } from 'millrace-client/internal'
import { deadLetterSuffix } from 'millrace-client/shared/queue-defaults'
import { deadLetterKey, familyOf } from '../../base/dead-letter-key.js'
import { streamsUnder } from './selection.js'
import type { Selection } from './selection.js'
import { bytesOf, fieldOf, unlessGone } from './server.js'
import type { Server } from './server.js'

export interface LetterStream {
  readonly key: string
  /** No group names it. */
  readonly isGuess?: boolean
  /** If the source has been renamed, its letters may name it by these. */
  readonly renamed?: { readonly key: string; readonly formerKeys: readonly string[] }
}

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

/** The default one is among them in any case, since letters outlive their group and their stream. */
export async function letterStreamsOf(server: Server, key: string): Promise<LetterStream[]> {
  const groups = await groupsOf(server, key)
  const all = await Promise.all(groups.map(group => lettersOf(server, key, group)))
  const keys = all.flatMap(({ target, formerTargets }) => [...formerTargets, target ?? []].flat())
  const formerKeys = [...new Set(all.flatMap(letters => letters.formerKeys))]
  const renamed = formerKeys.length === 0 ? undefined : { key, formerKeys }
  const byDefault = key + deadLetterSuffix(key, server.connection.isCluster)
  const streams = Array.from(new Set(keys), (one): LetterStream => ({ key: one, renamed }))
  return keys.includes(byDefault) ? streams : [...streams, { key: byDefault, isGuess: true }]
}

/** Those that prefixes name for the selection. They also have the letters of streams that have been deleted. */
export async function* letterStreamsOfPrefixes(server: Server, selection: Selection): AsyncGenerator<string[]> {
  const [node] = server.connection.isCluster ? await primariesOf(server.connection) : [server.connection]
  const targets = new Set<string>()
  for (const definition of await node.send<unknown[][]>('XPREFIXLIST')) {
    const prefix = fieldOf(definition, 'prefix') as Buffer
    if (!selection.overlaps(latin1(prefix))) continue
    for (const group of fieldOf(definition, 'groups') as Buffer[]) {
      const target = fieldOf(await node.send<unknown[]>('XPREFIXGET', prefix, 'GROUP', group), 'deadletter')
      if (Buffer.isBuffer(target)) targets.add(latin1(target))
    }
  }
  for (const target of targets) {
    const family = server.connection.isCluster ? familyOf(target) : undefined
    if (family === undefined) yield [target]
    else if (selection.prefix !== undefined) yield* streamsUnder(server, family)
    else yield Array.from(selection.keys, key => deadLetterKey(target, key))
  }
}

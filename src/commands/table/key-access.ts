// The keys of a whole request with what the command does to each, for COMMAND GETKEYS and the rules of users.

import type { Request } from '../../resp/request.js'
import type { CommandMetadata, KeySpec } from './metadata.js'
import { keysOf } from './table.js'

export interface KeyPlace {
  /** Index of the argument. */
  readonly at: number
  readonly key: KeySpec
}

/** Positions of the keys with the specification that found each; none when one of them does not fit the request. */
export function keyPlaces(spec: Pick<CommandMetadata, 'keys'>, request: Request): KeyPlace[] {
  const places: KeyPlace[] = []
  for (const key of spec.keys) {
    const found = keysOf({ keys: [key] }, request)
    if (found === undefined) return []
    for (const at of found) places.push({ at, key })
  }
  return places
}

/** The flags of a key in this very request. */
export function flagsIn(key: KeySpec, request: Request): readonly string[] {
  return key.flagsFor?.(request) ?? key.flags.filter(flag => flag !== 'incomplete')
}

export interface KeyAccess {
  readonly at: number
  /** What a user must be allowed: to see the value, to change it. A command that only asks whether a key is there is
   * neither. */
  readonly reads: boolean
  readonly writes: boolean
  /** The argument stands for all keys that begin with it. */
  readonly isPrefix?: boolean
}

/** What the request does to its keys; nothing when its arguments fit no specification, as it will be refused. */
export function keyAccesses(spec: Pick<CommandMetadata, 'keys' | 'prefix'>, request: Request): KeyAccess[] {
  if (spec.prefix !== undefined) return [{ at: 1, reads: true, writes: spec.prefix === 'RW', isPrefix: true }]
  return keyPlaces(spec, request).map(({ at, key }) => {
    const flags = flagsIn(key, request)
    return {
      at,
      reads: flags.includes('access'),
      writes: flags.includes('update') || flags.includes('insert') || flags.includes('delete'),
    }
  })
}

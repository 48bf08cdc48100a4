// Typed calls of the commands that redrive and delete dead letters.

import { UsageError } from 'millrace-shared/usage-error'
import { checkArity, checkDefined, checkNames } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'

/** A letter must meet every option that is given. */
export interface PrefixRedriveOptions {
  /** The most letters to redrive. */
  count?: number
  /** The IDs of the original entries, as returned by `add` and stored in `dead.id`. Up to 10,000. */
  ids?: string | readonly string[]
  /** A value of the group's `fairBy` field. */
  tenant?: string
}

export interface RedriveOptions extends PrefixRedriveOptions {
  /** The IDs of the letters themselves in the dead-letter stream. Up to 10,000. */
  letterIds?: string | readonly string[]
}

/** @throws UsageError */
function listOf(name: string, ids: string | readonly string[]): readonly string[] {
  const list: unknown = typeof ids === 'string' ? [ids] : ids
  if (Array.isArray(list) && list.every(id => typeof id === 'string')) return list as string[]
  throw new UsageError(`${name} must be an ID or an array of IDs`)
}

/** The arguments without COUNT; undefined if an empty list selects no letter. @throws UsageError */
export function selectionArguments(options: RedriveOptions, known: string[]): (string | number)[] | undefined {
  checkNames(options, known)
  checkDefined(options, known)
  const { ids, tenant, letterIds } = options
  if (tenant !== undefined && typeof tenant !== 'string') throw new UsageError('tenant must be a string')
  const entries = ids === undefined ? undefined : listOf('ids', ids)
  const letters = letterIds === undefined ? undefined : listOf('letterIds', letterIds)
  if (entries?.length === 0 || letters?.length === 0) return undefined
  return [
    ...(tenant === undefined ? [] : ['TENANT', tenant]),
    ...(entries === undefined ? [] : ['IDS', entries.length, ...entries]),
    ...(letters === undefined ? [] : ['LETTERS', letters.length, ...letters]),
  ]
}

/** Resolves with the number of dead letters that went back to the group. One call moves up to 16 MiB. */
export async function redrive(
  redis: RedisClient,
  key: string,
  group: string,
  options: RedriveOptions = {},
): Promise<number> {
  checkArity(arguments, 4)
  const selection = selectionArguments(options, ['count', 'ids', 'tenant', 'letterIds'])
  if (selection === undefined) return 0
  const limit = options.count === undefined ? [] : ['COUNT', options.count]
  const connection = Connection.borrow(redis)
  return connection.atMostOnce(() => connection.textWithKey('XREDRIVE', key, group, limit, selection))
}

/** Takes the IDs of the letters themselves. Deletes only this group's letters, and resolves with their number. */
export async function deleteLetters(
  redis: RedisClient,
  key: string,
  group: string,
  letterIds: string | readonly string[],
): Promise<number> {
  checkArity(arguments, 4)
  const list = listOf('letterIds', letterIds)
  if (list.length === 0) return 0
  return Connection.borrow(redis).textWithKey('XDELLETTERS', key, group, 'LETTERS', list.length, list)
}

// Iterates over the entries of a stream, or over those that match a filter, in constant memory.

import { checkArity, checkDefined, checkNames, checkStrings } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { decodeFields } from '../common/replies.js'
import { UsageError } from 'millrace-shared/usage-error'
import { DECODED, scanPages } from './scan-pages.js'
import type { ScanQuery } from './scan-pages.js'

/** An entry must meet every condition that is given. */
export interface ScanOptions {
  /** The first entry to look at: an ID, `(` and an ID to start after it, or a time. With `reverse`, the newest. */
  start?: string | Date
  /** The last entry to look at, in the same forms. */
  end?: string | Date
  /** Newest first. */
  reverse?: boolean
  /** The most entries to yield. */
  count?: number
  /** Exact values, by field. */
  where?: Readonly<Record<string, string | Buffer>>
  /** Members of fields that hold JSON, by the field and an RFC 6901 pointer: `{ data: { '/user/id': 17 } }`. */
  whereJson?: Readonly<Record<string, Readonly<Record<string, string | number | bigint | boolean | null>>>>
  /** Each must be a part of some value. */
  contains?: string | Buffer | readonly (string | Buffer)[]
  /** Ends a scan that finds nothing for a long time. The iterator then throws the signal's reason. */
  signal?: AbortSignal
}

export interface ScannedEntry {
  readonly id: string
  /** As UTF-8. Of a name that repeats, the last value. */
  readonly fields: Record<string, string>
  /** The names and values in turn, as they are stored. */
  readonly raw: readonly Buffer[]
}

const NARROWING = ['start', 'end', 'count', 'where', 'whereJson', 'contains']

/** Without a condition it also runs on Redis. A missing stream has no entries. @throws UsageError */
export function scan(redis: RedisClient, key: string, options: ScanOptions = {}): AsyncGenerator<ScannedEntry, void> {
  checkArity(arguments, 3)
  checkStrings({ key })
  checkNames(options, [...NARROWING, 'reverse', 'signal'])
  checkDefined(options, NARROWING)
  const { start, end, reverse = false, count = Infinity, signal } = options
  if (count !== Infinity && !(Number.isInteger(count) && count >= 0)) {
    throw new UsageError('count must be a whole number')
  }
  const query: ScanQuery = {
    start: boundOf('start', start ?? (reverse ? '+' : '-')),
    end: boundOf('end', end ?? (reverse ? '-' : '+')),
    reverse,
    count,
    conditions: conditionsOf(options),
  }
  return entriesOf(Connection.borrow(redis), key, query, signal)
}

async function* entriesOf(
  connection: Connection,
  key: string,
  query: ScanQuery,
  signal: AbortSignal | undefined,
): AsyncGenerator<ScannedEntry, void> {
  signal?.throwIfAborted()
  for await (const { entries } of scanPages(connection, Buffer.from(connection.keyPrefix + key), query, DECODED)) {
    signal?.throwIfAborted()
    for (const [id, raw] of entries) {
      yield { id: id.toString(), fields: decodeFields(raw), raw }
      signal?.throwIfAborted()
    }
  }
}

function boundOf(name: string, bound: string | Date): string {
  if (typeof bound === 'string') return bound
  if (bound instanceof Date && bound.getTime() >= 0) return String(bound.getTime())
  throw new UsageError(`${name} must be an ID as a string, or a Date from 1970 on`)
}

function conditionsOf({ where = {}, whereJson = {}, contains = [] }: ScanOptions): (string | Buffer)[] {
  const members = membersOf('whereJson', whereJson).flatMap(([field, pointers]) =>
    membersOf(`whereJson.${field}`, pointers).flatMap(([pointer, value]) => {
      if (value !== null && !['string', 'number', 'bigint', 'boolean'].includes(typeof value)) {
        throw new UsageError(`whereJson.${field}['${pointer}'] must be a string, a number, a boolean or null`)
      }
      return ['WHEREJSON', field, pointer, String(value)]
    }),
  )
  return [
    ...membersOf('where', where).flatMap(([field, value]) => ['WHERE', field, bytesOf(`where.${field}`, value)]),
    ...members,
    ...[contains].flat().flatMap(text => ['CONTAINS', bytesOf('contains', text)]),
  ]
}

/** A Map would have none, and so would select everything. */
function membersOf(name: string, object: unknown): [string, unknown][] {
  if (Object.prototype.toString.call(object) === '[object Object]') return Object.entries(object as object)
  throw new UsageError(`${name} must be a plain object`)
}

function bytesOf(name: string, value: unknown): string | Buffer {
  if (typeof value === 'string' || Buffer.isBuffer(value)) return value
  throw new UsageError(`${name} must be a string or a Buffer`)
}

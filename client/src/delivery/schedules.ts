// Typed calls of XSCHEDULE, XUNSCHEDULE and XSCHEDULED.

import { UsageError } from 'millrace-shared/usage-error'
import { checkArity, checkNames } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { Argument } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { decodeFields, objectOf } from '../common/replies.js'
import { idempotenceArguments } from './arguments.js'
import type { Fields, Idempotence } from './arguments.js'
import { fieldWords } from './payload.js'
import type { AnyFields } from './payload.js'
import { withActiveTrace } from './tracing.js'

/** A delay, or a time as a Date or in Unix ms. */
export type DueTime = { inMs: number; at?: never } | { at: Date | number; inMs?: never }

/** `timeZone` is an IANA name, and UTC by default. */
export type Repeat = { everyMs: number } | { cron: string; timeZone?: string }

export interface ScheduledEntry {
  token: string
  dueMs: number
  fields: Record<string, string>
}

export interface NamedSchedule extends ScheduledEntry {
  name: string
  everyMs: number | null
  cron: string | null
  timeZone: string | null
  /** Present if the schedule adds no run while the job of its last run is open. */
  overlap?: 'skip'
}

type AnyTime = Partial<{ inMs: number; at: Date | number; everyMs: number; cron: string; timeZone: string }>
type Row = [token: string, dueMs: number, words: string[]]
type NamedRow = [
  Buffer,
  number,
  Buffer[],
  name: Buffer,
  number | null,
  cron: Buffer | null,
  timeZone: Buffer | null,
  flag?: Buffer,
]

const PAGE_ENTRIES = 100

/** A string must not get further, because its method `at` would pass for a time. @throws UsageError */
function checkObject(when: unknown, names: string): void {
  if (typeof when !== 'object' || when === null) throw new UsageError(`expected an object with ${names}`)
}

function dueArguments({ inMs, at }: AnyTime): Argument[] {
  if ((inMs === undefined) === (at === undefined)) throw new UsageError('expected either inMs or at')
  return inMs === undefined ? ['AT', Math.ceil(Number(at))] : ['IN', Math.ceil(inMs)]
}

/** The time of a named schedule. @throws UsageError */
export function timeArguments(when: DueTime | Repeat): { time: Argument[]; repeats: boolean } {
  checkObject(when, 'one of inMs, at, everyMs and cron')
  const { inMs, at, everyMs, cron, timeZone = 'UTC' } = when as AnyTime
  if ([inMs, at, everyMs, cron].filter(value => value !== undefined).length !== 1) {
    throw new UsageError('expected one of inMs, at, everyMs and cron')
  }
  checkNames(when, cron === undefined ? ['inMs', 'at', 'everyMs'] : ['cron', 'timeZone'])
  if (cron !== undefined) return { time: ['CRON', cron, 'TZ', timeZone], repeats: true }
  if (everyMs !== undefined) return { time: ['EVERY', everyMs], repeats: true }
  return { time: dueArguments(when), repeats: false }
}

/** Resolves with the token that cancels the entry; for a resend with the same `idempotence`, with the first token. */
export async function schedule<Payload extends AnyFields = Fields>(
  redis: RedisClient,
  key: string,
  due: DueTime,
  fields: Payload,
  idempotence?: Idempotence,
): Promise<string> {
  checkArity(arguments, 5)
  const once = idempotenceArguments(idempotence)
  checkObject(due, 'either inMs or at')
  checkNames(due, ['inMs', 'at'])
  const words = withActiveTrace(fieldWords(fields))
  const connection = Connection.borrow(redis)
  const send = (): Promise<string> => connection.textWithKey('XSCHEDULE', key, once, dueArguments(due), words)
  return idempotence === undefined ? connection.atMostOnce(send) : send()
}

/** False when the entry was already added or cancelled. */
export async function unschedule(redis: RedisClient, key: string, token: string): Promise<boolean> {
  checkArity(arguments, 3)
  return (await Connection.borrow(redis).textWithKey('XUNSCHEDULE', key, token)) === 1
}

/** Earliest first. One that repeats or is postponed meanwhile may come again. */
export async function* listScheduled(redis: RedisClient, key: string): AsyncGenerator<ScheduledEntry> {
  checkArity(arguments, 2)
  const connection = Connection.borrow(redis)
  const sequenceOf = ([token]: Row): string => token.split('-')[1]
  for (let page: Row[] = []; ;) {
    const after = page.length === 0 ? [] : ['AFTER', page[page.length - 1][0]]
    // A repeat keeps its sequence number, and may be ahead of every cursor.
    const seen = new Set(page.map(sequenceOf))
    page = await connection.textWithKey<Row[]>('XSCHEDULED', key, after, 'COUNT', PAGE_ENTRIES)
    const unseen = page.filter(row => !seen.has(sequenceOf(row)))
    if (unseen.length === 0 && page.length < PAGE_ENTRIES) return
    for (const [token, dueMs, words] of unseen) yield { token, dueMs, fields: objectOf(words) }
  }
}

/** Replaces the schedule of that name; the same `Repeat` keeps its next time. Resolves with that, in Unix ms. */
export async function setSchedule<Payload extends AnyFields = Fields>(
  redis: RedisClient,
  key: string,
  name: string,
  when: DueTime | Repeat,
  fields: Payload,
): Promise<number> {
  checkArity(arguments, 5)
  const { time, repeats } = timeArguments(when)
  // A repeating entry joins no trace, because that trace would never end.
  const words = repeats ? fieldWords(fields) : withActiveTrace(fieldWords(fields))
  const connection = Connection.borrow(redis)
  const send = (): Promise<string> => connection.textWithKey('XSCHEDULE', key, 'NAME', name, time, words)
  // A resent delay would ask for a second run if the first has been added.
  return Number.parseInt(await (time[0] === 'IN' ? connection.atMostOnce(send) : send()))
}

/** False when there was none. */
export async function deleteSchedule(redis: RedisClient, key: string, name: string): Promise<boolean> {
  checkArity(arguments, 3)
  return (await Connection.borrow(redis).textWithKey('XUNSCHEDULE', key, 'NAME', name)) === 1
}

export async function getSchedule(redis: RedisClient, key: string, name: string): Promise<NamedSchedule | null> {
  const [row] = await Connection.borrow(redis).sendWithKeys<NamedRow[]>('XSCHEDULED', [key], 'NAME', name)
  return row === undefined ? null : namedOf(row)
}

/** In the order of their names. */
export async function* listSchedules(redis: RedisClient, key: string): AsyncGenerator<NamedSchedule> {
  checkArity(arguments, 2)
  const connection = Connection.borrow(redis)
  yield* namedSchedules(key, send => send(connection))
}

/** @param read sends the request for one page */
export async function* namedSchedules(
  key: string,
  read: <Page>(send: (connection: Connection) => Promise<Page>) => Promise<Page>,
): AsyncGenerator<NamedSchedule> {
  for (let after: Argument[] = []; ;) {
    const page: NamedRow[] = await read(connection => connection.sendWithKeys('XSCHEDULED', [key], 'NAMES', after))
    if (page.length === 0) return
    yield* page.map(namedOf)
    after = ['AFTER', page[page.length - 1][3]]
  }
}

function namedOf([token, dueMs, words, name, everyMs, cron, timeZone, flag]: NamedRow): NamedSchedule {
  const rule = { everyMs, cron: cron && String(cron), timeZone: timeZone && String(timeZone) }
  const overlap = String(flag) === 'nooverlap' && { overlap: 'skip' as const }
  return { name: String(name), token: String(token), dueMs, fields: decodeFields(words), ...rule, ...overlap }
}

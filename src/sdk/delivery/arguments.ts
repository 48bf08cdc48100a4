// What several calls of millrace/delivery take, and its form on the wire.

import { UsageError } from '../../base/errors.js'
import type { Argument } from '../client/connection.js'
import { textOf } from './payload.js'
import { isJobOption, reviewOptions } from './unknown-options.js'

export type Fields = Readonly<Record<string, string | Buffer | number>>

/** Identifies a request, so that it can be sent again. */
export interface Idempotence {
  producer: string
  id: string
}

export type Failure = ({ mode?: 'fail' | 'silent'; delayMs?: number } | { mode: 'fatal'; delayMs?: never }) & {
  /** Becomes the field `dead.error` if this failure makes a dead letter. */
  reason?: string
}

export type NackOptions = Failure & {
  /** Skips the entries that this consumer does not own. */
  owner?: string
}

/** The longest reason that is sent, in characters. The server truncates a reason to this many bytes. */
export const REASON_MAX = 1024
/** The longest delay or pause that the server takes. */
export const DELAY_MS_MAX = 10 ** 13

/** @throws UsageError */
export function idempotenceArguments(idempotence: Idempotence | undefined, fields: object): Argument[] {
  if (idempotence === undefined) return []
  // A program may pass the job itself, whose fields are no options.
  const isTheJob = (): boolean => Object.keys(Object(fields)).every(name => name in idempotence) && 'id' in fields
  const changesJob = (name: string): boolean => isJobOption(name) && !(name in Object(fields) && isTheJob())
  reviewOptions('a new job', Object(idempotence), ['producer', 'id'], changesJob)
  const words: unknown[] = [idempotence?.producer, idempotence?.id]
  // ioredis sends undefined as an empty string, which would make different requests look like resends.
  if (words.some(word => word === undefined || word === null)) throw new UsageError('expected a producer and an id')
  if (words.some(word => String(word).startsWith('[object ') && typeof word === 'object')) {
    throw new UsageError('the producer and the id must be strings')
  }
  return ['IDMP', ...words.map(word => (Buffer.isBuffer(word) ? Buffer.from(word) : textOf(word)))]
}

/** Copies the options of a nack, and obeys `delay` as `delayMs`. @throws UsageError */
export function failureOf(options: NackOptions & { delay?: number }): NackOptions {
  const isOutcome = (name: string): boolean => /^(fatal|silent)$/.test(name)
  // A handler may pass its error or a text, neither of which has options.
  if (typeof options === 'object' && !(options instanceof Error)) {
    reviewOptions('nack', options, ['mode', 'delayMs', 'delay', 'reason', 'owner'], isOutcome)
  }
  const mode = String(options.mode ?? 'fail').toLowerCase()
  const { delayMs = mode === 'fatal' ? undefined : options.delay, reason, owner } = options
  return { mode, delayMs, owner, reason: reason === undefined ? undefined : String(reason) } as NackOptions
}

/** Those of XNACK after the group. */
export function nackArguments(
  ids: readonly string[],
  { mode = 'fail', delayMs, owner, reason }: NackOptions,
): (string | number)[] {
  const delay = delayMs === undefined ? [] : ['DELAY', Math.ceil(delayMs)]
  const owned = owner === undefined ? [] : ['OWNER', owner]
  return [mode, 'IDS', ids.length, ...ids, ...delay, ...owned, ...reasonArguments(reason)]
}

export function reasonArguments(reason: string | undefined): string[] {
  return reason === undefined ? [] : ['REASON', String(reason).slice(0, REASON_MAX)]
}

/** @throws UsageError unless `value` is a whole number from `min` to `max` */
export function checkWhole(name: string, value: number, max: number, min = 1): void {
  if (Number.isInteger(value) && value >= min && value <= max) return
  throw new UsageError(`${name} must be a whole number from ${min} to ${max}, not ${String(value)}`)
}

/** A misspelt option would otherwise leave its default in effect. @throws UsageError */
export function checkNames(options: object, known: readonly string[]): void {
  for (const name of Object.keys(options)) {
    if (known.includes(name) || Reflect.get(options, name) === undefined) continue
    throw new UsageError(`unknown option '${name}'; expected ${known.join(', ')}`)
  }
}

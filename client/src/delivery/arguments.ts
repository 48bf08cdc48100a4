// What several calls of millrace-client take, and its form on the wire.

import { UsageError } from 'millrace-shared/usage-error'
import { checkDefined, checkNames } from '../common/call-checks.js'
import type { Argument } from '../common/connection.js'
import { REASON_MAX, reasonOf } from './error-texts.js'
import { isError, textOf } from './payload.js'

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

/** The longest delay or pause that the server takes. */
export const DELAY_MS_MAX = 10 ** 13

/** @throws UsageError */
export function idempotenceArguments(idempotence: Idempotence | undefined): Argument[] {
  if (idempotence === undefined) return []
  checkNames(idempotence, ['producer', 'id'])
  const words: unknown[] = [idempotence.producer, idempotence.id]
  // ioredis sends undefined as an empty string, which would make different requests look like resends.
  if (words.some(word => word === undefined || word === null)) throw new UsageError('expected a producer and an id')
  if (words.some(word => String(word).startsWith('[object ') && typeof word === 'object')) {
    throw new UsageError('the producer and the id must be strings')
  }
  return ['IDMP', ...words.map(word => (Buffer.isBuffer(word) ? Buffer.from(word) : textOf(word)))]
}

/** Copies the options of a nack. An error or a text stands for the reason. @throws UsageError */
export function failureOf(options: NackOptions | Error | string): NackOptions {
  if (typeof options === 'string') return { reason: options }
  if (isError(options)) return { reason: reasonOf(options) }
  checkNames(options, ['mode', 'delayMs', 'reason', 'owner'])
  checkDefined(options, ['owner'])
  const { mode = 'fail', delayMs, reason, owner } = options
  const text = reason === undefined ? undefined : String(reason)
  return { mode: String(mode).toLowerCase(), delayMs, owner, reason: text } as NackOptions
}

/** Those of XNACK after the group. */
export function nackArguments(
  ids: readonly string[],
  { mode = 'fail', delayMs, owner, reason }: NackOptions,
): (string | number)[] {
  const delay = delayMs === undefined ? [] : ['DELAY', Math.ceil(delayMs)]
  const owned = owner === undefined ? [] : ['OWNER', owner]
  const because = reason === undefined ? [] : ['REASON', reason.slice(0, REASON_MAX)]
  return [mode, 'IDS', ids.length, ...ids, ...delay, ...owned, ...because]
}

/** @throws UsageError unless `value` is a whole number from `min` to `max` */
export function checkWhole(name: string, value: number, max: number, min = 1): void {
  if (Number.isInteger(value) && value >= min && value <= max) return
  throw new UsageError(`${name} must be a whole number from ${min} to ${max}, not ${String(value)}`)
}

// What several calls of millrace/delivery take, and its form on the wire.

import { UsageError } from '../../base/errors.js'

export type Fields = Readonly<Record<string, string | Buffer | number>>

/** Identifies a request, so that it can be sent again. */
export interface Idempotence {
  producer: string
  id: string
}

export type Failure = { mode?: 'fail' | 'silent'; delayMs?: number } | { mode: 'fatal'; delayMs?: never }

export type NackOptions = Failure & {
  /** Skips the entries that this consumer does not own. */
  owner?: string
}

/** @throws UsageError */
export function idempotenceArguments(idempotence: Idempotence | undefined): string[] {
  const words = idempotence === undefined ? [] : ['IDMP', idempotence.producer, idempotence.id]
  // ioredis sends undefined as an empty string, which would make different requests look like resends.
  if (words.some(word => word === undefined || word === null)) throw new UsageError('expected a producer and an id')
  return words
}

/** Those of XNACK after the group. */
export function nackArguments(
  ids: readonly string[],
  { mode = 'fail', delayMs, owner }: NackOptions,
): (string | number)[] {
  const delay = delayMs === undefined ? [] : ['DELAY', Math.ceil(delayMs)]
  return [mode, 'IDS', ids.length, ...ids, ...delay, ...(owner === undefined ? [] : ['OWNER', owner])]
}

/** @throws UsageError unless `value` is a whole number from 1 to `max` */
export function checkWhole(name: string, value: number, max: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= max) return
  throw new UsageError(`${name} must be a whole number from 1 to ${max}, not ${String(value)}`)
}

/** A misspelt option would otherwise leave its default in effect. @throws UsageError */
export function checkNames(options: object, known: readonly string[]): void {
  const [unknown] = Object.entries(options).find(([name, value]) => value !== undefined && !known.includes(name)) ?? []
  if (unknown !== undefined) throw new UsageError(`unknown option '${unknown}'; expected ${known.join(', ')}`)
}

// The encoding of scheduled entries and their tokens. Layout: docs/format/policy.md.

import { getU48, putU48 } from '../../../storage/row.js'
import { TIME_MS_MAX } from './timer-index.js'

const SEQUENCE_AT = 6
const KEY_BYTES = 12
const TOKEN = /^(\d{1,15})-(\d{1,15})$/

export const SEQUENCE_MAX = 2 ** 48 - 1

export function scheduleKey(dueMs: number, sequence: number): Buffer {
  const key = Buffer.allocUnsafe(KEY_BYTES)
  putU48(key, 0, dueMs)
  putU48(key, SEQUENCE_AT, sequence)
  return key
}

export function dueMsOf(key: Buffer): number {
  return getU48(key, 0)
}

export function sequenceOf(key: Buffer): number {
  return getU48(key, SEQUENCE_AT)
}

export function tokenOf(key: Buffer): string {
  return `${dueMsOf(key)}-${sequenceOf(key)}`
}

/** Undefined when the text is not a token. */
export function keyOfToken(text: string): Buffer | undefined {
  const match = TOKEN.exec(text)
  const [dueMs, sequence] = [Number(match?.[1]), Number(match?.[2])]
  return dueMs <= TIME_MS_MAX && sequence <= SEQUENCE_MAX ? scheduleKey(dueMs, sequence) : undefined
}

/** @param fields `count` RESP bulk strings */
export function scheduleValue(count: number, fields: Buffer): Buffer {
  const header = `*${count}\r\n`
  const value = Buffer.allocUnsafe(header.length + fields.length)
  value.set(fields, value.latin1Write(header))
  return value
}

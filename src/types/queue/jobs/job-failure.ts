// One failed attempt of a job. Failures lie apart from the records, so that scans need not read stacks.

import { ByteReader } from '../../../storage/pages/byte-reader.js'
import { ByteWriter } from '../../../storage/pages/byte-writer.js'
import { NUMBER_BYTES } from '../scheduler/keys.js'
import type { JobRecord } from './job-record.js'

export const STACK_BYTES_MAX = 4096
const FIXED_BYTES = 32

export interface JobFailure {
  readonly attempt: number
  readonly atMs: number
  readonly message: string
  readonly stack: string
}

export function encodeFailure({ attempt, atMs, message, stack }: JobFailure): Buffer {
  const writer = new ByteWriter(FIXED_BYTES + message.length + stack.length)
  writer.varint(attempt)
  writer.u48(atMs)
  writer.sizedText(message)
  writer.sizedText(stack)
  return writer.done()
}

/** @throws CorruptionError */
export function decodeFailure(bytes: Buffer): JobFailure {
  const reader = new ByteReader(bytes, "a job's failure")
  return { attempt: reader.varint(), atMs: reader.u48(), message: reader.sizedText(), stack: reader.sizedText() }
}

/** Oldest first. */
export function failureKeysOf({ failures }: JobRecord): string[] {
  const keys: string[] = []
  for (let at = 0; at < failures.length; at += NUMBER_BYTES) keys.push(failures.slice(at, at + NUMBER_BYTES))
  return keys
}

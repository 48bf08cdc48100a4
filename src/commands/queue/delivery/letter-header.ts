// The fields that precede an entry's own in a dead letter. millrace-client/worker uses the same.

import { wordsOf } from '../../../types/queue/delivery/entry-fields.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'

export const HEADER = ['stream', 'id', 'group', 'consumer', 'deliveries', 'reason', 'job'].map(name => `dead.${name}`)

/** Follows the header if XNACK gave a REASON. */
const ERROR_FIELD = 'dead.error'
const ERROR_BYTES_MAX = 1024
/** The most bytes that follow the first byte of a UTF-8 character. */
const CONTINUATION_BYTES_MAX = 3

export interface LetterHeader {
  readonly stream: Buffer
  readonly id: Buffer
  readonly group: Buffer
  readonly reason: Buffer
}

/** The value of `dead.error` for a REASON, as latin1. */
export function errorText(reason: Buffer, limit = ERROR_BYTES_MAX): string {
  let end = Math.min(reason.length, limit)
  while (end < reason.length && end > limit - CONTINUATION_BYTES_MAX && (reason[end] & 0xc0) === 0x80) end--
  return reason.latin1Slice(0, end)
}

function isNamed(field: Buffer | undefined, name: string): boolean {
  return field?.length === name.length && field.latin1Slice() === name
}

/** Only an XNACK can give an error. */
function mayHaveError(reason: string): boolean {
  return reason === 'nack' || reason === 'fatal'
}

/**
 * The words between the header and `entry`. If there is no error but the entry's own first field is `dead.error`, an
 * empty error is written, so that the entry's field is not mistaken for the error.
 */
export function errorWords(reason: string, error: string | undefined, entry: WireSlice): string[] {
  if (!mayHaveError(reason)) return []
  return error !== undefined || isNamed(wordsOf(entry).next().value, ERROR_FIELD) ? [ERROR_FIELD, error ?? ''] : []
}

/** The words of the original entry. @param rest the words of a letter that follow `header` */
export function originalWords({ reason }: LetterHeader, rest: Iterable<Buffer>): Buffer[] {
  const words = Array.from(rest)
  const hasError = words.length > 2 && isNamed(words[0], ERROR_FIELD) && mayHaveError(reason.latin1Slice())
  return hasError ? words.slice(2) : words
}

/**
 * Takes the header from the front of an entry's words. Undefined unless the entry is a letter.
 * @param followsHeader whether an outer header was just taken, whose `dead.error` may precede this header
 */
export function takeHeader(words: Iterator<Buffer, undefined>, followsHeader = false): LetterHeader | undefined {
  const values: Buffer[] = []
  for (const name of HEADER) {
    let field = words.next().value
    if (followsHeader && values.length === 0 && isNamed(field, ERROR_FIELD)) {
      words.next()
      field = words.next().value
    }
    if (!isNamed(field, name)) return undefined
    values.push(words.next().value!)
  }
  const [stream, id, group, , , reason] = values
  return { stream, id, group, reason }
}

/** A letter that has failed in turn has several, the latest first. Other entries have none. */
export function headersOf(entry: WireSlice): LetterHeader[] {
  const words = wordsOf(entry)
  const headers: LetterHeader[] = []
  for (let header; (header = takeHeader(words, headers.length > 0)) !== undefined;) headers.push(header)
  return headers
}

// Comparisons of a string with an expected value or digest: IFEQ, IFNE, IFDEQ and IFDNE.

import { xxh3 } from '../../base/xxh3.js'
import { ReplyError } from '../../base/errors.js'
import { LargeArgument } from '../../resp/large-argument.js'
import type { Request } from '../../resp/request.js'
import { ChunkedString } from '../../types/string/chunked-string.js'
import type { AnyString, GivenContent } from './string-store.js'

export const COMPARISONS = ['IFEQ', 'IFNE', 'IFDEQ', 'IFDNE'] as const
const DIGEST_CHARS = 16

export interface StringCondition {
  readonly comparison: (typeof COMPARISONS)[number]
  readonly operand: GivenContent
}

/** Whether any argument from `from` on is in `words`. Operands count too, as they do for Redis' key flags. */
export function hasWord(request: Request, from: number, words: readonly string[]): boolean {
  for (let i = from; i < request.argc; i++) if (words.some(word => request.is(i, word))) return true
  return false
}

/** The 64-bit XXH3 hash in hexadecimal. */
export function digestOf(value: AnyString): string {
  const format = (hash: bigint): string => hash.toString(16).padStart(DIGEST_CHARS, '0')
  if (!(value instanceof ChunkedString)) return format(xxh3().xxh64(value.bytes()))
  const hasher = xxh3().Xxh3.withSeed()
  value.visit(0, value.length, part => void hasher.update(part))
  return format(hasher.digest())
}

/** A missing value differs from everything. @throws ReplyError for a malformed digest */
export function satisfies(value: AnyString | undefined, { comparison, operand }: StringCondition): boolean {
  const wantsEqual = comparison.endsWith('EQ')
  if (value === undefined) return !wantsEqual
  if (!comparison.startsWith('IFD')) return equals(value, operand) === wantsEqual
  if (typeof operand !== 'string' || operand.length !== DIGEST_CHARS) {
    throw new ReplyError(`ERR must be exactly ${DIGEST_CHARS} hexadecimal characters`)
  }
  return (digestOf(value) === operand.toLowerCase()) === wantsEqual
}

function equals(value: AnyString, operand: GivenContent): boolean {
  if (value.length !== operand.length) return false
  if (typeof operand === 'string') {
    const content = value.content()
    return operand === (typeof content === 'string' ? content : content.latin1Slice())
  }
  const bytes = operand instanceof LargeArgument ? operand.whole() : operand
  if (!(value instanceof ChunkedString)) return value.bytes().equals(bytes)
  let differs = false
  value.visit(0, value.length, (part, at) => (differs = !part.equals(bytes.subarray(at, at + part.length))))
  return !differs
}

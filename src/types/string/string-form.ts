// What the forms of a string that is not in chunks have in common.

/** Content up to this length is handled as a latin1 string. */
export const TEXT_BYTES_MAX = 1024
/** '-9223372036854775808'. */
const INT64_CHARS_MAX = 20
/** OBJECT ENCODING says embstr up to here. */
const EMBSTR_BYTES_MAX = 44

/**
 * How the content came about, for OBJECT ENCODING alone: set by a client, computed as text (never 'int'), or changed in
 * place (always 'raw'). Not durable, as in Redis.
 */
export type StringForm = 'auto' | 'text' | 'raw'
/** By reload hint. */
export const STRING_FORMS: readonly StringForm[] = ['auto', 'text', 'raw']

export function encodingOf(form: StringForm, value: { length: number; int64(): number | bigint | undefined }): string {
  if (form === 'raw') return 'raw'
  if (form === 'auto' && value.length <= INT64_CHARS_MAX && value.int64() !== undefined) return 'int'
  return value.length <= EMBSTR_BYTES_MAX ? 'embstr' : 'raw'
}

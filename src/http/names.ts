// Converts between binary names (latin1 strings) and the text that the API and metric labels show.

import { isUtf8 } from 'node:buffer'
import type { Name } from './api.js'
import { HttpError } from './http-error.js'

/** A longer name is shown cut, and cannot be sent back. */
export const NAME_BYTES_MAX = 4096

/** A backslash, a possible UTF-8 sequence, or another byte outside printable ASCII. */
const SPECIAL = /\\|[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]/g
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u

/** @param length the full length, if `raw` is only the beginning */
export function toName(raw: string, length: number = raw.length): Name {
  const text = raw.slice(0, NAME_BYTES_MAX).replace(SPECIAL, match => {
    if (match === '\\') return '\\\\'
    const bytes = Buffer.from(match, 'latin1')
    const character = bytes.toString()
    return isUtf8(bytes) && !INVISIBLE.test(character) ? character : bytes.toString('hex').replace(/../g, '\\x$&')
  })
  return length > NAME_BYTES_MAX ? `${text}\\[${length} bytes]` : text
}

export function bytesToName(bytes: Buffer): Name {
  return toName(bytes.toString('latin1', 0, NAME_BYTES_MAX), bytes.length)
}

/** A backslash that starts no escape stands for itself. @throws HttpError */
export function fromName(name: Name): string {
  const raw = utf8Bytes(name).replace(/\\(?:\\|x([0-9a-fA-F]{2}))/g, (_, hex: string | undefined) =>
    hex === undefined ? '\\' : String.fromCharCode(parseInt(hex, 16)),
  )
  if (raw.length > NAME_BYTES_MAX) throw new HttpError('bad-request', `A name may have up to ${NAME_BYTES_MAX} bytes.`)
  return raw
}

/** One character per byte. */
export function utf8Bytes(text: string): string {
  return Buffer.from(text).toString('latin1')
}

// Reads the replies of the commands that HTTP requests run.

import type { ApiFailure } from './api.js'
import { HttpError } from './http-error.js'
import { toName } from './names.js'

export type RawReply = Buffer | number | null | RawReply[]

const FAILURE_CODES: readonly (readonly [RegExp, ApiFailure['code']])[] = [
  [/^NOPERM /, 'forbidden'],
  [/^(NOGROUP |NOJOBS |ERR no such (key|prefix))/, 'not-found'],
  [/^(MOVED|ASK) /, 'moved'],
  [/^(LOADING|BUSY|MASTERDOWN|CLUSTERDOWN|TRYAGAIN|NOREPLICAS|UNCONFIRMED) /, 'unavailable'],
]

export function failureOf(text: string): HttpError {
  return new HttpError(FAILURE_CODES.find(([pattern]) => pattern.test(text))?.[1] ?? 'refused', toName(text))
}

/** Of a whole RESP2 reply. @throws HttpError for an error reply */
export function parseReply(bytes: Buffer): RawReply {
  let at = 0
  const next = (): RawReply => {
    const end = bytes.indexOf('\r\n', at)
    if (end < 0) throw new HttpError('refused', 'The reply is too large.')
    const [type, line] = [String.fromCharCode(bytes[at]), bytes.toString('latin1', at + 1, end)]
    at = end + 2
    if (type === '-') throw failureOf(line)
    if (type === '+') return Buffer.from(line, 'latin1')
    if (type === ':') return Number(line)
    if (line === '-1') return null
    if (type === '*') return Array.from({ length: Number(line) }, next)
    at += Number(line) + 2
    return bytes.subarray(end + 2, at - 2)
  }
  return next()
}

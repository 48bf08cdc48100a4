// What the error of a request means: who has raised it, and whether the request may succeed later.

import { isReplyError } from '../common/reply-errors.js'
import { UsageError } from 'millrace-shared/usage-error'

const PASSING = /^(CLUSTERDOWN|TRYAGAIN|UNCONFIRMED|NOREPLICAS|LOADING|MASTERDOWN|READONLY|BUSY) /
/** A full server refuses a connection with the code of a lasting error. */
const TOO_MANY_CLIENTS = /^ERR max number of clients/
/** The codes with which Node.js refuses a server's certificate, or reports that the server has refused the client's. */
const CERTIFICATE_CODE = /CERT|CRL|(UNKNOWN|INVALID)_CA$|^UNABLE_TO_(VERIFY|DECODE)_/
const OTHER_CERTIFICATE_CODES = ['INVALID_PURPOSE', 'PATH_LENGTH_EXCEEDED', 'HOSTNAME_MISMATCH', 'UNSPECIFIED']

/** Whether the server has refused a write for lack of disk space or memory. */
export function lacksSpace({ message }: Error): boolean {
  return /^(MISCONF|OOM) /.test(message)
}

/** Whether the stream or the group of a request no longer exists in a usable form. */
export function isGone({ message }: Error): boolean {
  return /^(NOGROUP|WRONGTYPE|CORRUPT) /.test(message)
}

/** Whether XPREFIXGET has found no definition of the prefix or its group. */
export function lacksDefinition({ message }: Error): boolean {
  return /^(NOGROUP |ERR no such prefix)/.test(message)
}

export function isCertificateError(error: Error): boolean {
  const code = String((error as NodeJS.ErrnoException).code)
  return CERTIFICATE_CODE.test(code) || OTHER_CERTIFICATE_CODES.includes(code)
}

/** Whether the same request may succeed later. */
export function isPassing(error: Error): boolean {
  if (isReplyError(error)) return PASSING.test(error.message) || TOO_MANY_CLIENTS.test(error.message)
  return !(error instanceof UsageError) && !isCertificateError(error)
}

/** Whether the server has answered that it did not run the request. */
export function isRefusal(error: Error): boolean {
  return isReplyError(error) && !error.message.startsWith('UNCONFIRMED ')
}

/** Whether XADD failed because the stream or the tenant is at its limit of unfinished entries. */
export function isBacklogError(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith('BACKLOG ')
}

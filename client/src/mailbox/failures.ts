// What a failed request says about the server's data, and whether another try can succeed.

import { UsageError } from 'millrace-shared/usage-error'
import { CLOSED } from '../common/open-client.js'
import { isReplyError } from '../common/reply-errors.js'
import { MailboxError } from './mailbox-error.js'

/** The last two are how Redis 7.0 and later servers deny a command within a script. */
const DENIAL = /^(ERR )?(NOPERM|The user executing the script can't|ACL failure in script)/

export function isDenial(error: unknown): error is Error {
  return error instanceof Error && DENIAL.test(error.message)
}

/** A denial within a script may not say which right is missing, so `Connection` cannot name it. */
export function withRights<Failure>(error: Failure): Failure {
  if (isDenial(error) && !error.message.includes('ACL SETUSER')) {
    error.message += '; grant the user the rights of the mailbox guide with ACL SETUSER'
  }
  return error
}

/** Whether only the application or the operator can remove the cause. */
export function isLasting(error: unknown): boolean {
  return error instanceof MailboxError || error instanceof UsageError || isDenial(error)
}

/** Whether the request is known to have moved no watermark. */
export function isRefusal(error: unknown): boolean {
  if (error instanceof MailboxError) return true
  return error instanceof Error && isReplyError(error) && !error.message.includes('UNCONFIRMED')
}

/** Whether the client has lost the reply of a write that it must not send again. */
export function isUnanswered(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith(`${CLOSED} `)
}

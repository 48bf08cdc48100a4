// Why a session runs no further command. A session has at most one wait, from ClientSession.beginWait() to endWait().
// Whoever ends a wait also resumes the session, between commands.
//
// A new kind needs a row in WAIT_RULES. If its end depends on other clients, ClientSession must also cancel it when the
// client hangs up.

import type { Request } from '../../resp/request.js'
import type { ColdRead } from '../scheduler/cold-reads.js'
import type { RunningReply } from '../scheduler/reply-streams.js'
import type { Waiter } from './wait-queue.js'

/** While a client's commands wait for the disk or for their turn, input beyond this stays in the socket. */
export const DELAYED_INPUT_BYTES_MAX = 1024 * 1024

export type SessionWait<Session> =
  /** A blocking command waits for its keys or its timeout (blocked-commands.ts). */
  | { readonly kind: 'keys'; readonly waiter: Waiter<Session> }
  /** The command may not begin yet, as during CLIENT PAUSE or a reload. Each resume() tries it again. */
  | { readonly kind: 'admission'; readonly request: Request }
  /** The command waits for cold records or for a time slice (cold-reads.ts). */
  | { readonly kind: 'records'; readonly read: ColdRead }
  /** The server is working for the command (step-driver.ts, large-requests.ts). */
  | { readonly kind: 'task' }
  /** A long reply is written as fast as the client reads it (reply-streams.ts). */
  | { readonly kind: 'output'; readonly reply: RunningReply }
  /** The client has to read its replies before its next command runs. */
  | { readonly kind: 'reader' }

export type WaitKind = SessionWait<unknown>['kind']

interface WaitRules {
  /** CLIENT LIST and INFO show the client as blocked. */
  readonly isBlocked: boolean
  /** The `timeout` directive does not close the client. */
  readonly mayIdle: boolean
  /** The command runs from its start after the wait. */
  readonly runsAgain: boolean
  /** Closing the session cancels the wait. Otherwise the wait's owner ends it. */
  readonly endsAtClose: boolean
}

export const WAIT_RULES: Record<WaitKind, WaitRules> = {
  keys: { isBlocked: true, mayIdle: true, runsAgain: false, endsAtClose: true },
  admission: { isBlocked: true, mayIdle: true, runsAgain: true, endsAtClose: true },
  records: { isBlocked: false, mayIdle: true, runsAgain: true, endsAtClose: true },
  task: { isBlocked: false, mayIdle: true, runsAgain: false, endsAtClose: false },
  output: { isBlocked: false, mayIdle: false, runsAgain: false, endsAtClose: false },
  reader: { isBlocked: false, mayIdle: false, runsAgain: false, endsAtClose: true },
}

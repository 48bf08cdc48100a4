// Checks access to a key that a command's key specifications do not cover, such as one named in a stored policy.

import { ReplyError } from '../../base/errors.js'
import { requestOf } from '../../resp/request.js'
import { describeDenial } from '../shared/denial-text.js'
import type { CommandContext } from '../table/context.js'
import { logDenial } from './acl-log.js'

/** @throws ReplyError unless one selector of the user allows both the command and this access */
export function requireKeyAccess(ctx: CommandContext, command: string, key: string, access: 'R' | 'W' | 'RW'): void {
  const { server, session } = ctx
  if (ctx.replaying || session.account.unrestricted) return
  const request = requestOf([command, key])
  const row = server.table.lookup(request)!
  const denial = session.account.check(row, request, [{ at: 1, reads: access !== 'W', writes: access !== 'R' }])
  if (denial === undefined) return
  const context = session.isScript === true ? 'lua' : 'toplevel'
  logDenial(server, session, context, { denial, row, request, username: session.account.name })
  throw new ReplyError(`NOPERM ${describeDenial(denial, row, session.account.name)}`)
}

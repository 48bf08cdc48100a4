// Checks access to a key that a command's key specifications do not cover, such as one named in a stored policy.

import { ReplyError } from '../../base/errors.js'
import { requestOf } from '../../resp/request.js'
import { describeDenial } from '../shared/denial-text.js'
import type { CommandContext } from '../table/context.js'
import type { KeyAccess } from '../table/key-access.js'
import type { Server } from '../table/server.js'
import type { Session } from '../table/session.js'
import { logDenial } from './log-denial.js'

type Access = 'R' | 'W' | 'RW'

/** @throws ReplyError unless one selector of the user allows both the command and this access */
export function requireKeyAccess(ctx: CommandContext, command: string, key: string, access: Access): void {
  requireAccess(ctx, command, key, access, false)
}

/** As requireKeyAccess(), for every key that begins with `prefix`. */
export function requirePrefixAccess(ctx: CommandContext, command: string, prefix: string, access: Access): void {
  requireAccess(ctx, command, prefix, access, true)
}

/** As requireKeyAccess(), without an error or a log entry. */
export function mayAccessKey(
  { server, session }: CommandContext,
  command: string,
  key: string,
  access: Access,
): boolean {
  const request = requestOf([command, key])
  return session.account.check(server.table.lookup(request)!, request, [accessOf(access, false)]) === undefined
}

/** As requirePrefixAccess(), without an error or a log entry. */
export function mayAccessPrefix(
  account: Session['account'],
  table: Server['table'],
  command: string,
  prefix: string,
  access: Access,
): boolean {
  if (account.unrestricted) return true
  const request = requestOf([command, prefix])
  return account.check(table.lookup(request)!, request, [accessOf(access, true)]) === undefined
}

function accessOf(access: Access, isPrefix: boolean): KeyAccess {
  return { at: 1, reads: access !== 'W', writes: access !== 'R', isPrefix }
}

function requireAccess(ctx: CommandContext, command: string, key: string, access: Access, isPrefix: boolean): void {
  const { server, session } = ctx
  if (ctx.replaying || session.account.unrestricted) return
  const request = requestOf([...command.split(' '), key])
  const row = server.table.lookup(request)!
  const denial = session.account.check(row, request, [{ ...accessOf(access, isPrefix), at: request.argc - 1 }])
  if (denial === undefined) return
  const context = session.isScript === true ? 'lua' : 'toplevel'
  logDenial(server, session, context, { denial, command: row, request, username: session.account.name })
  throw new ReplyError(`NOPERM ${describeDenial(denial, row, session.account.name)}`)
}

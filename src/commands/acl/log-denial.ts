// Describes a denied command for ACL LOG.

import type { Request } from '../../resp/request.js'
import type { AclContext } from './acl-log.js'
import { Denied } from './acl-selector.js'
import type { Denial } from './acl-selector.js'
import { clientLine } from '../connection/client-line.js'
import type { Server } from '../table/server.js'
import type { Session } from '../table/session.js'
import type { CommandEntry } from '../table/table.js'

/**
 * Notes that `session` was denied a command.
 * @param username whose rules denied it
 */
export function logDenial(
  server: Server,
  session: Session,
  context: AclContext,
  what: {
    readonly denial: Denial
    readonly command: CommandEntry
    readonly request: Request
    readonly username: string
  },
): void {
  const { denial, command, request, username } = what
  server.users.log.add({
    reason: denial.reason === Denied.Key ? 'key' : denial.reason === Denied.Channel ? 'channel' : 'command',
    context,
    object: denial.reason === Denied.Command ? command.name : request.text(denial.at),
    username,
    clientInfo: clientLine(server, session, 0),
    atMs: server.clock.nowMs(),
  })
}

// The wording of access control errors.

import { Denied } from '../acl/acl-selector.js'
import type { Denial } from '../acl/acl-selector.js'
import type { CommandEntry } from '../table/table.js'

/** Without the error code, which depends on where the command came from. */
export function describeDenial({ reason }: Denial, command: CommandEntry, username: string): string {
  if (reason === Denied.Key) return 'No permissions to access a key'
  if (reason === Denied.Channel) return 'No permissions to access a channel'
  return `User ${username} has no permissions to run the '${command.name}' command`
}

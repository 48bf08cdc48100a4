// Decides which ACL user a request runs as.

import { createHash } from 'node:crypto'
import type { AclUser } from '../../commands/acl/acl-user.js'
import type { Server } from '../../commands/table/server.js'
import { formatAddress, isLoopback } from '../../net/bind-address.js'
import { HttpError } from '../http-error.js'
import type { Peer } from '../messages.js'
import { Sessions } from './sessions.js'

interface Login {
  readonly user: AclUser
  /** As the ACL keeps it. The session ends when the user loses this password. */
  readonly passwordHash: string
  isRevoked?: boolean
}

export const LOGIN_REVOKED = 'Your login has ended, because its password was removed, or its user disabled or deleted.'
const LOGIN_LOST = 'Your login has ended, because the server has restarted or the login was too old.'

export class Logins {
  readonly #sessions: Sessions<Login>
  readonly #server: Server

  constructor(server: Server) {
    this.#server = server
    this.#sessions = new Sessions(server.clock)
  }

  /** @throws HttpError */
  checkProtectedMode({ ip }: Peer): void {
    const { config, users } = this.#server
    if (!config.values.protectedMode || !users.default.nopass || isLoopback(ip)) return
    throw new HttpError('forbidden', 'Protected mode admits only local clients until the default user has a password.')
  }

  /** A session that has ended does not fall back to the default user. @throws HttpError for a wrong password */
  identify(peer: Peer): AclUser | undefined {
    const { users } = this.#server
    if (peer.basic !== undefined) return this.#verify(peer, peer.basic.user, peer.basic.password)
    if (peer.token === undefined) return users.passwordRequired ? undefined : users.default
    const login = this.#sessions.get(peer.token)
    if (login === undefined) return undefined
    const { user, passwordHash } = login
    const isAccepted = user.enabled && (user.nopass || user.passwords.includes(passwordHash))
    login.isRevoked ||= !isAccepted || users.get(user.name) !== user
    return login.isRevoked ? undefined : user
  }

  /** Why identify() has found no user. */
  refusalOf({ token }: Peer): string {
    if (token === undefined) return 'Authentication is required.'
    return this.#sessions.get(token)?.isRevoked === true ? LOGIN_REVOKED : LOGIN_LOST
  }

  /** Takes latin1 strings, and returns the session's token. @throws HttpError */
  logIn(peer: Peer, name: string, password: string): string {
    const user = this.#verify(peer, name, password)
    this.logOut(peer)
    const passwordHash = createHash('sha256').update(password, 'latin1').digest('hex')
    return this.#sessions.add({ user, passwordHash })
  }

  logOut({ token }: Peer): void {
    this.#sessions.delete(token)
  }

  #verify(peer: Peer, name: string, password: string): AclUser {
    const { users, clock } = this.#server
    const username = name || 'default'
    const user = users.get(username)
    if (user?.accepts(password) === true) return user
    const clientInfo = `addr=${formatAddress(peer.ip, peer.port)} name=http`
    users.log.add({ reason: 'auth', context: 'toplevel', object: 'AUTH', username, clientInfo, atMs: clock.nowMs() })
    throw new HttpError('unauthorized', 'The user name or password is wrong, or the user is disabled.')
  }
}

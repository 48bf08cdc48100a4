// Decides which ACL user a request runs as, and keeps the sessions of logged-in browsers.

import { createHash, randomBytes } from 'node:crypto'
import type { AclUser } from '../../commands/acl/acl-user.js'
import type { Server } from '../../commands/table/server.js'
import { isLoopback } from '../../net/bind-address.js'
import { HttpError } from '../http-error.js'
import type { Peer } from '../messages.js'

const SESSION_MS = 12 * 3_600_000
const SESSIONS_MAX = 4096
const SESSIONS_PER_USER_MAX = 64

interface Login {
  readonly user: AclUser
  /** As the ACL keeps it. The session ends when the user loses this password. */
  readonly passwordHash: string
  /** On the monotonic clock. */
  readonly expiresAtMs: number
}

export function addressOf({ ip, port }: Peer): string {
  return `${ip.includes(':') ? `[${ip}]` : ip}:${port}`
}

export class Logins {
  /** By token, oldest first. */
  readonly #sessions = new Map<string, Login>()
  readonly #server: Server

  constructor(server: Server) {
    this.#server = server
  }

  /** @throws HttpError */
  checkProtectedMode({ ip }: Peer): void {
    const { config, users } = this.#server
    if (!config.values.protectedMode || !users.default.nopass || isLoopback(ip)) return
    throw new HttpError('forbidden', 'Protected mode admits only local clients until the default user has a password.')
  }

  /** A session that has ended does not fall back to the default user. @throws HttpError for a wrong password */
  identify(peer: Peer): AclUser | undefined {
    const { users, clock } = this.#server
    if (peer.basic !== undefined) return this.#verify(peer, peer.basic.user, peer.basic.password)
    if (peer.token === undefined) return users.passwordRequired ? undefined : users.default
    const login = this.#sessions.get(peer.token)
    if (login === undefined) return undefined
    const { user, passwordHash, expiresAtMs } = login
    const isAccepted = user.enabled && (user.nopass || user.passwords.includes(passwordHash))
    if (isAccepted && users.get(user.name) === user && clock.monotonicUs() / 1000 < expiresAtMs) return user
    this.logOut(peer)
    return undefined
  }

  /** Takes latin1 strings, and returns the session's token. @throws HttpError */
  logIn(peer: Peer, name: string, password: string): string {
    const user = this.#verify(peer, name, password)
    this.logOut(peer)
    const all = [...this.#sessions]
    const own = all.filter(([, login]) => login.user === user)
    if (own.length >= SESSIONS_PER_USER_MAX) this.#sessions.delete(own[0][0])
    else if (all.length >= SESSIONS_MAX) this.#sessions.delete(all[0][0])
    const token = randomBytes(32).toString('hex')
    const passwordHash = createHash('sha256').update(password, 'latin1').digest('hex')
    this.#sessions.set(token, { user, passwordHash, expiresAtMs: this.#server.clock.monotonicUs() / 1000 + SESSION_MS })
    return token
  }

  logOut({ token }: Peer): void {
    if (token !== undefined) this.#sessions.delete(token)
  }

  #verify(peer: Peer, name: string, password: string): AclUser {
    const { users, clock } = this.#server
    const username = name || 'default'
    const user = users.get(username)
    if (user?.accepts(password) === true) return user
    const clientInfo = `addr=${addressOf(peer)} name=http`
    users.log.add({ reason: 'auth', context: 'toplevel', object: 'AUTH', username, clientInfo, atMs: clock.nowMs() })
    throw new HttpError('unauthorized', 'The user name or password is wrong, or the user is disabled.')
  }
}

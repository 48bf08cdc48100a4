// The sessions of logged-in browsers, limited in number and in age.

import { randomBytes } from 'node:crypto'
import type { Clock } from 'millrace-shared/clock'

const SESSION_US = 12 * 3_600_000_000
const SESSIONS_MAX = 4096
const SESSIONS_PER_USER_MAX = 64

export class Sessions<Login extends { readonly user: unknown }> {
  /** By token, oldest first. */
  readonly #sessions = new Map<string, { readonly login: Login; readonly expiresAtUs: number }>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the new session's token. At a limit, the oldest session ends. */
  add(login: Login): string {
    const all = [...this.#sessions]
    const own = all.filter(([, session]) => session.login.user === login.user)
    if (own.length >= SESSIONS_PER_USER_MAX) this.#sessions.delete(own[0][0])
    else if (all.length >= SESSIONS_MAX) this.#sessions.delete(all[0][0])
    const token = randomBytes(32).toString('hex')
    this.#sessions.set(token, { login, expiresAtUs: this.#clock.monotonicUs() + SESSION_US })
    return token
  }

  get(token: string | undefined): Login | undefined {
    const session = this.#sessions.get(token ?? '')
    if (session !== undefined && this.#clock.monotonicUs() < session.expiresAtUs) return session.login
    this.delete(token)
    return undefined
  }

  delete(token: string | undefined): void {
    this.#sessions.delete(token ?? '')
  }
}

// Answers the HTTP routes of a host. The shards check every request's address, login and permissions themselves.

import type { Clock } from 'millrace-shared/clock'
import type { Health, SessionInfo } from '../api.js'
import { LOGIN_REVOKED } from '../backend/logins.js'
import { Sessions } from '../backend/sessions.js'
import { HttpError } from '../http-error.js'
import type { HttpBackend } from '../http-service.js'
import type { Call, Input, Peer } from '../messages.js'
import { utf8Bytes } from '../names.js'
import { gather, responsive, routeToShards } from './routing.js'
import type { Caller, ShardLink } from './shard-link.js'

const STOPPING: Health = { state: 'stopping', message: 'The host is shutting down.' }
const STARTING: Health = { state: 'joining', message: 'The shards do not serve yet.' }

export class HostBackend implements HttpBackend {
  readonly #shards: readonly ShardLink[]
  /** A session holds its password, so it is valid on every shard, and outlasts a shard's restart. */
  readonly #sessions: Sessions<NonNullable<Peer['basic']>>
  #phase: Health | undefined = STARTING

  constructor(shards: readonly ShardLink[], clock: Clock) {
    this.#shards = shards
    this.#sessions = new Sessions(clock)
  }

  /** Ends the starting phase. From then on, the host's health is derived from its shards. */
  async started(): Promise<void> {
    await Promise.all(this.#shards.map(shard => shard.probe()))
    if (this.#phase === STARTING) this.#phase = undefined
  }

  stop(): void {
    this.#phase = STOPPING
  }

  sample(): void {
    for (const shard of this.#shards) void shard.probe()
  }

  health(): Health {
    if (this.#phase === STOPPING) return STOPPING
    const alerts = this.#shards.flatMap(({ index, health }) =>
      (health.alerts ?? []).map(one => `Shard ${index}: ${one}`),
    )
    const unready = this.#shards.find(({ health }) => health.state !== 'ready')
    const health: Health = unready
      ? { state: unready.health.state, message: `Shard ${unready.index}: ${unready.health.message}` }
      : (this.#phase ?? { state: 'ready', message: 'All shards are ready.' })
    return alerts.length === 0 ? health : { ...health, alerts }
  }

  async handle(call: Call): Promise<unknown> {
    const { route, peer } = call
    if (this.#phase === STOPPING) throw new HttpError('unavailable', STOPPING.message)
    if (route === '/api/login') return this.#logIn(call, call.input as Input<typeof route>)
    if (route === '/api/logout') this.#sessions.delete(peer.token)
    // An expired token goes to the shards unchanged, and they handle it as an unknown token.
    const basic = peer.basic === undefined ? this.#sessions.get(peer.token) : undefined
    const caller = basic === undefined ? call : { ...call, peer: { ...peer, basic, token: undefined } }
    const isSessionRoute = route === '/api/session' || route === '/api/logout'
    try {
      return await (isSessionRoute ? this.#sessionInfo(caller) : routeToShards(this.#shards, caller))
    } catch (error) {
      if (basic === undefined || (error as HttpError).code !== 'unauthorized') throw error
      this.#sessions.delete(peer.token)
      if (!isSessionRoute) throw new HttpError('unauthorized', LOGIN_REVOKED)
      return { ...(await this.#sessionInfo(call)), loginEnded: LOGIN_REVOKED }
    }
  }

  async #logIn(call: Call, { user, password }: Input<'/api/login'>): Promise<{ token: string; session: SessionInfo }> {
    const basic = { user: utf8Bytes(user) || 'default', password: utf8Bytes(password) }
    const session = await this.#sessionInfo({ ...call, peer: { ...call.peer, basic, token: undefined } })
    this.#sessions.delete(call.peer.token)
    return { token: this.#sessions.add(basic), session }
  }

  async #sessionInfo(caller: Caller): Promise<SessionInfo> {
    const answers = await gather(responsive(this.#shards), '/api/session', caller, {})
    const rights = answers.map(({ output }) => output.rights).join()
    return { ...answers[0].output, rights, hostShards: this.#shards.map(({ health }) => health) }
  }
}

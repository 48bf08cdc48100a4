// Waits for the outcomes of a client's requests. One connection blocks on a list, where workers announce outcomes. The
// list is only a shortcut: a poll of the jobs' status also finds every outcome, and jobs that ended with no outcome.

import type { EventEmitter } from 'node:events'
import type { Connection } from '../client/connection.js'
import { CLOSED } from '../client/open-client.js'
import { pause, waitAtMost } from '../client/waiting.js'
import { CancelledError, isPassing, JobFailedError } from './errors.js'
import { RenewedConnection } from './renewed-connection.js'
import { decodeOutcome, newKey } from './results.js'
import { untraced } from './tracing.js'

export interface Waiter {
  /** Without the client's `keyPrefix`. */
  readonly stream: string
  readonly group: string
  /** Undefined until the job is added. */
  id?: string
  /** The previous poll has found that the job ended without an outcome. */
  hasEnded?: boolean
  readonly resolve: (value: unknown) => void
  readonly reject: (error: Error) => void
}

type Waiting = [key: string, waiter: Waiter]

const POLL_MS = 500
const POLL_IDS_MAX = 1000
/** The timeout of a blocking read, and how long the connection stays open without a request. */
const BLOCK_MS = 1000
const WAKES_MAX = 1000
const NO_OUTCOME = 'the job has ended without a result; it may be a dead letter'

const inboxes = new WeakMap<Connection, Inbox>()

function lacksGroup({ message }: Error): boolean {
  return message.startsWith('NOGROUP ')
}

export class Inbox {
  readonly list: string
  /** The application's client, for the commands that do not block. */
  readonly #commands: Connection
  readonly #blocking: RenewedConnection
  /** By the key of the outcome. */
  readonly #waiters = new Map<string, Waiter>()
  readonly #closed = new AbortController()
  #usedMs = performance.now()

  private constructor(commands: Connection, stream: string) {
    this.list = newKey(commands.keyPrefix + stream, 'replies')
    this.#commands = commands
    this.#blocking = new RenewedConnection(commands.client, undefined, BLOCK_MS)
    this.#client.on('end', this.#close)
    void this.#listen()
    void this.#poll()
  }

  /** @param stream the name of a new inbox's list is derived from this key */
  static of(commands: Connection, stream: string): Inbox {
    let inbox = inboxes.get(commands)
    if (inbox === undefined) inboxes.set(commands, (inbox = untraced(() => new Inbox(commands, stream))))
    return inbox
  }

  add(key: string, waiter: Waiter): void {
    this.#waiters.set(key, waiter)
  }

  delete(key: string): void {
    this.#waiters.delete(key)
    this.#usedMs = performance.now()
  }

  get #client(): EventEmitter {
    return this.#commands.client as unknown as EventEmitter
  }

  readonly #close = (): void => {
    inboxes.delete(this.#commands)
    this.#client.off('end', this.#close)
    this.#closed.abort()
    this.#blocking.close()
    for (const { reject } of this.#waiters.values()) reject(new Error(CLOSED))
  }

  async #listen(): Promise<void> {
    const list = Buffer.from(this.list)
    const pop = async (connection: Connection): Promise<void> => {
      const first = await connection.textWithStoredKey<string[] | null>('BLPOP', list, BLOCK_MS / 1000)
      if (first === null) return
      void this.#collect(first[1])
      if (this.#waiters.size <= 1) return
      const more = await connection.textWithStoredKey<string[] | null>('LPOP', list, WAKES_MAX)
      for (const key of more ?? []) void this.#collect(key)
    }
    const { signal } = this.#closed
    while (!signal.aborted) await this.#blocking.request(pop).catch(() => pause(POLL_MS, signal))
  }

  async #poll(): Promise<void> {
    const { signal } = this.#closed
    /** The groups with a poll in flight. A shard that does not answer gets no further polls, and holds up no others. */
    const checking = new Set<string>()
    for (await pause(POLL_MS, signal); !signal.aborted; await pause(POLL_MS, signal)) {
      if (this.#waiters.size === 0 && performance.now() - this.#usedMs > BLOCK_MS) return this.#close()
      const checks = [...this.#byGroup()].map(async ([name, all]) => {
        if (checking.has(name)) return
        checking.add(name)
        for (let at = 0; at < all.length; at += POLL_IDS_MAX) await this.#check(all.slice(at, at + POLL_IDS_MAX))
        checking.delete(name)
      })
      await waitAtMost(Promise.all(checks), POLL_MS)
    }
  }

  #byGroup(): Map<string, Waiting[]> {
    const groups = new Map<string, Waiting[]>()
    for (const [key, waiter] of this.#waiters) {
      if (waiter.id === undefined) continue
      const name = JSON.stringify([waiter.stream, waiter.group])
      if (!groups.has(name)) groups.set(name, [])
      groups.get(name)!.push([key, waiter])
    }
    return groups
  }

  /** Polls the status of requests that all go to one group. Never rejects. */
  async #check(all: readonly Waiting[]): Promise<void> {
    const [[, { stream, group }]] = all
    const ids = all.map(([, { id }]) => id!)
    const states = await this.#commands
      .textWithKey<string[]>('XSTATUS', stream, group, 'IDS', ids.length, ids)
      .catch((error: Error) => {
        if (isPassing(error)) return []
        // A server of an earlier release has no XSTATUS, and a user may lack the permission.
        return ids.map(() => (lacksGroup(error) ? 'no group' : 'unknown'))
      })
    const settle = async (state: string, i: number): Promise<void> => {
      const [key, waiter] = all[i]
      const { hasEnded } = waiter
      waiter.hasEnded = false
      if (state === 'waiting' || state === 'running' || (await this.#collect(key)) !== 'absent') return
      if (state === 'cancelled') waiter.reject(new CancelledError())
      // cancel() stores its outcome after the job has ended, so the first poll that sees the end may be too early.
      if (state === 'ended' && hasEnded) waiter.reject(new JobFailedError(NO_OUTCOME))
      if (state === 'no group' && hasEnded) await this.#withdraw(waiter)
      waiter.hasEnded = state === 'ended' || state === 'no group'
    }
    await Promise.all(states.map(settle))
  }

  /**
   * Fails a request to a missing group. The job is deleted first, or it would run once the group is created. If the
   * user may not delete it, the request waits for the group. Never rejects.
   */
  async #withdraw({ stream, group, id, reject }: Waiter): Promise<void> {
    try {
      await this.#commands.textWithKey('XDEL', stream, id!)
      // A group that has appeared meanwhile may have read the job.
      await this.#commands.textWithKey('XSTATUS', stream, group, 'IDS', 1, id!)
    } catch (error) {
      if (lacksGroup(error as Error)) reject(new JobFailedError((error as Error).message))
    }
  }

  /** Settles the request if its outcome is stored. Never rejects. */
  async #collect(key: string): Promise<'absent' | undefined> {
    const waiter = this.#waiters.get(key)
    if (waiter === undefined) return undefined
    const name = Buffer.from(key)
    try {
      this.#commands.shareWrite()
      const text = await this.#commands.textWithStoredKey<string | null>('GET', name)
      if (text === null) return 'absent'
      const { value, error, cancelled, id = waiter.id } = decodeOutcome(text)
      // A copy of the job has the same reply key, but another ID.
      if (id !== waiter.id) return 'absent'
      // The key expires if the deletion fails.
      this.#commands.shareWrite()
      this.#commands.textWithStoredKey('DEL', name).catch(() => undefined)
      if (cancelled) waiter.reject(new CancelledError())
      else if (error !== undefined && error !== null) waiter.reject(new JobFailedError(String(error)))
      else waiter.resolve(value)
    } catch (error) {
      if (!isPassing(error as Error)) waiter.reject(error as Error)
    }
    return undefined
  }
}

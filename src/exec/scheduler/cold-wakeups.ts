// Blocked stream readers that were woken but need cold data. The key's queue of readers is served once the data are
// fetched. Meanwhile other commands on that key wait, so clients see the same order of events as without the delay.

import { Flag } from '../../commands/table/spec.js'
import type { CommandEntry } from '../../commands/table/table.js'
import type { Request } from '../../resp/request.js'
import type { PageMiss } from '../../storage/cache/page-misses.js'
import { Retry } from '../../storage/cache/retry.js'
import type { Waiter } from '../clients/wait-queue.js'
import type { ClientSession } from '../clients/session.js'
import { namedKeys } from '../named-keys.js'
import { Pins } from './cold-reads.js'
import { callsOf } from './declared-keys.js'
import type { CommandRunner } from '../command-runner.js'

interface Wakeup {
  readonly database: number
  readonly key: string
  /** Keys are served in the order in which they became ready. */
  readonly order: number
  readonly retry: Retry
  readonly pins: Pins
  /** Scheduled when it ends. */
  readonly followers: (() => void)[]
  state: 'waiting' | 'serving' | 'ended'
}

export class ColdWakeups {
  readonly #host: CommandRunner
  readonly pending = new Map<string, Wakeup>()
  #lastOrder = 0
  #flushing = false

  constructor(host: CommandRunner) {
    this.#host = host
  }

  /** Before a woken client is served. False when it must wait, and the rest of the key's queue with it. */
  begin({ database, wait }: Waiter<ClientSession>, key: string): boolean {
    let own: Wakeup | undefined
    if (this.pending.size > 0) {
      own = this.pending.get(idOf(database, key))
      if (own?.state === 'waiting') return false
      for (const other of wait.keys) {
        const earlier = this.pending.get(idOf(database, other))
        if (earlier === undefined || earlier.order >= (own?.order ?? Infinity)) continue
        const wakeup = this.#suspend(database, key)
        earlier.followers.push(() => this.#resume(wakeup))
        return false
      }
    }
    // Other waits can change further keys, which nothing would protect meanwhile.
    const mayMiss = wait.kind === 'stream' && !this.#flushing && own?.retry.mayMiss !== false
    if (mayMiss) this.#host.keyspace.rows.attempt.arm(own?.retry)
    return true
  }

  missed(database: number, key: string, miss: PageMiss): void {
    const { keyspace, scheduler } = this.#host
    const wakeup = this.#suspend(database, key)
    wakeup.pins.add(keyspace.database(database), key, miss.rows.length === 0)
    wakeup.retry.fetch(keyspace.rows, miss.rows, () => scheduler.addForeground(() => this.#resume(wakeup)))
  }

  /** Before a command, while wake-ups are pending. True when it was suspended until one of them has ended. */
  holdsBack(session: ClientSession, command: CommandEntry, request: Request): boolean {
    const { cold } = this.#host
    const conflict = this.#conflictOf(session, command, request)
    if (conflict === undefined) return false
    if (conflict === 'all' || !cold.mayRetry(session)) {
      this.flush()
      return false
    }
    conflict.followers.push(cold.postpone(session, command, request))
    return true
  }

  /** Before a blocked client times out: what arrived in time is delivered. */
  flushFor({ database, wait }: Waiter<ClientSession>): void {
    if (this.pending.size > 0 && wait.keys.some(key => this.pending.has(idOf(database, key)))) this.flush()
  }

  /** Serves all pending keys now, with blocking reads. Between commands only. */
  flush(): void {
    this.#flushing = true
    for (const wakeup of this.pending.values()) this.#resume(wakeup)
    this.#flushing = false
  }

  #conflictOf(session: ClientSession, command: CommandEntry, request: Request): Wakeup | 'all' | undefined {
    for (const call of callsOf(this.#host.keyspace, session, command, request, Infinity)) {
      const keys = namedKeys(call.command, call.request, call.db.index)
      if (keys.length === 0 && (call.command.runsCommands || (call.command.flags & (Flag.Write | Flag.Admin)) !== 0))
        return 'all'
      for (const { database, name } of keys) {
        const wakeup = this.pending.get(idOf(database, name))
        if (wakeup !== undefined) return wakeup
      }
    }
    return undefined
  }

  #suspend(database: number, key: string): Wakeup {
    const wakeup: Wakeup = this.pending.get(idOf(database, key)) ?? {
      database,
      key,
      order: ++this.#lastOrder,
      retry: new Retry(),
      pins: new Pins(),
      followers: [],
      state: 'waiting',
    }
    wakeup.state = 'waiting'
    this.pending.set(idOf(database, key), wakeup)
    return wakeup
  }

  #resume(wakeup: Wakeup): void {
    if (wakeup.state === 'ended') return
    const host = this.#host
    const { database, key } = wakeup
    wakeup.state = 'serving'
    host.blocked.signalModified(database, key)
    // While the data are held the key stays ready, and is served after the next command.
    if (host.blocked.hasReady && !host.held) host.background(() => undefined)
    if (wakeup.state !== 'serving') return
    wakeup.state = 'ended'
    this.pending.delete(idOf(database, key))
    wakeup.pins.release()
    for (const follower of wakeup.followers) host.scheduler.addForeground(follower)
  }
}

function idOf(database: number, key: string): string {
  return `${database}:${key}`
}

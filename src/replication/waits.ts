// Clients in WAIT and WAITAOF. Each waits for everything that the server had executed when it asked.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Wait } from '../commands/table/context.js'
import type { WaitCaller, WaitRequest } from '../commands/table/replication.js'
import type { Server } from '../commands/table/server.js'
import type { ClientSession } from '../exec/clients/session.js'
import type { Reply } from '../resp/reply.js'
import type { Replicas } from './replicas.js'

export class Waits {
  readonly #server: Server
  readonly #replicas: Replicas
  readonly #waiting = new Map<ClientSession, { readonly wait: Wait; readonly synced: boolean; isMet(): boolean }>()

  constructor(server: Server, replicas: Replicas) {
    this.#server = server
    this.#replicas = replicas
  }

  begin(ctx: WaitCaller, { local, replicas, timeoutMs }: WaitRequest): void {
    const server = this.#server
    const { offsets } = this.#replicas
    const synced = local !== undefined
    // Under `always` no reply leaves before the sync.
    let localCopies = server.config.values.appendfsync === 'always' ? 1 : 0
    const count = (): number => this.#replicas.having(offsets, synced).length
    const isMet = (): boolean => count() >= replicas && localCopies >= (local ?? 0)
    const answer = (reply: Reply): void => {
      if (synced) {
        reply.array(2)
        reply.integer(localCopies)
      }
      reply.integer(count())
    }
    if (!ctx.mayBlock || isMet()) return answer(ctx.reply)
    const wait = { keys: [], timeoutMs, kind: 'wait', serve: () => false, onTimeout: answer }
    ctx.block(wait)
    this.#waiting.set(ctx.session as ClientSession, { wait, synced, isMet })
    if (replicas > 0) this.#replicas.requestAcknowledgements(synced)
    if (!synced) return
    const onSynced = (): void => {
      localCopies = 1
      this.check()
    }
    // The writes of this iteration reach the journal first. Only a closing store rejects.
    nextTurn()
      .then(() => server.durability.synced())
      .then(onSynced, () => undefined)
  }

  /** Answers those who have enough copies, and forgets those who timed out or left. */
  check(): void {
    for (const [session, { wait, isMet }] of this.#waiting) {
      if (session.waiter?.wait === wait && isMet()) session.unblock('timeout')
      if (session.waiter?.wait !== wait) this.#waiting.delete(session)
    }
  }

  /** The clients that are still waiting. */
  get sessions(): ClientSession[] {
    return [...this.#waiting].filter(([session, { wait }]) => session.waiter?.wait === wait).map(([session]) => session)
  }

  /** Once a second: a replica that has connected since was not asked. */
  tick(): void {
    this.check()
    for (const { synced } of this.#waiting.values()) if (synced) this.#replicas.requestAcknowledgements(true)
  }
}

// Holds back output that may show data until the node's role has confirmed it, and postpones or refuses the commands
// that would produce more while it cannot.

import { Flag } from '../../commands/table/spec.js'
import type { CommandEntry } from '../../commands/table/table.js'
import type { ClientSession, SealedOutput } from '../../exec/clients/session.js'
import type { ReplyGate } from '../../exec/reply-gate.js'
import type { Role } from './role.js'

const UNCONFIRMED = 'UNCONFIRMED The in-sync replicas did not confirm this command; it may or may not take effect'

interface Batch {
  readonly ticket: number
  readonly outputs: readonly { readonly session: ClientSession; readonly barrier: SealedOutput }[]
  readonly settle?: (error?: Error) => void
}

export interface GateObserver {
  /** Replies may be about to leave. */
  releasing(): void
  committed(): void
}

function usesData(command: CommandEntry): boolean {
  return (command.flags & (Flag.Write | Flag.ReadOnly)) !== 0 || command.runsCommands
}

/** Its output need not answer a command. Session 0 relays messages to other nodes. */
function getsMessages({ id, subscriber, monitoring, tracking }: ClientSession): boolean {
  return subscriber || monitoring || tracking !== undefined || id === 0
}

export class HeldReplies implements ReplyGate {
  /** Call abort() before replacing it: tickets mean nothing to another role. */
  role: Role
  /** Connections closed because their replies could not be confirmed. */
  abortedClients = 0
  readonly #batches: Batch[] = []
  readonly #observer: GateObserver

  constructor(role: Role, observer: GateObserver) {
    this.role = role
    this.#observer = observer
  }

  refusal(command: CommandEntry): string | undefined {
    const { role } = this
    if (role.availability !== 'down' || !usesData(command)) return undefined
    return (command.flags & Flag.Write) === 0 ? role.readRefusal : role.writeRefusal
  }

  admit(session: ClientSession, command: CommandEntry): boolean {
    if (!usesData(command)) return true
    if (this.role.availability === 'waiting') return false
    session.showsData = true
    return true
  }

  beforeCommit(sessions: readonly ClientSession[]): void {
    const { role } = this
    const showing = sessions.filter(session => this.#showsData(session))
    const ticket = showing.length === 0 ? -1 : role.takeTicket()
    if (ticket > role.confirmedTicket) {
      this.#batches.push({ ticket, outputs: showing.map(session => ({ session, barrier: session.barrier() })) })
    }
    role.beforeCommit?.()
  }

  journaled(): void {
    this.#observer.releasing()
  }

  afterCommit(): void {
    const { role } = this
    const batches = this.#batches
    role.afterCommit?.()
    this.#observer.releasing()
    while (batches.length > 0 && batches[0].ticket <= role.confirmedTicket) {
      const { outputs, settle } = batches.shift()!
      for (const { session, barrier } of outputs) session.release(barrier)
      settle?.()
    }
    if (role.availability === 'down') this.abort()
    this.#observer.committed()
  }

  /** Settles at a later commit, as a reply written now would. */
  confirmed(): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (error?: Error): void => (error === undefined ? resolve() : reject(error))
      this.#batches.push({ ticket: this.role.takeTicket(), outputs: [], settle })
    })
  }

  /** Each client gets one error in place of its held replies, and is disconnected. */
  abort(): void {
    const error = this.role.abortError ?? UNCONFIRMED
    for (const { outputs, settle } of this.#batches.splice(0)) {
      for (const { session, barrier } of outputs) {
        if (session.abortAt(barrier, getsMessages(session) ? undefined : error)) this.abortedClients++
      }
      settle?.(new Error(error))
    }
  }

  /** Whether the session's new output must wait. A command that has yet to reply keeps its mark. */
  #showsData(session: ClientSession): boolean {
    const { showsData } = session
    if (!session.waitsFor('keys') && !session.waitsFor('task')) session.showsData = false
    if (session.reply.position === 0 && session.longReply?.awaited !== false) return false
    if (showsData) return true
    return getsMessages(session) && this.role.availability !== 'down' && this.role.hasUnconfirmed
  }
}

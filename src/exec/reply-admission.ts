// Gets the running command the memory for its reply (clients/reply-budget.ts). A command that has changed nothing waits
// for its turn by running again. One that cannot wait takes the memory at once, and the others wait for longer.

import type { ReadCost } from '../base/read-cost.js'
import { ALWAYS_SHORT_BYTES } from '../commands/shared/long-reply.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import { FREE_REPLY_BYTES, ReplyWait, SMALL_REPLY_BYTES } from './clients/reply-budget.js'
import type { ReplyBudget, ReplyMemory } from './clients/reply-budget.js'
import type { ClientSession } from './clients/session.js'
import type { CommandRunner } from './command-runner.js'

export class ReplyAdmission {
  /** The client's own command that is running. */
  command: CommandEntry | undefined = undefined
  /** What the running transaction has written behind a long reply. */
  queuedBytes = 0
  readonly budget: ReplyBudget
  readonly #host: CommandRunner

  constructor(host: CommandRunner, budget: ReplyBudget) {
    this.#host = host
    this.budget = budget
  }

  /** See CommandContext.replyRoom. */
  get room(): number {
    const { session, inGroup } = this.#host.context
    const leftBytes = this.budget.room - session.reply.position - this.queuedBytes
    return Math.max(leftBytes, inGroup ? ALWAYS_SHORT_BYTES : (session.keeper?.granted.output ?? 0) + FREE_REPLY_BYTES)
  }

  /** What the running command must throw or be suspended with, unless it has `bytes` now. */
  waitFor(bytes: number, memory: ReplyMemory = 'output'): ReplyWait | undefined {
    if (bytes <= FREE_REPLY_BYTES) return undefined
    const { context, keyspace } = this.#host
    const { session } = context
    const client = session.runner?.client ?? (context.isTopLevel ? session : undefined)
    const mayWait = client !== undefined && keyspace.rows.misses.armed && !context.hasChanged
    return mayWait ? this.budget.take(client, memory, bytes) : undefined
  }

  /** @throws ReplyWait */
  reserve(bytes: number): void {
    const wait = this.waitFor(bytes)
    if (wait !== undefined) throw wait
  }

  /** See CommandContext.reserveSnapshot(). */
  reserveSnapshot({ ownBytes, pinnedBytes }: ReadCost): void {
    const { longCommand, keeper } = this.#host.context.session
    // A long command may begin its reply between two steps, where it cannot run again.
    if (longCommand !== undefined) return
    const wait = this.waitFor(ownBytes + (this.budget.countsPins ? pinnedBytes : 0), 'snapshot')
    if (wait === undefined) return
    // A small reply must not wait behind large snapshots. With a turn among small replies, it is written at once.
    const mayBeSmall = wait.bytes <= SMALL_REPLY_BYTES && (keeper?.granted.output ?? 0) === 0
    throw mayBeSmall ? new ReplyWait('output', SMALL_REPLY_BYTES) : wait
  }

  /** Covers the commands that do not know the size of their reply. See ReplyOwner.grows(). */
  grows(session: ClientSession, outputBytes: number, isRefusable: boolean): void {
    const { running, context } = this.#host
    const { command } = this
    if (!running || session !== context.session || !context.isTopLevel) return
    if (session.longCommand !== undefined || session.wait !== undefined) return
    if (command?.isData !== true || !(isRefusable || (command.flags & Flag.ReadOnly) !== 0)) return
    this.reserve(outputBytes - session.replyStart)
  }
}

// How a cluster node delays commands and replies until other copies have the data. A single node has no gate.

import type { CommandEntry } from '../commands/table/table.js'
import type { ClientSession } from './clients/session.js'

export interface ReplyGate {
  /** The error reply that refuses the command, if any. */
  refusal(command: CommandEntry): string | undefined
  /** The last check before a command runs; false postpones it. */
  admit(session: ClientSession, command: CommandEntry): boolean
  /** Before the journal write, with the sessions whose output is about to be sealed. */
  beforeCommit(sessions: readonly ClientSession[]): void
  /** The journal is as durable as `appendfsync` asks, and the replies that the gate does not hold leave next. */
  journaled(): void
  afterCommit(): void
}

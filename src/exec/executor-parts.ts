// What an executor is made of; joined in server.ts.

import type { Clock } from 'millrace-shared/clock'
import type { CorruptionError } from '../base/errors.js'
import type { Server } from '../commands/table/server.js'
import type { CommandTable } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import type { ClientMemory } from './clients/client-memory.js'
import type { Latency } from '../metrics/latency.js'
import type { MemoryGuard } from '../memory/memory-guard.js'
import type { OutputLimits } from './clients/output-limits.js'
import type { ReplyBudget } from './clients/reply-budget.js'
import type { ClientSession } from './clients/session.js'
import type { SessionRegistry } from './clients/session-registry.js'
import type { SlowlogList } from '../metrics/slowlog.js'
import type { ServerStats } from '../metrics/stats.js'
import type { Commit } from './tick.js'
import type { NodeLimitsJournal } from './node-limits-journal.js'

export interface ExecutorParts {
  readonly server: Server
  readonly clock: Clock
  readonly table: CommandTable
  readonly commit: Commit
  readonly stats: ServerStats
  readonly slowlog: SlowlogList
  readonly latency: Latency
  readonly sessions: SessionRegistry
  readonly outputLimits: OutputLimits
  readonly memory: MemoryGuard
  readonly budget?: { enforce(): void }
  readonly clientMemory: ClientMemory
  readonly replies: ReplyBudget
  /** An effect that must precede the next one. Settings can change inside a transaction. */
  readonly preamble: NodeLimitsJournal
  /** An invariant of ours is broken: nothing more may be executed. Logs and stops the process. */
  panic(error: unknown, doing: string): void
  /** A client was closed because its long reply could not be finished. */
  cutOff(session: ClientSession, error: Error): void
  /** Reports corrupt data, and returns the error reply. */
  corrupt(error: CorruptionError, doing: string, request: Request | undefined): string
  /** A write has failed in the middle, and its key was quarantined. */
  fenced?(database: number, key: string, error: CorruptionError): void
}

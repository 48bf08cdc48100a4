// What the reader of a set asks of each followed key. A read may be retried until its reply is written, so only
// commit() may move a position.

import type { Database } from '../../../keyspace/keyspace.js'
import type { WireSlice } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import type { ReadBudget } from '../read/budget.js'
import { Follow } from './follow-set.js'

/** Every follow is one. The methods are apart from Follow, which lies below the command context. */
export abstract class Source extends Follow {
  /**
   * What the key has to report. With undefined the follow becomes idle, until its key changes or somebody makes it
   * ready. It may make other follows of its set ready.
   * @param ctx its `db` is the set's
   * @throws PageMiss. A ReplyError or CorruptionError is reported for this key alone, and ends the follow.
   */
  abstract turn(ctx: CommandContext): Turn | undefined

  /** Reads what a turn of `count` entries will need, and changes nothing. @throws PageMiss, CorruptionError */
  abstract preload(db: Database, count: number): void
}

/** One element of a reply. */
export interface Turn {
  readonly follow: Follow
  /** How many entries it could give. It may be 0. */
  readonly available: number
  /** Takes at most `count` entries, as the budget allows. @throws as Source.turn() */
  read(count: number, budget: ReadBudget): void
  /** What read() has taken. */
  readonly slices: readonly WireSlice[]
  readonly hasGap: boolean
  /** The reply is written. Must not read or throw. Returns whether the follow stays ready. */
  commit(): boolean
}

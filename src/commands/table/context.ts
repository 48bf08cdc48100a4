// What a command may see and do beside its own options. Interfaces only: exec/ implements them, server.ts joins the
// two.

import type { EffectArgument } from '../../base/bulk.js'
import type { LargeArgument } from '../../resp/large-argument.js'
import type { Reply } from '../../resp/reply.js'
import type { Request } from '../../resp/request.js'
import type { Database, Keyspace } from '../../keyspace/keyspace.js'
import type { LongReply } from '../shared/long-reply.js'
import type { Server } from './server.js'
import type { Session, WaitTerms } from './session.js'
import type { WriteSettings } from './settings.js'
import type { ReadCost } from '../../base/read-cost.js'

export interface CommandContext {
  /** The command as received; valid until run() returns. */
  readonly request: Request
  readonly reply: Reply
  readonly session: Session
  readonly server: Server
  readonly keyspace: Keyspace
  /** The session's selected database. */
  readonly db: Database
  /** Runs `read` with another database as `db`. The session's selection stays. */
  inDatabase<T>(index: number, read: () => T): T
  /** Unix ms, frozen for the command (for the whole transaction or script). At replay: that of the record. */
  readonly nowMs: number
  /** True while the journal is replayed: no expiry, no waiting, no effects, replies go nowhere. */
  readonly replaying: boolean
  /** The live configuration; at replay, the values in force when the command first ran. */
  settings: WriteSettings
  /**
   * The command is a client's own request, and has passed admission by itself. False inside MULTI and scripts, at
   * replay, in a timer, and while a woken client is served.
   */
  readonly isTopLevel: boolean
  /** A blocked command is being served. */
  readonly isWoken: boolean
  /** If false, a command that would wait answers as if its time were up. */
  readonly mayBlock: boolean
  /** Tick.activity. Undefined inside MULTI and scripts, whose commands that counter does not count one by one. */
  readonly activity?: number | undefined

  /**
   * Something changed (Redis' `dirty`). When the command ends and it named no effect of its own, its request is
   * journaled as it came. A write command that changed nothing calls nothing and leaves no trace in the journal.
   */
  changed(count?: number): void
  /** As changed(), for a step that has changed only the state of a connection, which is not journaled. */
  changedSession(): void
  /**
   * Journals this command in place of the request; may be called several times. Implies changed(). Pass a list whose
   * length a client controls as one argument, and unchanged parts of the request as `request.encoded()`.
   */
  effect(...args: (EffectArgument | LargeArgument)[]): void
  /**
   * Makes room in the journal for `bytes` of effects. Room for the request itself is made before any write command
   * runs; one whose effects can be much larger calls this before it changes anything.
   * @throws ReplyError when the record would be too large, or memory is short
   */
  reserveEffects(bytes: number): void
  /**
   * Makes room for `bytes` of new data: on the disk, and in memory unless the command pauses between steps. A write
   * that can store much more than its request calls this once, after reserveEffects() and before it changes anything.
   * @param areSharedZeros they take no memory before a later command writes to them
   * @throws ReplyError when they do not fit, but never in a replay
   */
  reserveOutput(bytes: number, areSharedZeros?: boolean): void
  /**
   * Before the first change of a command in steps: what it would hold if it could not pause, as in a transaction.
   * @throws ReplyError OOM if it cannot pause and that does not fit, but never in a replay
   */
  reserveMemory(bytes: number): void
  /**
   * Runs `build`, which fills a new value of unknown size before the command's first change, and calls `check` for each
   * piece. `check` throws ReplyError OOM while enough memory is left, but never in a replay.
   */
  building<T>(build: (check: () => void) => T): T
  /** Journals the request now, if changed() called for that, so that further effects can follow it. */
  journalRequest(): void
  /** Holds the reply until the journal is synced, for a command that confirms what an earlier one wrote. */
  syncBeforeReply(): void

  /**
   * Journals a change that the command did not ask for, in the selected or the given database. It leaves the request to
   * be journaled, and stays if the command fails.
   */
  sideEffect(database: number, args: readonly EffectArgument[]): void
  /** Runs `work`, whose effects are all side effects. */
  asSideEffects<T>(work: () => T): T
  /** As reserveEffects(), for a side effect; false when there is no room. */
  reserveSideEffect(bytes: number): boolean
  /** The command may change this stream, which is under a prefix: its place in the ready set is settled afterwards. */
  noteMember(key: string): void
  /** Settles the noted streams now, for a command that is done with them and goes on to other streams. */
  settlePrefixes(): void

  /** The key's value changed, appeared or went: wakes WATCH and the blocked. `db` defaults to the selected one. */
  signalModified(key: string, db?: Database): void
  /**
   * The whole database changed hands or went (FLUSHDB, FLUSHALL, SWAPDB): as signalModified() for every key of it that
   * somebody waits on or watches, present or not. Called after the change.
   */
  signalAllModified(db: Database): void
  /** The value is what it was, but somebody who waits for `key` may find what it waits for: wakes the blocked only. */
  wake(key: string, db?: Database): void
  /** The commands that are blocked on a key of the selected database. */
  waitsOn(key: string): Iterable<Wait>
  firstWaitOn(key: string): Wait | undefined
  /** Databases were emptied, or would have been: clients that cache keys forget them all. */
  flushed(): void
  /**
   * Keyspace notification; `kind` is one letter of notify-keyspace-events ('t' stream, 'g' generic, '$' string …).
   * @param subkeys the fields of a hash that the event is about
   */
  notify(kind: string, event: string, key: string, db?: Database, subkeys?: readonly string[]): void

  /** MULTI and its like, for the running session. */
  readonly transaction: Transaction

  /**
   * Parks the client: no reply is written now. Only when mayBlock. All that `wait` holds must be its own copy.
   */
  block(wait: Wait): void

  /** False where a reply must be whole when the command ends: in scripts, at replay, and with replies off. */
  readonly mayStream: boolean
  /** A longer reply should be streamed, or be made shorter. Infinity unless mayStream. */
  readonly replyRoom: number
  /**
   * Gets the memory for a reply that is written at once. Call it before the reply's data is read, and before the first
   * change. @throws PageMiss, after which the command runs again in its turn
   */
  reserveReply(bytes: number): void
  /** As reserveReply(), for a long reply. stream() does this too, unless the command has changed something. */
  reserveSnapshot(cost: ReadCost): void
  /**
   * Leaves the rest of the reply to `rest`, which writes it as the client takes it; the last thing a command does. Only
   * when mayStream. `rest` must not refer to entries that are valid only until the command ends. In a
   * transaction, `rest` must show the data as it is now, because later commands run before it is written.
   * @throws as reserveReply(), unless the command has changed something
   */
  stream(rest: LongReply): void
}

/** What the transaction commands do. Each throws ReplyError with Redis' text when it is not the time for it. */
export interface Transaction {
  begin(): void
  /** Forgets the queued commands and everything watched. */
  discard(): void
  /** Runs the queued commands and writes the whole reply. */
  exec(): void
  /** Watches keys of the selected database. */
  watch(keys: readonly string[]): void
  unwatch(): void
}

/** What a woken command may leave for those that are woken with it. A write that may outdate it clears it. */
export interface SharedResult {
  value: unknown
}

/** A command that waits for keys. */
export interface Wait extends WaitTerms {
  /** Waits of one pool compete for the same items of a key. It is `kind` when undefined. */
  readonly pool?: string
  /**
   * Read after a serve() that found nothing: the others of its pool would find nothing either, and are not asked. If it
   * leaves while it has a `retryMs`, the next of them is served shortly. False when undefined.
   */
  readonly exclusive?: boolean
  /** Only the first in a key's queue keeps `retryMs`, so when one leaves, the next is served shortly. */
  readonly takesTurns?: boolean
  /**
   * Called after a command (transaction, script) that touched `key`, first come first served, also when the key was
   * removed or replaced by another type. Writes the reply (an error too) and returns true, or changes nothing and
   * returns false to go on waiting. `ctx.db`, `ctx.session` and `ctx.reply` are those of the waiting client.
   */
  serve(ctx: CommandContext, key: string, shared?: SharedResult): boolean
  /** serve() clears the shared result itself. Otherwise it is cleared before a command that writes is served. */
  readonly clearsShared?: boolean
  /**
   * Milliseconds from now after which serve() is to be called although nothing touched a key; undefined for never.
   * Asked for when the wait begins and after every serve() that returned false.
   */
  readonly retryMs?: number
  /** Writes the reply of a time-out, also for CLIENT UNBLOCK without ERROR. */
  onTimeout(reply: Reply): void
}

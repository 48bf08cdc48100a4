// The context of the running command: one object, which the runner binds before each command and settles after it. It
// collects the command's effects for the journal, and signals the keys that it modified.
//
// Invariants: (1) the first effect opens a journal record and the outermost command's settle() closes it, so a
// transaction or script is one record; (2) a command that fails keeps the effects that it has named, such as expiries,
// but its request is never journaled. A key with changes that no effect names is then quarantined.

import { assert } from '../base/assert.js'
import { ReplyError, replyErrors } from '../base/errors.js'
import type { ReadCost } from '../base/read-cost.js'
import { settlePrefixes } from '../commands/queue/prefix/settling.js'
import { queuesOf } from '../commands/queue/queues-of.js'
import type { KeyspaceQueues } from '../commands/queue/queues-of.js'
import type { CommandContext, Transaction, Wait } from '../commands/table/context.js'
import type { LongReply } from '../commands/shared/long-reply.js'
import type { Server } from '../commands/table/server.js'
import type { WriteSettings } from '../commands/table/settings.js'
import type { LargeArgument } from '../resp/large-argument.js'
import type { Reply } from '../resp/reply.js'
import { Request } from '../resp/request.js'
import type { UnjournaledChanges } from '../storage/cache/unjournaled-changes.js'
import { verifiesCheckpoints } from '../storage/checkpoint/snapshot-verifier.js'
import type { EffectArgument, EffectSink } from '../storage/wal/effects.js'
import type { Database, Keyspace } from '../keyspace/keyspace.js'
import { OutputAdmission } from './output-admission.js'
import { RecordMemory } from './record-memory.js'
import type { ClientSession } from './clients/session.js'
import { reserveMemory } from './scheduler/step-driver.js'
import { argumentsOf, journaledForm } from './staged-arguments.js'
import type { CommandRunner } from './command-runner.js'

export class ExecContext implements CommandContext {
  request = NO_REQUEST
  reply!: Reply
  session!: ClientSession
  readonly server: Server
  readonly keyspace: Keyspace
  readonly transaction: Transaction
  db: Database
  settings: WriteSettings
  nowMs = 0
  replaying = false
  /** The replayed effects come from a primary, so clients are notified of them. */
  live = false
  isTopLevel = false
  isWoken = false
  /** Counts the error replies inside scripts and transactions that did not fail themselves. */
  caughtErrors = 0
  readonly output: OutputAdmission
  readonly memory: RecordMemory

  readonly #parts: CommandRunner
  readonly #sink: EffectSink
  readonly #changes: UnjournaledChanges
  readonly #queues: KeyspaceQueues
  readonly #verifies = verifiesCheckpoints()
  #recordOpen = false
  /** How deeply the running command is nested: 1 inside EXEC. */
  #depth = 0
  #commandDirty = 0
  /** To a session, or by the earlier steps of a command that does not pause. */
  #hasOtherChanges = false
  #explicitEffects = 0
  /** Journal space promised to the running command, which side effects must leave to it. */
  #reservedBytes = 0
  #rest: LongReply | undefined = undefined
  /** The keys of noteMember(). */
  readonly #members: string[] = []

  constructor(parts: CommandRunner, transaction: Transaction) {
    this.#parts = parts
    this.#sink = parts.sink
    this.#changes = parts.keyspace.rows.attempt.changes
    this.#queues = queuesOf(parts.keyspace)
    this.server = parts.server
    this.settings = parts.server.config.values
    this.keyspace = parts.keyspace
    this.transaction = transaction
    this.output = new OutputAdmission(parts.server, parts.keyspace.rows)
    this.memory = new RecordMemory(parts.keyspace.rows, parts.sink)
    this.db = parts.keyspace.database(0)
  }

  get activity(): number | undefined {
    return this.#depth === 0 ? this.#parts.tick.activity : undefined
  }

  /** Before a command. `this.request` and the like are set by the caller. */
  begin(): void {
    if (this.#members.length > 0) this.#members.length = 0
    this.#hasOtherChanges = false
    this.#commandDirty = 0
    this.#explicitEffects = 0
    if (this.output.isUsed) this.output.begin()
    this.#reservedBytes = 0
    this.#changes.journaled()
    if (this.#verifies) this.keyspace.rows.packed?.bound.beginCommand()
  }

  /** Between two steps of a command that does not pause. Each step is journaled as if it were a command. */
  nextStep(): void {
    const { hasChanged } = this
    this.settle(false)
    this.begin()
    this.#hasOtherChanges = hasChanged
    if (hasChanged) this.reserveRequest()
  }

  /** Commands that follow belong to the running one, until leaveGroup(). */
  enterGroup(): void {
    // Its commands cannot be retried one by one.
    this.keyspace.rows.misses.disarm()
    this.#depth++
    this.output.isUsed = true
  }
  leaveGroup(): void {
    assert(this.#depth > 0, 'a group was entered')
    if (--this.#depth === 0) this.memory.end()
  }
  /** Something of the running command is in a journal record that is not closed. */
  get recordIsOpen(): boolean {
    return this.#recordOpen
  }
  get inGroup(): boolean {
    return this.#depth > 0
  }

  /** After a command: journals its request if it changed something and named no effect. */
  settle(failed: boolean): void {
    if (this.#verifies) this.#assertJournaled(failed)
    if (!failed) this.#addRequest()
    if (this.output.isUsed) this.output.settle(failed, this.#depth === 0)
    this.#reservedBytes = 0
    const { prefixes, timers } = this.#queues
    if (prefixes.spaces.size > 0 || this.#members.length > 0 || prefixes.needsSync) this.settlePrefixes()
    if (timers.written.length > 0) this.#settlePolicies()
    if (this.#recordOpen && this.#depth === 0) this.closeRecord()
  }

  #assertJournaled(failed: boolean): void {
    if (this.replaying || !this.#changes.hasUnjournaled) return
    const journalsRequest = !failed && this.#commandDirty > 0 && this.#explicitEffects === 0
    assert(journalsRequest, `${this.session.lastCommand} journals all that it changes`)
  }

  noteMember(key: string): void {
    if (this.#members.at(-1) !== key) this.#members.push(key)
  }

  /** Part of settle(), for work that does not end with that. */
  settlePrefixes(): void {
    const registry = this.#queues.prefixes
    if (registry.spaces.size === 0 && this.#members.length === 0 && !registry.needsSync) return
    const hasChanged = this.#commandDirty > 0 || this.replaying
    this.#changes.exempt('prefix-state', () => settlePrefixes(this, this.#members, hasChanged))
    if (this.#members.length > 0) this.#members.length = 0
    if (!registry.needsSync) return
    registry.needsSync = false
    if (this.#recordOpen && (this.session.id !== 0 || this.session.isScript)) this.#parts.syncBeforeReply()
  }

  journalRequest(): void {
    this.#addRequest()
    this.#explicitEffects++
  }

  syncBeforeReply(): void {
    if (!this.replaying) this.#parts.syncBeforeReply()
  }

  #addRequest(): void {
    this.#changes.journaled()
    if (this.#commandDirty === 0 || this.#explicitEffects > 0 || this.replaying) return
    const request = this.request
    assert(request.argc > 0, 'a command without a request of its own names its effects')
    if (request.large !== undefined) return this.#record(argumentsOf(request))
    this.#open()
    this.#sink.addRequest(this.db.index, request)
  }

  #settlePolicies(): void {
    const needsSync = this.#queues.timers.settleWrites(this.nowMs)
    if (needsSync && this.#recordOpen) this.#parts.syncBeforeReply()
  }

  /** Closes the record, if one is open. */
  closeRecord(): void {
    this.#reservedBytes = 0
    if (!this.#recordOpen) return
    this.#recordOpen = false
    this.#sink.end()
    this.#parts.tick.recorded()
  }

  /** Discards the open record. Memory then differs from the journal, so the server must stop. */
  abandonRecord(): void {
    if (this.#recordOpen) this.#sink.abandon()
    this.#recordOpen = false
  }

  changed(count = 1): void {
    this.#commandDirty += count
  }

  changedSession(): void {
    this.#hasOtherChanges = true
  }

  /** Whether the running command, or its running step, has changed something. */
  get hasChanged(): boolean {
    return this.#commandDirty > 0 || this.#hasOtherChanges
  }

  effect(...args: (EffectArgument | LargeArgument)[]): void {
    this.#explicitEffects++
    this.#commandDirty++
    this.keyspace.rows.attempt.armed = false
    this.#changes.journaled()
    if (!this.replaying) this.#record(args)
  }

  #record(args: readonly (EffectArgument | LargeArgument)[]): void {
    this.#open()
    const isPlain = this.request.large === undefined
    this.#sink.add(
      this.db.index,
      isPlain ? (args as EffectArgument[]) : journaledForm(args, this.#sink.usableStaging?.snapshots),
    )
  }

  reserveEffects(bytes: number): void {
    if (this.#depth > 0) this.admitToGroup(bytes, 0)
    if (!this.replaying) this.#sink.reserve?.(bytes)
    this.#reservedBytes += bytes
  }

  /** For a command of a script or transaction. See RecordMemory.admits(). @throws ReplyError OOM */
  admitToGroup(journalBytes: number, outputBytes: number): void {
    if (this.replaying || this.memory.admits(journalBytes, outputBytes)) return
    this.output.refusal = replyErrors.noMemory
    throw new ReplyError(replyErrors.noMemory)
  }

  building<T>(build: (check: () => void) => T): T {
    if (this.#depth > 0) return build(() => this.admitToGroup(0, 0))
    try {
      return build(() => {
        if (!this.replaying && !this.memory.admits(0, 0)) throw new ReplyError(replyErrors.noMemory)
      })
    } finally {
      this.memory.end()
    }
  }

  reserveOutput(bytes: number, areSharedZeros = false): void {
    if (this.replaying) return this.keyspace.rows.noteOutput?.(bytes)
    if (this.#depth > 0) this.admitToGroup(0, bytes)
    // A command that pauses lets checkpoints take its output.
    else if (this.session.longCommand === undefined && !areSharedZeros) this.memory.requireOutput(bytes)
    // A side effect that found no room has left no count.
    const journalBytes = this.#reservedBytes === Infinity ? bytes : this.#reservedBytes
    this.output.reserve(bytes, journalBytes, this.inGroup && (this.#recordOpen || this.session.isScript === true))
  }

  /** False if there is no room, and from then until the command ends, so that a key which it found stays. */
  reserveSideEffect(bytes: number): boolean {
    try {
      this.#sink.reserve?.(this.#reservedBytes + bytes)
      return true
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error
      this.#reservedBytes = Infinity
      return false
    }
  }

  /** Before a write command: makes room in the journal for its request. @throws ReplyError as reserveEffects() */
  reserveRequest(): void {
    const { from, to, large } = this.request
    this.reserveEffects(to - from + (large === undefined ? 0 : this.#unstagedBytes(large.values())))
  }

  #unstagedBytes(args: Iterable<LargeArgument>): number {
    let bytes = 0
    for (const { staged, length } of args) {
      if (staged === undefined || staged.snapshots !== this.#sink.usableStaging?.snapshots) bytes += length
    }
    return bytes
  }

  /** An effect that no command named: the removal of an expired key. It stays even if the running command fails. */
  sideEffect(database: number, args: readonly EffectArgument[]): void {
    assert(!this.replaying, 'replay causes no side effect')
    this.#open()
    this.#sink.add(database, args)
  }

  asSideEffects<T>(work: () => T): T {
    const [commandDirty, explicitEffects, reservedBytes] = [
      this.#commandDirty,
      this.#explicitEffects,
      this.#reservedBytes,
    ]
    // The request is not among them.
    this.#explicitEffects++
    try {
      return work()
    } finally {
      this.#commandDirty = commandDirty
      this.#explicitEffects = explicitEffects
      if (this.#reservedBytes !== Infinity) this.#reservedBytes = reservedBytes
    }
  }

  inDatabase<T>(index: number, read: () => T): T {
    const { db } = this
    this.db = this.keyspace.database(index)
    try {
      return read()
    } finally {
      this.db = db
    }
  }

  signalModified(key: string, db: Database = this.db): void {
    // A deferred effect happened before any client watched or waited.
    if (this.replaying && !this.live) return
    const { watched } = this.#parts
    if (watched.size > 0) watched.signalModified(db.index, key)
    this.#tellReaders(key, db, this.session)
  }

  /** @param by whose command changed the key, if anybody's did */
  #tellReaders(key: string, db: Database, by: ClientSession | undefined): void {
    const { tracking, blocked, followers } = this.#parts
    if (tracking.active) tracking.signalModified(key, by)
    if (blocked.count > 0) blocked.signalModified(db.index, key)
    if (followers.size > 0) followers.signalModified(db.index, key)
  }

  waitsOn(key: string): Iterable<Wait> {
    return this.#parts.blocked.waitsOn(this.db.index, key)
  }

  firstWaitOn(key: string): Wait | undefined {
    return this.#parts.blocked.firstWaitOn(this.db.index, key)
  }

  wake(key: string, db: Database = this.db): void {
    const { blocked } = this.#parts
    if (blocked.count > 0) blocked.signalModified(db.index, key)
  }

  /** As signalModified(), for a key whose field expired, or that was evicted. */
  signalModifiedByServer(key: string, db: Database): void {
    this.#parts.watched.signalModified(db.index, key)
    this.#tellReaders(key, db, undefined)
  }

  /** As signalModified(), for a key that has expired. */
  expired(key: string, db: Database): void {
    this.#parts.watched.expire(db.index, key)
    this.#tellReaders(key, db, undefined)
  }

  signalAllModified(db: Database): void {
    const { watched, blocked, followers } = this.#parts
    watched.signalAllModified(db.index, key => db.peek(key) !== undefined)
    blocked.signalAllModified(db.index)
    if (followers.size > 0) followers.signalAllModified(db.index)
  }

  flushed(): void {
    const { tracking } = this.#parts
    if (tracking.active && (!this.replaying || this.live)) tracking.flush()
  }

  notify(kind: string, event: string, key: string, db: Database = this.db, subkeys?: readonly string[]): void {
    const notifier = this.#parts.notifier
    if (notifier === undefined || (this.replaying && !this.live) || this.keyspace.hides(key)) return
    // Disarm, because a retried command would publish the event twice.
    this.keyspace.rows.misses.disarm()
    this.keyspace.lookups.publish()
    notifier(kind, event, key, db.index, subkeys)
  }

  get mayBlock(): boolean {
    return this.isTopLevel
  }

  block(wait: Wait): void {
    assert(this.mayBlock, 'only a command that may wait does')
    this.#parts.waits.request(wait)
  }

  reserveMemory(bytes: number): void {
    reserveMemory(this, bytes)
  }

  get mayStream(): boolean {
    const { session } = this
    if (this.replaying) return false
    return (this.isTopLevel || this.isWoken || session.multi?.isRunning === true) && session.replyMode === 'on'
  }

  get replyRoom(): number {
    return this.mayStream ? this.#parts.replies.room : Infinity
  }

  reserveReply(bytes: number): void {
    if (!this.replaying) this.#parts.replies.reserve(bytes)
  }

  reserveSnapshot(cost: ReadCost): void {
    this.#parts.replies.reserveSnapshot(cost)
  }

  stream(rest: LongReply): void {
    assert(this.mayStream && this.#rest === undefined, 'only a command that may stream does, and once')
    try {
      this.reserveSnapshot(rest.cost)
    } catch (error) {
      rest.close()
      throw error
    }
    if (this.isTopLevel) this.#parts.streams.begin(this.session, rest, this.request.detach())
    else this.#rest = rest
  }

  /** What a woken command, or one in a transaction, has given to stream(). */
  takeRest(): LongReply | undefined {
    const rest = this.#rest
    this.#rest = undefined
    return rest
  }

  #open(): void {
    if (!this.#recordOpen) {
      this.#recordOpen = true
      this.#sink.begin(this.nowMs, true)
    }
    const { preamble } = this.#parts
    if (preamble.isDue) this.#sink.add(0, preamble.take())
  }
}

/** Stands for the request of work that no request asked for. */
export const NO_REQUEST = new Request()

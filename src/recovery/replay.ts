// Runs the journal's effects through the command table, with the clock of their record, and discards the replies. Each
// succeeded once, so an unknown or failing command means that this version cannot read the journal, and startup fails.
// An effect that needs corrupt data goes to the quarantine.
//
// A checkpoint may be taken between two steps of a long effect, and after a crash the effect starts over. So a command
// must give the same result from the state between any two of its steps.

import { CorruptionError, ReplyError } from '../base/errors.js'
import type { Steps } from '../base/steps.js'
import { STAGE_COMMAND, STAGED_COMMAND } from '../commands/server/staged.js'
import { replaySettings } from '../commands/table/settings.js'
import type { WriteSettings } from '../commands/table/settings.js'
import type { CommandEntry, CommandTable } from '../commands/table/table.js'
import { parseOne } from '../resp/request-parser.js'
import { Request } from '../resp/request.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import type { ExecContext } from '../exec/context.js'
import type { Executor } from '../exec/executor.js'
import { meetsQuarantine } from '../exec/quarantine.js'
import type { Quarantine } from './quarantine.js'
import { NO_TRANSPORT } from '../exec/clients/no-transport.js'
import { ClientSession } from '../exec/clients/session.js'
import { SinkReply } from './sink-reply.js'
import { StagedArguments } from '../exec/staged-arguments.js'
import { StepRun } from '../storage/cache/step-run.js'
import type { JournalRecord } from '../storage/wal/journal-record.js'

/** Without a version it is of the current one. */
export type ReplayRecord = Omit<JournalRecord, 'version'> & { readonly version?: number }

/** The rest of a long effect, which yields between its steps. */
type Pauses = Generator<void, void, undefined>

export class Replay {
  readonly #context: ExecContext
  readonly #table: CommandTable
  readonly #keyspace: Keyspace
  readonly #session: ClientSession
  readonly #quarantine: Quarantine
  readonly #reply = new SinkReply()
  readonly #request = new Request()
  readonly staged = new StagedArguments()
  #isVersion1 = false
  #sequence = 0

  /** @param context belongs to the replay until end() */
  constructor(executor: Executor, context: ExecContext, quarantine: Quarantine) {
    this.#quarantine = quarantine
    this.#context = context
    this.#table = executor.table
    this.#keyspace = executor.keyspace
    this.#session = new ClientSession(0, NO_TRANSPORT, executor)
    context.settings = replaySettings(context.settings)
    context.replaying = true
    this.#keyspace.replaying = true
  }

  /** @throws CorruptionError naming the record */
  run(record: ReplayRecord): void {
    this.enter(record.sequence, record.nowMs, record.version)
    for (const { database, bytes } of record.effects) this.runEffect(database, bytes, 0, bytes.length)
  }

  /** The next effects belong to this record. */
  enter(sequence: number, nowMs: number, version?: number): void {
    this.#isVersion1 = version === 1
    this.#sequence = sequence
    this.#context.nowMs = this.#keyspace.nowMs = nowMs
  }

  /** The settings in force at this point of the journal. */
  get settings(): WriteSettings {
    return this.#context.settings
  }

  set settings(settings: WriteSettings) {
    this.#context.settings = settings
  }

  /** Ends replay mode. */
  end(): void {
    this.#context.replaying = false
    this.#keyspace.replaying = false
  }

  /** Runs the command in bytes[from, to). @throws CorruptionError naming the record */
  runEffect(database: number, bytes: Buffer, from: number, to: number): void {
    const pauses = this.beginEffect(database, bytes, from, to)
    while (pauses?.next().done === false);
  }

  /** As runEffect(), but returns the steps of a long effect. The caller must run them before the next effect. */
  beginEffect(database: number, bytes: Buffer, from: number, to: number): Pauses | undefined {
    const request = this.#request
    const sequence = this.#sequence
    if (parseOne(bytes, from, request, to) !== to) throw refused(sequence, 'is not a command')
    if (request.is(0, STAGE_COMMAND)) {
      if (!this.staged.take(request)) throw refused(sequence, 'goes on with bytes that did not begin')
      return undefined
    }
    if (!request.is(0, STAGED_COMMAND)) return this.#run(sequence, database, request)
    const command = this.staged.command(request)
    if (command === undefined) throw refused(sequence, 'refers to bytes that did not come before')
    return this.#run(sequence, database, command)
  }

  #run(sequence: number, database: number, request: Request): Pauses | undefined {
    const command = this.#table.lookup(request)
    if (command === undefined) throw refused(sequence, `holds a command this version does not know: ${request.text(0)}`)
    if (!command.takes(request.argc)) throw refused(sequence, `holds a ${command.name} of ${request.argc} arguments`)
    if (meetsQuarantine(this.#keyspace, command, request, database)) {
      this.#quarantine(command, request, database, `Journal record ${sequence} (${command.name}) needs such a key.`)
      return undefined
    }
    const context = this.#context
    context.session = this.#session
    context.reply = this.#reply
    context.db = this.#keyspace.database(database)
    context.request = request
    context.isTopLevel = false
    this.#session.databaseIndex = database
    this.#reply.clear()
    context.begin()
    try {
      const steps = command.perform(context, request)
      if (steps !== undefined) return this.#drive(steps, command, request, database)
    } catch (error) {
      this.#fail(error, command, request, database)
      return undefined
    }
    this.#finish(command, request, database)
    return undefined
  }

  *#drive(steps: Steps, command: CommandEntry, request: Request, database: number): Pauses {
    const context = this.#context
    try {
      using run = new StepRun(steps, this.#keyspace.rows.attempt)
      for (let wait = run.begin(); !run.isDone; wait = run.advance()) {
        if (wait instanceof Promise) wait.catch(() => undefined)
        context.nextStep()
        yield
        // A client's command has set its own clock meanwhile.
        this.#keyspace.nowMs = context.nowMs
      }
    } catch (error) {
      return this.#fail(error, command, request, database)
    }
    this.#finish(command, request, database)
  }

  #fail(error: unknown, command: CommandEntry, request: Request, database: number): void {
    if (error instanceof CorruptionError && command.spec.keys.length > 0) {
      const why = `Journal record ${this.#sequence} (${command.name}) needs damaged data: ${error.message}`
      return this.#quarantine(command, request, database, why)
    }
    if (!(error instanceof ReplyError)) throw error
    this.#reply.error(error.message)
    this.#finish(command, request, database)
  }

  #finish(command: CommandEntry, request: Request, database: number): void {
    const context = this.#context
    const sequence = this.#sequence
    if (this.#reply.failure !== undefined) {
      const what = `(${command.name}) cannot be done again: ${this.#reply.failure}`
      if (!this.#isVersion1 || command.spec.keys.length === 0) throw refused(sequence, what)
      // Version 1 recorded database numbers modulo 256, so an intact journal can hold effects that fail.
      return this.#quarantine(command, request, database, `Journal record ${sequence} of version 1 ${what}`)
    }
    context.output.countIndexCopies(command, request)
    context.settle(false)
  }
}

function refused(sequence: number, what: string): CorruptionError {
  return new CorruptionError(
    `Journal record ${sequence} ${what}. The journal was written by another version, or data and journal do not ` +
      'belong together.',
  )
}

/** Makes `request` a view of one complete RESP array of bulk strings; false when `bytes` is not exactly that. */
export function viewCommand(request: Request, bytes: Buffer): boolean {
  return parseOne(bytes, 0, request) === bytes.length
}

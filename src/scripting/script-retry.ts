// Lets a script wait for a cold read off the main thread: it is aborted, and runs again from its start after the fetch.
//
// Invariant: a run is aborted only while nobody could tell that it took place. The attempt stays armed exactly that
// long, so any change to the data ends it as well.

import type { Clock } from 'millrace-shared/clock'
import { assert } from '../base/assert.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { CommandRunner } from '../exec/command-runner.js'
import { ReplyWait } from '../exec/clients/reply-budget.js'
import type { ClientSession } from '../exec/clients/session.js'
import type { Request } from '../resp/request.js'
import { PageMiss } from '../storage/cache/page-misses.js'

/** Each run repeats the work of the one before, so a long script reads for itself instead. */
const COMMANDS_MAX = 256
const REPEATED_MS_MAX = 50
/** Besides data commands, these leave no trace outside the script. */
const HARMLESS = new Set(['time', 'select', 'ping', 'echo'])

export class ScriptRetry {
  /** What the aborted run has missed. */
  miss: PageMiss | undefined = undefined
  readonly #runner: CommandRunner
  readonly #clock: Clock
  /** The commands of this run and their times, which are counted once the run can no longer be aborted. */
  readonly #called: CommandEntry[] = []
  readonly #calledUs: number[] = []
  #calls = 0
  #runs = 1
  /** What its commands have replied, all of which it may return. */
  #replyBytes = 0
  /** The client uses tracking, so a read registers the script's keys for invalidation and rules out an abort. */
  #isTracked = false

  constructor(runner: CommandRunner, clock: Clock) {
    this.#runner = runner
    this.#clock = clock
  }

  begin(client: ClientSession): void {
    this.#calls = this.#replyBytes = 0
    this.#runs = (client.retried?.attempts ?? 0) + 1
    this.#isTracked = client.tracking !== undefined
  }

  /** The script has done something that must not be repeated. */
  forbid(): void {
    this.#runner.keyspace.rows.misses.disarm()
  }

  /** As CommandRunner.callUntimed(), but undefined when the script must be aborted. */
  call(command: CommandEntry, session: ClientSession, request: Request): boolean | undefined {
    const runner = this.#runner
    const { lookups, rows } = runner.keyspace
    const { misses } = rows
    if (misses.armed && this.#calls < COMMANDS_MAX && (command.isData || HARMLESS.has(command.name))) {
      lookups.beginCall()
      const outcome = runner.callUntimed(command, session, request)
      if (!(outcome instanceof PageMiss)) {
        // A failed command is already counted in the statistics, so the run must not be repeated.
        if (outcome || this.#isTracked) this.forbid()
        const wait = runner.replies.waitFor((this.#replyBytes += session.reply.position))
        return wait !== undefined && this.#mayAbort ? void (this.miss = wait) : outcome
      }
      if ((outcome.rows.length > 0 || outcome instanceof ReplyWait) && this.#mayAbort) return void (this.miss = outcome)
      lookups.rollBackCall()
    }
    // The command may show the statistics, or publish a message that must follow the held events.
    this.forbid()
    this.#countHeld()
    lookups.publish()
    return runner.callUntimed(command, session, request) === true
  }

  /** Counts a command that the script has called. */
  count(command: CommandEntry, us: number, failed: boolean): void {
    if (!this.#runner.keyspace.rows.misses.armed) return this.#runner.accounting.called(command, us, failed)
    assert(!failed, 'a script is not aborted after an error')
    this.#called[this.#calls] = command
    this.#calledUs[this.#calls++] = us
  }

  /** Call after the run. After 'aborted', the script's command is suspended and must return. */
  end(): 'complete' | 'aborted' {
    const { miss } = this
    if (miss === undefined) {
      this.#countHeld()
      return 'complete'
    }
    this.miss = undefined
    this.#calls = 0
    this.#runner.keyspace.rows.misses.suspend(miss)
    return 'aborted'
  }

  #countHeld(): void {
    for (let i = 0; i < this.#calls; i++) this.#runner.accounting.called(this.#called[i], this.#calledUs[i], false)
    this.#calls = 0
  }

  get #mayAbort(): boolean {
    const { context } = this.#runner
    return !context.recordIsOpen && (this.#clock.nowMs() - context.nowMs) * this.#runs <= REPEATED_MS_MAX
  }
}

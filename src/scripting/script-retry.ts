// Lets a script wait for a cold read off the main thread: it is aborted, and runs again from its start after the fetch.
//
// Invariant: a run is aborted only while nobody could tell that it took place. PageMisses stays armed exactly that
// long, so any change to the data ends it as well.

import type { Clock } from '../base/clock.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { CommandRunner } from '../exec/command-runner.js'
import type { ClientSession } from '../exec/clients/session.js'
import type { Request } from '../resp/request.js'
import { PageMiss } from '../storage/cache/page-misses.js'

/** Each run repeats the work of the one before, so a long script reads for itself instead. */
const COMMANDS_MAX = 256
const REPEATED_MS_MAX = 50
/** Besides data commands, these leave no trace outside the script. */
const HARMLESS = new Set(['time', 'select', 'ping', 'echo'])

export type RetryRunner = Pick<CommandRunner, 'context' | 'accounting' | 'callUntimed' | 'keyspace'>

export class ScriptRetry {
  /** What the aborted run has missed. */
  miss: PageMiss | undefined = undefined
  readonly #runner: RetryRunner
  readonly #clock: Clock
  /** The commands of this run, while it may be aborted. */
  readonly #called: CommandEntry[] = []
  #runs = 1

  constructor(runner: RetryRunner, clock: Clock) {
    this.#runner = runner
    this.#clock = clock
  }

  begin(client: ClientSession): void {
    this.#runs = (client.cold?.attempts ?? 0) + 1
    if (this.#called.length > 0) this.#called.length = 0
  }

  /** The script has done something that must not be repeated. */
  forbid(): void {
    this.#runner.keyspace.rows.misses.disarm()
  }

  /** As CommandRunner.callUntimed(), but undefined when the script must be aborted. */
  call(command: CommandEntry, session: ClientSession, request: Request): boolean | undefined {
    const runner = this.#runner
    const { keyspace } = runner
    const { misses } = keyspace.rows
    if (misses.armed && (this.#called.length === COMMANDS_MAX || !(command.isData || HARMLESS.has(command.name))))
      this.forbid()
    if (!misses.armed) return runner.callUntimed(command, session, request) === true
    const [hits, lookupMisses] = [keyspace.hits, keyspace.misses]
    misses.kept = undefined
    const outcome = runner.callUntimed(command, session, request)
    if (!(outcome instanceof PageMiss)) {
      // Its error is in the statistics.
      if (outcome) this.forbid()
      else this.#called.push(command)
      return outcome
    }
    if (outcome.rows.length > 0 && this.#mayAbort) return void (this.miss = outcome)
    keyspace.hits = hits
    keyspace.misses = lookupMisses
    this.forbid()
    return runner.callUntimed(command, session, request) === true
  }

  /** After the run. @throws PageMiss if it was aborted */
  end(): void {
    const { miss } = this
    if (miss === undefined) return
    this.miss = undefined
    for (const command of this.#called) this.#runner.accounting.uncalled(command)
    throw miss
  }

  get #mayAbort(): boolean {
    const { context } = this.#runner
    return !context.recordIsOpen && (this.#clock.nowMs() - context.nowMs) * this.#runs <= REPEATED_MS_MAX
  }
}

// A CommandContext for tests of commands: a real keyspace over rows in memory, a real reply writer, a clock that stands
// still. What a command did beside its reply is kept in lists.

import { FakeClock } from 'millrace-shared/clock'
import { effectAsCommands } from '../../src/commands/queue/redis-effects.js'
import { Config } from '../../src/config/config.js'
import { ReplyError } from '../../src/base/errors.js'
import { Args } from '../../src/commands/table/args.js'
import type { CommandContext, Transaction, Wait } from '../../src/commands/table/context.js'
import type { Server } from '../../src/commands/table/server.js'
import type { Session } from '../../src/commands/table/session.js'
import type { CommandSpec } from '../../src/commands/table/spec.js'
import { CommandTable } from '../../src/commands/table/table.js'
import { requestOf } from '../../src/resp/request.js'
import type { LongReply } from '../../src/commands/shared/long-reply.js'
import type { Request } from '../../src/resp/request.js'
import { ReplyWriter } from '../../src/resp/reply-writer.js'
import { StepRun } from '../../src/storage/cache/step-run.js'
import type { EffectArgument } from '../../src/storage/wal/effects.js'
import { effectWords } from './effect-words.js'
import { AMPLE_DISK } from './ample-disk.js'
import { STANDALONE } from './standalone.js'
import { fixtureForm, MemoryRows } from './memory-rows.js'
import { withQueues } from '../../src/commands/queue/queues-of.js'
import { Keyspace } from '../../src/keyspace/keyspace.js'
import type { Database } from '../../src/keyspace/keyspace.js'

export type FakeArgument = Buffer | string | number | bigint

export class FakeContext implements CommandContext {
  readonly clock = new FakeClock(1_700_000_000_000)
  readonly rows = new MemoryRows(undefined, fixtureForm.packedMaxBytes)
  readonly config = new Config()
  readonly keyspace = new Keyspace({ rows: this.rows, databases: 16, clock: this.clock, extend: withQueues })
  readonly reply = new ReplyWriter()
  readonly session = { databaseIndex: 0, protocol: 2, account: { name: 'default', unrestricted: true } } as Session
  readonly server = {
    clock: this.clock,
    config: this.config,
    keyspace: this.keyspace,
    durability: AMPLE_DISK,
    replication: STANDALONE,
    followers: { size: 0 },
  } as unknown as Server
  readonly transaction = {} as Transaction
  readonly table: CommandTable
  request: Request = requestOf(['PING'])
  settings: CommandContext['settings'] = this.config.values
  replaying = false
  isTopLevel = true
  isWoken = false
  mayStream = false
  get replyRoom(): number {
    return this.mayStream ? 1 << 30 : Infinity
  }

  /** What the journal would hold of the last command: one text per effect, '<database>:' before it unless that is 0. */
  effects: string[] = []
  /** Keys that the last command touched, '*' for a whole database. */
  touches: string[] = []
  /** '<event> <key>' of the last command. */
  notices: string[] = []
  /** Set when the last command waits. */
  wait: Wait | undefined

  #changed = false
  #awaited: { run: StepRun; promise: Promise<unknown> } | undefined

  constructor(commands: readonly CommandSpec<never>[]) {
    this.table = new CommandTable(commands)
  }

  /** What a client that takes everything at once receives. */
  reserveReply(): void {}

  reserveSnapshot(): void {}

  stream(rest: LongReply): void {
    while (rest.write(this.reply, Infinity)) continue
    rest.close()
  }

  get db(): Database {
    return this.keyspace.database(this.session.databaseIndex)
  }

  get nowMs(): number {
    return this.clock.nowMs()
  }

  /** Runs a command and returns its reply's bytes as latin1 text; '' when it waits. */
  ask(...args: readonly FakeArgument[]): string {
    this.#begin(requestOf(args))
    const command = this.table.lookup(this.request)
    if (command === undefined) this.reply.error(this.table.unknownText(this.request))
    else if (!command.takes(args.length))
      this.reply.error(`ERR wrong number of arguments for '${command.name}' command`)
    else {
      this.#answering(() => {
        const steps = command.spec.run(this, command.spec.parse(new Args(this.request, command.argsAt)) as never)
        if (steps !== undefined) this.#run(new StepRun(steps, this.rows.attempt))
      })
    }
    if (this.#changed && this.effects.length === 0) this.effects.push(wordsOf(this.request))
    return this.#taken()
  }

  #run(run: StepRun): void {
    for (let wait = run.begin(); !run.isDone; wait = run.advance()) {
      if (wait instanceof Promise) return void (this.#awaited = { run, promise: wait })
    }
  }

  /** Runs a command that waits for a promise, and gives its reply. */
  async askAndWait(...args: readonly FakeArgument[]): Promise<string> {
    this.#awaited = undefined
    const first = this.ask(...args)
    if (this.#awaited === undefined) throw new Error(`${args.join(' ')} answered at once: ${first}`)
    const { run, promise } = this.#awaited
    await promise.then(
      value => this.#answering(() => run.resume(value)),
      error => this.#answering(() => run.fail(error)),
    )
    return this.#taken()
  }

  /** Lets `wait` look at `key`; the reply's bytes, or undefined when it goes on waiting. */
  serve(wait: Wait, key: string): string | undefined {
    this.#begin(requestOf(['WAKE-UP']))
    let served = false
    this.#answering(() => {
      served = wait.serve(this, key)
    })
    const text = this.#taken()
    return served ? text : undefined
  }

  #begin(request: Request): void {
    this.request = request
    this.reply.protocol = this.session.protocol
    this.keyspace.nowMs = this.clock.nowMs()
    this.effects = []
    this.touches = []
    this.notices = []
    this.wait = undefined
    this.#changed = false
  }

  #answering(run: () => void): void {
    const start = this.reply.position
    try {
      run()
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error
      this.reply.truncate(start)
      this.reply.error(error.message)
    }
  }

  #taken(): string {
    return Buffer.concat(this.reply.take()).toString('latin1')
  }

  changed(): void {
    this.#changed = true
  }
  changedSession(): void {}
  reserveMemory(): void {}

  building<T>(build: (check: () => void) => T): T {
    return build(() => undefined)
  }
  reserveEffects(): void {}
  reserveOutput(): void {}

  reserveSideEffect(): boolean {
    return true
  }
  sideEffect(): void {}
  noteMember(): void {}
  settlePrefixes(): void {}
  journalRequest(): void {}
  syncBeforeReply(): void {}
  waitsOn(): Wait[] {
    return []
  }
  firstWaitOn(): undefined {}
  /** Outcomes are listed as the commands that a follower receives. */
  effect(...args: EffectArgument[]): void {
    this.#changed = true
    const words = effectWords(args)
    const database = this.session.databaseIndex
    for (const command of effectAsCommands(requestOf(words)) ?? [words]) {
      this.effects.push((database === 0 ? '' : `${database}:`) + textOf(command))
    }
  }
  signalModified(key: string): void {
    this.touches.push(key)
  }
  wake(key: string): void {
    this.touches.push(`wake ${key}`)
  }
  signalAllModified(): void {
    this.touches.push('*')
  }
  flushed(): void {}
  inDatabase(): never {
    throw new Error('a fake context has one database')
  }
  notify(_kind: string, event: string, key: string): void {
    this.notices.push(`${event} ${key}`)
  }
  get mayBlock(): boolean {
    return this.isTopLevel
  }

  block(wait: Wait): void {
    this.wait = wait
  }
}

function wordsOf(request: Request): string {
  const words: string[] = []
  for (let i = 0; i < request.argc; i++) words.push(request.text(i))
  return textOf(words)
}

function textOf(args: readonly FakeArgument[]): string {
  return args.map(arg => (Buffer.isBuffer(arg) ? arg.toString('latin1') : String(arg))).join(' ')
}

// What a running script asks for: commands, and the services of the `redis` table. Each request lies in the wire buffer
// as RESP, the answer is written into the reply buffer as RESP.
//
// Invariants: (1) nothing is thrown into the interpreter; (2) a command runs here as it would for a client, through the
// executor, inside the record of the script.

import { createHash } from 'node:crypto'
import { ReplyError, replyErrors } from '../base/errors.js'
import type { Log } from '../base/log.js'
import { printable } from '../base/printable.js'
import { allocate } from '../base/allocation.js'
import type { LibraryFunction } from '../commands/table/scripts.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandTable, CommandEntry } from '../commands/table/table.js'
import { ABORT, Service, Verdict } from '../native/lua.js'
import type { LuaState } from '../native/lua.js'
import { InternTable } from '../resp/intern-table.js'
import { Request } from '../resp/request.js'
import { parseOne } from '../resp/request-parser.js'
import type { ClientReply } from '../exec/clients/client-reply.js'
import type { PopHints } from './pop-hints.js'
import type { ScriptRetry } from './script-retry.js'
import { flagOf } from './script-shebang.js'
import type { ScriptRun } from '../exec/script-overdraft.js'
import type { ClientSession } from '../exec/clients/session.js'
import { sizeRefusal, UNCHECKED_REQUEST_BYTES } from '../exec/request-size.js'
import type { Executor } from '../exec/executor.js'

/** What the calls need of the executor. */
export interface CallHost {
  readonly executor: Executor
  readonly retry: ScriptRetry
  readonly hints: PopHints
  readonly table: CommandTable
  readonly log: Log | undefined
  /** Counts a command that was refused. */
  rejected(command: CommandEntry): void
  /** The script has been running for longer than busy-reply-threshold; asked again and again. */
  busy(): number
}

export interface Registered extends LibraryFunction {
  readonly kind: 'function'
  readonly reference: number
  /** See LuaState.isStateless(). Known once its library is loaded. */
  isStateless?: boolean
}

/** redis.log() cuts a message off here. */
const LOG_BYTES_MAX = 64 * 1024

const UNKNOWN = 'ERR Unknown Redis command called from script'
const INVALID_CHECK = 'ERR Invalid command passed to redis.acl_check_cmd()'

export class ScriptCalls {
  /** Set for the time of a run. */
  readonly rules: ScriptRun = {
    script: this,
    flags: undefined,
    readOnly: false,
    outOfMemory: false,
    wrote: false,
    mayCallAll: false,
  }
  /** Takes what a library registers while it is loaded. @throws ReplyError */
  register: ((one: Registered) => void) | undefined

  readonly session: ClientSession
  /** The client that runs the script; its rules are the script's. */
  #caller: ClientSession | undefined
  readonly #host: CallHost
  /** Uses the interpreter's ArgumentIndex instead of parsing. */
  readonly #indexed = new Request()
  /** The present request: that one, or a parsed one with more arguments. */
  #request = this.#indexed
  readonly #reply: ClientReply
  #state!: LuaState
  /** The last command, until its time is known: the interpreter measures that, apart from the script's own time. */
  #uncounted: CommandEntry | undefined = undefined
  #hasFailed = false
  /** Flags that make a command of the running script need all checks. */
  #forbidden = 0

  constructor(host: CallHost, session: ClientSession) {
    this.#host = host
    this.session = session
    this.#reply = session.reply
  }

  /** A run begins. */
  set caller(caller: ClientSession) {
    this.#caller = caller
    this.session.account = caller.account
    this.session.ordinaryInRun = caller.ordinaryInRun
    this.#forbidden = Flag.NoScript | (this.rules.readOnly ? Flag.Write | Flag.MayReplicate : 0)
    this.#state.slowUs = this.#host.executor.runner.accounting.slowUs
  }

  attach(state: LuaState): void {
    this.#state = state
    const { starts, lengths, internIds, internKnown } = state.argumentIndex
    Object.assign(this.#indexed, { starts, lengths, internTable: new InternTable(internIds, internKnown) })
  }

  /** See Serve in src/native/lua.ts. */
  serve(service: number, used: number): number | Buffer {
    if (service === Service.Slow) return this.#noteSlow()
    this.#count()
    if (service === Service.Busy) return this.#busy()
    if (this.#host.retry.miss !== undefined) return ABORT
    const reply = this.#reply
    reply.restartIn(this.#state.reply)
    try {
      this.#readRequest(used)
      if (this.#host.table.renames !== undefined) this.#translate(service)
      if (used > UNCHECKED_REQUEST_BYTES) this.#checkSize()
      if (service === Service.Command) this.#command()
      else this.#serve(service)
    } catch (error) {
      this.#answerError(error)
    }
    if (this.#host.retry.miss !== undefined) return ABORT
    const bytes = reply.contiguousBytes
    return bytes > 0 ? bytes : this.#fallbackAnswer(bytes)
  }

  #translate(service: number): void {
    if (service !== Service.Command && service !== Service.AclCheck) return
    const request = this.#host.table.renames!.translate(this.#request)
    if (request === undefined) throw new ReplyError(replyErrors.noMemory)
    this.#request = request
  }

  #checkSize(): void {
    const refusal = sizeRefusal(this.#request)
    if (refusal !== undefined) throw new ReplyError(refusal)
  }

  #answerError(error: unknown): void {
    this.#host.retry.forbid()
    const reply = this.#reply
    reply.restartIn(this.#state.reply)
    if (error instanceof ReplyError) reply.error(error.message)
    else reply.error(`ERR internal error: ${error instanceof Error ? error.message : String(error)}`)
  }

  #fallbackAnswer(contiguousBytes: number): number | Buffer {
    if (contiguousBytes < 0) return this.#joinedReply()
    // The server is stopping over a defect: what the script gets no longer matters, but it must be a reply.
    this.#reply.error('ERR internal error')
    return this.#reply.contiguousBytes
  }

  #joinedReply(): number | Buffer {
    try {
      const joined = allocate(this.#reply.position)
      let at = 0
      for (const chunk of this.#reply.take()) at += chunk.copy(joined, at)
      return joined
    } catch (error) {
      this.#answerError(error)
      return this.#reply.contiguousBytes
    }
  }

  /** A run is over, and its result has been taken: forgets what was large. */
  end(): void {
    this.#count()
    this.#state.shrink()
    this.#request = this.#indexed
    this.#indexed.buffer = this.#state.wire
  }

  #count(): void {
    if (this.#uncounted === undefined) return
    this.#host.retry.count(this.#uncounted, this.#state.commandUs, this.#hasFailed)
    this.#uncounted = undefined
  }

  #noteSlow(): number {
    const { accounting, context } = this.#host.executor.runner
    const command = this.#uncounted
    this.#host.retry.forbid()
    if (command !== undefined)
      accounting.noteIfSlow(command, this.session, this.#request, this.#state.commandUs, context.nowMs)
    return 0
  }

  #readRequest(bytes: number): void {
    const { argc, wire } = this.#state
    const request = argc > this.#indexed.starts.length ? new Request(argc) : this.#indexed
    // Storing a reference costs a write barrier, even if it does not change.
    if (this.#request !== request) this.#request = request
    if (request !== this.#indexed) return void parseOne(wire, 0, request, bytes)
    request.argc = argc
    if (request.buffer !== wire) request.buffer = wire
    request.to = bytes
  }

  #busy(): number {
    this.#host.retry.forbid()
    try {
      return this.#host.busy()
    } catch {
      return Verdict.Kill
    }
  }

  #command(): void {
    const request = this.#request
    const command = this.#lookUp(request)
    const isOrdinary =
      command !== undefined &&
      (command.flags & this.#forbidden) === 0 &&
      this.#host.executor.admission.admitsAtOnce(this.session, command, request)
    const refusal = isOrdinary ? undefined : this.#refusal(command)
    if (refusal !== undefined) {
      this.#host.retry.forbid()
      if (command !== undefined) this.#host.rejected(command)
      this.#reply.error(refusal)
      return
    }
    if ((command!.flags & Flag.Write) !== 0) this.rules.wrote = true
    if (this.#host.hints.isWatching) this.#host.hints.observe(this.#host.executor.runner.context.db, command!, request)
    this.#host.executor.runner.context.memory.luaBytes = this.#state.bytes
    const hasFailed = this.#host.retry.call(command!, this.session, request)
    if (hasFailed === undefined) return
    this.#hasFailed = hasFailed
    this.#uncounted = command
  }

  #lookUp(request: Request): CommandEntry | undefined {
    const name = request.interned(0)
    if (name?.command !== undefined) return name.command as CommandEntry
    const command = this.#host.table.lookup(request)
    if (name !== undefined && command?.parent === undefined && command?.children === undefined) name.command = command
    return command
  }

  #refusal(command: CommandEntry | undefined): string | undefined {
    if (command === undefined || (command.flags & Flag.Internal) !== 0) return UNKNOWN
    const { session, rules } = this
    return this.#host.executor.admission.scriptRefusal(session, this.#caller ?? session, command, this.#request, rules)
  }

  #serve(service: number): void {
    const request = this.#request
    const reply = this.#reply
    switch (service) {
      case Service.Sha1:
        reply.latin1(createHash('sha1').update(request.bytes(0)).digest('hex'))
        return
      case Service.Log:
        this.#log(request.text(0), printable(request.bytes(1).toString('utf8', 0, LOG_BYTES_MAX)))
        reply.ok()
        return
      case Service.Protocol:
        this.session.protocol = request.text(0) === '3' ? 3 : 2
        reply.ok()
        return
      case Service.AclCheck:
        this.#checkAcl()
        return
      case Service.Register:
        this.#register()
        return
      default:
        throw new ReplyError(replyErrors.syntax)
    }
  }

  #log(level: string, text: string): void {
    this.#host.retry.forbid()
    const log = this.#host.log
    if (level === '3') log?.warning(text)
    else if (level === '2') log?.notice(text)
    else log?.debug(text)
  }

  /** Whether the script may call the command; nothing is noted in ACL LOG. */
  #checkAcl(): void {
    const command = this.#lookUp(this.#request)
    if (command === undefined || (command.flags & Flag.Internal) !== 0) throw new ReplyError(INVALID_CHECK)
    const { account } = this.session
    if (account.unrestricted || account.check(command, this.#request) === undefined) this.#reply.integer(1)
    else this.#reply.nullBulk()
  }

  #register(): void {
    const request = this.#request
    let flags = 0
    for (let i = 4; i < request.argc; i++) {
      const flag = flagOf(request.text(i))
      if (flag === undefined) throw new ReplyError('ERR unknown flag given')
      flags |= flag
    }
    const name = request.text(0)
    const description = request.text(2) === '1' ? request.text(3) : undefined
    this.register?.({ kind: 'function', name, reference: Number(request.text(1)), description, flags })
    this.#reply.ok()
  }
}

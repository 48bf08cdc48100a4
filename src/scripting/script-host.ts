// Runs scripts and functions: finds or compiles the code, decides whether it may run, runs it inside the running
// command and writes what it returned. Everything a script does is one journal record, under one frozen clock, and
// nobody is served in between.
//
// The interpreter is opened at the first need, so that servers without scripts do not pay for it.

import { createHash } from 'node:crypto'
import type { Clock } from 'millrace-shared/clock'
import { ReplyError } from '../base/errors.js'
import type { Log } from '../base/log.js'
import { humanBytes } from '../commands/server/memory-figures.js'
import { ScriptFlag } from '../commands/table/scripts.js'
import type { Library, RunningScript, ScriptCaller, Scripts } from '../commands/table/scripts.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandTable, CommandEntry } from '../commands/table/table.js'
import { LuaState, Verdict } from '../native/lua.js'
import type { LuaFailure } from '../native/lua.js'
import { BY_REFERENCE_BYTES } from '../resp/output-chunks.js'
import type { Request } from '../resp/request.js'
import { requireEntries } from '../base/working-memory.js'
import type { ExecContext } from '../exec/context.js'
import { FunctionLibraries } from './function-libraries.js'
import { MASTER_DOWN } from '../commands/table/replication.js'
import { ScriptCache, type CachedScript } from './script-cache.js'
import { ScriptCalls } from './script-calls.js'
import type { CallHost } from './script-calls.js'
import { PopHints } from './pop-hints.js'
import { ReplyHistory } from './reply-history.js'
import { ScriptRetry } from './script-retry.js'
import { scriptSession } from './script-session.js'
import { readScriptHeader } from './script-shebang.js'
import type { ClientSession } from '../exec/clients/session.js'
import type { PageMiss } from '../storage/cache/page-misses.js'
import type { ServerStats } from '../metrics/stats.js'
import type { Executor } from '../exec/executor.js'

export interface ScriptParts {
  readonly executor: Executor
  readonly table: CommandTable
  readonly stats: ServerStats
  readonly log: Log | undefined
  readonly clock: Clock
  /** Scripts have getfenv, setfenv and newproxy. */
  readonly deprecatedApi: boolean
  /** redis.REDIS_VERSION_NUM. */
  readonly versionNumber: number
  /** Brings what other clients have sent to the executor, without the event loop. */
  readonly pollNow: () => void
}

/** Bound of all that Lua holds. A script that wants more gets "not enough memory". */
const LUA_BYTES_MAX = 1024 * 1024 * 1024
/** A run that leaves this much more is collected at once, since the checkpoint of its changes may need the memory. */
const COLLECTED_BYTES_MIN = 32 * 1024 * 1024
/** Arguments of EVAL and FCALL in front of the keys: name, script, number of keys. */
const LEADING_ARGUMENTS = 3
const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.'
const NO_LUA = 'ERR not enough memory to start the Lua interpreter'
const WRITES_BY_RO = 'ERR Can not execute a script with write flag using *_ro command.'
const OUT_OF_MEMORY = "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"
const NOT_BUSY = 'NOTBUSY No scripts in execution right now.'
const BUSY_SCRIPT = 'BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.'
const BUSY_FUNCTION = 'BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.'
const UNKILLABLE =
  'UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script ' +
  'termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.'

/** What runs: a script, or a function of a library. */
interface Code {
  readonly kind: 'script' | 'function'
  readonly name: string
  readonly reference: number
  /** Undefined for a script without a shebang. */
  readonly flags: number | undefined
  /** Of a function. A script has no way to keep state. */
  readonly isStateless?: boolean
}

/** The run under way. */
interface Run {
  code: Code
  client: ClientSession
  request: Request
  /** It has passed busy-reply-threshold, and other clients are being answered. */
  busy: boolean
  killed: boolean
}

export class ScriptHost implements Scripts {
  readonly #parts: ScriptParts
  readonly #calls: ScriptCalls
  readonly #retry: ScriptRetry
  readonly #replies: ReplyHistory
  readonly #hints = new PopHints()
  readonly #libraries: FunctionLibraries
  readonly #cache = new ScriptCache()
  #state: LuaState | undefined
  #thresholdMs = 0
  #run: Run | undefined
  /** Reused, because storing a new object in an old one costs a write barrier. */
  #lastRun: Run | undefined

  constructor(parts: ScriptParts) {
    this.#parts = parts
    const { executor } = parts
    this.#retry = new ScriptRetry(executor.runner, parts.clock)
    this.#replies = new ReplyHistory(executor.runner.replies)
    const host: CallHost = {
      executor,
      retry: this.#retry,
      hints: this.#hints,
      table: parts.table,
      log: parts.log,
      rejected: command => parts.stats.of(command.index, command.name).rejectedCalls++,
      busy: () => this.#busy(),
    }
    this.#calls = new ScriptCalls(host, scriptSession(executor))
    this.#libraries = new FunctionLibraries(this.#calls)
  }

  /** busy-reply-threshold. */
  set thresholdMs(ms: number) {
    this.#thresholdMs = ms
    if (this.#state !== undefined) this.#state.thresholdMs = ms
  }

  // --- scripts

  evaluate(ctx: ScriptCaller, keys: number, readOnly: boolean): void {
    const { request } = ctx
    const source = request.text(1)
    const script = this.#cache.bySource.get(source) ?? this.#compile(source, request.bytes(1), true)
    this.#cache.markUsed(script)
    this.#start(ctx, script, keys, readOnly)
  }

  evaluateSha(ctx: ScriptCaller, keys: number, readOnly: boolean): void {
    const script = this.#cache.byDigest.at(ctx.request.buffer, ctx.request.starts[1])
    if (script === undefined) throw new ReplyError(NO_SCRIPT)
    this.#cache.markUsed(script)
    this.#start(ctx, script, keys, readOnly)
  }

  load(source: Buffer): string {
    const text = source.latin1Slice()
    const script = this.#cache.bySource.get(text) ?? this.#compile(text, source, false)
    this.#cache.pin(script)
    return script.name
  }

  knows(sha: string): boolean {
    return this.#cache.byDigest.get(sha) !== undefined
  }

  flush(): void {
    for (const { reference } of this.#cache.bySource.values()) this.#state!.drop(reference)
    this.#cache.clear()
    this.#state?.collect()
  }

  get scriptCount(): number {
    return this.#cache.bySource.size
  }

  get memoryBytes(): number {
    return this.#state?.bytes ?? 0
  }

  /** Fields of INFO by Redis' name. */
  infoFields(): Record<string, string | number> {
    const bytes = this.memoryBytes
    const libraries = this.#libraries.all
    return {
      used_memory_lua: bytes,
      used_memory_lua_human: humanBytes(bytes),
      used_memory_vm_eval: bytes,
      used_memory_vm_total: bytes,
      used_memory_vm_total_human: humanBytes(bytes),
      number_of_cached_scripts: this.#cache.bySource.size,
      evicted_scripts: this.#parts.stats.evictedScripts,
      number_of_libraries: libraries.length,
      number_of_functions: libraries.reduce((sum, { functions }) => sum + functions.length, 0),
    }
  }

  #compile(source: string, bytes: Buffer, evictable: boolean): CachedScript {
    requireEntries(this.scriptCount, 1)
    const header = readScriptHeader(source)
    const reference = this.#open().compile(bytes.subarray(header.codeAt), 'script')
    if (typeof reference === 'string') {
      throw new ReplyError(`ERR Error compiling script (new function): ${reference}`)
    }
    const sha = createHash('sha1').update(bytes).digest('hex')
    const script: CachedScript = { kind: 'script', name: sha, reference, flags: header.flags, source, lastUse: 0 }
    const evicted = this.#cache.add(script, evictable)
    if (evicted !== undefined) {
      this.#open().drop(evicted.reference)
      this.#parts.stats.evictedScripts++
    }
    return script
  }

  // --- functions

  call(ctx: ScriptCaller, keys: number | ReplyError, readOnly: boolean): void {
    this.#adopt(ctx)
    const found = this.#libraries.find(ctx.request.text(1))
    if (found === undefined) throw new ReplyError('ERR Function not found')
    if (typeof keys !== 'number') throw keys
    this.#start(ctx, found, keys, readOnly)
  }

  loadLibrary(ctx: ScriptCaller, code: Buffer, replace: boolean): string {
    this.#libraries.adopt(ctx.keyspace.libraries, this.#open())
    return this.#libraries.load(code, replace, ctx.replaying)
  }

  deleteLibrary(ctx: ScriptCaller, name: string): void {
    this.#adopt(ctx)
    this.#libraries.delete(name)
  }

  flushLibraries(ctx: ScriptCaller): void {
    this.#libraries.flush(ctx.keyspace.libraries)
    this.#state?.collect()
  }

  restoreLibraries(ctx: ScriptCaller, codes: readonly Buffer[], policy: 'flush' | 'append' | 'replace'): void {
    this.#libraries.adopt(ctx.keyspace.libraries, this.#open())
    this.#libraries.restore(codes, policy, ctx.replaying)
  }

  libraries(ctx: ScriptCaller): readonly Library[] {
    this.#adopt(ctx)
    return this.#libraries.all
  }

  /** Loads what the store holds, at the first need after a start. */
  #adopt(ctx: ScriptCaller): void {
    const kept = ctx.keyspace.libraries
    if (!this.#libraries.isLoaded(kept)) this.#libraries.adopt(kept, this.#open())
  }

  /** See Scripts. What has no flags of its own, or is not known, is checked when it runs. */
  commandFlags(command: CommandEntry, request: Request): number {
    const own = this.#declaredFlags(command.name, request.argc > 1 ? request.text(1) : '')
    if (own === undefined) return command.flags
    return (command.flags & ~(Flag.Write | Flag.MayReplicate)) | ((own & ScriptFlag.NoWrites) === 0 ? Flag.Write : 0)
  }

  #declaredFlags(command: string, argument: string): number | undefined {
    if (command.startsWith('fcall')) return this.#libraries.find(argument)?.flags
    if (command.startsWith('evalsha')) return this.#cache.byDigest.get(argument)?.flags
    try {
      return readScriptHeader(argument).flags
    } catch (error) {
      if (error instanceof ReplyError) return undefined
      throw error
    }
  }

  // --- running

  #open(): LuaState {
    if (this.#state !== undefined) return this.#state
    const serve = (service: number, used: number): number | Buffer => this.#calls.serve(service, used)
    const state = LuaState.open(serve, LUA_BYTES_MAX, this.#parts.deprecatedApi, this.#parts.versionNumber)
    if (state === undefined) throw new ReplyError(NO_LUA)
    this.#calls.attach(state)
    state.thresholdMs = this.#thresholdMs
    this.#state = state
    return state
  }

  #start(ctx: ScriptCaller, code: Code, keys: number, readOnly: boolean): void {
    // Only where scripts may call everything: there is one interpreter.
    if (this.#run !== undefined) throw new ReplyError('ERR a script cannot run inside another')
    const { flags } = code
    const { executor } = this.#parts
    executor.server.cluster?.router.beginScript(ctx.session, ctx.request, keys, flags)
    if (executor.server.replication.refusesStale && ((flags ?? 0) & ScriptFlag.AllowStale) === 0) {
      throw new ReplyError(MASTER_DOWN)
    }
    const outOfMemory = executor.runner.outOfMemory
    if (flags !== undefined && (flags & ScriptFlag.NoWrites) === 0) {
      const fault = executor.admission.writeFault()
      if (fault !== undefined) throw new ReplyError(fault)
      if (readOnly) throw new ReplyError(WRITES_BY_RO)
      if (outOfMemory && (flags & ScriptFlag.AllowOom) === 0) throw new ReplyError(OUT_OF_MEMORY)
    }
    const { db, request, keyspace } = executor.runner.context
    const { attempt, misses } = keyspace.rows
    this.#replies.reserve(code)
    const requestHinted = (): PageMiss | undefined =>
      this.#hints.request(code, { db, request, at: LEADING_ARGUMENTS, count: keys })
    if (misses.isCold && misses.waitsFor(requestHinted)) return
    const { blockingCount } = attempt.reads
    const { rules } = this.#calls
    this.#calls.rules.script = code
    rules.flags = flags
    rules.readOnly = readOnly || (flags !== undefined && (flags & ScriptFlag.NoWrites) !== 0)
    rules.outOfMemory = outOfMemory
    this.#calls.rules.wrote = false
    const errors = this.#parts.stats.totalErrorReplies
    const luaBytes = this.memoryBytes
    const result = this.#runInside(executor.runner.context, code, keys)
    this.#hints.ended(code, attempt.reads.blockingCount > blockingCount)
    const failed = typeof result !== 'number' && result.counted
    if (!failed) executor.runner.context.caughtErrors += this.#parts.stats.totalErrorReplies - errors
    if (typeof result === 'number' && this.#retry.miss === undefined) this.#answer(ctx, code, result)
    this.#calls.end()
    if (this.memoryBytes - luaBytes > COLLECTED_BYTES_MIN) this.#state!.collect()
    if (this.#retry.end() === 'complete' && typeof result !== 'number') this.#fail(ctx, code, result)
  }

  /** Runs the code in the script's session and brings back the caller's context. */
  #runInside(context: ExecContext, code: Code, keys: number): number | LuaFailure {
    const { session, reply, request, db, isTopLevel } = context
    const script = this.#calls.session
    script.databaseIndex = db.index
    script.protocol = 2
    this.#calls.caller = session
    context.session = script
    context.reply = script.reply
    context.isTopLevel = false
    const { attempt, misses } = context.keyspace.rows
    // The deprecated functions let a script keep state too.
    const mayRetry = misses.armed && !this.#parts.deprecatedApi && (code.kind === 'script' || code.isStateless === true)
    context.enterGroup()
    if (mayRetry) attempt.armed = true
    this.#retry.begin(session)
    const run = (this.#lastRun ??= { code, client: session, request, busy: false, killed: false })
    run.code = code
    run.client = session
    run.request = request
    run.busy = run.killed = false
    this.#run = script.runner = run
    const { buffer, from, to } = request
    const result = this.#state!.run(
      code.reference,
      code.kind,
      buffer,
      from,
      to,
      LEADING_ARGUMENTS,
      keys,
      reply.protocol,
    )
    this.#run = undefined
    script.runner = undefined
    context.leaveGroup()
    context.session = session
    context.reply = reply
    context.request = request
    context.db = db
    context.isTopLevel = isTopLevel
    // What the commands of the script did is recorded; EVAL itself did nothing.
    context.begin()
    return result
  }

  #answer(ctx: ScriptCaller, code: Code, bytes: number): void {
    this.#replies.note(code, bytes, this.#calls.rules.wrote)
    const { wire } = this.#state!
    if (bytes < BY_REFERENCE_BYTES) ctx.reply.wire(wire, 0, bytes)
    // Long bytes go by reference, and the wire is written again by the next script.
    else ctx.reply.wire(Buffer.from(wire.subarray(0, bytes)), 0, bytes)
  }

  #fail(ctx: ScriptCaller, code: Code, { text, place, counted, returned }: LuaFailure): void {
    const where = place === '' ? '' : `, on ${place}`
    const redirection = this.#parts.executor.server.cluster?.router.scriptRedirection(ctx.session, text)
    const message = redirection ?? (returned ? text : `${text} script: ${code.name}${where}.`)
    if (!counted) throw new ReplyError(message)
    // Its command's error was counted when it happened, and an error counts once.
    const line = Buffer.from(`-${message.replace(/[\r\n]/g, ' ')}\r\n`, 'latin1')
    ctx.reply.wire(line, 0, line.length)
  }

  get mayCallAll(): boolean {
    return this.#calls.rules.mayCallAll
  }
  set mayCallAll(all: boolean) {
    this.#calls.rules.mayCallAll = all
  }

  // --- long-running scripts

  get running(): RunningScript | undefined {
    const run = this.#run
    // No other client is served before that.
    if (run === undefined || !run.busy) return undefined
    const { code, request } = run
    const command: Buffer[] = []
    for (let i = 0; i < request.argc; i++) command.push(request.copy(i))
    return { kind: code.kind, name: code.name, command, durationMs: this.#durationMs() }
  }

  /** The command's timestamp is frozen, so it is the time at which the run began. */
  #durationMs(): number {
    return Math.max(this.#parts.clock.nowMs() - this.#parts.executor.runner.context.nowMs, 0)
  }

  kill(kind: 'script' | 'function'): void {
    const run = this.#run
    if (run === undefined) throw new ReplyError(NOT_BUSY)
    if (run.code.kind !== kind) throw new ReplyError(busyText(run.code))
    if (this.#calls.rules.wrote) throw new ReplyError(UNKILLABLE)
    run.killed = true
  }

  /**
   * Ends the running script whatever it has done, because the server ends. Returns whether it had written, so that the
   * data are worthless now.
   */
  end(): boolean {
    if (this.#run !== undefined) this.#run.killed = true
    return this.#calls.rules.wrote
  }

  close(): void {
    this.#state?.close()
  }

  /** What others are answered while a script keeps them waiting; undefined when none does. */
  get busyText(): string | undefined {
    return this.#run === undefined || !this.#run.busy ? undefined : busyText(this.#run.code)
  }

  /** Called by the interrupted interpreter, again and again. */
  #busy(): number {
    const run = this.#run
    if (run === undefined) return Verdict.TimeOut // a library that is being loaded
    if (!run.killed) this.#pollSockets(run)
    return run.killed ? Verdict.Kill : Verdict.Continue
  }

  #pollSockets(run: Run): void {
    const { executor, log, pollNow } = this.#parts
    if (!run.busy) {
      const ms = this.#durationMs()
      log?.warning(
        `Slow ${run.code.kind} detected: still in execution after ${ms} milliseconds. You can try killing it with ` +
          `${run.code.kind.toUpperCase()} KILL. Its name is: ${run.code.name}`,
      )
    }
    run.busy = true
    executor.busyClients.hear(run.client, busyText(run.code), pollNow)
  }
}

function busyText({ kind }: Code): string {
  return kind === 'script' ? BUSY_SCRIPT : BUSY_FUNCTION
}

// Decides whether a command is refused, in Redis' order of checks, and whether it must wait. Clients, transactions and
// scripts all ask here.
//
// Usually nothing is special about the server or the session. That finding is cached for one synchronous run of data
// commands, in which no callback can change it.

import { replyErrors } from '../base/errors.js'
import { logDenial } from '../commands/acl/log-denial.js'
import { describeDenial } from '../commands/shared/denial-text.js'
import { OUT_OF_MEMORY } from '../commands/shared/room.js'
import { MASTER_DOWN } from '../commands/table/replication.js'
import type { Denial } from '../commands/acl/acl-selector.js'
import { ScriptFlag } from '../commands/table/scripts.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Request } from '../resp/request.js'
import type { ClientSession } from './clients/session.js'
import { isHeldByCopy } from './copy-holds.js'
import { diskRefusal, storedBytes, transactionDiskRefusal } from './disk-admission.js'
import { fitsDirectory, newKeyRefusal, transactionNewKeyRefusal } from './key-admission.js'
import { ScriptOverdraft } from './script-overdraft.js'
import type { ScriptRun } from './script-overdraft.js'
import type { Executor } from './executor.js'

const NOT_AUTHENTICATED = 'NOAUTH Authentication required.'
export const LOADING = 'LOADING Redis is loading the dataset in memory'
const NOT_IN_MULTI = 'ERR Command not allowed inside a transaction'
/** Redis counts a client in MONITOR among its replicas. */
const NOT_FOR_FOLLOWERS = "ERR Replica can't interact with the keyspace"

const FROM_SCRIPT = {
  wrongArity: 'ERR Wrong number of args calling Redis command from script',
  notAllowed: 'ERR This Redis command is not allowed from script',
  denied: 'ERR ACL failure in script: ',
  stale: 'ERR Can not execute the command on a stale replica',
  readOnly: 'ERR Write commands are not allowed from read-only scripts.',
} as const

const TOUCHES_KEYS = Flag.Write | Flag.ReadOnly | Flag.MayReplicate

/** A paused or stopping primary still needs to hear from its replicas. */
function isAcknowledgement(session: ClientSession, command: CommandEntry): boolean {
  return session.following && command.name === 'replconf'
}

function checksRoomItself({ multi }: ClientSession, { spec }: CommandEntry, request: Request): boolean {
  return multi === undefined && spec.checksRoom?.(request) === true
}

function allowsOom({ flags = 0 }: ScriptRun): boolean {
  return (flags & ScriptFlag.AllowOom) !== 0
}

export class Admission {
  readonly #overdraft = new ScriptOverdraft()
  readonly #state: Executor
  readonly #exec: CommandEntry | undefined
  /** The Tick.stableRun for which #isOrdinary was found. */
  #checkedRun = 0
  #isOrdinary = false

  constructor(state: Executor, exec: CommandEntry | undefined) {
    this.#state = state
    this.#exec = exec
  }

  /** True when neither refusal() nor mustWait() has an objection. False says nothing. */
  admitsAtOnce(session: ClientSession, command: CommandEntry, request: Request): boolean {
    if (session.ordinaryInRun !== this.#state.tick.stableRun && !this.#findsOrdinary(session)) return false
    if (!command.isStable || !command.takes(request.argc) || request.large !== undefined) return false
    if ((command.flags & Flag.Write) === 0) return true
    if (session.isScript && this.#overdraftRefusal(command, request) !== undefined) return false
    const { server, runner } = this.#state
    const refusal = server.durability.disk.refusal('growth', (1 + command.indexCopies) * (request.to - request.from))
    return refusal === undefined && fitsDirectory(runner.keyspace, request)
  }

  #findsOrdinary(session: ClientSession): boolean {
    const state = this.#state
    const run = state.tick.stableRun
    if (run === 0) return false
    if (run !== this.#checkedRun) {
      const { cluster, durability, replication } = state.server
      const isHeld = state.held || state.loading || state.pause.mode !== undefined || durability.congested
      const hasLimits = cluster !== undefined || state.memory.bytesMax > 0 || durability.writeFault !== undefined
      this.#isOrdinary =
        !isHeld && !hasLimits && replication.isUnconstrained && state.keyspace.copies.holding.size === 0
      this.#checkedRun = run
    }
    if (!this.#isOrdinary || !session.authenticated || !session.account.unrestricted) return false
    if (session.multi !== undefined || session.subscriber || session.monitoring || session.following) return false
    session.ordinaryInRun = run
    return true
  }

  /** Why every write is refused at present. */
  writeFault(): string | undefined {
    const { durability, replication } = this.#state.server
    return durability.writeFault ?? replication.admitWrite()
  }

  /**
   * Why the user's rules deny the command, if they do. A denial is added to ACL LOG.
   * @param client the one that the log names
   */
  denial(
    client: ClientSession,
    command: CommandEntry,
    request: Request,
    context: 'toplevel' | 'multi' | 'lua',
  ): Denial | undefined {
    const { account } = client
    const denial = account.unrestricted ? undefined : account.check(command, request)
    if (denial !== undefined)
      logDenial(this.#state.server, client, context, { denial, command, request, username: account.name })
    return denial
  }

  /** Why the command may not run at all; undefined when it may. */
  refusal(session: ClientSession, command: CommandEntry, request: Request): string | undefined {
    const state = this.#state
    if (session.isHalfDone) return this.#stepRefusal(session, command, request)
    if (!command.takes(request.argc)) return replyErrors.wrongArity(command.name)
    if (!session.authenticated && state.passwordRequired && (command.flags & Flag.NoAuth) === 0)
      return NOT_AUTHENTICATED
    const multi = session.multi
    if (multi !== undefined && (command.flags & Flag.NoMulti) !== 0) return NOT_IN_MULTI
    const denial = this.denial(session, command, request, multi === undefined ? 'toplevel' : 'multi')
    if (denial !== undefined) return `NOPERM ${describeDenial(denial, command, session.account.name)}`
    const { cluster } = state.server
    if (cluster !== undefined) {
      // Checked again after the handover, which may change every answer below.
      if (cluster.router.holds(session, command, request)) return undefined
      const redirection = cluster.router.refusal(session, command, request) ?? state.tick.gate?.refusal(command)
      if (redirection !== undefined) return redirection
    }
    const flags = multi !== undefined && command === this.#exec ? command.flags | multi.flags : command.flags
    if (state.memory.bytesMax > 0 && state.memory.makeRoom() && !checksRoomItself(session, command, request)) {
      if ((flags & Flag.DenyOom) !== 0 || (multi !== undefined && this.#wouldBeQueued(command))) return OUT_OF_MEMORY
    }
    const writeRefusal = (flags & Flag.Write) === 0 ? undefined : this.#writeRefusal(session, command, request)
    if (writeRefusal !== undefined) return writeRefusal
    if (session.subscriber && session.protocol === 2 && !command.whileSubscribed) {
      return (
        `ERR Can't execute '${command.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET ` +
        'are allowed in this context'
      )
    }
    if (state.server.replication.refusesStale && this.#needsFreshData(session, command)) return MASTER_DOWN
    if (state.loading && (flags & Flag.Loading) === 0) return LOADING
    if ((session.monitoring || session.following) && (flags & TOUCHES_KEYS) !== 0) return NOT_FOR_FOLLOWERS
    return undefined
  }

  /** A command that has begun to change data finishes, for as long as this node may serve its keys. */
  #stepRefusal(session: ClientSession, command: CommandEntry, request: Request): string | undefined {
    const { server, tick } = this.#state
    const { cluster, replication } = server
    if (cluster?.router.holds(session, command, request) === true) return undefined
    const refusal = cluster?.router.refusal(session, command, request) ?? tick.gate?.refusal(command)
    if (refusal !== undefined || (command.flags & Flag.Write) === 0) return refusal
    return replication.isReplica ? replication.admitWrite() : undefined
  }

  /** Whether such a command waits for something that would have refused it at its start. */
  stepWaits({ isHalfDone }: ClientSession, { flags }: CommandEntry): boolean {
    const { loading, server } = this.#state
    return isHalfDone && (loading || ((flags & Flag.Write) !== 0 && server.durability.writeFault !== undefined))
  }

  /** As refusal(), for a command that a script calls. Redis has another order and other texts there. */
  scriptRefusal(
    session: ClientSession,
    caller: ClientSession,
    command: CommandEntry,
    request: Request,
    run: ScriptRun,
  ): string | undefined {
    const { server, loading } = this.#state
    const { flags } = command
    if (!command.takes(request.argc)) return FROM_SCRIPT.wrongArity
    if ((flags & Flag.NoScript) !== 0 && !run.mayCallAll) return FROM_SCRIPT.notAllowed
    const denial = this.denial(caller, command, request, 'lua')
    if (denial !== undefined) return `${FROM_SCRIPT.denied}${describeDenial(denial, command, session.account.name)}`
    if (server.replication.refusesStale && (flags & Flag.Stale) === 0) return FROM_SCRIPT.stale
    if (loading && (flags & Flag.Loading) === 0) return LOADING
    if (run.readOnly && (flags & (Flag.Write | Flag.MayReplicate)) !== 0) return FROM_SCRIPT.readOnly
    const writeRefusal = (flags & Flag.Write) === 0 ? undefined : this.#writeRefusal(session, command, request, run)
    if (writeRefusal !== undefined) return writeRefusal
    // A script that has written may finish, so that nothing is left half done.
    if (run.outOfMemory && !run.wrote && !allowsOom(run) && (flags & Flag.DenyOom) !== 0) return OUT_OF_MEMORY
    return server.cluster?.router.scriptRefusal(command, request)
  }

  /** The checks of every write: the journal and the replicas, then the disk, then the key directory. */
  #writeRefusal(session: ClientSession, command: CommandEntry, request: Request, run?: ScriptRun): string | undefined {
    const { server, keyspace, loading } = this.#state
    const fault = this.writeFault()
    if (fault !== undefined) return fault
    const { databaseIndex } = session
    if (run !== undefined) {
      const refusal =
        this.#overdraft.diskRefusal(server, run, command, request, allowsOom(run)) ??
        this.#overdraftRefusal(command, request)
      return refusal ?? this.#overdraft.newKeyRefusal(server, run, databaseIndex, command, request)
    }
    const queue = command === this.#exec ? session.multi : undefined
    const { durability } = server
    const refusal = queue ? transactionDiskRefusal(durability, queue) : diskRefusal(durability, command, request)
    if (loading || (refusal !== undefined && !checksRoomItself(session, command, request))) return refusal
    return queue
      ? transactionNewKeyRefusal(keyspace, databaseIndex, queue)
      : newKeyRefusal(keyspace, databaseIndex, command, request)
  }

  #overdraftRefusal(command: CommandEntry, request: Request): string | undefined {
    if ((command.flags & Flag.DenyOom) === 0) return undefined
    return this.#state.runner.context.output.overdraftRefusal(storedBytes(command, request))
  }

  #needsFreshData({ multi }: ClientSession, command: CommandEntry): boolean {
    const calls = multi !== undefined && command === this.#exec ? multi.commands : [{ command }]
    return calls.some(call => (call.command.flags & Flag.Stale) === 0)
  }

  /** A transaction's queue can take any amount of memory, so only the commands that end it are admitted. */
  #wouldBeQueued(command: CommandEntry): boolean {
    return !command.unqueued && command !== this.#exec
  }

  /** A command waits during CLIENT PAUSE and a reload. A write also waits while checkpoints are behind. */
  mustWait(session: ClientSession, command: CommandEntry, request: Request): boolean {
    const state = this.#state
    if (state.held || this.stepWaits(session, command)) return !isAcknowledgement(session, command)
    if (state.server.cluster?.router.holds(session, command, request)) return true
    if (isHeldByCopy(state.keyspace, session, command, request)) return true
    const mode = state.pause.mode
    if (mode === undefined && !this.#isCongested(request)) return false
    if (mode === 'all') return !isAcknowledgement(session, command)
    const queued = command === this.#exec ? session.multi : undefined
    const flags = queued?.flags ?? this.flagsOf(command, request)
    if (state.server.durability.holdsReads) return (flags & TOUCHES_KEYS) !== 0 || command.runsCommands
    return (flags & (Flag.Write | Flag.MayReplicate)) !== 0
  }

  #isCongested({ large }: Request): boolean {
    const { durability } = this.#state.server
    if (large === undefined || durability.syncWatch.isStalled) return durability.congested
    // A staged command that waited for a checkpoint would have to be journaled again.
    if (Array.from(large.values()).every(({ staged }) => staged !== undefined)) return false
    return durability.congested || durability.checkpointOverdue
  }

  /** The command's flags, or those that the script or function which it runs has declared. */
  flagsOf(command: CommandEntry, request: Request): number {
    return (command.flags & Flag.SkipMonitor) === 0
      ? command.flags
      : this.#state.server.scripts.commandFlags(command, request)
  }
}

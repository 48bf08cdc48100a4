// Whether a command may run now: why it may not at all, in Redis' order of checks, and whether it must wait. Clients,
// transactions and scripts all ask here.
//
// Nearly always nothing is special about the server or the session. That is found out once, and holds until something
// other than a data command runs: only inside one synchronous run of commands, so that no callback can change it.

import { replyErrors } from '../base/errors.js'
import { logDenial } from '../commands/acl/acl-log.js'
import { describeDenial } from '../commands/shared/denial-text.js'
import { MASTER_DOWN } from '../commands/table/replication.js'
import type { Denial } from '../commands/acl/acl-selector.js'
import type { Server } from '../commands/table/server.js'
import { Flag } from '../commands/table/spec.js'
import type { CommandEntry } from '../commands/table/table.js'
import type { Keyspace } from '../keyspace/keyspace.js'
import type { Request } from '../resp/request.js'
import type { Pause } from './clients/pause.js'
import type { ClientSession } from './clients/session.js'
import { diskRefusal, requestBytes, transactionDiskRefusal } from './disk-admission.js'
import { fitsDirectory, newKeyRefusal, transactionNewKeyRefusal } from './key-admission.js'
import type { ReplyGate } from './reply-gate.js'

/** What the checks depend on beside the client and the row. */
export interface AdmissionState {
  readonly server: Server
  readonly pause: Pause
  readonly tick: { readonly gate: ReplyGate | undefined; readonly stableRun: number }
  readonly keyspace: Keyspace
  /** See Executor. */
  readonly loading: boolean
  readonly held: boolean
  readonly memory: { readonly bytesMax: number; makeRoom(): boolean }
  readonly passwordRequired: boolean
}

const NOT_AUTHENTICATED = 'NOAUTH Authentication required.'
export const LOADING = 'LOADING Redis is loading the dataset in memory'
const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'."
const NOT_IN_MULTI = 'ERR Command not allowed inside a transaction'
/** Redis counts a client in MONITOR among its replicas. */
const NOT_FOR_FOLLOWERS = "ERR Replica can't interact with the keyspace"

const TOUCHES_KEYS = Flag.Write | Flag.ReadOnly | Flag.MayReplicate

/** A paused or stopping primary still needs to hear from its replicas. */
function isAcknowledgement(session: ClientSession, command: CommandEntry): boolean {
  return session.following && command.name === 'replconf'
}

export class Admission {
  readonly #state: AdmissionState
  readonly #execRow: CommandEntry | undefined
  /** The Tick.stableRun for which #isOrdinary was found. */
  #checkedRun = 0
  #isOrdinary = false

  constructor(state: AdmissionState, execRow: CommandEntry | undefined) {
    this.#state = state
    this.#execRow = execRow
  }

  /** True when neither refusal() nor mustWait() has an objection. False says nothing. */
  admitsAtOnce(session: ClientSession, command: CommandEntry, request: Request): boolean {
    if (session.ordinaryInRun !== this.#state.tick.stableRun && !this.#findsOrdinary(session)) return false
    if (!command.isData || !command.takes(request.argc) || request.large !== undefined) return false
    if ((command.flags & Flag.Write) === 0) return true
    const { server, keyspace } = this.#state
    return server.durability.growthRefusal?.(requestBytes(request)) === undefined && fitsDirectory(keyspace, request)
  }

  #findsOrdinary(session: ClientSession): boolean {
    const state = this.#state
    const run = state.tick.stableRun
    if (run === 0) return false
    if (run !== this.#checkedRun) {
      const { cluster, durability, replication } = state.server
      const isHeld = state.held || state.loading || state.pause.mode !== undefined || durability.congested
      const hasLimits = cluster !== undefined || state.memory.bytesMax > 0 || durability.writeFault !== undefined
      this.#isOrdinary = !isHeld && !hasLimits && replication.isUnconstrained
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
   * What the user's rules have against the command; noted in ACL LOG.
   * @param client who is named there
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
    const flags = multi !== undefined && command === this.#execRow ? command.flags | multi.flags : command.flags
    if (state.memory.bytesMax > 0 && state.memory.makeRoom()) {
      if ((flags & Flag.DenyOom) !== 0 || (multi !== undefined && this.#wouldBeQueued(command))) return OUT_OF_MEMORY
    }
    if ((flags & Flag.Write) !== 0) {
      const { durability } = state.server
      const isExec = multi !== undefined && command === this.#execRow
      const fault =
        this.writeFault() ??
        (isExec ? transactionDiskRefusal(durability, multi) : diskRefusal(durability, command, request))
      if (fault !== undefined) return fault
      const { keyspace } = state
      const noRoom = isExec
        ? transactionNewKeyRefusal(keyspace, session.databaseIndex, multi)
        : newKeyRefusal(keyspace, session.databaseIndex, command, request)
      if (noRoom !== undefined && !state.loading) return noRoom
    }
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

  #needsFreshData({ multi }: ClientSession, command: CommandEntry): boolean {
    const calls = multi !== undefined && command === this.#execRow ? multi.commands : [{ command }]
    return calls.some(call => (call.command.flags & Flag.Stale) === 0)
  }

  /** A queue can take any amount of memory: what would join it is refused, what ends it is not. */
  #wouldBeQueued(command: CommandEntry): boolean {
    return !command.unqueued && command !== this.#execRow
  }

  /** Kept back by CLIENT PAUSE, by a reload, or, if it writes, by a checkpoint that has too much to bring in. */
  mustWait(session: ClientSession, command: CommandEntry, request: Request): boolean {
    const state = this.#state
    if (state.held) return !isAcknowledgement(session, command)
    if (state.server.cluster?.router.holds(session, command, request)) return true
    const mode = state.pause.mode
    if (mode === undefined && !this.#isCongested(request)) return false
    if (mode === 'all') return !isAcknowledgement(session, command)
    const queued = command === this.#execRow ? session.multi : undefined
    const flags = queued?.flags ?? this.flagsOf(command, request)
    return (flags & (Flag.Write | Flag.MayReplicate)) !== 0
  }

  #isCongested({ large }: Request): boolean {
    const { durability } = this.#state.server
    if (large === undefined) return durability.congested
    // A staged command that waited for a checkpoint would have to be journaled again.
    if (Array.from(large.values()).every(({ staged }) => staged !== undefined)) return false
    return durability.congested || durability.checkpointOverdue === true
  }

  /** Flags of a command; of one that runs a script or function those that it announced. */
  flagsOf(command: CommandEntry, request: Request): number {
    return (command.flags & Flag.SkipMonitor) === 0
      ? command.flags
      : this.#state.server.scripts.commandFlags(command, request)
  }
}

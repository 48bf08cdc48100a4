// The script host as commands see it; implemented by scripting/script-host.ts.

import type { ReplyError } from '../../base/errors.js'
import type { Keyspace } from '../../keyspace/keyspace.js'
import type { Reply } from '../../resp/reply.js'
import type { Request } from '../../resp/request.js'
import type { Session } from './session.js'
import type { CommandEntry } from './table.js'

/** Flags of a script or function, as its first line or its registration names them. */
export const ScriptFlag = {
  NoWrites: 1 << 0,
  AllowOom: 1 << 1,
  AllowStale: 1 << 2,
  NoCluster: 1 << 3,
  AllowCrossSlotKeys: 1 << 4,
} as const

export const SCRIPT_FLAG_NAMES: readonly (readonly [number, string])[] = [
  [ScriptFlag.NoWrites, 'no-writes'],
  [ScriptFlag.AllowOom, 'allow-oom'],
  [ScriptFlag.AllowStale, 'allow-stale'],
  [ScriptFlag.NoCluster, 'no-cluster'],
  [ScriptFlag.AllowCrossSlotKeys, 'allow-cross-slot-keys'],
]

export interface LibraryFunction {
  readonly name: string
  /** latin1; undefined when it was not given. */
  readonly description: string | undefined
  readonly flags: number
}

export interface Library {
  readonly name: string
  readonly code: Buffer
  readonly functions: readonly LibraryFunction[]
}

export interface RunningScript {
  readonly kind: 'script' | 'function'
  readonly name: string
  readonly command: readonly Buffer[]
  readonly durationMs: number
}

/** What the script host needs of the command's context. */
export interface ScriptCaller {
  readonly request: Request
  readonly reply: Reply
  readonly session: Session
  readonly keyspace: Keyspace
  readonly replaying: boolean
}

export interface Scripts {
  /**
   * Runs the script that is argument 1 of the request, its keys and arguments from argument 3 on, and writes the reply.
   * @throws ReplyError
   */
  evaluate(ctx: ScriptCaller, keys: number, readOnly: boolean): void
  /** The same with the digest of a script that is known. */
  evaluateSha(ctx: ScriptCaller, keys: number, readOnly: boolean): void
  /** Compiles and keeps a script; returns its SHA-1 digest. */
  load(source: Buffer): string
  /** Whether a script with that digest (in any case) is kept. */
  knows(sha: string): boolean
  flush(): void
  /** Bytes that the interpreter holds. */
  readonly memoryBytes: number

  /** Calls the function named by argument 1 of the request. */
  call(ctx: ScriptCaller, keys: number | ReplyError, readOnly: boolean): void
  /** Loads a library (shebang line and code) and returns its name. Changes nothing when it throws. */
  loadLibrary(ctx: ScriptCaller, code: Buffer, replace: boolean): string
  deleteLibrary(ctx: ScriptCaller, name: string): void
  flushLibraries(ctx: ScriptCaller): void
  /** Loads several at once, or none. */
  restoreLibraries(ctx: ScriptCaller, codes: readonly Buffer[], policy: 'flush' | 'append' | 'replace'): void
  libraries(ctx: ScriptCaller): readonly Library[]

  /**
   * Flags of a command that runs a script or function: those of its row without one that announces its own, as
   * EVAL with `#!lua flags=no-writes` and every function do.
   */
  commandFlags(command: CommandEntry, request: Request): number

  /** Scripts may call what is not allowed from scripts (DEBUG SET-DISABLE-DENY-SCRIPTS). */
  mayCallAll: boolean

  /** The script that runs while another client's command is answered in between. */
  readonly running: RunningScript | undefined
  /** What other clients are answered while it keeps them waiting. */
  readonly busyText: string | undefined
  /** Ends it at its next instruction. @throws ReplyError when it has written, or is of the other kind */
  kill(kind: 'script' | 'function'): void
}

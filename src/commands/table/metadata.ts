// What defines a command. COMMAND, arity checks, key extraction, ACL categories and the reference page all derive from
// it. This file knows nothing of the server, so that the table and the ACL rules lie below the command context.

import type { Steps } from '../../base/steps.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { Request } from '../../resp/request.js'
import type { Args } from './args.js'

/** Bits of CommandMetadata.flags; FLAG_NAMES has the names that COMMAND INFO prints. */
export const Flag = {
  Write: 1 << 0,
  ReadOnly: 1 << 1,
  DenyOom: 1 << 2,
  Admin: 1 << 3,
  PubSub: 1 << 4,
  NoScript: 1 << 5,
  Blocking: 1 << 6,
  Loading: 1 << 7,
  Stale: 1 << 8,
  SkipMonitor: 1 << 9,
  SkipSlowlog: 1 << 10,
  Fast: 1 << 11,
  NoAuth: 1 << 12,
  MayReplicate: 1 << 13,
  NoMulti: 1 << 14,
  MovableKeys: 1 << 15,
  AllowBusy: 1 << 16,
  NoAsyncLoading: 1 << 17,
  NoMandatoryKeys: 1 << 18,
  /** Ours, like the next three, which clients are not shown. It frees space, or lowers a limit that does. */
  Frees: 1 << 19,
  /** Workers need it to reach the commands that free space. */
  Delivers: 1 << 20,
  /** It adds a little data for a consumer, and may use the disk reserve until that is overdrawn. */
  UsesReserve: 1 << 21,
  /** Workers need it to start, so on a full disk it refuses by itself, and only what does not exist yet. */
  SetsUp: 1 << 22,
  /** Ours: only the journal's replay may run it. Not listed, unknown to clients. */
  Internal: 1 << 30,
} as const

export type CommandGroup =
  | 'generic'
  | 'string'
  | 'list'
  | 'set'
  | 'sorted-set'
  | 'hash'
  | 'pubsub'
  | 'transactions'
  | 'connection'
  | 'server'
  | 'scripting'
  | 'stream'
  | 'bitmap'
  | 'geo'
  | 'hyperloglog'
  | 'cluster'

/** One key specification, as COMMAND INFO shows them from Redis 7 on. */
export interface KeySpec {
  /**
   * 'RO' | 'RW' | 'OW' | 'RM' first, then 'access' 'update' 'insert' 'delete' 'not_key' 'incomplete' 'variable_flags'.
   */
  readonly flags: readonly string[]
  readonly begin: { readonly index: number } | { readonly keyword: string; readonly startFrom: number } | 'unknown'
  readonly find:
    | { readonly lastKey: number; readonly step: number; readonly limit: number }
    | { readonly keyNumIndex: number; readonly firstKey: number; readonly step: number }
    | 'unknown'
  /**
   * Overrides the form above where that cannot express the positions exactly. Returns undefined for a malformed
   * request. Not shown to clients.
   */
  locate?(request: Request): readonly number[] | undefined
  /** For a key with 'variable_flags': its flags in this request. */
  flagsFor?(request: Request): readonly string[]
}

export interface CommandMetadata {
  /** Lower case. A subcommand is 'xgroup|create'. */
  readonly name: string
  /** As in Redis: the name counts; negative means at least. */
  readonly arity: number
  readonly flags: number
  /** Disk space that the command reserves for later writes, beside what its request takes. */
  readonly laterBytes?: number
  /** ACL categories without '@' beyond those that the flags imply (read, write, fast …). Defaults to its group's. */
  readonly categories?: readonly string[]
  readonly keys: readonly KeySpec[]
  /** Its first argument is a prefix, and a user needs this access to every key that begins with it. */
  readonly prefix?: 'R' | 'RW'
  /** It is not routed by its keys: it serves those of the node's own slots, passing over any that are held. */
  readonly servesOwnSlots?: boolean
  /** Arguments that are channels to publish or subscribe to, or patterns of them: users may be kept from them. */
  readonly channels?: { readonly first: number; readonly last: number; readonly pattern: boolean }
  readonly group: CommandGroup
  readonly since: string
  /** One sentence of our own. */
  readonly summary: string
  readonly complexity?: string
  /** The arguments after the name, in the notation of syntax.ts. Defaults to the entry in redis-syntax.ts. */
  readonly syntax?: string
  /** Tips of COMMAND INFO, such as 'nondeterministic_output'. */
  readonly tips?: readonly string[]
  /** How many further copies of its arguments it may store in a value's indexes. Disk admission counts them. */
  readonly indexCopies?: number
  /** It accepts arguments in chunks (resp/large-request.ts). Other commands get them joined. */
  readonly takesLarge?: boolean
  /**
   * Whether this request may turn out to change nothing. Outside transactions and scripts it is then admitted despite
   * DenyOom, and the command checks for memory and disk space itself.
   */
  checksRoom?(request: Request): boolean
  /** Indices of arguments that MONITOR and SLOWLOG must not show: passwords. */
  secrets?(request: Request): readonly number[]
  readonly subcommands?: readonly CommandMetadata[]
}

/** A command that runs in a context of type C, with the options O that it has parsed. */
export interface CommandDefinition<C, O> extends CommandMetadata {
  /** The subcommands of a container; then parse and run are not called for the container. */
  readonly subcommands?: readonly CommandDefinition<C, never>[]
  /** Arguments only; must not look at data, clock or configuration. Throws ReplyError. */
  parse(args: Args): O
  /** Before a transaction that holds this command: reads what run() will need, and changes nothing. */
  preload?(db: Database, options: O, nowMs: number): void
  /** As preload(), for the calls of a pipeline together. */
  preloadAll?(db: Database, all: readonly NoInfer<O>[], nowMs: number): void
  /**
   * Does the work and writes exactly one reply (or blocks). Throws ReplyError before any change. A command whose work
   * grows with a value returns its steps instead.
   */
  run(ctx: C, options: O): Steps | void
}

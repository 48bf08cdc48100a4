// The table of all commands: finds a request's command by its bytes, without making a string of the name.
//
// Invariants, checked once at construction: names are unique and lower case; a subcommand is named 'container|sub'; the
// first key lies inside the minimum arity; no command is both read-only and a write.

import type { Steps } from '../../base/steps.js'
import { assert } from '../../base/assert.js'
import type { Directive } from '../../config/config-file.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { Request } from '../../resp/request.js'
import { Args } from './args.js'
import { NameIndex } from './name-index.js'
import { CommandRenames } from './renames.js'
import { Flag } from './metadata.js'
import type { CommandDefinition, KeySpec } from './metadata.js'

/** The table hands a command's context through, and needs only this of it. */
interface Context {
  readonly db: Database
}
type CommandSpec<O> = CommandDefinition<Context, O>

/** A command as the executor uses it: all have one shape, and a number that indexes the counters. */
export class CommandEntry {
  /** Full name, 'xgroup|create' for a subcommand. */
  readonly name: string
  readonly arity: number
  readonly flags: number
  /** See CommandMetadata. */
  readonly indexCopies: number
  /** Index of the first argument behind the name: 1, or 2 for a subcommand. */
  readonly argsAt: number
  /** Runs inside MULTI at once instead of being queued. */
  readonly unqueued: boolean
  /** Allowed to a RESP2 client that has subscribed to something. */
  readonly whileSubscribed: boolean
  /** EXEC, or a call of a script or function. */
  readonly runsCommands: boolean
  /** A command for clients that works on keys, and changes nothing else about the server or its session. */
  readonly isData: boolean
  /** A command that clients send when they connect, and that changes nothing but their session. */
  readonly isHandshake: boolean
  /** It changes nothing that the admission of a later command depends on. */
  readonly isStable: boolean
  /** Its long range reads are throttled. Consumer group commands are writes, so they never are. */
  readonly mayScan: boolean
  /** A container's subcommands. */
  readonly children: NameIndex<CommandEntry> | undefined
  // Specs have many shapes, so reading these from the spec is a megamorphic load.
  readonly #parse: CommandSpec<unknown>['parse']
  readonly #run: CommandSpec<unknown>['run']

  constructor(
    readonly spec: CommandSpec<unknown>,
    /** Position in CommandTable.entries. */
    readonly index: number,
    readonly parent: CommandEntry | undefined,
  ) {
    this.#parse = spec.parse
    this.#run = spec.run
    this.name = spec.name
    this.arity = spec.arity
    this.flags = spec.flags
    this.indexCopies = spec.indexCopies ?? 0
    this.argsAt = parent === undefined ? 1 : 2
    this.unqueued = UNQUEUED.has(spec.name)
    this.whileSubscribed = WHILE_SUBSCRIBED.has(spec.name)
    this.runsCommands = spec.name === 'exec' || (spec.group === 'scripting' && spec.keys.length > 0)
    // XREADFOLLOWED and XREADPREFIX name no keys, but find them while they run.
    const hasKeys = spec.keys.length > 0 || (spec.group === 'stream' && (spec.flags & Flag.Blocking) !== 0)
    this.isData = hasKeys && !OTHER_GROUPS.has(spec.group) && (spec.flags & (Flag.Internal | Flag.Admin)) === 0
    this.isHandshake = HANDSHAKE.has(spec.name)
    this.isStable = this.isData || spec.name === 'ping'
    this.mayScan = (spec.flags & Flag.ReadOnly) !== 0 && !this.runsCommands
    this.children = spec.subcommands === undefined ? undefined : new NameIndex()
  }

  /** Parses the request and runs the command. The caller runs the steps that it returns. */
  perform(ctx: Context, request: Request): Steps | void {
    return this.#run(ctx, this.#parse(new Args(request, this.argsAt, ctx.db)))
  }

  /** Whether a request of `argc` arguments, all names included, has the right number of them. */
  takes(argc: number): boolean {
    return this.arity > 0 ? argc === this.arity : argc >= -this.arity
  }
}

const OTHER_GROUPS: ReadonlySet<string> = new Set(['pubsub', 'transactions', 'connection', 'server', 'cluster'])
const HANDSHAKE = new Set(['hello', 'auth', 'select', 'client|setname', 'client|setinfo', 'ping', 'info'])
const UNQUEUED = new Set(['multi', 'exec', 'discard', 'watch', 'quit', 'reset'])
const WHILE_SUBSCRIBED = new Set([
  'ping',
  'subscribe',
  'unsubscribe',
  'psubscribe',
  'punsubscribe',
  'ssubscribe',
  'sunsubscribe',
  'quit',
  'reset',
])

export class CommandTable {
  /** Every command, subcommands included, by CommandEntry.index. */
  readonly entries: CommandEntry[] = []
  /** Top-level commands that clients may see, in the order given. */
  commands: readonly CommandSpec<never>[]
  /** Undefined without rename-command. lookup() and byName() always take the original names. */
  renames: CommandRenames | undefined = undefined
  readonly #names = new NameIndex<CommandEntry>()
  readonly #byFullName = new Map<string, CommandEntry>()

  constructor(specs: readonly CommandSpec<never>[]) {
    for (const spec of specs) this.#add(spec, undefined)
    this.commands = specs.filter(spec => (spec.flags & Flag.Internal) === 0)
  }

  /** Applies rename-command; once, at startup. @throws UsageError */
  rename(directives: readonly Directive[]): void {
    if (directives.length === 0) return
    const renames = new CommandRenames(directives, new Set(this.commands.map(spec => spec.name)))
    this.commands = this.commands.filter(spec => !renames.isDisabled(spec.name))
    this.renames = renames
  }

  /**
   * The command that runs `request`. Undefined when the name, or the subcommand of a container, is not known. A
   * container without a subcommand is returned itself, and its arity decides.
   */
  lookup(request: Request): CommandEntry | undefined {
    const command = this.#names.find(request.buffer, request.starts[0], request.lengths[0])
    if (command === undefined || command.children === undefined || request.argc === 1) return command
    return command.children.find(request.buffer, request.starts[1], request.lengths[1])
  }

  /** The command of a full name ('xgroup|create'), in any case. */
  byName(fullName: string): CommandEntry | undefined {
    return this.#byFullName.get(fullName.toLowerCase())
  }

  /**
   * The specification of a full name ('xgroup|create') as clients know it, in any case; internal commands are not
   * found.
   */
  find(fullName: string): CommandSpec<never> | undefined {
    const command = this.byName(
      fullName.replace(/^[^|]*/, name => this.renames?.originalOf(name.toLowerCase()) ?? name),
    )
    if (command === undefined || (command.flags & Flag.Internal) !== 0) return undefined
    return command.spec as CommandSpec<never>
  }

  /** The error text for a request that lookup() did not find. Redis stops at a zero byte and at 128 characters. */
  unknownText(request: Request): string {
    const name = cString(request, 0)
    const container = this.#names.find(request.buffer, request.starts[0], request.lengths[0])
    if (container !== undefined && (container.flags & Flag.Internal) === 0 && request.argc > 1) {
      return `ERR unknown subcommand '${cString(request, 1).slice(0, NAME_SHOWN_MAX)}'. Try ${name.toUpperCase()} HELP.`
    }
    if (request.argc === 1) return `ERR unknown command '${name.slice(0, NAME_SHOWN_MAX)}'`
    let shown = ''
    for (let i = 1; i < request.argc && shown.length < NAME_SHOWN_MAX; i++) {
      shown += `'${cString(request, i).slice(0, NAME_SHOWN_MAX - shown.length)}' `
    }
    return `ERR unknown command '${name.slice(0, NAME_SHOWN_MAX)}', with args beginning with: ${shown}`
  }

  #add(spec: CommandSpec<never>, parent: CommandEntry | undefined): void {
    checkSpec(spec, parent?.spec)
    assert(!this.#byFullName.has(spec.name), `duplicate command ${spec.name}`)
    const command = new CommandEntry(spec as unknown as CommandSpec<unknown>, this.entries.length, parent)
    this.entries.push(command)
    this.#byFullName.set(spec.name, command)
    if (parent === undefined) this.#names.add(spec.name, command)
    else parent.children!.add(spec.name.slice(spec.name.indexOf('|') + 1), command)
    for (const sub of spec.subcommands ?? []) this.#add(sub, command)
  }
}

const NAME_SHOWN_MAX = 128

function cString(request: Request, i: number): string {
  const text = request.text(i)
  const zero = text.indexOf('\0')
  return zero < 0 ? text : text.slice(0, zero)
}

function checkSpec(spec: CommandSpec<never>, parent: CommandSpec<unknown> | undefined): void {
  assert(spec.name === spec.name.toLowerCase(), `${spec.name}: a name is lower case`)
  assert(spec.name.length > 0 && spec.name.length <= NAME_SHOWN_MAX, `${spec.name}: a name has 1 to 128 characters`)
  assert(spec.arity !== 0, `${spec.name}: an arity of 0 would refuse everything`)
  assert(spec.summary.length > 0, `${spec.name}: has no summary`)
  assert(
    (spec.flags & (Flag.Write | Flag.ReadOnly)) !== (Flag.Write | Flag.ReadOnly),
    `${spec.name}: is for reading or for writing, not both`,
  )
  if (parent === undefined) {
    assert(!spec.name.includes('|'), `${spec.name}: a subcommand without its container`)
  } else {
    assert(spec.name.startsWith(`${parent.name}|`), `${spec.name}: is not named after its container ${parent.name}`)
    assert(Math.abs(spec.arity) >= 2, `${spec.name}: the arity of a subcommand counts both names`)
    assert(spec.subcommands === undefined, `${spec.name}: subcommands have no subcommands`)
  }
  for (const key of spec.keys) {
    // A shard channel's place is described like a key's, and SUNSUBSCRIBE may come without one.
    if (key.flags.includes('not_key')) continue
    if (key.begin === 'unknown' || !('index' in key.begin)) continue
    assert(key.begin.index > 0, `${spec.name}: the name is no key`)
    if (key.locate !== undefined) continue
    assert(key.begin.index < Math.abs(spec.arity), `${spec.name}: the first key lies outside the minimum arity`)
  }
}

/**
 * Positions of the keys in `request`, as the key specifications of `spec` find them; in the order of the
 * specifications. Undefined when the request does not fit one of them (too few arguments, no number of keys).
 */
export function keysOf(spec: { readonly keys: readonly KeySpec[] }, request: Request): number[] | undefined {
  const positions: number[] = []
  for (const key of spec.keys) {
    if (key.flags.includes('not_key')) continue
    if (key.locate !== undefined) {
      const located = key.locate(request)
      if (located === undefined) return undefined
      for (const at of located) positions.push(at)
      continue
    }
    const first = firstKeyOf(key, request)
    if (first === 0 || key.find === 'unknown') continue
    const range = keyRange(key.find, request, first)
    if (range === undefined) return undefined
    for (let i = range.first; i <= range.last; i += key.find.step) positions.push(i)
  }
  return positions
}

/** Index at which the specification begins; 0 when its keyword is absent. */
function firstKeyOf(key: KeySpec, request: Request): number {
  if (key.begin === 'unknown') return 0
  if ('index' in key.begin) return key.begin.index
  const { keyword, startFrom } = key.begin
  const word = keyword.toUpperCase()
  const forward = startFrom > 0
  const step = forward ? 1 : -1
  const end = forward ? request.argc - 1 : 1
  for (let i = forward ? startFrom : request.argc + startFrom; forward ? i < end : i > end; i += step) {
    if (i >= request.argc || i < 1) break
    if (request.is(i, word)) return i + 1
  }
  return 0
}

/** 0 unless the argument has one to nine digits and nothing else. */
function keyCountAt({ buffer, starts, lengths }: Request, at: number): number {
  let count = 0
  for (let i = 0; i < lengths[at]; i++) {
    const digit = buffer[starts[at] + i] - 48
    if (i === 9 || digit < 0 || digit > 9) return 0
    count = count * 10 + digit
  }
  return count
}

type KeyRange = { readonly first: number; readonly last: number }

/** Undefined when the request does not fit. */
function keyRange(find: Exclude<KeySpec['find'], 'unknown'>, request: Request, begin: number): KeyRange | undefined {
  let first = begin
  let last: number
  if ('lastKey' in find) {
    if (find.lastKey >= 0) last = first + find.lastKey
    else if (find.limit <= 1) last = request.argc + find.lastKey
    else last = first + Math.floor((request.argc - first) / find.limit) + find.lastKey
  } else {
    const at = first + find.keyNumIndex
    const count = at < request.argc ? keyCountAt(request, at) : 0
    if (count === 0) return undefined
    first += find.firstKey
    last = first + (count - 1) * find.step
  }
  return last >= request.argc || last < first ? undefined : { first, last }
}

// One set of rules of a user: which commands, which keys, which channels. A user has one at least, and a command may
// run when one of them allows all of it.
//
// Invariants: (1) `allCommands` says that every bit is set and that nothing was taken away since; (2) the rules told by
// describe(), applied to a new selector, give the same selector.

import { hasSpaceOrNul, lowerAscii } from '../../base/ascii.js'
import { globMatch } from '../../base/glob.js'
import type { Request } from '../../resp/request.js'
import type { AclCatalog } from './acl-catalog.js'
import { isForeignCategory, isForeignCommand } from '../table/foreign-commands.js'
import type { KeyAccess } from '../table/key-access.js'
import type { CommandEntry } from '../table/table.js'
import { Flag } from '../table/metadata.js'
import { quoteRule } from './acl-quoting.js'

/** Why something is denied; the greater number is told when several selectors deny. */
export const Denied = { Command: 1, Key: 2, Auth: 3, Channel: 4 } as const

export interface Denial {
  readonly reason: number
  /** Index of the argument that is denied; 0 for the command itself. */
  readonly at: number
}

/** A rule that cannot be applied; its message is Redis' text. */
export class AclFault extends Error {}

export const aclFaults = {
  unknown: 'Unknown command or category name in ACL',
  syntax: 'Syntax error',
  allKeys:
    "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. " +
    "Try 'resetkeys' to start with an empty list of patterns",
  allChannels:
    "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. " +
    "Try 'resetchannels' to start with an empty list of channels",
  subcommand: 'Allowing first-arg of a subcommand is not supported',
  noPassword: 'The password you are trying to remove from the user does not exist',
  hash: 'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters',
} as const

/** Ends with a star that is neither escaped nor in a class, so it matches whatever begins with one of its matches. */
const OPEN_ENDED = /^(?:[^\\[]|\\[^]|\[(?:[^\\\]]|\\[^])*[^-\\\]]\])*\*$/

const READ = 1
const WRITE = 2

/** What GETUSER tells of a selector. */
export type SelectorTexts = {
  readonly commands: string
  readonly keys: string
  readonly channels: string
}

export class AclSelector {
  allCommands = false
  allKeys = false
  allChannels: boolean
  readonly #catalog: AclCatalog
  /** By CommandEntry.index: 1 where allowed. */
  readonly #allowed: Uint8Array
  /** First arguments allowed of commands that are not allowed otherwise, in lower case, by CommandEntry.index. */
  readonly #firstArguments = new Map<number, Set<string>>()
  /** READ and WRITE bits by pattern. */
  #keys = new Map<string, number>()
  #channels = new Set<string>()
  /** What the rules start from: allows commands of future versions too. */
  #startsFromAll = false
  /** Whether each command or category is allowed, in the order of the rules. */
  #rules = new Map<string, boolean>()

  constructor(catalog: AclCatalog, allChannels: boolean) {
    this.#catalog = catalog
    this.allChannels = allChannels
    this.#allowed = new Uint8Array(catalog.rowCount)
  }

  copy(): AclSelector {
    const copy = new AclSelector(this.#catalog, this.allChannels)
    copy.allCommands = this.allCommands
    copy.allKeys = this.allKeys
    copy.#allowed.set(this.#allowed)
    for (const [index, words] of this.#firstArguments) copy.#firstArguments.set(index, new Set(words))
    copy.#keys = new Map(this.#keys)
    copy.#channels = new Set(this.#channels)
    copy.#startsFromAll = this.#startsFromAll
    copy.#rules = new Map(this.#rules)
    return copy
  }

  /** Whether it allows everything there is. */
  get unrestricted(): boolean {
    return this.allCommands && this.allKeys && this.allChannels
  }

  /** @throws AclFault */
  apply(rule: string): void {
    const word = rule.toLowerCase()
    switch (word) {
      case 'allkeys':
      case '~*':
      case 'resetkeys':
        this.allKeys = word !== 'resetkeys'
        return this.#keys.clear()
      case 'allchannels':
      case '&*':
      case 'resetchannels':
        this.allChannels = word !== 'resetchannels'
        return this.#channels.clear()
      // Valkey writes this for every user without a database restriction.
      case 'alldbs':
        return
      case 'allcommands':
      case '+@all':
        return this.#everyCommand(true)
      case 'nocommands':
      case '-@all':
        return this.#everyCommand(false)
    }
    const sign = rule[0]
    if (sign === '~' || sign === '%') this.#addKeys(rule)
    else if (sign === '&') this.#addChannel(rule.slice(1))
    else if (sign !== '+' && sign !== '-') throw new AclFault(aclFaults.syntax)
    // Kept for ACL SAVE, so that the rule holds wherever the command exists.
    else if (this.#isForeign(word.slice(1))) this.#note(word.slice(1), sign === '+')
    else if (rule[1] === '@') this.#category(rule.slice(2), sign === '+')
    else if (sign === '+') this.#allow(rule.slice(1))
    else this.#deny(rule.slice(1))
  }

  /** Why the request is denied; undefined when it is allowed. */
  check(command: CommandEntry, request: Request, keys: () => readonly KeyAccess[]): Denial | undefined {
    if (!this.allows(command, request)) return { reason: Denied.Command, at: 0 }
    if (!this.allKeys) {
      for (const key of keys()) {
        if (!this.#opensKey(request.text(key.at), key)) return { reason: Denied.Key, at: key.at }
      }
    }
    const { channels } = command.spec
    if (this.allChannels || channels === undefined) return undefined
    const last = channels.last < 0 ? request.argc + channels.last : channels.last
    for (let at = channels.first; at <= last; at++) {
      if (!this.opensChannel(request.text(at), channels.pattern)) return { reason: Denied.Channel, at }
    }
    return undefined
  }

  /** Whether the command itself is allowed, whatever its keys. */
  allows(command: CommandEntry, request: Request): boolean {
    if (this.allCommands || (command.flags & Flag.NoAuth) !== 0 || this.#allowed[command.index] === 1) return true
    const words = this.#firstArguments.get(command.index)
    if (words === undefined || request.argc <= command.argsAt) return false
    const first = lowerAscii(request.text(command.argsAt))
    return words.has(first)
  }

  /** @param pattern the name is a pattern to subscribe to: only the very same pattern allows it */
  opensChannel(name: string, pattern: boolean): boolean {
    if (this.allChannels) return true
    if (pattern) return this.#channels.has(name)
    for (const each of this.#channels) if (globMatch(each, name)) return true
    return false
  }

  /** Every key may be read: what SORT needs for BY and GET. */
  get readsEveryKey(): boolean {
    return this.allKeys || ((this.#keys.get('*') ?? 0) & READ) !== 0
  }

  /** What GETUSER tells of it. */
  describe(): SelectorTexts {
    return {
      commands: this.#commandRules().join(' '),
      keys: this.#keyRules().join(' '),
      channels: this.#channelRules().join(' '),
    }
  }

  /** As the rules stand in a line of ACL LIST. */
  line(inParentheses = false): string {
    // '~*' would read back as allkeys, which no other pattern may follow.
    const keys = this.#keyRules().map(rule => (rule === '~*' && !this.allKeys ? '%RW~*' : rule))
    const reset = this.allChannels ? [] : ['resetchannels']
    const rules = [...keys, ...reset, ...this.#channelRules(), ...this.#commandRules()]
    return rules.map(rule => quoteRule(rule, inParentheses)).join(' ')
  }

  #commandRules(): string[] {
    const start = this.#startsFromAll ? '+@all' : '-@all'
    return [start, ...Array.from(this.#rules, ([about, allow]) => (allow ? '+' : '-') + about)]
  }

  #keyRules(): string[] {
    return this.allKeys ? ['~*'] : Array.from(this.#keys, ([pattern, access]) => KEY_SIGNS[access] + pattern)
  }

  #channelRules(): string[] {
    return this.allChannels ? ['&*'] : Array.from(this.#channels, channel => `&${channel}`)
  }

  #opensKey(key: string, { reads, writes, isPrefix }: KeyAccess): boolean {
    const needed = (reads ? READ : 0) | (writes ? WRITE : 0)
    for (const [pattern, access] of this.#keys) {
      if ((access & needed) !== needed || (isPrefix === true && !OPEN_ENDED.test(pattern))) continue
      // A star does not match the empty string unless something precedes it.
      if (globMatch(pattern, key) || (isPrefix === true && /^\*+$/.test(pattern))) return true
    }
    return false
  }

  #addKeys(rule: string): void {
    if (this.allKeys) throw new AclFault(aclFaults.allKeys)
    let access = READ | WRITE
    let at = 1
    if (rule[0] === '%') {
      access = 0
      for (; at < rule.length && rule[at] !== '~'; at++) {
        const bit = KEY_LETTERS[rule[at].toUpperCase()] ?? 0
        if (bit === 0 || (access & bit) !== 0) throw new AclFault(aclFaults.syntax)
        access |= bit
      }
      if (access === 0) throw new AclFault(aclFaults.syntax)
      at++
    }
    const pattern = rule.slice(at)
    checkPattern(pattern)
    this.#keys.set(pattern, access | (this.#keys.get(pattern) ?? 0))
  }

  #addChannel(channel: string): void {
    if (this.allChannels) throw new AclFault(aclFaults.allChannels)
    checkPattern(channel)
    this.#channels.add(channel)
  }

  #everyCommand(allow: boolean): void {
    this.#allowed.fill(allow ? 1 : 0)
    this.allCommands = allow
    this.#startsFromAll = allow
    this.#firstArguments.clear()
    this.#rules.clear()
  }

  #isForeign(lower: string): boolean {
    if (lower.startsWith('@')) return isForeignCategory(lower.slice(1)) && !this.#catalog.category(lower.slice(1))
    if (!isForeignCommand(lower) || this.#catalog.row(lower) !== undefined) return false
    const command = this.#catalog.row(lower.split('|')[0])
    return command === undefined || command.children !== undefined
  }

  #category(name: string, allow: boolean): void {
    const rows = this.#catalog.category(name)
    if (rows === undefined) throw new AclFault(aclFaults.unknown)
    this.#setRows(`@${name.toLowerCase()}`, rows, allow)
  }

  #allow(name: string): void {
    const bar = name.lastIndexOf('|')
    const command = this.#catalog.row(bar < 0 ? name : name.slice(0, bar))
    if (command === undefined) throw new AclFault(aclFaults.unknown)
    if (bar < 0) return this.#setRows(command.name, this.#catalog.family(command), true)
    const sub = name.slice(bar + 1)
    if (command.argsAt > 1) throw new AclFault(aclFaults.subcommand)
    if (sub === '') throw new AclFault(aclFaults.syntax)
    if (command.children !== undefined) {
      const child = this.#catalog.row(name)
      if (child === undefined) throw new AclFault(aclFaults.unknown)
      return this.#setRows(child.name, [child], true)
    }
    this.#firstArguments.getOrInsert(command.index, new Set()).add(lowerAscii(sub))
    this.#note(`${command.name}|${lowerAscii(sub)}`, true)
  }

  #deny(name: string): void {
    const command = this.#catalog.row(name)
    if (command === undefined) throw new AclFault(aclFaults.unknown)
    this.#setRows(command.name, this.#catalog.family(command), false)
  }

  #setRows(about: string, rows: readonly CommandEntry[], allow: boolean): void {
    for (const { index } of rows) {
      this.#firstArguments.delete(index)
      this.#allowed[index] = allow ? 1 : 0
    }
    if (rows.length > 0 && !allow) this.allCommands = false
    this.#note(about, allow)
  }

  #note(about: string, allow: boolean): void {
    // What was said about the same, or about a part of it, is overruled.
    this.#rules.delete(about)
    if (!about.includes('|')) {
      for (const other of this.#rules.keys()) if (other.startsWith(`${about}|`)) this.#rules.delete(other)
    }
    this.#rules.set(about, allow)
  }
}

const KEY_SIGNS = ['', '%R~', '%W~', '~']
const KEY_LETTERS: Record<string, number> = { R: READ, W: WRITE }

function checkPattern(pattern: string): void {
  if (hasSpaceOrNul(pattern)) throw new AclFault(aclFaults.syntax)
}

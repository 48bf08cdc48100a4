// All users by name. They come from `user` lines of the configuration or from the aclfile, and from ACL SETUSER; they
// are kept where Redis keeps them, in one of the two files, when CONFIG REWRITE or ACL SAVE is called, and not in the
// store.
//
// Invariants: (1) there is always a user 'default', and it is always the same object; (2) a user is changed as a whole
// or not at all.

import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { hasSpaceOrNul, trimAscii, withoutBom } from '../../base/ascii.js'
import { ReplyError, UsageError } from '../../base/errors.js'
import type { Config } from '../../config/config.js'
import { encodingFault, linesOf, quoteWord, replaceFile, sourceOf, systemReason } from '../../config/config-file.js'
import type { Directive } from '../../config/config-file.js'
import { refuseCopy } from '../../config/credentials.js'
import { AclCatalog } from './acl-catalog.js'
import { AclLog } from './acl-log.js'
import { AclFault, aclFaults } from './acl-selector.js'
import { AclUser, hashOf, joinSelectors } from './acl-user.js'
import type { CommandTable } from '../table/table.js'

const OPEN_TO_ALL = ['on', 'nopass', '~*', '&*', '+@all']
const NOTHING_DONE = 'WARNING: ACL errors detected, no change to the previously active ACL rules was performed'
const OTHER_PASSWORD =
  'the password of the default user is not that of requirepass. Replace its hash with nopass to use requirepass, or ' +
  'put resetpass before the hash to keep it'

/** A file or a line that cannot be used; its message is Redis' text. */
export class AclFileFault extends Error {}

export class AclUsers {
  readonly catalog: AclCatalog
  readonly log: AclLog
  readonly default: AclUser
  /** Called when new clients may have to authenticate although they had not, or the other way round. */
  onDefaultChange: () => void = () => undefined
  readonly #config: Config
  #users = new Map<string, AclUser>()
  /** As a `user` line or the aclfile defines it. */
  #storedDefault: AclUser | undefined

  constructor(table: CommandTable, config: Config) {
    this.#config = config
    this.catalog = new AclCatalog(table)
    this.log = new AclLog(() => config.values.acllogMaxLen)
    this.default = this.#impliedDefault()
    this.#users.set('default', this.default)
    config.onChange('requirepass', password => this.#setDefaultPassword(password))
  }

  /** The aclfile; undefined when there is none. */
  get file(): string | undefined {
    const { aclfile, dir } = this.#config.values
    return aclfile === '' ? undefined : resolve(dir, aclfile)
  }

  /** New clients must authenticate first. */
  get passwordRequired(): boolean {
    return !this.default.nopass || !this.default.enabled
  }

  /** By name. */
  get all(): readonly AclUser[] {
    return [...this.#users.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  get(name: string): AclUser | undefined {
    return this.#users.get(name)
  }

  /** A user that may do nothing, not yet among the others. */
  newUser(name: string): AclUser {
    return new AclUser(name, this.catalog, () => this.#config.values.aclPubsubDefault === 'allchannels')
  }

  /** Gives the user the rules of `next`, which bears its name; a new one when there was none. */
  put(next: AclUser): AclUser {
    const user = this.#users.get(next.name)
    if (user === undefined) {
      this.#users.set(next.name, next)
      return next
    }
    user.become(next)
    if (user === this.default) this.onDefaultChange()
    return user
  }

  /** Removes and returns it; undefined when there was none. */
  delete(name: string): AclUser | undefined {
    const user = this.#users.get(name)
    this.#users.delete(name)
    return user
  }

  /**
   * Takes the users of the configuration, or of the aclfile, at the start.
   * @throws UsageError
   */
  loadAtStart(): void {
    if (this.file !== undefined && this.#config.users.length > 0) {
      throw new UsageError('users stand in the configuration or in the aclfile, not in both')
    }
    try {
      if (this.file === undefined) this.#loadDirectives()
      else this.load()
    } catch (error) {
      throw error instanceof AclFileFault ? new UsageError(error.message) : error
    }
    this.#config.trackUsers(() => this.#configLines())
  }

  /**
   * Replaces all users by those of the aclfile. Returns the ones that are no more.
   * @throws AclFileFault with Redis' text; then nothing has changed
   */
  load(): readonly AclUser[] {
    const path = this.file!
    let text: string
    try {
      text = readFileSync(path, 'latin1')
    } catch (error) {
      throw new AclFileFault(`Error loading ACLs, opening file '${path}': ${systemReason(error)}`)
    }
    const loaded = this.#read(withoutBom(text), path)
    const gone = [...this.#users.values()].filter(user => user !== this.default)
    this.#users = new Map([['default', this.default]])
    for (const user of loaded.values()) this.put(user)
    this.#storedDefault = loaded.get('default')
    // A file that says nothing about the default user never opens the server.
    if (!loaded.has('default') && this.#config.values.requirepass !== '') this.put(this.#impliedDefault())
    return gone
  }

  /** Writes the aclfile. @throws what the system says */
  save(): void {
    const config = this.#config
    const mayImply = config.values.requirepass !== '' && !config.isUnsaved('requirepass')
    const users = this.#toStore(mayImply)
    replaceFile(this.file!, users.map(user => `${this.#storedLine(user)}\n`).join(''))
    if (users.includes(this.default)) this.#storedDefault = this.default.copy()
  }

  /** @throws ReplyError if the aclfile would bring back the password that a new requirepass has replaced */
  #configLines(): string[] {
    if (this.file === undefined) return this.#toStore(true).map(user => quotedLine(this.#storedLine(user)))
    const stored = this.#storedDefault?.passwords ?? []
    if (stored.every(hash => this.default.passwords.includes(hash)) || !this.#config.isUnsaved('requirepass')) return []
    throw new ReplyError(
      'ERR Rewriting config file: the aclfile has the former password of default. Run ACL SAVE first',
    )
  }

  /** Leaves out a default user that follows from requirepass, whose line would be a copy of that password. */
  #toStore(mayImply: boolean): readonly AclUser[] {
    const isImplied = this.#storedDefault === undefined && this.default.line() === this.#impliedDefault().line()
    return this.all.filter(user => user !== this.default || !(mayImply && isImplied))
  }

  /** If the default user has passwords other than requirepass, `#hash !hash` records the present requirepass. */
  #storedLine(user: AclUser): string {
    const { requirepass } = this.#config.values
    const hash = hashOf(requirepass)
    const hasOthers = user.name === 'default' && requirepass !== '' && user.passwords.some(one => one !== hash)
    return hasOthers ? user.line().replace(' #', ` #${hash} !${hash} #`) : user.line()
  }

  #contradictsRequirepass(user: AclUser): boolean {
    const { requirepass } = this.#config.values
    if (user.name !== 'default' || requirepass === '') return false
    return user.enabled && user.passwords.length > 0 && !user.accepts(requirepass)
  }

  #impliedDefault(): AclUser {
    const user = this.newUser('default')
    const { requirepass } = this.#config.values
    for (const rule of OPEN_TO_ALL) user.apply(rule)
    if (requirepass !== '') user.apply(`>${requirepass}`)
    return user
  }

  /** @throws AclFileFault, UsageError */
  #loadDirectives(): void {
    const seen = new Set<string>()
    const definitions = new Map<string, Directive>()
    for (const directive of this.#config.users) {
      const { words, where } = directive
      const [name, ...rules] = words
      if (name === undefined || !isUserName(name)) throw new UsageError(`${where}: the name of the user is missing`)
      // A later source overrides an earlier one.
      const declaration = `${name} ${sourceOf(directive)}`
      if (seen.has(declaration)) throw new UsageError(`${where}: Duplicate user found. A user can only be defined once`)
      seen.add(declaration)
      const user = this.newUser(name)
      const faults = this.#readRules(user, rules, `${where}: Error in user declaration`)
      if (faults.length > 0) throw new AclFileFault(faults.join('').trim())
      const earlier = definitions.get(name)
      const mayBeCopy = earlier !== undefined && user.enabled
      if (mayBeCopy && String(user.passwords) !== String(this.get(name)!.passwords)) refuseCopy(earlier, directive)
      definitions.set(name, directive)
      if (name === 'default') this.#storedDefault = user
      this.put(user)
    }
  }

  /** Applies the rules of a line, and returns what is wrong with them. No message repeats what may be a password. */
  #readRules(user: AclUser, words: readonly string[], where: string): string[] {
    const rules = joinSelectors(words)
    if (!Array.isArray(rules)) return [`${where}: Unmatched parenthesis in selector definition.`]
    const faults: string[] = []
    let told = false
    for (const [i, rule] of rules.entries()) {
      try {
        user.apply(rule)
      } catch (error) {
        if (!(error instanceof AclFault)) throw error
        if (error.message === aclFaults.unknown) {
          const shown = /^(\+|-@)\S*$/.test(rule) ? `'${rule}'` : `number ${i + 1}`
          faults.push(`${where}: Error in applying operation ${shown}: ${error.message}. `)
        } else if (!told) {
          // The first one may well be the cause of those behind it.
          told = true
          faults.push(`${where}: ${error.message}. `)
        }
      }
    }
    const { requirepass } = this.#config.values
    if (user.name === 'default' && user.nopass && requirepass !== '') user.apply(`>${requirepass}`)
    // Bare hashes are what saving makes of requirepass, which the operator may have replaced since.
    const savedBeside = rules.find((rule, i) => rule[0] === '!' && rules[i - 1] === `#${rule.slice(1)}`)?.slice(1)
    const isCurrent = savedBeside === hashOf(requirepass)
    const isReplaced = user.name === 'default' && requirepass !== '' && !isCurrent
    const isOwn = isCurrent || rules.some(rule => /^(>|reset(pass)?$)/i.test(rule))
    if (this.#contradictsRequirepass(user) && !isOwn) {
      faults.push(`${where}: ${OTHER_PASSWORD}. `)
    } else if (isReplaced && savedBeside !== undefined && user.passwords.includes(savedBeside)) {
      user.apply(`!${savedBeside}`)
    }
    return faults
  }

  #read(text: string, path: string): Map<string, AclUser> {
    const users = new Map<string, AclUser>()
    const faults: string[] = []
    const unreadable = encodingFault(text)
    if (unreadable !== undefined) throw new AclFileFault(`${path}: ${unreadable}. ${NOTHING_DONE}`)
    linesOf(text).forEach((line, i) => {
      const words = trimAscii(line).split(' ')
      if (words[0] === '' || words[0].startsWith('#')) return
      const where = `${path}:${i + 1}`
      if (words[0] !== 'user' || words.length < 2) {
        faults.push(`${where} should start with user keyword followed by the username. `)
      } else if (!isUserName(words[1])) {
        faults.push(`${where}: the username contains invalid characters. `)
      } else if (users.has(words[1])) {
        faults.push(`WARNING: ${where}: Duplicate user '${words[1]}' found. `)
      } else {
        const user = this.newUser(words[1])
        users.set(user.name, user)
        for (const fault of this.#readRules(user, words.slice(2).map(trimAscii), where)) faults.push(fault)
      }
    })
    if (faults.length > 0) throw new AclFileFault(faults.join('') + NOTHING_DONE)
    return users
  }

  #setDefaultPassword(password: string): void {
    this.default.apply('resetpass')
    this.default.apply(password === '' ? 'nopass' : `>${password}`)
    this.onDefaultChange()
  }
}

/** A blank between quotes never occurs: no name, pattern or hash has one. */
function quotedLine(line: string): string {
  const words = line.split(' ')
  return words.map(word => (/^[\x21\x23-\x26\x28-\x5b\x5d-\x7e]+$/.test(word) ? word : quoteWord(word))).join(' ')
}

export function isUserName(name: string): boolean {
  return !hasSpaceOrNul(name)
}

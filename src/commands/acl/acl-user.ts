// A user: whether and with which passwords clients may become it, and what it may do then. Passwords are kept as the
// SHA-256 of their bytes, in hexadecimal.

import { createHash, timingSafeEqual } from 'node:crypto'
import { splitWords } from '../../config/config-file.js'
import type { Request } from '../../resp/request.js'
import type { AclCatalog } from './acl-catalog.js'
import { AclFault, AclSelector, aclFaults, Denied } from './acl-selector.js'
import type { Denial } from './acl-selector.js'
import { keyAccesses } from '../table/key-access.js'
import type { KeyAccess } from '../table/key-access.js'
import type { CommandEntry } from '../table/table.js'
import { unquoteRule } from './acl-quoting.js'

const HASH = /^[0-9a-f]{64}$/

export class AclUser {
  enabled = false
  /** Any password will do. */
  nopass = false
  #passwords = new Set<string>()
  /** May do everything: kept beside the rules, as every command of every client asks for it. */
  unrestricted = false
  #root: AclSelector
  #more: AclSelector[] = []
  #moreUnrestricted = false
  /** RESTORE's payloads are checked in any case; the flag is kept for ACL LIST. */
  #sanitize: 'sanitize-payload' | 'skip-sanitize-payload' = 'sanitize-payload'
  readonly #catalog: AclCatalog
  readonly #channelsAtFirst: () => boolean

  /** @param channelsAtFirst whether new users may use all channels (acl-pubsub-default) */
  constructor(
    readonly name: string,
    catalog: AclCatalog,
    channelsAtFirst: () => boolean,
  ) {
    this.#catalog = catalog
    this.#channelsAtFirst = channelsAtFirst
    this.#root = new AclSelector(catalog, channelsAtFirst())
  }

  /** Takes over all rules of another user, the name not. */
  become(other: AclUser): void {
    this.enabled = other.enabled
    this.nopass = other.nopass
    this.#passwords = new Set(other.#passwords)
    this.#moreUnrestricted = other.#moreUnrestricted
    this.unrestricted = other.unrestricted
    this.#root = other.#root.copy()
    this.#more = other.#more.map(selector => selector.copy())
    this.#sanitize = other.#sanitize
  }

  copy(): AclUser {
    const copy = new AclUser(this.name, this.#catalog, this.#channelsAtFirst)
    copy.become(this)
    return copy
  }

  /** Applies one rule. @throws AclFault */
  apply(rule: string): void {
    this.#apply(rule)
    this.unrestricted = this.#root.unrestricted || this.#moreUnrestricted
  }

  /** Why the request is denied; undefined when it is allowed. Of several selectors the one that goes furthest tells. */
  check(command: CommandEntry, request: Request, accesses?: readonly KeyAccess[]): Denial | undefined {
    if (this.unrestricted) return undefined
    const keys = (): readonly KeyAccess[] => (accesses ??= keyAccesses(command.spec, request))
    let worst: Denial = { reason: Denied.Command, at: 0 }
    for (const selector of this.selectors) {
      const denial = selector.check(command, request, keys)
      if (denial === undefined) return undefined
      if (denial.reason > worst.reason || (denial.reason === worst.reason && denial.at > worst.at)) worst = denial
    }
    return worst
  }

  /** Whether it may run the command and, besides, read every key: for what reads keys that it does not name. */
  readsEveryKeyWith(command: CommandEntry, request: Request): boolean {
    const keys = (): KeyAccess[] => keyAccesses(command.spec, request)
    return this.selectors.some(
      selector => selector.readsEveryKey && selector.check(command, request, keys) === undefined,
    )
  }

  opensChannel(name: string, pattern: boolean): boolean {
    return this.selectors.some(selector => selector.opensChannel(name, pattern))
  }

  accepts(password: string): boolean {
    if (!this.enabled) return false
    if (this.nopass) return true
    const given = Buffer.from(hashOf(password))
    return this.passwords.some(hash => timingSafeEqual(Buffer.from(hash), given))
  }

  get passwords(): readonly string[] {
    return [...this.#passwords]
  }

  get flags(): string[] {
    const flags = [this.enabled ? 'on' : 'off']
    if (this.nopass) flags.push('nopass')
    flags.push(this.#sanitize)
    return flags
  }

  /** The first is the one that has always been there, the others stand in parentheses. */
  get selectors(): readonly AclSelector[] {
    return [this.#root, ...this.#more]
  }

  /** The line of ACL LIST, of a configuration file or of an aclfile. */
  line(): string {
    const words = [...this.flags, ...this.passwords.map(hash => `#${hash}`), this.#root.line()]
    return ['user', this.name, ...words, ...this.#more.map(selector => `(${selector.line(true)})`)].join(' ')
  }

  #apply(rule: string): void {
    if (rule === '') return
    const word = rule.toLowerCase()
    switch (word) {
      case 'on':
      case 'off':
        this.enabled = word === 'on'
        return
      case 'nopass':
      case 'resetpass':
        this.nopass = word === 'nopass'
        this.#passwords.clear()
        return
      case 'sanitize-payload':
      case 'skip-sanitize-payload':
        this.#sanitize = word
        return
      case 'clearselectors':
        this.#more = []
        this.#moreUnrestricted = false
        return
      case 'reset':
        this.become(new AclUser(this.name, this.#catalog, this.#channelsAtFirst))
        return
    }
    if ('><#!'.includes(rule[0])) this.#password(rule[0], rule.slice(1))
    else if (rule[0] === '(' && rule.endsWith(')')) this.#addSelector(rule.slice(1, -1))
    else this.#root.apply(unquoteRule(rule))
  }

  #password(sign: string, text: string): void {
    const hashed = sign === '#' || sign === '!'
    if (hashed && !HASH.test(text)) throw new AclFault(aclFaults.hash)
    const hash = hashed ? text : hashOf(text)
    if (sign === '>' || sign === '#') {
      this.#passwords.add(hash)
      this.nopass = false
    } else if (!this.#passwords.delete(hash)) {
      throw new AclFault(aclFaults.noPassword)
    }
  }

  #addSelector(rules: string): void {
    const words = splitWords(rules)
    if (words === undefined) throw new AclFault(aclFaults.syntax)
    const selector = new AclSelector(this.#catalog, this.#channelsAtFirst())
    for (const word of words) selector.apply(word)
    this.#more.push(selector)
    this.#moreUnrestricted ||= selector.unrestricted
  }
}

export function hashOf(password: string): string {
  return createHash('sha256').update(password, 'latin1').digest('hex')
}

/**
 * Joins the words of a selector that was split at its blanks: '(~a', '+get)' is '(~a +get)'.
 * Returns the text of the first that is never closed instead, when there is one.
 */
export function joinSelectors(words: readonly string[]): string[] | { readonly unmatched: string } {
  const rules: string[] = []
  let open: string | undefined
  let opener = ''
  for (const word of words) {
    if (open !== undefined) {
      open += ` ${word}`
      if (word.endsWith(')')) {
        rules.push(open)
        open = undefined
      }
    } else if (word.startsWith('(') && !word.endsWith(')')) {
      open = opener = word
    } else {
      rules.push(word)
    }
  }
  return open === undefined ? rules : { unmatched: opener }
}

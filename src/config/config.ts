// The configuration of a running server: values by directive, CONFIG GET, SET and REWRITE, and who hears of changes.
//
// Invariants: (1) `values` mirrors the texts that CONFIG GET shows; (2) a set of several directives happens as a whole
// or not at all, listeners included; (3) only this file writes to `values`.

import { resolve } from 'node:path'
import { ReplyError, UsageError } from '../base/errors.js'
import { readCommandLine } from './command-line.js'
import type { CommandLine } from './command-line.js'
import {
  linesOf,
  quoteWord,
  readConfigFile,
  readDirectives,
  replaceFile,
  rewriteText,
  sourceOf,
  splitWords,
  systemReason,
} from './config-file.js'
import type { Directive } from './config-file.js'
import { INERT_PARTS } from './config-inert.js'
import { isSkipped } from './config-newer.js'
import { OPTIONS, camelCase } from './config-options.js'
import type { ConfigValues } from './config-options.js'
import type { Option } from './option.js'
import { outputLimits, savePoints } from './config-special.js'
import { OptionError } from './config-types.js'
import { CREDENTIALS, linesByFile, refuseCopy, settingOf } from './credentials.js'
import { withoutOverridden } from './overrides.js'
import { beforeSecrets } from './redaction.js'
import { globMatch, isLiteral } from '../base/glob.js'

export type { ConfigValues } from './config-options.js'

type Listener = (value: never) => void
type ValueOf<K extends keyof typeof OPTIONS> = (typeof OPTIONS)[K] extends Option<infer V> ? V : never

/** What a successful set() did. */
export interface ConfigChange {
  /** Directives whose value is another one now; names, not aliases. */
  readonly changed: ReadonlySet<string>
  /** Puts the old values back and tells the listeners; for a change that failed later (a port that cannot be bound). */
  undo(): void
}

const REMOVED = 'this directive had no effect and no longer exists; remove it'
const REFUSED: Record<string, string> = {
  loadmodule: 'modules are not supported, and this one might enforce security; remove the line to run without it',
  role: 'ACL roles are not supported; give each user the rules of the role as a selector',
  sentinel: 'sentinel mode is not supported',
  'heap-side-by-side': REMOVED,
  'huge-pages': REMOVED,
}

export class Config {
  readonly values: ConfigValues
  /** The `user` lines it was given, unchecked. */
  readonly users: Directive[] = []
  /** The `rename-command` lines it was given, unchecked. */
  readonly renames: Directive[] = []
  /** The directives it was given that have no effect. */
  readonly ignored = new Set<string>()
  /** The configuration file and those it includes. */
  readonly files = new Set<string>()
  /** Absolute path of the file it was read from. */
  readonly file: string | undefined
  readonly #options = new Map<string, Option>()
  /** Aliases and names to names. */
  readonly #names = new Map<string, string>()
  readonly #all = new Map<string, unknown>()
  readonly #defaults = new Map<string, unknown>()
  readonly #listeners = new Map<string, Listener[]>()
  readonly #fields = new Map<string, string>()
  readonly #givenCredentials: Directive[] = []
  /** The credentials as of the start or the last rewrite. */
  #saved = new Map<string, string>()
  #userLines = (): readonly string[] => []

  /** @param given values that differ from the defaults; for embedding and tests */
  constructor(given: Partial<ConfigValues> = {}, file?: string) {
    this.file = file
    if (file !== undefined) this.files.add(file)
    for (const [name, option] of Object.entries(OPTIONS)) {
      this.#addOption(name, option)
      this.#fields.set(name, camelCase(name))
    }
    for (const part of Object.values(INERT_PARTS)) {
      for (const [name, option] of Object.entries(part)) this.#addOption(name, option)
    }
    // In one step: V8 keeps an object that was filled key by key as a hash table, and commands read this one.
    const fields = Array.from(this.#fields, ([name, field]) => [field, this.#all.get(name)])
    this.values = Object.fromEntries(fields) as ConfigValues
    this.#defaults.set('dir', resolve(OPTIONS.dir.default))
    this.#put('dir', resolve(OPTIONS.dir.default))
    for (const [name, field] of this.#fields) {
      const value = (given as Record<string, unknown>)[field]
      if (value !== undefined) this.#put(name, value)
    }
  }

  /**
   * The configuration of redis-server's command line: `[file] [--name value …] [-]`.
   * @throws UsageError naming the option or the line of the file, what is wrong with it and what would be right
   */
  static fromCommandLine(argv: readonly string[], stdin?: () => string): Config {
    return Config.fromParsed(readCommandLine(argv, stdin))
  }

  /** @throws UsageError */
  static fromParsed({ file, directives }: CommandLine): Config {
    const config = new Config({}, file)
    config.#load(directives)
    config.#noteCredentials(directives)
    return config
  }

  /** Calls `fn` after each change of a directive (not now). What it throws refuses the change with its message. */
  onChange<K extends keyof typeof OPTIONS>(name: K, fn: (value: ValueOf<K>) => void): void {
    this.#listeners.set(name, [...(this.#listeners.get(name) ?? []), fn])
  }

  /** As onChange(), and calls `fn` now too. */
  follow<K extends keyof typeof OPTIONS>(name: K, fn: (value: ValueOf<K>) => void): void {
    fn(this.#all.get(name) as ValueOf<K>)
    this.onChange(name, fn)
  }

  /** REPLICAOF changes this directive, which CONFIG SET may not. */
  setReplicaOf(text: string): void {
    this.#put('replicaof', text)
  }

  /** The text CONFIG GET shows for a name or an alias in any case; undefined when there is none. */
  get(name: string): string | undefined {
    const known = this.#names.get(name.toLowerCase())
    return known === undefined ? undefined : this.#text(known)
  }

  /** Names and texts that the patterns select, each once. Hidden directives must be named. */
  match(patterns: readonly string[]): [name: string, text: string][] {
    const found = new Map<string, string>()
    for (const pattern of patterns) {
      const lower = pattern.toLowerCase()
      if (isLiteral(lower)) {
        const text = this.get(lower)
        if (text !== undefined) found.set(lower, text)
        continue
      }
      for (const [name, known] of this.#names) {
        if (!this.#options.get(known)!.hidden && globMatch(lower, name)) found.set(name, this.#text(known))
      }
    }
    return [...found]
  }

  /**
   * CONFIG SET: all pairs or none.
   * @param mayProtected whether the client may set protected directives
   * @throws ReplyError with Redis' words
   */
  set(pairs: readonly (readonly [name: string, text: string])[], mayProtected = false): ConfigChange {
    const names = this.#checkNames(pairs, mayProtected)
    const before = new Map<string, unknown>()
    pairs.forEach(([given, text], i) => {
      const name = names[i]
      const option = this.#options.get(name)!
      try {
        const value = parseOption(option, option.type.words ? splitText(text) : [text], this.#all.get(name))
        if (!before.has(name)) before.set(name, this.#all.get(name))
        this.#put(name, value)
      } catch (error) {
        this.#restore(before)
        throw refusal(given, error)
      }
    })
    const isChanged = (name: string): boolean =>
      this.#options.get(name)!.type.format(before.get(name)) !== this.#text(name)
    const changed = new Set(names.filter(isChanged))
    const told = new Set<string>()
    const undo = (): void => {
      this.#restore(before)
      for (const name of told) this.#tell(name)
    }
    names.forEach((name, i) => {
      if (!changed.has(name) || told.has(name)) return
      told.add(name)
      try {
        this.#tell(name)
      } catch (error) {
        undo()
        throw refusal(pairs[i][0], error)
      }
    })
    return { changed, undo }
  }

  /** Call once the users are loaded. `lines` gives their `user` lines, and may refuse a rewrite by a ReplyError. */
  trackUsers(lines: () => readonly string[]): void {
    this.#userLines = lines
    this.#saved = this.#credentials()
  }

  /** Whether a credential has changed since the start or the last rewrite. */
  isUnsaved(name: string): boolean {
    return this.#saved.get(name) !== this.#lines(name)[0]
  }

  /**
   * CONFIG REWRITE: the file again, with every value that is not the default. Comments and order stay. A credential is
   * written only if it has changed, since the operator may have put a newer one in its place.
   * @param all also what is the default
   */
  rewrite(all = false): void {
    const { file } = this
    if (file === undefined) throw new ReplyError('ERR The server is running without a config file')
    const credentials = this.#credentials()
    const settings = [...this.#saved.keys(), ...credentials.keys()]
    const changed = settings.filter(setting => credentials.get(setting) !== this.#saved.get(setting))
    const edits = linesByFile(new Map(changed.map(one => [one, credentials.get(one)])), this.#givenCredentials, file)
    try {
      const texts = [...new Set([...edits.keys(), file])].map(path => {
        const old = readConfigFile(path)
        const text = this.#rewriteText(old, edits.get(path) ?? new Map())
        return { path, old, text: path === file ? this.#withValues(text, file, all) : text }
      })
      for (const { path, old, text } of texts) if (path === file || text.trim() !== old.trim()) replaceFile(path, text)
    } catch (error) {
      throw new ReplyError(`ERR Rewriting config file: ${systemReason(error)}`)
    }
    this.#saved = credentials
  }

  /** The present line of each, by setting. */
  #credentials(): Map<string, string> {
    const lines = [...CREDENTIALS].filter(name => this.#options.has(name)).map(name => this.#lines(name)[0])
    return new Map(
      [...lines, ...this.#userLines()].map(line => {
        const [name, ...words] = splitWords(line)!
        return [settingOf(name, words), line]
      }),
    )
  }

  #rewriteText(text: string, wanted: ReadonlyMap<string, readonly string[]>): string {
    const canonical = (name: string, words: readonly string[]): string =>
      settingOf(this.#names.get(name) ?? name, words)
    return rewriteText(
      text,
      wanted,
      canonical,
      (name, lines) => wanted.get(name)!.length > 0 && this.#says(name, lines),
    )
  }

  /** The text of the main file with the present values, other than credentials. */
  #withValues(text: string, file: string, all: boolean): string {
    const wanted = new Map<string, readonly string[]>()
    const present = new Set(linesOf(text).map(line => this.#names.get(line.trim().split(/\s/, 1)[0].toLowerCase())))
    for (const [name, option] of this.#options) {
      const isDefault = option.type.format(this.#defaults.get(name)) === this.#text(name)
      const isWanted = all ? !option.hidden : !isDefault || present.has(name)
      if (isWanted && !CREDENTIALS.has(name)) wanted.set(name, this.#lines(name))
    }
    const rewritten = this.#rewriteText(text, wanted)
    const overrides = this.#overrides(rewritten, file)
    // Removed and added again, so that they stand behind every include.
    const removals = new Map(Array.from(overrides.keys(), name => [name, []]))
    return this.#rewriteText(this.#rewriteText(rewritten, removals), overrides)
  }

  /** Lines for the directives that an included file would otherwise set back at the next start. */
  #overrides(text: string, file: string): Map<string, string[]> {
    const directives = readDirectives(text, file)
    const included = directives.filter(directive => sourceOf(directive) !== file)
    const overrides = new Map<string, string[]>()
    for (const name of new Set(included.map(directive => this.#names.get(directive.name)))) {
      const lines = directives.filter(directive => this.#names.get(directive.name) === name).map(({ words }) => words)
      if (name === undefined || CREDENTIALS.has(name) || this.#says(name, lines)) continue
      const reset = this.#options.get(name)!.accumulates ? [`${name} ""`] : []
      overrides.set(name, [...reset, ...this.#lines(name)])
    }
    return overrides
  }

  #addOption(name: string, option: Option): void {
    this.#options.set(name, option)
    this.#names.set(name, name)
    for (const alias of option.aliases) this.#names.set(alias, name)
    this.#all.set(name, option.default)
    this.#defaults.set(name, option.default)
  }

  #put(name: string, value: unknown): void {
    this.#all.set(name, value)
    const field = this.#fields.get(name)
    if (field !== undefined) (this.values as Record<string, unknown>)[field] = value
  }

  #restore(before: ReadonlyMap<string, unknown>): void {
    for (const [name, value] of before) this.#put(name, value)
  }

  #tell(name: string): void {
    for (const listener of this.#listeners.get(name) ?? []) listener(this.#all.get(name) as never)
  }

  #text(name: string): string {
    return this.#options.get(name)!.type.format(this.#all.get(name))
  }

  #checkNames(pairs: readonly (readonly [string, string])[], mayProtected: boolean): string[] {
    const seen = new Set<string>()
    return pairs.map(([given]) => {
      const lower = given.toLowerCase()
      const name = this.#names.get(lower)
      if (name === undefined) {
        throw new ReplyError(`ERR Unknown option or number of arguments for CONFIG SET - '${given}'`)
      }
      const option = this.#options.get(name)!
      // In this order: `dir`, which Redis lets be changed and protects, is both here.
      if (option.protected && !mayProtected) throw refusal(given, new OptionError("can't set protected config"))
      if (option.immutable) throw refusal(given, new OptionError("can't set immutable config"))
      if (seen.has(lower)) throw refusal(given, new OptionError('duplicate parameter'))
      seen.add(lower)
      return name
    })
  }

  #load(directives: readonly Directive[]): void {
    const seen = new Set<string>()
    for (const directive of directives) if (directive.where.startsWith('line ')) this.files.add(sourceOf(directive))
    for (const directive of withoutOverridden(directives, name => this.#options.get(this.#names.get(name) ?? ''))) {
      const { name: given, words } = directive
      const unchecked = given === 'user' ? this.users : given === 'rename-command' ? this.renames : undefined
      if (unchecked !== undefined) {
        unchecked.push(directive)
        continue
      }
      const name = this.#names.get(given)
      if (name === undefined && isSkipped(directive)) {
        this.ignored.add(given)
        continue
      }
      if (name === undefined) throw unknownDirective(directive)
      const option = this.#options.get(name)!
      try {
        const split = option.type.words && words.length === 1 ? splitText(words[0]) : words
        if (!option.type.words && words.length !== 1) throw new OptionError('wrong number of arguments')
        const supported = split.map(word => option.supportedPart?.(word) ?? word)
        const value = parseOption(option, supported, this.#all.get(name))
        if (option.inert?.(value) ?? !this.#fields.has(name)) this.ignored.add(given)
        else if (supported.some((word, i) => word !== split[i])) this.ignored.add(`${given} (in part)`)
        const adds = option.accumulates && seen.has(name) && split.length > 0
        this.#put(name, adds ? [...(this.#all.get(name) as unknown[]), ...(value as unknown[])] : value)
        seen.add(name)
      } catch (error) {
        if (!(error instanceof OptionError)) throw error
        const hint = error instanceof RefusedValue ? '' : `; ${name} takes ${option.type.description}`
        throw new UsageError(`${shown(directive)}: ${error.message}${hint}`)
      }
    }
    this.#put('dir', resolve(this.values.dir))
    if (this.values.archiveDir !== '') this.#put('archive-dir', resolve(this.values.archiveDir))
  }

  /** @throws UsageError */
  #noteCredentials(directives: readonly Directive[]): void {
    for (const directive of directives) {
      const name = this.#names.get(directive.name) ?? directive.name
      if (name === 'user' || CREDENTIALS.has(name)) this.#givenCredentials.push({ ...directive, name })
    }
    for (const name of CREDENTIALS) {
      const [last, earlier] = this.#givenCredentials.filter(one => one.name === name).reverse()
      if (earlier !== undefined && earlier.words[0] !== last.words[0]) refuseCopy(earlier, last)
    }
    this.#saved = this.#credentials()
  }

  /** Lines of a directive as they stand in a file. */
  #lines(name: string): string[] {
    const option = this.#options.get(name)!
    const text = this.#text(name)
    if (name === 'replicaof' && text === '') return ['replicaof no one']
    if (option.type === savePoints && text !== '') return pieces(text, 2).map(piece => `save ${piece}`)
    if (option.type === outputLimits) return pieces(text, 4).map(piece => `${name} ${piece}`)
    return [`${name} ${option.type.words && text !== '' ? splitText(text).map(quoteWord).join(' ') : quoteWord(text)}`]
  }

  /** Whether lines of a file give the present value. */
  #says(name: string, lines: readonly (readonly string[])[]): boolean {
    if (!this.#options.has(name)) return false
    const reread = new Config()
    try {
      reread.#load(lines.map(words => ({ name, words, where: '' })))
    } catch {
      return false
    }
    return reread.#text(name) === this.#text(name)
  }
}

/** The value is well formed, so a description of the directive's type would offer it again. */
class RefusedValue extends OptionError {}

function shown({ name, words, where }: Directive): string {
  const values = beforeSecrets([name, ...words]).slice(1)
  const rest = values.length < words.length ? ['...'] : []
  return `${where}, '${[name, ...values.map(word => `"${word}"`), ...rest].join(' ')}'`
}

/** Its values may be the password of a misspelled directive. In a file, so may a line that is unlike a directive. */
function unknownDirective({ name, words, where }: Directive): UsageError {
  const isName = !where.startsWith('line ') || (words.length > 0 && /^[a-z-]+$/.test(name))
  const why =
    REFUSED[name] ?? 'Bad directive or wrong number of arguments; docs/reference/configuration.md lists all directives'
  return new UsageError(`${where}${isName ? `, '${/^[\w-]*/.exec(name)![0]}'` : ''}: ${why}`)
}

function parseOption(option: Option, words: readonly string[], previous: unknown): unknown {
  const value = option.type.parse(words, previous)
  const why = option.refuse?.(value)
  if (why !== undefined) throw new RefusedValue(why)
  return value
}

function splitText(text: string): string[] {
  return text.split(' ').filter(word => word !== '')
}

function pieces(text: string, words: number): string[] {
  const all = text.split(' ')
  return Array.from({ length: all.length / words }, (_, i) => all.slice(i * words, (i + 1) * words).join(' '))
}

function refusal(given: string, error: unknown): ReplyError {
  const why = error instanceof Error ? error.message : String(error)
  return new ReplyError(`ERR CONFIG SET failed (possibly related to argument '${given}') - ${why}`)
}

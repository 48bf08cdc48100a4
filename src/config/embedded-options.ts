// Converts the options of startServer() to directives, so that they are parsed and validated like the command line.

import { UsageError } from '../base/errors.js'
import { quoteWord, readDirectives, splitWords } from './config-file.js'
import type { Directive } from './config-file.js'
import { INERT_PARTS } from './config-inert.js'
import { camelCase, OPTIONS } from './config-options.js'
import type { Option } from './option.js'
import { INT32_MAX } from './config-types.js'

/** Directives without a single value. They take the rest of one line, or an array of such lines. */
const REPEATABLE = ['include', 'user', 'rename-command']

const normalize = (name: string): string => name.replace(/[-_]/g, '').toLowerCase()
const toLatin1 = (text: string): string => Buffer.from(text).toString('latin1')

/** Undefined values are skipped. @throws UsageError */
export function directivesOf(options: object): Directive[] {
  const known = new Map<string, [name: string, option?: Option]>(REPEATABLE.map(name => [camelCase(name), [name]]))
  for (const table of [OPTIONS, ...Object.values(INERT_PARTS)]) {
    for (const [name, option] of Object.entries<Option>(table)) {
      for (const alias of [name, ...option.aliases]) known.set(camelCase(alias), [name, option])
    }
  }
  return Object.entries(options).flatMap(([key, value]: [string, unknown]): Directive[] => {
    const where = `option ${key}`
    const [name, option] = known.get(camelCase(key)) ?? []
    if (name === undefined) {
      const meant = [...known.keys()].find(other => normalize(other) === normalize(key))
      const remedy = meant === undefined ? 'docs/reference/configuration.md lists all directives' : `write ${meant}`
      throw new UsageError(`Unknown ${where}; ${remedy}`)
    }
    if (value === undefined || (value === null && name.endsWith('file'))) return []
    if (option === undefined) return [value].flat().flatMap(line => directivesOfLine(name, line, where))
    const text = textOf(option, limitOf(name, option, value) ?? value)
    if (text === undefined) throw new UsageError(`${where}: invalid value; ${name} takes ${option.type.description}`)
    return [{ name, words: [toLatin1(text)], where }]
  })
}

/** Programs compute their limits (`totalmem() / 3`) or lift them (`Infinity`). Undefined for any other value. */
function limitOf(name: string, { type: { max = 0 } }: Option, value: unknown): number | undefined {
  if (typeof value !== 'number' || max < INT32_MAX || name === 'databases') return undefined
  return value > 0 ? Math.min(Math.ceil(value), max) : undefined
}

/** The same for one class of client-output-buffer-limit. */
function wholeLimits(limits: object): object {
  const whole = (value: unknown): unknown => (typeof value === 'number' ? Math.min(Math.ceil(value), 1e14) : value)
  return Object.fromEntries(Object.entries(limits).map(([key, value]) => [key, whole(value)]))
}

function directivesOfLine(name: string, line: unknown, where: string): Directive[] {
  if (typeof line !== 'string') throw new UsageError(`${where}: ${name} takes a string or an array of strings`)
  if (name === 'include') return readDirectives(`include ${quoteWord(toLatin1(line))}`, where)
  const words = splitWords(toLatin1(line))
  if (words === undefined) throw new UsageError(`${where}: unbalanced quotes`)
  return [{ name, words, where }]
}

/** The value as it would be written on the command line; undefined if its type does not fit the directive. */
function textOf({ type, default: initial }: Option, value: unknown): string | undefined {
  if (typeof value === 'string') return value
  if (value === null && initial === 0) return '0'
  if (value === null || Number.isNaN(value)) return undefined
  // `requirepass: false` must not become the password "no".
  if (typeof value === 'boolean') return /\bno\b/.test(type.description) ? (value ? 'yes' : 'no') : undefined
  if (typeof initial === 'boolean' && (value === 0 || value === 1)) return type.format(value === 1)
  if (typeof value === 'number' || typeof value === 'bigint') {
    return typeof initial === 'number' && value !== -Infinity ? type.format(Number(value)) : String(value)
  }
  if (typeof value !== 'object' || !type.words) return undefined
  const isWord = (item: unknown): boolean => typeof item === 'string' || typeof item === 'number'
  if (Array.isArray(value)) {
    if (!value.every(isWord)) return undefined
    return value.length === 0 && Array.isArray(initial) ? type.format(value) : value.join(' ')
  }
  if (typeof initial !== 'object' || initial === null || Array.isArray(initial)) return undefined
  const fits = Object.entries(value).every(([key, part]) => Object.hasOwn(initial, key) && Boolean(part))
  if (!fits) return undefined
  const parts = Object.entries(value).map(([key, part]: [string, object]) => [key, wholeLimits(part)] as const)
  return type.format({ ...initial, ...Object.fromEntries(parts) })
}

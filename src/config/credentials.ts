// Where passwords and users are written. Each stays in the place where the operator has set it: a copy elsewhere would
// keep it valid after the operator has replaced the original.

import { ReplyError, UsageError } from '../base/errors.js'
import { sourceOf } from './config-file.js'
import type { Directive } from './config-file.js'

export const CREDENTIALS: ReadonlySet<string> = new Set([
  'requirepass',
  'masterauth',
  'masteruser',
  'primaryauth',
  'primaryuser',
  'cluster-etcd-user',
  'cluster-etcd-password',
  'tls-key-file-pass',
  'tls-client-key-file-pass',
])

type Lines = Map<string, readonly string[]>

/** What a line sets. Each user counts as a setting of its own. */
export function settingOf(name: string, words: readonly string[]): string {
  return name === 'user' ? `user ${words[0]}` : name
}

/** Call if `later` overrides `earlier` with another password. @throws UsageError if `later` may be an outdated copy */
export function refuseCopy(earlier: Directive, later: Directive): void {
  if (later.isGenerated !== true || sourceOf(earlier) === sourceOf(later)) return
  throw new UsageError(
    `${later.where}: this ${later.name} line, which CONFIG REWRITE may have copied, contradicts ${earlier.where}. ` +
      'Remove the one that is outdated',
  )
}

/**
 * Sorts changed credentials by the files that set them. A new one goes to `mainFile`.
 * @param changes the new line of each setting; undefined for a deleted user
 * @param given the directives of the start, under their canonical names
 * @throws ReplyError for a credential that no file sets
 */
export function linesByFile(
  changes: ReadonlyMap<string, string | undefined>,
  given: readonly Directive[],
  mainFile: string,
): Map<string, Lines> {
  const files = new Map<string, Lines>()
  for (const [setting, line] of changes) {
    const all = given.filter(({ name, words }) => settingOf(name, words) === setting)
    const last = all.at(-1)
    const changesAll = line === undefined || last?.isGenerated === true
    const paths = all.filter(one => changesAll || sourceOf(one) === sourceOf(last!)).map(one => fileOf(one, setting))
    for (const path of last === undefined ? [mainFile] : paths) {
      const lines: Lines = files.getOrInsert(path, new Map())
      lines.set(setting, line === undefined ? [] : [...(lines.get(setting) ?? []), line])
    }
  }
  return files
}

function fileOf(directive: Directive, setting: string): string {
  const source = sourceOf(directive)
  if (directive.where.startsWith('line ') && source !== 'standard input') return source
  throw new ReplyError(
    `ERR Rewriting config file: ${setting} has changed, but is set by the ${source}. Change it there, and restart`,
  )
}

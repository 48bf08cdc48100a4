// Finds passwords that the command line of another process shows. The program can hide only its own arguments.

import { readFileSync } from 'node:fs'
import { UsageError } from '../base/errors.js'
import { CREDENTIALS } from '../config/credentials.js'
import { variableOf } from '../config/environment.js'

const DIRECTIVES = [...CREDENTIALS].filter(name => !name.endsWith('user')).join('|')
/** A directive with its value, a tool's option with its value, an ACL rule with a password, or a URL with one. */
const PASSWORD = new RegExp(
  String.raw`(?<!\S)(?:(?:--)?(?<directive>${DIRECTIVES})[ =]\S+|--(?:pass|password|etcd-pass)[ =]\S+)` +
    String.raw`|(?<=(?<!\S)(?:--)?user[ =](?:(?!--)\S+ )+)[<>]\S+|://[^\s/:@]*:\S+@`,
  'gi',
)
/** As these name themselves in the process list, or as Node.js runs them. */
const SCRIPT_RUNNER = /^(\S*\bnode )?(\S*\/)?(npm|npx|pnpm|yarn|bun)\b|^\S*\bnode (--\S+ )*--run\b/

/** A shell's command line has the arguments in quotes. */
function unquoted(words: readonly string[]): string {
  return words.join(' ').replace(/['"\\]/g, '')
}

/** The command lines of the parent, its parent and so on, as far as they can be read. */
function ancestorLines(): string[] {
  const lines: string[] = []
  try {
    for (let pid = process.ppid; pid > 0;) {
      lines.push(unquoted(readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')))
      pid = Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))![1])
    }
  } catch {
    // A process has ended, or /proc hides it.
  }
  return lines
}

function remedyFor(directive: string | undefined, isTool: boolean): string {
  if (isTool) return `Run ${process.argv[1]} directly, which hides its own arguments.`
  const name = directive?.toLowerCase()
  const variable = name === undefined ? '' : `, or set the variable ${variableOf(name)}`
  const line = name === undefined ? 'the setting' : `the line '${name} PASSWORD'`
  return `Put ${line} into a configuration file such as millrace.conf, and pass that as the first argument${variable}.`
}

/**
 * Returns a warning if another ancestor shows a password. Those, such as `sudo` or a container's init, are the
 * operator's choice.
 * @throws UsageError if a package manager or the shell of its script shows one
 */
export function checkShownPasswords(argv: readonly string[], isTool: boolean): string | undefined {
  const passwords = Array.from(unquoted(argv).matchAll(PASSWORD))
  if (passwords.length === 0) return undefined
  const lines = ancestorLines()
  let warning: string | undefined
  for (const [i, line] of lines.entries()) {
    const shown = passwords.find(([text]) => line.includes(text))
    if (shown === undefined) continue
    const runner = lines.slice(i, i + 2).find(one => SCRIPT_RUNNER.test(one))
    const text =
      `Every local user can read the password in the command line of ${(runner ?? line).split(' ')[0]}. ` +
      remedyFor(shown.groups!.directive, isTool)
    if (runner !== undefined) throw new UsageError(text)
    warning ??= text
  }
  return warning
}

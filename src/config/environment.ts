// Defaults from the environment: MILLRACE_DEFAULT_MEMORY_BUDGET=4gb is `memory-budget 4gb` before all other settings.
// They hold however the program is started, and keep passwords out of the process list.

import type { CommandLine } from './command-line.js'
import { includeFiles } from './config-file.js'
import type { Directive } from './config-file.js'

const PREFIX = 'MILLRACE_DEFAULT_'

export function variableOf(directive: string): string {
  return PREFIX + directive.toUpperCase().replaceAll('-', '_')
}

/** A variable's value is one argument, as after a flag, so it needs no quoting. */
export function withEnvironmentDefaults(commandLine: CommandLine, environment: NodeJS.ProcessEnv): CommandLine {
  const defaults = Object.entries(environment)
    .filter(([variable]) => variable.startsWith(PREFIX))
    .map(([variable, value = '']): Directive => ({
      name: variable.slice(PREFIX.length).toLowerCase().replaceAll('_', '-'),
      words: [Buffer.from(value).toString('latin1')],
      where: `environment variable ${variable}`,
    }))
    .flatMap(one => (one.name === 'include' ? includeFiles(one.words, one.where, 0) : one))
  return { ...commandLine, directives: [...defaults, ...commandLine.directives] }
}

// The options of a benchmark, and parsers that refuse what would measure nothing.

import { InvalidArgumentError, Option } from 'commander'
import { findProgram } from './programs.js'

export function option<T>(flags: string, description: string, parse?: (text: string) => T, byDefault?: T): Option {
  const declared = new Option(flags, description)
  // Commander sets the default of a negated option before it parses, and these options are added later.
  declared.default(declared.negate ? true : byDefault)
  return parse === undefined ? declared : declared.argParser(parse)
}

/** `--only`, which selects all the names by default. */
export function onlyOption(names: readonly string[]): Option {
  return new Option('--only <name...>', 'run only these').choices(names).default(names, 'all')
}

export function positive(text: string): number {
  const value = Number(text)
  if (!(value > 0 && Number.isFinite(value))) throw new InvalidArgumentError('It must be a number above 0.')
  return value
}

export function whole(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a whole number above 0.')
  return Number(text)
}

export function wholeList(text: string): number[] {
  if (!/^[1-9]\d*(,[1-9]\d*)*$/.test(text)) throw new InvalidArgumentError('It must be a list such as 1,4.')
  return text.split(',').map(Number)
}

export function executable(text: string): string {
  const path = findProgram(text)
  if (path === undefined) throw new InvalidArgumentError('There is no such program.')
  return path
}

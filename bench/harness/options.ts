// The command line of a benchmark, and parsers that refuse what would measure nothing.

import { Command, InvalidArgumentError, Option } from 'commander'
import { findProgram } from './programs.js'

export function benchmarkCommand(name: string): Command {
  return new Command(`npm run bench -- ${name}`)
}

/** `--only`, which selects all the sections by default. */
export function sectionsOption(sections: readonly string[]): Option {
  return new Option('--only <section...>', 'run only these').choices(sections).default(sections)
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

export function wholeOrZero(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError('It must be a whole number.')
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

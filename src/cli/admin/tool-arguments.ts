// A tool's command line, declared as a table from which commander's parser, the help and the flags' type all follow.
// What is wrong with the words becomes one sentence.

import { Command, CommanderError, Option } from 'commander'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput, ToolRun } from '../../base/tool.js'

interface Details {
  readonly help: string
  readonly default?: string
  readonly required?: boolean
  readonly env?: string
  readonly choices?: readonly string[]
  readonly conflicts?: string[]
  readonly parse?: (text: string) => number
  /** The option may be given several times. */
  readonly repeats?: boolean
}

/** Arguments and options in commander's notation, each with its help. */
export interface Syntax {
  readonly summary: string
  readonly usage?: string
  readonly [argument: `${'<' | '['}${string}`]: string
  readonly [option: `-${string}`]: string | Details
}

type Camel<Name> = Name extends `${infer First}-${infer Rest}` ? `${First}${Capitalize<Camel<Rest>>}` : Name
type Bare<Name> = Name extends `no-${infer Rest}` ? Rest : Name extends `${infer Word} ${string}` ? Word : Name
type NameOf<Key> = Key extends `${string}--${infer Name}` ? Camel<Bare<Name>> : never
type IfSet<Key, Row> = Row extends { default: string } | { required: boolean } ? Key : Key & `--no-${string}`
type WordOf<Key> = Key extends `${string}...>` ? string[] : Key extends `${string}>` ? string : boolean
type ValueOf<Key, Row> = Row extends { parse: object }
  ? number
  : Row extends { repeats: boolean }
    ? string[]
    : WordOf<Key>

/** The values of a table's options, under the names that commander gives them. */
export type Flags<Table> = { readonly [Key in keyof Table as NameOf<Key>]?: ValueOf<Key, Table[Key]> } & {
  readonly [Key in keyof Table as NameOf<IfSet<Key, Table[Key]>>]: ValueOf<Key, Table[Key]>
}

interface Definition<Table extends Syntax> {
  action(run: (args: string[], flags: Flags<Table>, output: ToolOutput) => Promise<number | undefined>): ToolRun
}

/** The action runs unless help was asked for. It resolves with the exit status, or with nothing for 0. */
export function tool<Table extends Syntax>(name: string, syntax: Table): Definition<Table> {
  return {
    action(run) {
      return async (argv, output) => {
        const command = commandOf(name, syntax, output)
        try {
          command.parse(argv, { from: 'user' })
        } catch (error) {
          if (!(error instanceof CommanderError)) throw error
          if (error.exitCode === 0) return 0
          // A surplus argument is often a password that has lost its option.
          const complaint = error.message.replace(/^error: |(?<=but got \d+): .*/gs, '').replace(/\.?$/, '.')
          throw new UsageError(`${name}: ${complaint} See: ${command.name()} --help`)
        }
        return (await run(command.args, command.opts(), output)) ?? 0
      }
    },
  }
}

function commandOf(name: string, { summary, usage, ...rows }: Syntax, output: ToolOutput): Command {
  const command = new Command(`millrace ${name}`).description(summary).exitOverride()
  if (usage !== undefined) command.usage(usage)
  for (const [key, row] of Object.entries<string | Details>(rows)) {
    if (key.startsWith('-')) command.addOption(optionOf(key, typeof row === 'string' ? { help: row } : row))
    else command.argument(key, row as string)
  }
  return command.configureOutput({ writeOut: text => output.out(text), writeErr: () => undefined })
}

function optionOf(key: string, details: Details): Option {
  const { help, required = false, env, choices, conflicts = [], parse } = details
  const option = new Option(key, help).default(details.default).makeOptionMandatory(required).conflicts(conflicts)
  if (env !== undefined) option.env(env)
  if (choices !== undefined) option.choices(choices)
  if (details.repeats === true) return option.argParser((text, earlier: string[] = []) => [...earlier, text])
  return parse === undefined ? option : option.argParser(parse)
}

// COMMAND: the table of commands, told to clients.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { globMatch } from '../../base/glob.js'
import type { Args } from '../table/args.js'
import { categoriesOf, writeDocs, writeInfo, writeWords } from '../table/command-info.js'
import type { CommandContext } from '../table/context.js'
import { helpRow } from '../shared/help.js'
import { innerRequest } from '../shared/inner-request.js'
import { flagsIn, keyPlaces } from '../table/key-access.js'
import { Flag, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import type { CommandTable } from '../table/table.js'

const FLAGS = Flag.Loading | Flag.Stale
const TIPS = ['nondeterministic_output_order']

const defineIntrospectionCommand = withDefaults({ flags: FLAGS, group: 'connection', since: '2.8.13' })

/** Every row that clients may see, subcommands behind their container. */
function visible(table: CommandTable): CommandSpec<never>[] {
  return table.commands.flatMap(spec => [spec, ...(spec.subcommands ?? [])])
}

type Filter = (spec: CommandSpec<never>) => boolean

function parseFilter(args: Args): Filter {
  if (args.remaining === 0) return () => true
  if (args.remaining !== 3 || !args.take('FILTERBY')) throw new ReplyError(replyErrors.syntax)
  const [by, word] = [args.choice({ ACLCAT: 'category', PATTERN: 'pattern', MODULE: 'module' }), args.text()]
  if (by === 'category') return spec => categoriesOf(spec).includes(word.toLowerCase())
  return spec => by === 'pattern' && globMatch(word, spec.name, true)
}

/** The keys of the command that follows COMMAND GETKEYS. @throws ReplyError when it has none although it needs one */
function replyKeys({ reply, server, request: outer }: CommandContext, withFlags: boolean): void {
  const request = innerRequest(outer, 2, server.table.renames)
  const command = server.table.lookup(request)
  if (command === undefined || command.flags & Flag.Internal) throw new ReplyError('ERR Invalid command specified')
  if (command.spec.keys.length === 0) throw new ReplyError('ERR The command has no key arguments')
  if (!command.takes(request.argc)) throw new ReplyError('ERR Invalid number of arguments specified for command')
  const places = keyPlaces(command.spec, request)
  if (places.length === 0 && !(command.flags & Flag.NoMandatoryKeys)) {
    throw new ReplyError('ERR Invalid arguments specified for command')
  }
  reply.array(places.length)
  for (const { at, key } of places) {
    if (withFlags) reply.array(2)
    reply.bulk(request.bytes(at))
    if (withFlags) writeWords(reply, flagsIn(key, request))
  }
}

const subcommands: readonly CommandSpec<never>[] = [
  defineIntrospectionCommand({
    name: 'command|count',
    arity: 2,
    summary: 'How many commands there are, subcommands not counted.',
    complexity: 'O(1)',
    run: ({ reply, server }) => reply.integer(server.table.commands.length),
  }),
  defineIntrospectionCommand({
    name: 'command|list',
    arity: -2,
    since: '7.0.0',
    summary: 'Names of all commands and subcommands, or of those in a category or matching a pattern.',
    complexity: 'O(N) in the number of commands',
    tips: TIPS,
    parse: parseFilter,
    run({ reply, server }, filter) {
      const chosen = visible(server.table).filter(filter)
      reply.array(chosen.length)
      for (const spec of chosen) reply.latin1(spec.name)
    },
  }),
  defineIntrospectionCommand({
    name: 'command|info',
    arity: -2,
    summary: 'Arity, flags, keys and categories of the named commands, or of all.',
    complexity: 'O(N) in the number of commands asked for',
    tips: TIPS,
    parse: (args: Args) => args.texts(),
    run: writeInfos,
  }),
  defineIntrospectionCommand({
    name: 'command|docs',
    arity: -2,
    since: '7.0.0',
    summary: 'Documentation of the named commands, or of all.',
    complexity: 'O(N) in the number of commands asked for',
    tips: TIPS,
    parse: (args: Args) => args.texts(),
    run({ reply, server }, asked) {
      const { table } = server
      const found =
        asked.length === 0 ? table.commands : asked.map(name => table.find(name)).filter(spec => spec !== undefined)
      reply.map(found.length)
      for (const spec of found) writeDocs(reply, spec)
    },
  }),
  defineIntrospectionCommand({
    name: 'command|getkeys',
    arity: -3,
    summary: 'The keys of a whole command.',
    complexity: 'O(N) in the number of arguments',
    run: ctx => replyKeys(ctx, false),
  }),
  defineIntrospectionCommand({
    name: 'command|getkeysandflags',
    arity: -3,
    since: '7.0.0',
    summary: 'The keys of a whole command with what it does to each.',
    complexity: 'O(N) in the number of arguments',
    run: ctx => replyKeys(ctx, true),
  }),
  helpRow('command', 'connection', [
    ['(no subcommand)', 'As COMMAND INFO without names.'],
    ['COUNT', 'How many commands there are.'],
    ['LIST [FILTERBY (ACLCAT <category>|PATTERN <pattern>|MODULE <name>)]', 'Names of commands and subcommands.'],
    ['INFO [<command-name> ...]', 'Details about the named commands, or all.'],
    ['DOCS [<command-name> ...]', 'Documentation of the named commands, or all.'],
    ['GETKEYS <full-command>', 'The keys of a whole command.'],
    ['GETKEYSANDFLAGS <full-command>', 'The keys of a whole command with what it does to each.'],
  ]),
]

function writeInfos({ reply, server }: CommandContext, asked: readonly string[]): void {
  const { table } = server
  const found = asked.length === 0 ? table.commands : asked.map(name => table.find(name))
  reply.array(found.length)
  for (const spec of found) {
    if (spec === undefined) reply.nullBulk()
    else writeInfo(reply, spec)
  }
}

export const commandCommand = defineIntrospectionCommand({
  name: 'command',
  arity: -1,
  summary: 'Details about all commands.',
  complexity: 'O(N) in the number of commands',
  tips: TIPS,
  subcommands,
  parse: () => [] as string[],
  run: writeInfos,
})

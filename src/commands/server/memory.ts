// MEMORY. Figures are estimates of the JavaScript engine's heap and of what the store reports; names are Redis'.

import { ReplyError, replyErrors } from '../../base/errors.js'
import { diagnosis, doctorFigures } from './memory-doctor.js'
import { memoryFigures, ownStats } from './memory-figures.js'
import { defineContainer } from '../shared/container.js'
import { writeMap } from '../shared/reply-fields.js'
import { Flag, keysAt, thenOk, withDefaults } from '../table/spec.js'
import type { CommandSpec } from '../table/spec.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'

const defineMemoryCommand = withDefaults({ flags: 0, group: 'server', since: '4.0.0', complexity: 'O(1)' })
const TIPS = ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special']

/** What a key costs in the directory beside its name, at most. */
const KEY_BYTES = 64

function parseUsage(args: Args): string {
  const key = args.key()
  while (args.remaining > 0) {
    if (!args.take('SAMPLES') || args.remaining === 0) throw new ReplyError(replyErrors.syntax)
    if (args.integer() < 0) throw new ReplyError(replyErrors.syntax)
  }
  return key
}

function usage({ reply, db }: CommandContext, key: string): void {
  const entry = db.peek(key)
  if (entry === undefined) reply.nullBulk()
  else reply.integer(Math.ceil(entry.value.memoryUsage() + key.length + KEY_BYTES))
}

function stats({ reply, server }: CommandContext): void {
  const figures = memoryFigures(server)
  const fields = Object.entries({ ...figures.stats, ...ownStats(server, figures) })
  const databases = server.keyspace.databases.filter(db => db.size > 0)
  reply.map(fields.length + databases.length)
  for (const [name, value] of fields) {
    reply.latin1(name)
    if (/ratio|percentage|^fragmentation$/.test(name)) reply.double(value)
    else reply.integer(Math.round(value))
  }
  for (const db of databases) {
    reply.latin1(`db.${db.index}`)
    writeMap(reply, { 'overhead.hashtable.main': db.size * KEY_BYTES, 'overhead.hashtable.expires': 0 })
  }
}

const subcommands: readonly CommandSpec<never>[] = [
  defineMemoryCommand({
    name: 'memory|usage',
    arity: -3,
    flags: Flag.ReadOnly,
    keys: keysAt(['RO'], 2),
    summary: 'Bytes of a key and its value, in memory and on disk together.',
    complexity: 'O(N) in the number of descriptors of the value',
    parse: parseUsage,
    run: usage,
  }),
  defineMemoryCommand({
    name: 'memory|stats',
    arity: 2,
    summary: 'Where the memory of the server goes.',
    tips: TIPS,
    run: stats,
  }),
  defineMemoryCommand({
    name: 'memory|doctor',
    arity: 2,
    summary: 'What stands out about memory and disk, and what would help.',
    complexity: 'O(N) in the number of clients',
    tips: TIPS,
    run: ({ reply, server }) => reply.verbatim('txt', diagnosis(doctorFigures(server))),
  }),
  defineMemoryCommand({
    name: 'memory|purge',
    arity: 2,
    summary: 'Collects garbage and returns free memory to the system within a second or so.',
    complexity: 'O(N) in the number of keys and cached pages',
    tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
    run: thenOk(({ server }) => server.memory?.purge()),
  }),
  defineMemoryCommand({
    name: 'memory|malloc-stats',
    arity: 2,
    summary: "The JavaScript engine's own figures.",
    tips: TIPS,
    run({ reply }) {
      const lines = Object.entries(process.memoryUsage()).map(([name, bytes]) => `${name}: ${bytes}\n`)
      reply.verbatim('txt', lines.join(''))
    },
  }),
]

export const memoryCommand = defineContainer({
  name: 'memory',
  group: 'server',
  since: '4.0.0',
  summary: 'Memory of keys and of the server.',
  subcommands,
  help: [
    ['DOCTOR', 'What stands out about memory and disk, and what would help.'],
    ['MALLOC-STATS', "The JavaScript engine's own figures."],
    ['PURGE', 'Collects garbage and returns free memory to the system within a second or so.'],
    ['STATS', 'Where the memory of the server goes.'],
    ['USAGE <key> [SAMPLES <count>]', 'Bytes of a key and its value; nothing is sampled, descriptors know the sum.'],
  ],
})

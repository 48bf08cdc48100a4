// Renders docs/reference/commands.md from the table of commands.

import { commandTable } from '../../src/commands/all-commands.js'
import { Flag } from '../../src/commands/table/spec.js'
import type { CommandGroup, CommandSpec, KeySpec } from '../../src/commands/table/spec.js'
import { syntaxOf } from '../../src/commands/table/redis-syntax.js'

const HEAD = `# Commands

Every supported command, generated from the command table by \`npm run docs\`. Syntax, replies and errors match Redis
except as listed in [Compatibility](compatibility.md).

- *Arity*: the number of arguments, including the command name. A negative number is a minimum.
- *Since*: the Redis version that introduced the command.
- *Keys*: argument positions of keys. The command name is position 0; negative positions count from the end.
`

/** Titles in the order of the document. */
const GROUPS: Record<CommandGroup, string> = {
  stream: 'Streams',
  generic: 'Keys',
  string: 'Strings',
  bitmap: 'Bitmaps',
  hash: 'Hashes',
  list: 'Lists',
  set: 'Sets',
  geo: 'GEO',
  hyperloglog: 'HyperLogLog',
  cluster: 'Cluster',
  'sorted-set': 'Sorted sets',
  transactions: 'Transactions',
  scripting: 'Scripts and functions',
  pubsub: 'Pub/Sub',
  connection: 'Connection',
  server: 'Server',
}

export function commandsDocument(): string {
  const rows = commandTable().commands.flatMap(leavesOf)
  rows.sort((a, b) => (a.name < b.name ? -1 : 1))
  const parts = Object.entries(GROUPS).map(([group, title]) => {
    const lines = rows.filter(row => row.group === group).map(lineOf)
    if (lines.length === 0) return ''
    const head = '| Command | Arity | Since | Keys | Complexity | Description |\n|---|---|---|---|---|---|\n'
    return `\n## ${title}\n\n${head}${lines.join('')}`
  })
  return HEAD + parts.join('')
}

/** A container is told by its subcommands; some, such as COMMAND, do something without one as well. */
function leavesOf(spec: CommandSpec<never>): CommandSpec<never>[] {
  const children = spec.subcommands ?? []
  const own = children.length === 0 || Math.abs(spec.arity) === 1 ? [spec] : []
  return [...own, ...children].filter(row => (row.flags & Flag.Internal) === 0)
}

function lineOf(spec: CommandSpec<never>): string {
  const name = spec.name.replace('|', ' ').toUpperCase()
  const keys = spec.keys.map(keysText).join('; ')
  const usage = `${name} ${syntaxOf(spec).replaceAll(/:[\w-]+/g, '')}`.trim()
  const cells = [`\`${usage}\``, spec.arity, spec.since, keys || '–', spec.complexity ?? '–', spec.summary]
  return `| ${cells.map(cell => String(cell).replaceAll('|', String.raw`\|`)).join(' | ')} |\n`
}

function keysText({ begin, find }: KeySpec): string {
  if (begin === 'unknown' || find === 'unknown') return 'depend on the arguments'
  const place = 'keyword' in begin ? `after ${begin.keyword}` : undefined
  if ('keyNumIndex' in find) {
    const at = 'index' in begin ? `at ${begin.index + find.keyNumIndex}` : place
    return `count given ${at}`
  }
  const { lastKey, step, limit } = find
  const steps = step > 1 ? `, step ${step}` : ''
  if (place !== undefined) return limit > 1 ? `${place}, the first of ${limit} equal parts${steps}` : `${place}${steps}`
  const first = (begin as { index: number }).index
  if (lastKey === 0) return String(first)
  return `${first} to ${lastKey < 0 ? lastKey : first + lastKey}${steps}`
}

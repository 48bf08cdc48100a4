// Renders docs/reference/commands.md from the table of commands.

import { commandTable } from '../../src/commands/all-commands.js'
import { Flag } from '../../src/commands/table/spec.js'
import type { CommandGroup, CommandSpec } from '../../src/commands/table/spec.js'
import { syntaxOf } from '../../src/commands/table/redis-syntax.js'

const HEAD = `# Commands

This page is generated from the command table by \`npm run docs\`. On a server, \`COMMAND DOCS name\` gives the purpose
and complexity of any command, and \`COMMAND INFO name\` its arity, flags and keys.
`

/** The table's `since` cannot tell these apart, because clients expect a version of Redis there. */
const OWN = new RegExp(
  '^(mb|xcancel|xcfgget|xcfgrestore|xdelletters|xextend|xjob|xprefix|xreadprefix|xredrive|xschedule|xstatus|xtenant|' +
    String.raw`mq|x(un)?follow|xreadfollowed|xmn?ack|xunschedule|scrub|vacuum|slotmove|cluster\|(evidence|relay)|` +
    'retention|xscan|xcopies)',
)
const EXTENDED = new Set(['xcfgset', 'xnack', 'xreadgroup'])
/** Own commands that this page only names, because another page has their syntax or applications do not send them. */
const NAMED_ONLY: readonly (readonly [introduction: string, names: RegExp])[] = [
  ['[Job commands](job-commands.md) describes', /^xjob/],
  ['[Mailbox commands](mailbox-commands.md) describes', /^mb/],
  ['The [queue library](../format/queue.md#commands) uses', /^mq/],
  ["Cluster nodes and Millrace's tools use", /^(xcfgrestore|xcopies|slotmove|cluster)/],
]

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
  const commands = commandTable().commands.filter(isPublic).sort(byName)
  const rows = commands.flatMap(spec => (spec.subcommands?.length ? subcommandsOf(spec) : [spec]))
  const lists = Object.entries(GROUPS).map(([group, title]) => {
    const ofRedis = commands.filter(spec => spec.group === group && !OWN.test(spec.name))
    return `| ${title} | ${ofRedis.map(spec => `\`${fullNameOf(spec)}\``).join(', ')} |\n`
  })
  const own = rows.filter(row => OWN.test(row.name))
  const named = NAMED_ONLY.map(([introduction, pattern]) => {
    const names = own.filter(row => pattern.test(row.name)).map(row => `\`${fullNameOf(row)}\``)
    return `- ${introduction} ${names.join(', ')}.\n`
  })
  return `${HEAD}
## Millrace's own commands

The [manual](../README.md) explains these commands.

${usagesOf(own.filter(row => !NAMED_ONLY.some(([, pattern]) => pattern.test(row.name))))}${named.join('')}
## Redis commands with more options

${usagesOf(rows.filter(row => EXTENDED.has(row.name)))}
## Commands of Redis and Valkey

Their syntax, replies and errors differ only as listed in [Compatibility](compatibility.md).
\`COMMAND DOCS\` lists their subcommands.

| Group | Commands |
|---|---|
${lists.join('')}`
}

type Spec = CommandSpec<never>

const isPublic = (spec: Spec): boolean => (spec.flags & Flag.Internal) === 0 && !spec.name.endsWith('|help')
const fullNameOf = (spec: Spec): string => spec.name.replace('|', ' ').toUpperCase()
const byName = (a: Spec, b: Spec): number => (a.name < b.name ? -1 : 1)
const subcommandsOf = (spec: Spec): Spec[] => (spec.subcommands ?? []).filter(isPublic).sort(byName)

/** The guides explain these commands, so the page gives only their full syntax. */
function usagesOf(rows: readonly Spec[]): string {
  const usages = rows.map(spec => `${fullNameOf(spec)} ${syntaxOf(spec).replaceAll(/:[\w-]+/g, '')}`.trim())
  return usages.map(usage => `- \`${usage}\`\n`).join('')
}

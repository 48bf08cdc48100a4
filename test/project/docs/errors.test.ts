// The tables of docs/reference/errors.md have exactly the error codes that the server's source has.

import t from 'tap'
import { filesIn, textOf } from '../../support/sources.js'

/** The tools and the HTTP thread write no RESP replies. */
const OUTSIDE_THE_SERVER = /^src\/(cli|http)\//
/** Matches a string that begins with a word in capitals and goes on with text or a substitution. */
const CODE = /(?<=[\s(](?:quoting)?['"`]-?)[A-Z]{3,}(?= (?:[A-Za-z$]|'\S))/g
/** Matches a string that gives a command's syntax. */
const SYNTAX = /(?<=['"`])[A-Z]{3,} [^'"`\n]*(?: \.\.\.\]|:integer| \| )[^'"`\n]*/g
/** These words begin a log message, the description of a directive, or a part of another text. */
const NOT_CODES = new Set([
  ...'ACL CONFIG DEBUG FAILOVER INFO LATENCY MIGRATE SELECT SHUTDOWN SLOWLOG XCFGSET XPREFIXSET'.split(' '),
  ...'BYRADIUS CRON EVERY FROMMEMBER STORE LMDB TCP TLS VACUUM XGROUP'.split(' '),
])

function codesIn(source: string): string[] {
  const code = source.replace(/^\s*(\/\/|\/?\*).*/gm, '').replace(SYNTAX, '')
  return (code.match(CODE) ?? []).filter(word => !NOT_CODES.has(word))
}

t.test('the search finds a code in each way that the source writes one', async t => {
  const source = [
    "throw new ReplyError('FIRST it failed')",
    'return `SECOND ${reason}`',
    'const TEXT = "THIRD \'key\' is missing"',
    "socket.end('-FOURTH Go away')",
    'throw new ReplyError(quoting`FIFTH no ${name}`)',
    "syntax: 'IDS numids id [id ...]'",
    "// A comment says 'SIXTH is none'.",
    "if (args.take('SEVENTH')) return 'EIGHTH <argument>'",
  ]
  t.same(codesIn(source.join('\n')), ['FIRST', 'SECOND', 'THIRD', 'FOURTH', 'FIFTH'])
})

t.test('the page lists every error code of the server, and no other', async t => {
  const files = filesIn('src', ['.ts']).filter(file => !OUTSIDE_THE_SERVER.test(file))
  const found = new Map(files.flatMap(file => codesIn(textOf(file)).map(code => [code, file] as const)))
  // A row's first cell begins with its codes.
  const cells = textOf('docs/reference/errors.md').match(/(?<=^\| )(`[A-Z]+`(, )?)+/gm) ?? []
  const listed = new Set(cells.join().match(/[A-Z]+/g))
  t.same(
    [...found].filter(([code]) => !listed.has(code)),
    [],
    'a new code needs a row, and a word that is no code belongs in NOT_CODES',
  )
  t.same(
    [...listed].filter(code => !found.has(code)),
    [],
  )
})

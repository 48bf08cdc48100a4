// The requests of the sweep. Each stream command of the command table is sent once for each option and alternative of
// its syntax, so a new command or option is swept without a change here. Further requests cover the whole stream.

import { queueCommands } from '../../../src/commands/queue/commands.js'
import { streamCommands } from '../../../src/commands/stream/commands.js'
import type { CommandMetadata } from '../../../src/commands/table/metadata.js'
import { syntaxOf } from '../../../src/commands/table/redis-syntax.js'
import { parseSyntax } from '../../../src/commands/table/syntax.js'
import type { SyntaxArgument } from '../../../src/commands/table/syntax.js'

export const HOUR_MS = 3_600_000

/** Values by the name of an argument, or by its command and name. `ann` owns entries of group `g` of stream `s`. */
function valuesFor(length: number): Record<string, string | number> {
  const middle = `${Math.ceil(length / 2)}-0`
  return {
    key: 's',
    target: 'letters',
    prefix: 'other:',
    group: 'g',
    consumer: 'ann',
    id: middle,
    start: middle,
    end: `${Math.ceil(length / 2) + 9}-0`,
    count: 10,
    numids: 1,
    numkeys: 1,
    cursor: 0,
    'client-id': 1,
    state: 'dead',
    'min-idle-time': 0,
    'last-id': `${length + 1}-0`,
    'entries-added': length + 1,
    expression: '@daily',
    zone: 'UTC',
    pointer: '/a',
    lastid: `${length}-0`,
    maxcount: 10,
    'keep-ms': HOUR_MS,
    'xjobpromote state': 'waiting',
    'xjobscan state': 'waiting',
    option: 'ACKWAIT',
    'xprefixset value': 1000,
    'xadd id': `${length + 1}-0`,
    'xclaim consumer': 'bob',
    'xautoclaim consumer': 'bob',
    'xgroup|create group': 'new',
    'xgroup|createconsumer consumer': 'new',
    'xgroup|delconsumer consumer': 'bob',
    'xread id': `${length - 10}-0`,
    'xreadgroup id': '>',
    'xjobadd delay-ms': 0,
    'xcfgset entries': length + 10,
    'xcfgset bytes': 2 ** 50,
    'xcfgset ms': 2 ** 46,
    'xcfgset idle-ms': HOUR_MS,
    'xcfgset ttl-ms': HOUR_MS,
  }
}

/** Requests that list or change all of something, with the steps that this takes. */
function wholeRequests(length: number): string[] {
  const read = 'XREADGROUP GROUP g ann'
  const all = length * 2
  return [
    'XRANGE s - +',
    'XREVRANGE s + -',
    `XSCAN s - + COUNT ${all}`,
    'XSCAN s + - REV CONTAINS absent',
    'XREAD STREAMS s 0',
    `${read} STREAMS s >`,
    `${read} WITHDELIVERY STREAMS s >`,
    `${read} NOACK STREAMS s >`,
    `${read} STREAMS s 0`,
    `${read} STREAMS s s 0 >`,
    `XAUTOCLAIM s g bob 0 0 COUNT ${all}`,
    `XAUTOCLAIM s g bob 0 0 COUNT ${all} JUSTID`,
    `XAUTOCLAIM s g bob ${HOUR_MS} 0 COUNT ${all}`,
    `XPENDING s g - + ${all}`,
    `XPENDING s g - + ${all} ann`,
    `XPENDING s g IDLE 1 - + ${all}`,
    `XPENDING s g IDLE 1 - + ${all} ann`,
    'XINFO STREAM s FULL COUNT 0',
    'XGROUP DELCONSUMER s g ann',
    ...['', ' ACKED', ' DELREF'].flatMap(policy => [
      `XTRIM s MAXLEN 10${policy}`,
      `XTRIM s MINID ~ ${length - 10} LIMIT 0${policy}`,
      `XADD s MAXLEN 10${policy} * f v`,
    ]),
  ]
}

/** Requests that touch a few entries, and that the syntax alone does not give. */
function localRequests(length: number): string[] {
  const read = 'XREADGROUP GROUP g bob COUNT 10'
  return [
    'MEMORY USAGE s',
    'XREADGROUP GROUP g ann COUNT 10 STREAMS s 0',
    `${read} CLAIM 1 STREAMS s >`,
    `${read} CLAIM ${HOUR_MS} STREAMS s >`,
    `XAUTOCLAIM s g bob ${HOUR_MS} 0 COUNT 2`,
    `XCLAIM s g bob ${HOUR_MS} 1-0 2-0 ${length}-0`,
    `XPENDING s g IDLE ${HOUR_MS} - + 10`,
    'XPENDING s g - + 10 ann',
    'XREAD COUNT 10 STREAMS s 0',
    `XTRIM s MAXLEN ${Math.max(length - 10, 0)} ACKED`,
  ]
}

/** The words of `argument`, with `chosen` included and every other choice at its default. */
function wordsOf(
  argument: SyntaxArgument,
  chosen: SyntaxArgument | undefined,
  valueOf: (one: SyntaxArgument) => string,
): string[] {
  const contains = (one: SyntaxArgument): boolean => one === chosen || one.children?.some(contains) === true
  // A read without a count would take all, which wholeRequests() covers.
  const isWanted =
    !argument.optional || contains(argument) || (argument.token === 'COUNT' && argument.type === 'integer')
  if (!isWanted) return []
  const token = argument.token === undefined ? [] : [argument.token]
  if (argument.type === 'pure-token') return token
  if (argument.children === undefined) return [...token, valueOf(argument)]
  const { children } = argument
  const parts = argument.type === 'oneof' ? [children.find(contains) ?? children[0]] : children
  return [...token, ...parts.flatMap(part => wordsOf(part, chosen, valueOf))]
}

function descendants(argument: SyntaxArgument): SyntaxArgument[] {
  return [argument, ...(argument.children ?? []).flatMap(descendants)]
}

/** The command once with no option, and once for each option and alternative of its syntax. */
export function variantsOf(command: CommandMetadata, valueOf: (one: SyntaxArgument) => string): string[][] {
  const syntax = parseSyntax(syntaxOf(command), command.keys.length)
  const variants = [undefined, ...syntax.flatMap(descendants)].map(chosen => [
    ...command.name.toUpperCase().split('|'),
    ...syntax.flatMap(argument => wordsOf(argument, chosen, valueOf)),
  ])
  return [...new Map(variants.map(words => [words.join(' '), words])).values()]
}

function syntaxRequests(length: number): string[] {
  const values = valuesFor(length)
  const commands = [...streamCommands, ...queueCommands].flatMap(command => command.subcommands ?? [command])
  return commands.flatMap(command => {
    const valueOf = ({ name, type }: SyntaxArgument): string =>
      String(
        values[`${command.name} ${name}`] ??
          values[name] ??
          (name.endsWith('-id') && !/job|producer|idem/.test(name) ? '1-0' : type === 'string' ? name : 1),
      )
    const requests = variantsOf(command, valueOf).map(words => {
      const threshold = words.indexOf('threshold')
      if (threshold >= 0) words[threshold] = words.includes('MINID') ? '11-0' : String(Math.max(length - 10, 0))
      if (words.includes('LIMIT') && !words.includes('~')) words.splice(threshold, 0, '~')
      return words.join(' ')
    })
    return [...new Set(requests)]
  })
}

export interface SweptRequest {
  readonly line: string
  /** Whether its work may grow with the stream. Its memory may not. */
  readonly isWhole: boolean
}

/** For a stream whose IDs are 1-0 to `length`-0. The order is the same for every length. */
export function requestsFor(length: number): SweptRequest[] {
  const local = [...syntaxRequests(length), ...localRequests(length)]
  return [
    ...local.map(line => ({ line, isWhole: false })),
    ...wholeRequests(length).map(line => ({ line, isWhole: true })),
  ]
}

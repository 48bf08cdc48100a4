// Parses a command's syntax, written as in the Redis manual, into the argument tree of COMMAND DOCS.
//
//   TOKEN, name     a literal word, and a value whose type follows from its name (NAMES_BY_TYPE) or is a string
//   name:integer    a value of an explicit type; `name:2` is a key of key specification 2
//   [a]  <a | b>    optional; one of several. `[a | b]` is both.
//   a [a ...]       one or more; `[a ...]` alone is zero or more

import { assert } from '../../base/assert.js'

export interface SyntaxArgument {
  name: string
  /** A key of NAMES_BY_TYPE, 'pure-token', 'oneof' or 'block'. */
  type: string
  token?: string
  keySpecIndex?: number
  optional?: boolean
  multiple?: boolean
  /** The token is repeated with each value. */
  multipleToken?: boolean
  children?: SyntaxArgument[]
}

const NAMES_BY_TYPE: Readonly<Record<string, RegExp>> = {
  key: /^(key\d?|newkey|source|destination)$/,
  integer: /^(num[a-z]+|count|cursor|index\d?|offset|limit|seconds|milliseconds|ms|port|db|client-id|(.+-)?slot)$/,
  double: /^(score|weight|longitude|latitude|radius|width|height)$/,
  'unix-time': /^unix-time-/,
  pattern: /^pattern$/,
  string: /^/,
}

const SYMBOL_NAMES: Readonly<Record<string, string>> = {
  '*': 'auto-id',
  $: 'last-id',
  '=': 'equal',
  '~': 'approximately',
  '""': 'empty-string',
}

/** Key arguments take the command's `keySpecs` specifications in order; any further ones share the last. */
export function parseSyntax(syntax: string, keySpecs: number): SyntaxArgument[] {
  const words = syntax.match(/[[\]<>|]|[^\s[\]<>|]+/g) ?? []
  const tree = bindTokens(parseSequence(words))
  assert(words.length === 0, `unexpected '${words[0]}' in the syntax '${syntax}'`)
  let keys = 0
  const finish = (siblings: readonly SyntaxArgument[]): void => {
    for (const [i, argument] of siblings.entries()) {
      if (argument.type === 'key') argument.keySpecIndex ??= Math.min(keys++, keySpecs - 1)
      finish(argument.children ?? [])
      if (argument.children !== undefined) argument.name = argument.token?.toLowerCase() ?? `${argument.type}-${i + 1}`
    }
  }
  finish(tree)
  return tree
}

function parseSequence(words: string[]): SyntaxArgument[] {
  const items: SyntaxArgument[] = []
  while (words.length > 0 && ![']', '>', '|', '...'].includes(words[0])) {
    const word = words.shift()!
    if (word === '[' || word === '<') appendGroup(items, words, word === '[')
    else items.push(parseWord(word))
  }
  return items
}

function appendGroup(items: SyntaxArgument[], words: string[], optional: boolean): void {
  const choices = [parseSequence(words)]
  let next = words.shift()
  for (; next === '|'; next = words.shift()) choices.push(parseSequence(words))
  const multiple = next === '...'
  if (multiple) next = words.shift()
  assert(next === (optional ? ']' : '>'), 'a bracket in a command syntax is not closed')
  const [first] = choices
  const group = choices.length === 1 ? combine(first) : { name: '', type: 'oneof', children: choices.map(combine) }
  const repeatsPrevious = multiple && JSON.stringify(items.slice(-first.length)) === JSON.stringify(first)
  if (repeatsPrevious) items.length -= first.length
  items.push({
    ...group,
    ...(optional && !repeatsPrevious && { optional }),
    ...(multiple && { multiple, multipleToken: group.token !== undefined }),
  })
}

function parseWord(word: string): SyntaxArgument {
  if (!/^[a-z]/.test(word)) return { name: SYMBOL_NAMES[word] ?? word.toLowerCase(), type: 'pure-token', token: word }
  const [name, type = Object.keys(NAMES_BY_TYPE).find(one => NAMES_BY_TYPE[one].test(name))!] = word.split(':')
  if (/^\d$/.test(type)) return { name, type: 'key', keySpecIndex: Number(type) }
  assert(type in NAMES_BY_TYPE, `unknown argument type in '${word}'`)
  return { name, type }
}

function combine(sequence: readonly SyntaxArgument[]): SyntaxArgument {
  const children = bindTokens(sequence)
  return children.length === 1 ? children[0] : { name: '', type: 'block', children }
}

/** A required token before a required value is that value's token. */
function bindTokens(sequence: readonly SyntaxArgument[]): SyntaxArgument[] {
  const bound: SyntaxArgument[] = []
  for (const item of sequence) {
    const last = bound.at(-1)
    if (last?.type === 'pure-token' && !last.optional && !item.optional && item.token === undefined) {
      bound[bound.length - 1] = { ...item, token: last.token }
    } else bound.push(item)
  }
  return bound
}
